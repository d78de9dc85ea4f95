// `admin.join` stores the address of a new host, so that all hosts restart with unchanged options (ADR 95).
import { createCluster } from '@quorate/cluster'
import type { Cluster, HostAdmin } from '@quorate/cluster'
import { createKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { webSockets } from '@quorate/transport-ws'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'

interface Store {
  readonly cluster: Cluster
  readonly admin: HostAdmin
  close(): Promise<void>
}

const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })
const forms: Readonly<Record<string, (host: Host) => Promise<Store>>> = {
  async createCluster(host) {
    const cluster = await createCluster({ host, consensus, members: VOTERS })
    return { cluster, admin: cluster.admin, close: () => cluster.close() }
  },
  async createKv(host) {
    const partitioner = hashRing({ members: VOTERS, shards: 4 })
    const kv = await createKv({ host, consensus, partitioner, managed: {} })
    return { cluster: kv.cluster!, admin: kv.admin, close: () => kv.close() }
  },
}

describe.each(Object.keys(forms))('%s', (form) => {
  let world: ManualHosts
  const stores = new Map<string, Store>()
  const admin = (id: string): HostAdmin => stores.get(id)!.admin
  const addressesOfD = () => VOTERS.map((id) => world.peers[id]!.get('d'))

  async function start(ids: readonly string[]): Promise<void> {
    for (const id of ids) stores.set(id, await world.run(forms[form]!(await world.host(id))))
  }
  async function stop(ids: readonly string[]): Promise<void> {
    for (const id of ids) await world.run(stores.get(id)!.close())
    await world.stop(ids)
  }
  const caughtUp = (ids: readonly string[]): Promise<void> =>
    world.until(() => ids.every((id) => stores.get(id)!.cluster.hasCaughtUp()))

  beforeEach(async () => {
    world = new ManualHosts(consensus)
    await start([...VOTERS, 'd'])
    await caughtUp(VOTERS)
  })
  afterEach(() => stop([...VOTERS, 'd']))

  test('one call adds a host, also for a host that was down, and a restart keeps it', async () => {
    await stop(['c'])
    await world.run(admin('b').join('d', { address: 'at:d' }))
    await start(['c'])
    await caughtUp([...VOTERS, 'd'])
    await stop(VOTERS)
    await start(VOTERS)
    expect(addressesOfD()).toEqual(['at:d', 'at:d', 'at:d'])
    await caughtUp([...VOTERS, 'd'])
  })

  test('join without an address stores the one that setPeer was given', async () => {
    for (const id of VOTERS) world.hosts[id]!.setPeer('d', 'at:d')
    await world.run(admin('a').join('d'))
    await stop(VOTERS)
    await start(VOTERS)
    expect(addressesOfD()).toEqual(['at:d', 'at:d', 'at:d'])
  })

  test('join without an address replaces a stored address with a later one of setPeer', async () => {
    await world.run(admin('a').join('d', { address: 'at:d' }))
    for (const id of VOTERS) world.hosts[id]!.setPeer('d', 'moved:d')
    await world.run(admin('a').join('d'))
    await stop(VOTERS)
    await start(VOTERS)
    expect(addressesOfD()).toEqual(['moved:d', 'moved:d', 'moved:d'])
  })

  test('the address of a host that fails to join is forgotten', async () => {
    await stop(['d'])
    await expect(world.run(admin('a').join('d', { address: 'at:d' }))).rejects.toThrow(
      'host d is not reachable',
    )
    await world.until(() => addressesOfD().every((address) => address === undefined))
  })

  test('a member without an address is reported until join supplies one', async () => {
    await world.run(admin('a').join('d'))
    await world.until(() => world.hosts['b']!.health().missingAddresses !== undefined)
    expect(world.hosts['b']!.health()).toMatchObject({
      status: 'ok',
      missingAddresses: ['d'],
    })
    await world.run(admin('a').join('d', { address: 'at:d' }))
    await caughtUp([...VOTERS, 'd'])
    expect(world.hosts['b']!.health().missingAddresses).toBeUndefined()
  })

  test('the address of a host that has left is forgotten', async () => {
    await world.run(admin('a').pause())
    await world.run(admin('a').join('d', { address: 'at:d' }))
    await world.run(admin('a').drain('d'))
    await world.run(admin('a').leave('d'))
    await world.clock.advance(500)
    await stop(VOTERS)
    await start(VOTERS)
    await caughtUp(VOTERS)
    expect(addressesOfD()).toEqual([undefined, undefined, undefined])
  })
})

test('over WebSockets, a host is added only at an address where it responds', async () => {
  async function open(id: string, peers: Record<string, string>) {
    const transport = webSockets({ listen: 0, peers })
    const host = await createHost({ id, storage: memoryStorage(), transport })
    if (id === 'a') {
      const created = await createCluster({ host, consensus, members: ['a'] })
      await created.admin.placement()
      await created.close()
    }
    const cluster = await createCluster({ host, consensus, members: ['a'], bootstrap: false })
    const close = () => cluster.close().then(() => host.close())
    onTestFinished(close)
    return { cluster, close, address: `ws://127.0.0.1:${transport.port}` }
  }
  const a = await open('a', {})
  const { admin } = a.cluster
  await admin.placement()
  const [b, gone] = [await open('b', { a: a.address }), await open('gone', {})]
  await gone.close()
  await expect(admin.join('b', { address: gone.address, timeoutMs: 2_000 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringContaining(`host b is not reachable at ${gone.address}`),
  })
  await expect(admin.join('b', { address: 'no URL' })).rejects.toThrow('must be a ws:// URL')
  await expect(admin.join('b', { address: 7 as never })).rejects.toThrow('must be a string')
  expect((await admin.placement()).hosts).toEqual({ a: 'active' })
  await admin.join('b', { address: b.address })
  expect((await b.cluster.admin.placement()).hosts).toEqual({ a: 'active', b: 'active' })
})
