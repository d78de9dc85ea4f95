// Calls whose nearest replica hears its leader, but applies nothing because its disk is full or hangs.
import { createRandom } from '@quorate/core'
import type { ConsensusFactory, Replica } from '@quorate/core'
import { raft } from '@quorate/raft'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { HostedKv } from '../../src/index.ts'

const IDS = ['a', 'b', 'c'] as const

/** A client, its nearest replica with its host, and the store of the leader, which is on another host. */
async function started() {
  const hosts = new StillHosts(...IDS)
  const { clock, network } = hosts
  const stores = new Map<string, HostedKv>()
  for (const id of IDS) {
    const kv = await hosts.store(id, { snapshots: { everyEntries: 8, keepEntries: 0 } })
    stores.set(id, kv)
    await hosts.run(serveKv({ kv, listener: network.listener(id), advertise: id }))
  }
  const options = { addresses: IDS, dialer: network.dialer(), clock, random: createRandom(1) }
  const client = await hosts.run(connect(options))
  const { owners = [] } = (await hosts.run(client.status())).shards[0] ?? {}
  const [nearest = '', other = '', third = ''] = owners
  const leader = stores.get(other) as HostedKv
  await hosts.run(client.put('first', 'v'))
  await hosts.run(leader.admin.transferLeader(0, other))
  await pass(clock, 100, 25)
  const own = stores.get(nearest) as HostedKv
  const stalled = own.replica(0) as Replica
  return { hosts, clock, client, nearest, third, own, stalled, leader }
}

/** The nearest replica cannot store the term of a new leader, which therefore tells it of no commit. */
async function missTerm(
  all: Awaited<ReturnType<typeof started>>,
  disk: 'full' | 'hanging' = 'full',
): Promise<void> {
  const { hosts, clock, nearest, third, stalled, leader } = all
  hosts[disk].add(nearest)
  await hosts.run(leader.admin.transferLeader(0, third))
  await hosts.run(leader.put('k', 'v'))
  await pass(clock, 200, 25)
  const { commitIndex, appliedIndex } = stalled.consensus()
  expect(commitIndex).toBe(appliedIndex)
}

test('a watch leaves a replica whose disk is full', async () => {
  const { hosts, clock, client, nearest, leader } = await started()
  const events = client.watch()[Symbol.asyncIterator]()
  const first = outcomeOf(events.next())
  await pass(clock, 100, 25)

  hosts.full.add(nearest)
  await hosts.run(leader.put('k', 'v'))
  await pass(clock, 12_000, 50)
  expect(first.value?.value?.keyText()).toBe('k')

  // Later polls do not wait there again.
  const second = outcomeOf(events.next())
  await hosts.run(leader.put('later', 'v'))
  await pass(clock, 200, 10)
  expect(second.value?.value?.keyText()).toBe('later')
})

test('a watch leaves a replica that has no room for the snapshot that it needs', async () => {
  const { hosts, clock, client, nearest, stalled, leader } = await started()
  hosts.network.cut(nearest)
  await pass(clock, 1_000, 50)
  for (let at = 0; at < 40; at++) await hosts.run(client.put(`missed/${at}`, 'v'))
  await hosts.run(leader.replica(0)?.takeSnapshot() as Promise<number>)
  await pass(clock, 1_000, 50)
  hosts.full.add(nearest)
  hosts.network.heal()
  await pass(clock, 3_000, 50)
  const { commitIndex, appliedIndex } = stalled.consensus()
  expect(commitIndex).toBe(appliedIndex)

  const first = outcomeOf(client.watch()[Symbol.asyncIterator]().next())
  await pass(clock, 3_000, 50)
  await hosts.run(leader.put('k', 'v'))
  await pass(clock, 12_000, 50)
  expect(first.value?.value?.keyText()).toBe('k')
})

test.each(['full', 'hanging'] as const)(
  'a watch leaves a replica that cannot store a new term on a %s disk',
  async (disk) => {
    const all = await started()
    const first = outcomeOf(all.client.watch()[Symbol.asyncIterator]().next())
    await pass(all.clock, 100, 25)
    await missTerm(all, disk)
    await pass(all.clock, 12_000, 50)
    expect(first.value?.value?.keyText()).toBe('k')
  },
)

test('a watch that has seen nothing newer leaves a replica that waits for a snapshot', async () => {
  const { hosts, clock, client, nearest, stalled, leader } = await started()
  const first = outcomeOf(client.watch({ key: 'k' })[Symbol.asyncIterator]().next())
  await pass(clock, 100, 25)
  hosts.network.cut(nearest)
  await pass(clock, 1_000, 50)
  for (let at = 0; at < 40; at++) await hosts.run(leader.put(`missed/${at}`, 'v'))
  await hosts.run(leader.replica(0)?.takeSnapshot() as Promise<number>)
  await hosts.run(leader.put('k', 'v'))
  hosts.hanging.add(nearest)
  hosts.network.heal()
  await pass(clock, 12_000, 50)
  expect(stalled.consensus().appliedIndex).toBeLessThan(40)
  expect(first.value?.value?.keyText()).toBe('k')
})

