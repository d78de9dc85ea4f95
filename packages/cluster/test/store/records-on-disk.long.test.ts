// What only a shard with its records on disk does, on simulated hosts: a and b are on disk, and c is in memory.
import { assert, expect, test } from 'vitest'
import { storeAdmin } from '../../src/index.ts'
import { PATIENT, backupOf, hostJournals } from '../support/journals.ts'
import type { Journals } from '../support/journals.ts'
import { machineOf, shardOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const KEYS = Array.from({ length: 150 }, (_, at) => `key-${at}`)

/** Runs a scenario on one shard whose leader is a, and compares its replicas at the end. */
function run(scenario: (world: World<Journals>) => Promise<void>): Promise<void> {
  const whole = async (world: World<Journals>): Promise<void> => {
    await Promise.all(
      KEYS.map((key) => world.on('c').part.key(key, PATIENT).append(key.padEnd(100))),
    )
    await lead(world, 'a')
    await scenario(world)
    await world.eventually(async () => {
      const [verified] = await world.on('c').cluster.admin.verify({ restore: false, ...PATIENT })
      assert.deepEqual(verified!.problems, [])
    })
  }
  const options = { onDisk: ['a', 'b'], limits: { commandBytesMax: 8_192 } }
  return simulated((cluster) => hostJournals(cluster, 1), whole, 'raft', {}, undefined, options)
}

function lead({ on, eventually }: World<Journals>, host: string): Promise<void> {
  return eventually(async () => {
    const { leader } = shardOf(on('c').part).replica.consensus()
    if (leader !== host) await shardOf(on(leader!).part).replica.transferLeadership(host)
    assert.equal(shardOf(on(host).part).replica.consensus().role, 'leader')
  })
}

async function textsOn({ on }: World<Journals>, host: string): Promise<string[]> {
  const journals = await Promise.all(KEYS.map((key) => on(host).part.key(key, PATIENT).read()))
  return journals.map(({ text }) => text.replace(/ +/, ''))
}

async function restart({ sim, start }: World<Journals>, ...hosts: string[]): Promise<void> {
  for (const host of hosts) sim.crash(host, true)
  await start(...hosts)
}

test('timers of evicted records are listed and fire once after a restart, and no replica waits for them afterwards', () =>
  run(async (world) => {
    const { on, eventually } = world
    await Promise.all(KEYS.map((key) => on('a').part.key(key, PATIENT).remind(30_000)))
    await shardOf(on('a').part).replica.takeSnapshot()
    await restart(world, 'a', 'b')
    await lead(world, 'a')
    const { timers } = machineOf(on('a').part)
    expect([timers.total, timers.size < KEYS.length / 2]).toEqual([KEYS.length, true])
    const { rows } = await storeAdmin(on('a').part).listTimers({ limit: 1_000, ...PATIENT })
    expect(rows.map(({ key }) => key)).toEqual(KEYS.toSorted())
    await eventually(async () =>
      assert.deepEqual(
        await textsOn(world, 'a'),
        KEYS.map((key) => `${key}!`),
      ),
    )
    await eventually(() => {
      for (const host of 'ab') assert.equal(machineOf(on(host).part).timers.wakeAt, Infinity)
    })
  }))

test('the pages of a restore wait in the database, survive a crash, and are deleted afterwards', () =>
  run(async (world) => {
    const { on, databaseOf, eventually, pass } = world
    const backup = await backupOf(on('c').cluster)
    await Promise.all(KEYS.map((key) => on('c').part.key(key, PATIENT).append('lost')))
    await lead(world, 'c')
    const restoring = on('c').cluster.restore(backup, { overwrite: true, ...PATIENT })
    while (databaseOf('a').under('staged/').length < 3) await pass(1)
    await shardOf(on('a').part).replica.takeSnapshot()
    await restart(world, 'a')
    await restoring
    await lead(world, 'a')
    expect(await textsOn(world, 'a')).toEqual(KEYS)
    await eventually(async () => {
      await Promise.all(KEYS.map((key) => on('a').part.key(key, PATIENT).append('')))
      assert.deepEqual(databaseOf('a').under('staged/'), [])
    })
  }))

test('a leader that fails to read a record stops, and the command runs on the next leader', () =>
  run(async (world) => {
    const { on, databaseOf } = world
    const { replica } = shardOf(on('a').part)
    await replica.takeSnapshot()
    const key = KEYS.find((each) => !(each in machineOf(on('a').part).state))!
    databaseOf('a').getSync = () => {
      throw new Error('input/output error')
    }
    expect(await on('c').part.key(key, PATIENT).append('+')).toBe(101)
    expect(replica.status).not.toBe('open')
  }))
