// Automatic leadership transfers where links have failed.
import type { Mutant } from '../../src/mutant.ts'

const file = 'packages/core/src/algorithm/transfer.ts'
const pauses = [
  {
    file: 'packages/raft/test/membership/changes.test.ts',
    name: 'by itself is retried with a growing delay',
  },
]
const killer = (name: string) => [
  { file: 'packages/raft/test/election/connectivity.test.ts', name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'automatic-transfers-no-pause',
    file,
    find: 'r.priorityPause = { ms, until: r.now + ms }',
    replace: 'r.priorityPause = { ms, until: r.now }',
    breaks: 'A preferred voter that reaches no quorum seldom interrupts the leader.',
    killedBy: killer('less and less often'),
  },
  {
    id: 'automatic-transfers-unwilling-leader-waits',
    file,
    find: ' && this.#rules.ownPriority(r) > 0) return undefined',
    replace: ') return undefined',
    breaks: 'A leader that should not lead repeats its transfer after ten election timeouts.',
    killedBy: pauses,
  },
  {
    id: 'automatic-transfers-leadership-alternates',
    file,
    find: ' && (r.leaderlessAt?.size ?? 0) === 0',
    replace: '',
    breaks: 'Priority and connectivity seldom transfer leadership in turn.',
    killedBy: killer('more and more rarely'),
  },
  {
    id: 'automatic-transfers-pause-after-success',
    file,
    find: '{ ...r.priorityPause, tookOver: true }',
    replace: '{ ...r.priorityPause }',
    breaks: 'Leadership returns to a preferred voter soon after a requested transfer.',
    killedBy: killer('without a pause'),
  },
  {
    id: 'automatic-transfers-need-commit',
    file: 'packages/raft/src/extensions/automatic-transfer.ts',
    find: '(!canCommit(r)) transfer',
    replace: '(!canCommit(r) && r.commitIndex >= r.termStart) transfer',
    breaks: 'A new leader that reaches too few zones transfers leadership.',
    killedBy: killer('too few zones'),
  },
  {
    id: 'automatic-transfers-ring-never-settles',
    file,
    find: 'r.now < pauseEnd',
    replace: 'r.now < 0',
    breaks: 'Leadership settles where each voter misses another.',
    killedBy: [
      { file: 'tests/integration/test/consensus/steady-writes.test.ts', name: 'misses another' },
    ],
  },
  {
    id: 'automatic-transfers-member-left-out-for-ever',
    file,
    find: 'tookOverAt + PAUSE_TIMEOUTS_MAX',
    replace: 'tookOverAt + 1_000 * PAUSE_TIMEOUTS_MAX',
    breaks: 'Leadership moves to a voter whose links have recovered.',
    killedBy: killer('a leader that took over to reach a cut-off member waits 160'),
  },
  {
    id: 'automatic-transfers-one-way-cut-for-ever',
    file,
    find: 'SLOW_TIMEOUTS = 150',
    replace: 'SLOW_TIMEOUTS = 150_000',
    breaks: 'A leader that hears a needed zone and does not reach it transfers leadership.',
    killedBy: killer('waits 150 election timeouts'),
  },
  {
    id: 'automatic-transfers-pause-without-commits',
    file: 'packages/raft/src/extensions/automatic-transfer.ts',
    find: 'transfer.improve(r, undefined,',
    replace: 'transfer.improve(r, r.tookOverAt,',
    breaks: 'A leader that took over and reaches too few zones does not pause.',
    killedBy: killer('a leader that took over to reach a cut-off member hands over'),
  },
  {
    id: 'automatic-transfers-fixed-order',
    file: 'packages/raft/src/leader/transfer.ts',
    find: 'r.random.below(count)',
    replace: '0',
    breaks: 'Leadership does not alternate for ever between voters that reach too few zones.',
    killedBy: killer('leadership moves past two voters that reach too few zones'),
  },
  {
    id: 'automatic-transfers-await-stuck-change',
    file: 'packages/raft/src/extensions/automatic-transfer.ts',
    find: "r.change?.stage === 'learn'",
    replace: 'r.change !== undefined',
    breaks: 'A change of members that cannot be committed does not keep its leader in office.',
    killedBy: killer('a leader that reaches too few zones transfers leadership'),
  },
  {
    id: 'automatic-transfers-raft-pause-after-request',
    file: 'packages/raft/src/extensions/automatic-transfer.ts',
    find: 'r.transferring && r.leaderlessAt.size > 0',
    replace: 'r.transferring',
    breaks: 'A leader that took over on request transfers leadership for a member without a pause.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/steady-writes.test.ts',
        name: 'took over on request',
      },
    ],
  },
  {
    id: 'automatic-transfers-paxos-pause-after-request',
    file: 'packages/paxos/src/leader/lead.ts',
    find: 'r.transferring && r.leaderlessAt.size > 0',
    replace: 'r.transferring',
    breaks: 'A leader that took over on request transfers leadership for a member without a pause.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/steady-writes.test.ts',
        name: 'took over on request',
      },
    ],
  },
  {
    id: 'automatic-transfers-raft-priority-0-never-backs-off',
    file: 'packages/raft/src/leader/transfer.ts',
    find: 'r.options.priority || 0.5',
    replace: 'r.options.priority',
    breaks: 'A leader of priority 0 repeats a failing transfer less and less often.',
    killedBy: [
      { file: 'packages/raft/test/membership/changes.test.ts', name: 'because it has priority 0' },
    ],
  },
]