test('reads of a bounded age leave a replica that has no room for a new term', async () => {
  const all = await started()
  const { hosts, clock, client, nearest } = all
  await missTerm(all)
  const options = { consistency: { maxStalenessMs: 100 }, timeoutMs: 500 }
  const read = () => hosts.run(client.get('k', options))
  await expect(read()).rejects.toMatchObject({ code: 'TIMEOUT' })
  await pass(clock, 50)
  expect((await read())?.text()).toBe('v')

  // With room it answers again, also where no other replica can, and a tighter bound fails.
  hosts.full.delete(nearest)
  await pass(clock, 5_000, 50)
  for (const id of IDS) hosts.network.cut(id)
  await pass(clock, 1_000, 50)
  await expect(hosts.run(all.own.get('k', options))).rejects.toMatchObject({ code: 'TIMEOUT' })
  const old = { consistency: { maxStalenessMs: 60_000 }, timeoutMs: 100 }
  expect((await hosts.run(all.own.get('k', old)))?.text()).toBe('v')
})

test.each([
  ['follower', 'leader'],
  [{ maxStalenessMs: 100 }, 'leader'],
  ['session', 'client'],
] as const)(
  'short reads at the level %j leave a replica whose disk is full',
  async (consistency, writer) => {
    const all = await started()
    const { hosts, clock, client, nearest } = all
    hosts.full.add(nearest)
    await hosts.run(all[writer].put('k', 'v'))
    await pass(clock, 200, 25)
    const read = () => hosts.run(client.get('k', { consistency, timeoutMs: 500 }))
    await expect(read()).rejects.toMatchObject({ code: 'TIMEOUT' })
    await pass(clock, 50)
    expect((await read())?.text()).toBe('v')
  },
)

test('short follower reads leave a replica that is cut off, until it is back', async () => {
  const { hosts, clock, client, nearest, own, leader } = await started()
  hosts.network.cut(nearest)
  await pass(clock, 1_000, 50)
  await hosts.run(leader.put('k', 'v'))
  const options = { consistency: 'follower', timeoutMs: 500 } as const
  await expect(hosts.run(client.get('k', options))).rejects.toMatchObject({ code: 'TIMEOUT' })
  await pass(clock, 50)
  expect((await hosts.run(client.get('k', options)))?.text()).toBe('v')

  hosts.network.heal()
  await pass(clock, 3_000, 50)
  const requests = async (): Promise<number> => {
    const { replicas = [] } = (await hosts.run(leader.status())).shards[0] ?? {}
    return replicas.reduce((sum, one) => sum + (one.requests ?? 0), 0)
  }
  const before = await requests()
  expect((await hosts.run(own.get('k', options)))?.text()).toBe('v')
  expect(await requests()).toBe(before + 1)
})

test('a follower read with too little time sends no others away from a sound leader', async () => {
  const hosts = new StillHosts(...IDS)
  hosts.roundTripMs = 200
  const stores: HostedKv[] = []
  for (const id of IDS) stores.push(await hosts.store(id, { consensus: raft() }))
  await hosts.run((stores[0] as HostedKv).put('k', 'v', { timeoutMs: 30_000 }))
  // The group hibernates, so its leader has no lease.
  await pass(hosts.clock, 20_000, 50)
  const leader = stores.find((kv) => kv.replica(0)?.consensus().role === 'leader') as HostedKv
  const read = (timeoutMs: number) =>
    hosts.run(leader.get('k', { consistency: 'follower', timeoutMs }))
  await expect(read(10)).rejects.toMatchObject({ code: 'TIMEOUT' })
  await pass(hosts.clock, 10)
  // By way of a follower it takes three round trips.
  expect((await read(500))?.text()).toBe('v')
})

test('a replica that has caught up answers again', async () => {
  const { hosts, clock, client, nearest, leader } = await started()
  hosts.full.add(nearest)
  await hosts.run(leader.put('k', 'v'))
  await hosts.run(client.get('k', { consistency: 'follower' }))
  hosts.full.delete(nearest)
  await pass(clock, 12_000, 50)
  const requests = async (): Promise<number> => {
    const { replicas = [] } = (await hosts.run(leader.status())).shards[0] ?? {}
    return replicas.reduce((sum, one) => sum + (one.requests ?? 0), 0)
  }
  const before = await requests()
  await hosts.run(client.get('k', { consistency: 'follower' }))
  expect(await requests()).toBe(before + 1)
})

test('an idle watch lets the group hibernate', async () => {
  const hosts = new StillHosts(...IDS)
  const sound = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25, hibernateAfterMs: 300 })
  const marks: string[] = []
  const mark = (name: string): void => void marks.push(name)
  const consensus: ConsensusFactory = {
    ...sound,
    create: (init) => sound.create({ ...init, tracer: { ...init.tracer, mark } }),
  }
  const stores: HostedKv[] = []
  for (const id of IDS) stores.push(await hosts.store(id, { consensus }))
  await hosts.run((stores[0] as HostedKv).put('first', 'v'))
  for (const kv of stores) outcomeOf(kv.watch()[Symbol.asyncIterator]().next())
  await pass(hosts.clock, 3_000, 50)
  expect(marks.splice(0)).toContain('raft/hibernation/asleep')
  await pass(hosts.clock, 20_000, 50)
  expect(marks).not.toContain('raft/hibernation/leader-woken')
})
