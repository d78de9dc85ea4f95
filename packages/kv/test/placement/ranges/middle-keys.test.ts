import { expect, test } from 'vitest'
import { hexOf } from '../../../src/machine/key-range.ts'
import type { KvQuery } from '../../../src/machine/query.ts'
import { MiddleKeys } from '../../../src/placement/ranges/middle-keys.ts'
import { Log, put } from '../../support/machine.ts'
import { ManualClock } from '../../support/manual-clock.ts'

test('a slow shard with many keys is split in the middle, after several checks', async () => {
  const log = new Log()
  const session = log.open()
  for (let seq = 1; seq <= 400; seq++) {
    const puts = Array.from({ length: 100 }, (_, at) => put(`${9_900 + 100 * seq + at}`, ''))
    log.run(session, seq, puts)
  }
  const clock = new ManualClock()
  const query = async (_: number, asked: KvQuery): Promise<never> => {
    clock.advance(1_000)
    return log.query(asked) as never
  }
  const middles = new MiddleKeys({ clock, query })
  const found = []
  // The range changes after the first check, so the count begins again.
  for (const epoch of [1, 2, 2, 2]) found.push(await middles.find(0, epoch, { start: '' }))
  expect(found).toEqual([undefined, undefined, undefined, hexOf('30000')])
})
