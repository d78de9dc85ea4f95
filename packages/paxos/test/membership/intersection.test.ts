// Read quorums and prepare quorums must intersect every accept quorum: with any quorum sizes, with damaged
// logs, and after a restart with other options.
import { encodeUtf8, isQuorateError, noTracer } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { paxos } from '../../src/index.ts'
import { Bench, ballot, hardState } from '../edges/edge-bench.ts'
import type { BenchOptions } from '../edges/edge-bench.ts'
import { live } from '../support/group.ts'

const b1 = ballot(1, 'b')

test.each([1, 2, 3, 4])(
  'a leaderless read sees a write decided by an accept quorum of size %i',
  (accept) => {
    const voters = ['a', 'b', 'c', 'd', 'e']
    const consensus = paxos({ quorumReads: true, quorums: { prepare: 6 - accept, accept } })
    const group = new CoreCluster({
      consensus,
      members: { voters },
      promises: { commitQuorum: () => accept },
    })
    group.campaign('a')
    live(group, 200)
    group.partition(voters.slice(0, accept), voters.slice(accept))
    const write = group.propose('a', encodeUtf8('x'))
    group.stabilize()
    expect(group.calls.get(write).state).toBe('done')
    const read = group.read('e')
    live(group, 400)
    expect(group.calls.get(read).state).toBe('open')
    group.heal()
    live(group, 1_000)
    expect(group.calls.get(read).state).toBe('done')
  },
)

test('a replica that has lost accepted entries does not count towards a leaderless read quorum', () => {
  const recovered = {
    hardState: hardState(b1, b1, 0),
    lastIndex: 2,
    epochs: [
      { from: 0, epoch: 0 },
      { from: 1, epoch: b1 },
    ],
    faulty: [{ first: 1, last: 2 }],
  }
  const bench = new Bench(noTracer, { paxos: { quorumReads: true }, recovered })
  const header = { config: 1, ballot: b1 }
  const answer = bench.from('c', { type: 'inspect', ...header, token: 1 })
  const sent = [...answer.send, ...answer.sendAfterPersist].map(({ message }) => message)
  expect(sent).toMatchObject([{ type: 'inspected', blank: true }])

  const asked = bench.step({ type: 'read', id: 1, mode: 'quorum' }).send[0]?.message
  const token = asked?.type === 'inspect' ? asked.token : 0
  const empty = { type: 'inspected', ...header, token, length: 0, blank: false } as const
  expect(bench.from('c', empty).reads).toEqual([])
  expect(bench.from('b', empty).reads).toEqual([{ id: 1, index: 0 }])
})

test.each([
  ['first start', {}],
  ['restart', { hardState: hardState(b1, b1, 0) }],
])(
  'quorum sizes that are invalid for the number of voters are refused at a %s',
  (_start, recovered) => {
    const sizes = [1, 2, 3, 4]
    for (const quorums of sizes.flatMap((prepare) =>
      sizes.map((accept) => ({ prepare, accept })),
    )) {
      const { prepare, accept } = quorums
      const fits = prepare + accept > 3 && Math.max(prepare, accept) <= 3
      const outcome = outcomeOf({ paxos: { quorums }, recovered })
      expect([quorums, outcome]).toEqual([quorums, fits ? 'follower' : 'INVALID_OPTIONS'])
    }
  },
)

/** The role in which a replica starts, or the code with which it is refused. */
function outcomeOf(options: BenchOptions): string {
  try {
    return new Bench(noTracer, options).core.status().role
  } catch (error) {
    if (isQuorateError(error)) return error.code
    throw error
  }
}
