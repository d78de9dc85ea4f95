// Which log a new leader adopts, for every combination of ballots and lengths in its quorum and every order of the
// promises. Each log is compared with the best so far, so a wrong comparison may show in only one order.
import { expect, test } from 'vitest'
import { accepted, ballot, entriesOf, promise } from '../edges/edge-bench.ts'
import { b1, five, follower } from '../support/recorded.ts'

/** The replica's own log is of `b1`: one ballot is smaller and one is larger. */
const ballots = [ballot(1, 'a'), b1, ballot(1, 'c')]
const lengths = [1, 2, 3]

function logOf(of: number, length: number) {
  return { accepted: of, length, entries: entriesOf(1, ...Array.from({ length }, () => of)) }
}

const logs = ballots.flatMap((of) => lengths.map((length) => logOf(of, length)))
const pairs = logs.flatMap((first) => logs.map((second) => [first, second] as const))

test.each(lengths)(
  'a proposer with a log of length %i adopts the longest log of the largest ballot, in any order of promises',
  (length) => {
    for (const [first, second] of pairs) {
      const r = follower({ members: five }, length)
      r.campaign()
      r.sync()
      const { epoch } = r.status
      r.from('b', promise(epoch, first))
      r.from('c', promise(epoch, second))
      r.sync()
      const decided = ['b', 'c'].flatMap(
        (id) => r.from(id, accepted(epoch, r.status.lastIndex)).apply,
      )
      const quorum = [logOf(b1, length), first, second]
      const [best] = quorum.toSorted((x, y) => y.accepted - x.accepted || y.length - x.length)
      const shown = quorum.map((log) => `${log.length} of ${log.accepted}`).join(', ')
      expect(decided, `logs: ${shown}`).toEqual(best?.entries)
    }
  },
)
