// Hosts that start late, or after losing their disk.
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { MAP, lastValue } from '../support/manual-set.ts'
import { SetOnDisks } from '../support/set-on-disks.ts'

const voters = ['a', 'b', 'c']
const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 100 })
const three = { via: 'a', voters, consensus, intervalMs: 100 }
const alone = { ...three, voters: ['a'] }

test('the first start waits for every member, and a restart needs only a majority', async () => {
  const cluster = new SetOnDisks('a', 'b')
  await cluster.startHosts({ ...three, members: voters })
  await pass(cluster.clock, 6_000, 25)
  expect(cluster.lines[0]).toMatch(/waiting for initial members c/)
  await cluster.open('c')
  await cluster.createSet()
  await cluster.writeVia('a', 'v')
  await cluster.kill(...voters)
  for (const id of ['b', 'c']) await cluster.open(id)
  expect(await cluster.readVia('c')).toBe('v')
})

test('a host joins by itself after all initial members have left', async () => {
  const cluster = await new SetOnDisks('a').start({ ...alone, balanceLeaders: false })
  await cluster.writeVia('a', 'v')
  const { admin } = await cluster.open('b')
  await expect(cluster.run(admin.join('b'))).rejects.toThrow(
    'restart host a with bootstrap: false in createCluster',
  )
  cluster.withoutBootstrap.add('a')
  await cluster.run(admin.join('b'))
  await cluster.run(admin.drain('a'))
  await cluster.until(async () => {
    const { map, shards } = await cluster.placement()
    const [shard] = shards
    return [map?.hosts, shard?.voters].join() === 'b,b' && (map?.move ?? shard?.move) === undefined
  })
  await cluster.run(admin.leave('a'))
  await cluster.kill('a')

  // Its options name only host a.
  const added = await cluster.open('c')
  await cluster.run(added.admin.join('c', { timeoutMs: 20_000 }))
  expect(await cluster.readVia('c')).toBe('v')
})

test.each([
  ['rejoins', 'c', true],
  ['joins', 'd', false],
])(
  'a host that %s with other members applies no map log before the first snapshot',
  async (_, id, rejoin) => {
    const cluster = new SetOnDisks(...voters)
    cluster.failsSnapshots = true
    await cluster.start(three)
    await cluster.writeVia('a', 'old')
    if (rejoin) await cluster.wipe(id)
    const started = await cluster.open(id, { members: [...voters, 'd', 'e'], rejoin })
    await cluster.run(cluster.admin.join(id))
    if (!rejoin) await cluster.run(cluster.admin.drain('c'))
    await pass(cluster.clock, 5_000, 25)
    const applied = (): number => cluster.replica(id, MAP).consensus().appliedIndex
    expect(applied()).toBe(0)
    cluster.failsSnapshots = false
    await pass(cluster.clock, 15_000, 25)
    expect(applied()).toBeGreaterThan(0)
    expect(started.view().hosts.map((host) => host.id)).not.toContain('e')
  },
)

test('a single host that stopped before the first snapshot of its map can raise replicas and grow', async () => {
  const cluster = new SetOnDisks('a')
  cluster.failsSnapshots = true
  await cluster.start(alone)
  await cluster.kill('a')
  cluster.failsSnapshots = false
  for (const id of voters) await cluster.open(id, { replicas: 3, bootstrap: false })
  for (const id of ['b', 'c']) await cluster.run(cluster.admin.join(id))
  await cluster.until(async () => (await cluster.placement()).shards[0]?.voters.length === 3)
  expect((await cluster.placement()).shards[0]?.voters).toEqual(voters)
})

test('a host with peers and no snapshot of its map refuses other replicas', async () => {
  const cluster = new SetOnDisks(...voters)
  cluster.failsSnapshots = true
  await cluster.start(three)
  await cluster.kill('a')
  await expect(cluster.open('a', { replicas: 1 })).rejects.toThrow('its stored data has replicas 3')
})

test('a removed host that returns with an empty disk reports no data loss', async () => {
  const cluster = await new SetOnDisks('a').start(alone)
  cluster.withoutBootstrap.add('a')
  await cluster.open('b')
  for (const step of ['join', 'drain', 'leave'] as const) {
    await cluster.run(cluster.admin[step]('b'))
    await pass(cluster.clock, 5_000, 25)
  }
  await cluster.wipe('b')
  const { identity } = await cluster.open('b')
  expect(await cluster.run(identity.decided)).toBe('rejoin')
  expect(cluster.lines.join()).not.toMatch(/lost its data/)
})

test('other groups of a host that has rejoined wait for all their voters', async () => {
  const cluster = await new SetOnDisks(...voters).start(three)
  await cluster.wipe('b')
  const { host, identity } = await cluster.open('b')
  await cluster.run(identity.decided)
  expect(cluster.lines.join()).toMatch(/b: this host has lost its data/)
  const group = { group: 'own', consensus, stateMachine: lastValue() }
  const replica = await cluster.run(
    host.createReplica({ ...group, members: { voters: ['a', 'b', 'absent'] } }),
  )
  await pass(cluster.clock, 3_000, 25)
  expect(host.health().pendingGroups).toContainEqual(
    expect.objectContaining({ group: replica.group, state: 'waiting' }),
  )
})
