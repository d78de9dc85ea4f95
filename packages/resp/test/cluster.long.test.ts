// Clients of clusters get to know all hosts from one, share them, and go on without one that has stopped.
import { serviceAccess } from '@quorate/kv/internal'
import { redisSlot, redisSlotHash } from '@quorate/ring'
import { Cluster } from 'ioredis'
import { createCluster } from 'redis'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { slotsOfLeaders } from '../src/store/slot-ranges.ts'
import { openCluster } from './support/cluster.ts'
import type { ServedCluster, ServedHost } from './support/cluster.ts'
import { rawClient } from '@quorate/test-support/resp/raw-client'
import type { Shown } from '@quorate/test-support/resp/raw-client'

const KEYS = Array.from({ length: 60 }, (_, n) => `key/${n}`)

describe('a cluster', () => {
  let store: ServedCluster
  beforeEach(async () => {
    store = await openCluster()
  })
  afterEach(() => store[Symbol.asyncDispose]())

  const ports = (): readonly number[] => store.hosts.map(({ server }) => server.port)

  it('has the same hosts and slots in the answers of each', async () => {
    const answers: Shown[] = []
    for (const port of ports()) {
      using client = await rawClient(port)
      const slots = (await client.send('CLUSTER', 'SLOTS')) as readonly Shown[][]
      const named = slots.map((range) => String((range[2] as Shown[])[1]))
      expect(new Set(named)).toEqual(new Set(ports().map((one) => `:${one}`)))
      // Every slot belongs to one of them, in order.
      expect([slots[0]?.[0], slots.at(-1)?.[1]]).toEqual([':0', ':16383'])
      for (const [at, range] of slots.entries()) {
        const next = slots[at + 1]?.[0] ?? ':16384'
        expect(Number(String(range[1]).slice(1)) + 1).toBe(Number(String(next).slice(1)))
      }
      const shards = (await client.send('CLUSTER', 'SHARDS')) as readonly Shown[]
      expect(shards).toHaveLength(3)
      const nodes = String(await client.send('CLUSTER', 'NODES')).split('\n')
      const id = String(await client.send('CLUSTER', 'MYID')).slice(1)
      expect(nodes.filter((line) => line.includes(`${id} 127.0.0.1:${port}@`))).toHaveLength(1)
      answers.push(slots.map((range) => range[2] as Shown))
    }
    expect(answers[1]).toEqual(answers[0])
    expect(answers[2]).toEqual(answers[0])
  })

  it('is shared by ioredis, which goes on without a host that stops', async () => {
    const cluster = new Cluster([{ host: '127.0.0.1', port: ports()[0] as number }])
    for (const key of KEYS) await cluster.set(key, 'v')
    expect(cluster.nodes('master')).toHaveLength(3)
    expect(store.hosts.map(({ server }) => server.connections > 0)).toEqual([true, true, true])
    await store.hosts[2]?.server.close()
    for (const key of KEYS) expect(await cluster.get(key)).toBe('v')
    await cluster.quit()
  })

  it('is shared by node-redis', async () => {
    const url = `redis://127.0.0.1:${ports()[0]}`
    const cluster = createCluster({ rootNodes: [{ url }] })
    await cluster.connect()
    for (const key of KEYS) await cluster.set(key, 'v')
    expect(cluster.masters).toHaveLength(3)
    expect(store.hosts.map(({ server }) => server.connections > 0)).toEqual([true, true, true])
    expect(await cluster.get('key/7')).toBe('v')
    await cluster.close()
  })
})

describe('a cluster whose shards are ranges of slots', () => {
  it('gets each command of a cluster client on the leader of its shard', async () => {
    await using store = await openCluster(redisSlotHash)
    const [{ kv, server }] = store.hosts as [ServedHost]
    const reads = store.hosts.map((host) => vi.spyOn(serviceAccess(host.kv)!, 'trusted'))
    for (const key of KEYS) await kv.put(key, 'v')
    for (;;) {
      const { shards: before } = await kv.status()
      const cluster = new Cluster([{ host: '127.0.0.1', port: server.port }])
      const reached: (string | undefined)[] = []
      for (const key of KEYS) {
        for (const read of reads) read.mockClear()
        await cluster.get(key)
        reached.push(store.hosts.find((_, at) => reads[at]?.mock.calls.length === 1)?.kv.host)
      }
      await cluster.quit()
      const { shards } = await kv.status()
      // On a slow machine there may have been an election meanwhile.
      const isStable = shards.every(
        ({ term, leader }, at) =>
          leader && term === before[at]?.term && leader === before[at].leader,
      )
      if (!isStable) continue
      expect(reached).toEqual(KEYS.map((key) => shards[kv.shardOf(key)]?.leader))
      return
    }
  })

  it('writes keys together that share a slot and no tag', async () => {
    await using store = await openCluster(redisSlotHash)
    const [{ kv, server }] = store.hosts as [ServedHost]
    const keys = Array.from({ length: 100_000 }, (_, n) => `k${n}`).filter(
      (key) => redisSlot(key) === redisSlot('k0'),
    )
    expect(keys.length).toBeGreaterThan(3)
    await kv.put('k0', 'old')
    using client = await rawClient(server.port)
    expect(await client.send('MSET', ...keys.flatMap((key) => [key, 'v']))).toBe('+OK')
  })

  it('assigns every slot and lists every host, also without leaders', () => {
    const ranges = slotsOfLeaders(3, [0, -1, 0]).map((own) => own.join(' '))
    expect(ranges).toEqual(['1,5461 10923,16383', '5462,10922', '0,0'])
  })
})
