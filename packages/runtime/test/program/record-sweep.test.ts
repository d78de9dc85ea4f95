// The pace at which a host migrates records in the background.
import { defaultLimits } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'
import { BackgroundJob } from '../../src/program/replica/background.ts'
import type { ProgramContext } from '../../src/program/replica/context.ts'
import { MIGRATED } from '../../src/program/calls/messages.ts'
import { RecordSweep } from '../../src/program/store/records/record-sweep.ts'

test('the shards of a host pause for twice the duration of the last step, up to a second', async () => {
  const clock = settlingClock()
  const records = {
    size: 1,
    keysToSweep: () => ['key'].values(),
    get: () => ({ version: 1, state: {} }),
  }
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
    await sleep(clock, durationsMs.shift() as number)
    endedMs = clock.now()
    return [MIGRATED]
  }
  for (let shard = 0; shard < 4; shard++)
    new BackgroundJob(clock, new RecordSweep(context, submit)).update()
  await clock.advance(5_000)
  expect(pausesMs).toEqual([20, 200, 1_000])
  expect(clock.timers).toBe(0)
})
