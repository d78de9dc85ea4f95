// A shard on disk stores its sessions as rows, once all hosts can read them.
import { expect, test } from 'vitest'
import { programOf } from '../../src/program/program.ts'
import type { Step } from '../../src/program/state/entries.ts'
import { TwinShards } from './twin-shards.ts'

const program = programOf({ initial: {}, commands: {} }, 'perKey')
const SESSIONS_MAX = 4_096

function apply(twins: TwinShards, steps: readonly Step[]): Promise<void> {
  const { revision } = twins.memory.requireLedger()
  return twins.append({ type: 'page', base: revision }, `${JSON.stringify(steps)}\n`)
}

/** Opens sessions, each of which keeps one response. */
function open(twins: TwinShards, count: number, response: string): Promise<void> {
  const first = twins.memory.sessions.opened + 1
  const steps = Array.from({ length: count }, (_, at): Step[] => [
    ['open', 'n'],
    ['respond', `${first + at}-n`, 1, 1, response],
  ])
  return apply(twins, steps.flat())
}

async function expectEqualAfterCrash(twins: TwinShards): Promise<void> {
  await twins.crash()
  twins.equal(({ sessions }) => sessions.save())
}

const formatOf = ({ database }: TwinShards): number | undefined =>
  database.values.get('s1/root/0')?.[4]

test('a commit writes only the sessions that were used', async () => {
  const twins = await TwinShards.of(program, 1)
  await open(twins, 400, 'x'.repeat(4_000))
  await twins.flush()
  await expectEqualAfterCrash(twins)
  await apply(twins, [['respond', '7-n', 2, 2, 'short']])
  await twins.flush()
  expect(twins.database.writtenBytes).toBeLessThan(4_000)
  await expectEqualAfterCrash(twins)
})

test('restarts and restores keep the order in which sessions are evicted, and evicted sessions lose their rows', async () => {
  const twins = await TwinShards.of(program, 1)
  await open(twins, SESSIONS_MAX, 'first')
  for (const [at, restart] of [() => twins.crash(), () => twins.exchange(program)].entries()) {
    await apply(twins, [['respond', `${200 * at + 1}-n`, 2, 2, 'again']])
    await twins.flush()
    await restart()
    await open(twins, 100, 'later')
    await twins.flush()
    await expectEqualAfterCrash(twins)
  }
  expect(twins.disk.sessions.responseTo('1-n', 2)).toBe('again')
  expect(twins.database.under('s1/0/').filter((key) => /\/ds/.test(key))).toHaveLength(SESSIONS_MAX)
})

test('sessions stay in the root until all hosts can read rows, and move in one atomic write', async () => {
  const twins = await TwinShards.of(program, 1)
  twins.allowsSessionRows = false
  await open(twins, 50, 'x'.repeat(2_000))
  await twins.flush()
  await expectEqualAfterCrash(twins)
  expect(formatOf(twins)).toBe(2)

  twins.allowsSessionRows = true
  await apply(twins, [['respond', '7-n', 2, 2, 'again']])
  const { database } = twins
  const crashes = [database.afterCrash()]
  database.beforeWrite = async () => void crashes.push(database.afterCrash())
  await twins.flush()
  expect(formatOf(twins)).toBe(3)
  // A restarted host does not know the features of its peers at once.
  twins.allowsSessionRows = false
  for (const crashed of [...crashes, database]) {
    twins.database = crashed
    await expectEqualAfterCrash(twins)
  }
  await twins.flush()
  expect(formatOf(twins)).toBe(3)
  await expectEqualAfterCrash(twins)
})
