import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { hexOf } from '../../../src/machine/key-range.ts'
import type { KvQuery } from '../../../src/machine/query.ts'
import { MiddleKeys } from '../../../src/placement/ranges/middle-keys.ts'
import { Log, put } from '../../support/machine.ts'

/** A full shard with the keys 10000 to 49999, which takes a second for each query. */
function slowShard(stride: number): MiddleKeys {
  const log = new Log()
  const session = log.open()
  for (let seq = 1; seq <= 400; seq++) {
    const puts = Array.from({ length: 100 }, (_, at) =>
      put(`${10_000 + (((100 * (seq - 1) + at) * stride) % 40_000)}`, ''),
    )
    log.run(session, seq, puts)
  }
  const clock = new ManualClock()
  const query = async (_: number, asked: KvQuery): Promise<never> => {
    clock.advance(1_000)
    return log.query(asked) as never
  }
  return new MiddleKeys({ clock, query }, 200_000)
}

test('a shard of ascending keys stays seven eighths full', async () => {
  expect(await slowShard(1).find(0, 1, { start: '' })).toBe(hexOf('45000'))
})

test('a slow shard with many keys is split in the middle, after several checks', async () => {
  const middles = slowShard(7_919)
  const found = []
  // The range changes after the first check, so the count begins again.
  for (const epoch of [1, 2, 2, 2]) found.push(await middles.find(0, epoch, { start: '' }))
  expect(found).toEqual([undefined, undefined, undefined, hexOf('30000')])
})
