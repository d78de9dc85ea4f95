// What is left of a store or client that has ended, or never began: no timer, so that a program ends by
// itself, no service and no replica.
import { HostMark } from '@quorate/cluster/internal'
import { noMetrics } from '@quorate/core'
import type { Metrics } from '@quorate/core'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { defective } from '@quorate/test-support/cluster/defective'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { connect, createKv, serveKv } from '../../src/index.ts'
import type { KvOptions } from '../../src/index.ts'
import { storeOf } from '../../src/create-kv.ts'
import { countingClock } from '../support/counting-clock.ts'
import type { CountingClock } from '../support/counting-clock.ts'

const network = memoryNetwork()
const partitioner = hashRing({ members: ['a'], shards: 2, replicas: 1 })

describe('nothing is left', () => {
  let clock: CountingClock
  let host: Host
  let options: KvOptions
  let refusedMetric: string | undefined

  beforeEach(async () => {
    clock = countingClock()
    refusedMetric = undefined
    const metrics: Metrics = {
      ...noMetrics,
      gauge(name, ...rest) {
        if (name === refusedMetric) throw new Error(`${name} is there already`)
        return noMetrics.gauge(name, ...rest)
      },
    }
    const transport = network.transport()
    host = await createHost({ id: 'a', clock, transport, storage: memoryStorage(), metrics })
    options = { host, consensus: raft(), partitioner }
  })
  afterEach(() => host.close())

  test('of a replica that has stopped, so that the store can be opened again', async () => {
    const defect = defective('a', 'kv-0')
    const kv = await createKv({ ...options, consensus: defect.consensus })
    await kv.put('k', 'v')
    const failed = new Promise((resolve) => kv.on('replicaFailed', resolve))
    defect.break()
    await failed
    await kv.close()
    const again = await createKv(options)
    expect((await again.get('k'))?.text()).toBe('v')
    await again.close()
  })

  test('of a replica that has stopped during a start that fails', async () => {
    const defect = defective('a', 'kv-0')
    const createReplica = host.createReplica.bind(host)
    const failed = new Promise((resolve) => host.on('replicaFailed', resolve))
    host.createReplica = async (own) => {
      if (own.group !== 'kv-0') return failed.then(() => Promise.reject(new Error('no room')))
      const replica = await createReplica(own)
      defect.break()
      return replica
    }
    await expect(createKv({ ...options, consensus: defect.consensus })).rejects.toThrow('no room')
    host.createReplica = createReplica
    await (await createKv(options)).close()
  })

  test('of a store whose name is taken, and the first goes on', async () => {
    const kv = await createKv(options)
    await expect(createKv(options)).rejects.toMatchObject({ code: 'CONFLICT' })
    await kv.put('k', 'v')
    await kv.close()
    await host.close()
    expect(clock.pending).toBe(0)
  })

  test.each(['kv_hosts_suspect', 'kv_clock_offset_seconds', 'kv_shards_under_replicated'])(
    'of a store whose metric %s is refused',
    async (name) => {
      refusedMetric = name
      await expect(createKv(options)).rejects.toThrow(name)
      refusedMetric = undefined
      const kv = await createKv(options)
      await kv.close()
      await host.close()
      expect(clock.pending).toBe(0)
    },
  )

  test('of a managed store whose last step of the start fails', async () => {
    const managed = { ...options, managed: {} }
    refusedMetric = 'kv_moves_pending'
    await expect(createKv(managed)).rejects.toThrow(refusedMetric)
    refusedMetric = undefined
    await (await createKv(managed)).close()
    await host.close()
    expect(clock.pending).toBe(0)
  })

  test('of a managed store whose record of having left the map does not open', async () => {
    const managed = { ...options, managed: {} }
    const kv = await createKv(managed)
    // As after a crash between the record and the removal of the map.
    await new HostMark(storeOf(kv), raft(), 'left').create(await kv.admin.placement())
    await kv.close()
    const createReplica = host.createReplica.bind(host)
    host.createReplica = (own) =>
      own.group.startsWith('kv-left-') ? Promise.reject(new Error('no room')) : createReplica(own)
    await expect(createKv(managed)).rejects.toThrow('no room')
    host.createReplica = createReplica
    await (await createKv(managed)).close()
  })

  test('of a client, also of one that could not connect', async () => {
    const kv = await createKv(options)
    const server = await serveKv({ kv, listener: network.listener('it') })
    const own = countingClock()
    const base = { dialer: network.dialer(), clock: own }
    const wrong = connect({ ...base, addresses: ['it'], name: 'other' })
    await expect(wrong).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
    expect(own.pending).toBe(0)
    // It has no address of the host, so it asks for the map at once, and again.
    const client = await connect({ ...base, addresses: ['it', 'nowhere'] })
    await client.put('k', 'v')
    await client.admin.placement({ timeoutMs: 1 }).catch(() => {})
    await client.close()
    expect(own.pending).toBe(0)
    await server.close()
    await kv.close()
  })
})
