// Hosts with a large database load records before they run or apply commands: a and b are on disk, and c is in memory.
import { createRandom } from '@quorate/core'
import type { SeekingDatabase } from '@quorate/test-support/storage/seeking-database'
import { assert, expect, test } from 'vitest'
import { JournalLoad, PATIENT, connectJournals, hostJournals } from '../support/journals.ts'
import type { Journals } from '../support/journals.ts'
import { machineOf, shardOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const KEYS = Array.from({ length: 100 }, (_, at) => `idle-"${at}"`)
const ON_DISK = ['a', 'b']

interface Scene extends World<Journals> {
  readonly leader: SeekingDatabase
  readonly follower: SeekingDatabase
  /** Returns a key that no host has cached or used since the start of the scenario. */
  readonly coldKey: () => string
  readonly record: (key: string) => ReturnType<Journals['key']>
}

/** Runs a scenario on one shard whose leader is a, and compares its replicas at the end. */
function run(scenario: (scene: Scene) => Promise<void>): Promise<void> {
  const whole = async (world: World<Journals>): Promise<void> => {
    const { on, eventually, databaseOf, pass } = world
    const record: Scene['record'] = (key) => on('a').part.key(key, PATIENT)
    const replicaOn = (host: string) => shardOf(on(host).part).replica
    await Promise.all(KEYS.map((key) => record(key).append('x'.repeat(100))))
    await eventually(async () => {
      const { leader } = replicaOn('c').consensus()
      if (leader !== 'a') await replicaOn(leader!).transferLeadership('a')
      assert.equal(replicaOn('a').consensus().role, 'leader')
    })
    await pass(1_000)
    for (const host of ON_DISK) await replicaOn(host).takeSnapshot()
    await pass(1_000)
    const [leader, follower] = ON_DISK.map(databaseOf) as [SeekingDatabase, SeekingDatabase]
    for (const database of [leader, follower]) database.resetCounts()
    const cold = KEYS.filter((key) => ON_DISK.every((id) => !(key in machineOf(on(id).part).state)))
    await scenario({ ...world, leader, follower, record, coldKey: () => cold.shift()! })
    await eventually(async () => {
      const [verified] = await on('c').cluster.admin.verify({ restore: false, ...PATIENT })
      assert.deepEqual(verified!.problems, [])
    })
  }
  const options = { onDisk: ON_DISK, seeking: ON_DISK }
  return simulated((cluster) => hostJournals(cluster, 1), whole, 'raft', {}, undefined, options)
}

/** Holds all seeks back until the returned function is called. */
function holdSeeks(database: SeekingDatabase): () => void {
  let release!: () => void
  const held = new Promise<void>((resolve) => (release = resolve))
  database.onSeek = () => held
  return release
}

test('commands and queries on cold and absent records make no get on the leader or a follower', () =>
  run(async (scene) => {
    const { leader, follower, record, coldKey, pass } = scene
    const remote = await connectJournals(scene, 'remote', 1)
    expect(await record(coldKey()).append('+')).toBe(101)
    expect(await remote.key(coldKey(), PATIENT).append('+')).toBe(101)
    expect(await record('new').append('+')).toBe(1)
    expect((await record(coldKey()).read()).text).toHaveLength(100)
    expect((await remote.key(coldKey(), PATIENT).read()).text).toHaveLength(100)
    expect((await record('absent').read()).text).toBe('')
    await pass(500)
    expect([leader.gets, follower.gets, follower.seeks > 0]).toEqual([0, 0, true])
  }))

test('a query on many cold records makes no get', () =>
  run(async ({ on, leader, follower }) => {
    const prefix = 'idle-"5'
    const found: unknown[] = []
    const each = on('a').part.each({ prefix, ...PATIENT })
    for await (const entry of each.count()) found.push(entry)
    const keys = KEYS.filter((key) => key.startsWith(prefix)).sort()
    expect([found, leader.gets + follower.gets]).toEqual([keys.map((key) => [key, 0]), 0])
  }))

test('the record of a due timer is loaded without a get', () =>
  run(async ({ on, leader, record, coldKey, pass }) => {
    const key = coldKey()
    await record(key).remind(20_000)
    await shardOf(on('a').part).replica.takeSnapshot()
    while (key in machineOf(on('a').part).state) await record(coldKey()).read()
    leader.resetCounts()
    await pass(21_000)
    expect([(await record(key).read()).text.at(-1), leader.gets]).toEqual(['!', 0])
  }))

test('calls on a cached record use no iterator, and overtake calls that wait for their records', () =>
  run(async ({ leader, follower, record, coldKey, pass }) => {
    const hot = record(coldKey())
    await hot.append('+')
    await pass(500)
    const release = holdSeeks(leader)
    const waiting = [record(coldKey()).append('+'), record(coldKey()).count()]
    await pass(500)
    expect(leader.seeks).toBeGreaterThan(0)
    for (const database of [leader, follower]) database.resetCounts()
    expect([await hot.append('+'), await hot.count()]).toEqual([102, 0])
    await pass(500)
    for (const database of [leader, follower])
      expect(database).toMatchObject({ gets: 0, iterators: 0 })
    release()
    expect(await Promise.all(waiting)).toEqual([101, 0])
  }))

test('a command does not overtake an earlier one on its key that shares a message with a cold record', () =>
  run(async ({ on, leader, record, coldKey, pass }) => {
    const key = coldKey()
    await record(key).append('1')
    await on('c').part.key(key, PATIENT).append('2')
    const release = holdSeeks(leader)
    const calls = [record(coldKey()).append('+'), record(key).append('3')]
    await pass(100)
    calls.push(on('c').part.key(key, PATIENT).append('4'))
    await pass(100)
    calls.push(record(key).append('5'))
    await pass(100)
    release()
    expect(await Promise.all(calls)).toEqual([101, 103, 104, 105])
  }))

test('a follower that waits for a record keeps its state readable, and applies the entries in order', () =>
  run(async ({ on, follower, record, coldKey, pass }) => {
    const [machine, key] = [machineOf(on('b').part), coldKey()]
    const { ledger } = machine
    const release = holdSeeks(follower)
    for (const text of '123') await record(key).append(text)
    await pass(100)
    expect([follower.seeks, machine.ledger, machine.applying]).toEqual([1, ledger, undefined])
    release()
    await pass(100)
    expect(machine.records.get(key)?.state?.['text']).toMatch(/x123$/)
  }))

test('commands of several clients take effect once and in call order while their records are evicted', () =>
  run(async (scene) => {
    const { on, leader, follower, pass } = scene
    const remote = await connectJournals(scene, 'remote', 1)
    const load = new JournalLoad(scene, createRandom(1))
    load.write('remote', () => remote, 20)
    load.write('embedded', () => on('b').part, 20)
    load.scan(() => remote, 300)
    await pass(3_000)
    await load.check(remote)
    expect(load.failures).toEqual([])
    for (const { seeks, overlappedWritesMax } of [leader, follower])
      expect([seeks > 0, overlappedWritesMax <= 1]).toEqual([true, true])
  }))
