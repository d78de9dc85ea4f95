// The pace at which a host migrates records in the background.
import { defaultLimits } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'
import { demandOf } from '../../src/lanes/demand.ts'
import { BackgroundJob } from '../../src/program/replica/background.ts'
import type { ProgramContext } from '../../src/program/replica/context.ts'
import { MIGRATED, NOT_MIGRATED } from '../../src/program/calls/messages.ts'
import { RecordSweep } from '../../src/program/store/records/record-sweep.ts'

test.each([
  [
    'a busy host pause for twice the duration of the last step, up to a second',
    [1, 1, 1],
    [20, 200, 1_000],
  ],
  ['an idle host do not pause', [0, 0, 0], [0, 0, 0]],
  ['a host pause only after a step that has overlapped another call', [0, 1, 0], [0, 200, 0]],
])('the shards of %s', async (_, otherCalls, expectedMs) => {
  const clock = settlingClock()
  const records = { size: 1, keysToSweep: () => ['key'].values() }
  const context = {
    host: { clock, limits: defaultLimits },
    machine: { records, version: 2 },
    replica: { status: 'open', readBarrier: async () => 0 },
    isLeader: () => true,
  } as unknown as ProgramContext
  const durationsMs = [10, 100, 900, 10]
  const pausesMs: number[] = []
  let endedMs: number | undefined
  const submit = async (): Promise<string[]> => {
    if (endedMs !== undefined) pausesMs.push(clock.now() - endedMs)
    demandOf(clock).calls += 1 + (otherCalls[pausesMs.length] ?? 0)
    await sleep(clock, durationsMs.shift() as number)
    endedMs = clock.now()
    return [MIGRATED]
  }
  for (let shard = 0; shard < 4; shard++)
    new BackgroundJob(clock, new RecordSweep(context, submit)).update()
  await clock.advance(5_000)
  expect(pausesMs).toEqual(expectedMs)
  expect(clock.timers).toBe(0)
})

test('a pass scans on only once its requests have succeeded, or if they cannot succeed', async () => {
  const clock = settlingClock()
  const pages = ['slow', 'a', Promise.resolve(), 'refused', 'b', Promise.resolve(), 'c']
  const context = {
    host: { clock, limits: defaultLimits },
    machine: { records: { size: 4, keysToSweep: () => pages.values() }, version: 2 },
    replica: { status: 'open', readBarrier: async () => 0 },
    isLeader: () => true,
  } as unknown as ProgramContext
  const steps: string[][] = []
  const submit = async (requests: readonly string[]): Promise<string[]> => {
    const keys = requests.map((request) => (JSON.parse(request) as { key: string }).key)
    const failing = steps.push(keys) === 1 ? 'slow' : 'refused'
    return keys.map((key) => (key === failing ? NOT_MIGRATED : MIGRATED))
  }
  const job = new BackgroundJob(clock, new RecordSweep(context, submit))
  job.update()
  await clock.advance(1_000)
  job.close()
  expect(steps.join(' ')).toBe('slow,a slow refused,b refused refused,c refused refused')
})
