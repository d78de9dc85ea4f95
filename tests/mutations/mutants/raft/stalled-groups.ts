// Groups that wait for ever: for an election on slow or damaged disks or beside a removed replica, or for their first snapshot.
import type { Mutant } from '../../src/mutant.ts'

const both = (name: string) => [
  { file: 'tests/integration/test/simulation/cores/compound-faults.test.ts', name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'stalled-groups-two-syncs-in-one-timeout',
    file: 'packages/paxos/src/promises.ts',
    find: '  r.prepareDeadline = r.now + r.options.electionTimeoutMs\n  const { accepted,',
    replace: '  const { accepted,',
    breaks: 'Paxos elects a leader where a sync takes more than half an election timeout.',
    killedBy: both('most of an election timeout'),
  },
  {
    id: 'stalled-groups-only-acceptor-gives-up',
    file: 'packages/paxos/src/promises.ts',
    find: '&& isSoleVoter(r)',
    replace: '&& isSoleVoter(r) && r.now < 0',
    breaks: 'The only voter of Paxos leads however slow its disk is.',
    killedBy: both('the only voter'),
  },
  {
    id: 'stalled-groups-only-voter-gives-up',
    file: 'packages/raft/src/election.ts',
    find: 'r.durableSeq < r.voteSeq) resetElectionDeadline(r)',
    replace: 'r.now < 0) resetElectionDeadline(r)',
    breaks: 'The only voter of Raft leads however slow its disk is.',
    killedBy: both('the only voter'),
  },
  {
    id: 'stalled-groups-candidate-raises-term',
    file: 'packages/raft/src/election.ts',
    find: 'r.durableSeq < r.voteSeq) resetElectionDeadline(r)',
    replace:
      'r.durableSeq < r.voteSeq && r.membership.voters.length === 1) resetElectionDeadline(r)',
    breaks: 'A candidate whose disk stores no vote does not depose one leader after another.',
    killedBy: [
      {
        file: 'packages/raft/test/recovery/stalled-disk.test.ts',
        name: 'a former leader whose stalled disk',
      },
    ],
  },
  {
    id: 'stalled-groups-outsider-without-members',
    file: 'packages/raft/src/extensions/removed-members.ts',
    find: 'if (!knowsRole(r)) return false',
    replace: 'if (r.now < 0 && !knowsRole(r)) return false',
    breaks: 'A replica that knows no members takes no candidate for a removed one.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/pairs.test.ts',
        name: 'in a group of two, a restarted leader is re-elected even',
      },
    ],
  },
  {
    id: 'stalled-groups-last-leader-elects-removed',
    file: 'packages/raft/src/election.ts',
    find: 'if (staysLastLeader(r, m)) return false',
    replace: 'if (r.now < 0 && staysLastLeader(r, m)) return false',
    breaks: 'The last leader of two stays that beside a removed voter.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/pairs.test.ts',
        name: 'in a group of two, a restarted leader does not vote',
      },
    ],
  },
  {
    id: 'stalled-groups-outsider-raises-term',
    file: 'packages/raft/src/election.ts',
    find: '!r.options.preVote && isRemovedCandidate(r, m)',
    replace: 'm.transfer && isRemovedCandidate(r, m)',
    breaks: 'A removed replica without pre-vote prevents no election.',
    killedBy: [
      {
        file: 'packages/raft/test/scenarios/scenarios.test.ts',
        name: 'without pre-vote, a removed voter that keeps campaigning does',
      },
    ],
  },
  {
    id: 'stalled-groups-removed-outruns-draining',
    file: 'packages/raft/src/follower/election-timer.ts',
    find: 'r.failedElections > FAILED_ELECTIONS_MAX',
    replace: 'r.failedElections < 0',
    breaks:
      'Without pre-vote, a draining voter leads where no other can, also beside a removed one.',
    killedBy: [
      {
        file: 'packages/raft/test/election/removed-candidate.test.ts',
        name: 'a voter that is told to avoid leading is elected although',
      },
    ],
  },
  {
    id: 'stalled-groups-draining-removed-races',
    file: 'packages/raft/src/follower/election-timer.ts',
    find: 'r.failedElections > FAILED_ELECTIONS_MAX',
    replace: 'r.failedElections >= 0',
    breaks: 'Without pre-vote, a removed replica that drains campaigns less often than the voters.',
    killedBy: [
      {
        file: 'packages/raft/test/election/removed-candidate.test.ts',
        name: 'a removed voter that is told to avoid leading campaigns rarely',
      },
    ],
  },
  {
    id: 'stalled-groups-refused-for-ever',
    file: 'packages/raft/src/receive.ts',
    find: 'else noteFailedElection(r)',
    replace: '',
    breaks: 'Without pre-vote, refused votes end the longer wait of a voter that should not lead.',
    killedBy: [
      {
        file: 'packages/raft/test/election/removed-candidate.test.ts',
        name: 'a voter that is told to avoid leading is elected although',
      },
    ],
  },
  {
    id: 'stalled-groups-votes-in-vain-for-ever',
    file: 'packages/raft/src/election.ts',
    find: 'noteFailedElection(r)',
    replace: '',
    breaks: 'Without pre-vote, a voter that should not lead outruns a candidate that cannot win.',
    killedBy: [
      {
        file: 'packages/raft/test/election/hopeless-candidate.test.ts',
        name: 'is elected although a candidate that cannot',
      },
    ],
  },
  {
    id: 'stalled-groups-setbacks-of-willing-voter',
    file: 'packages/raft/src/extensions/priority.ts',
    find: 'if (r.avoidsLeading || r.isFallback) r.failedElections += 1',
    replace: 'r.failedElections += 1',
    breaks: 'Votes that a voter gave before it began to drain do not end its longer wait.',
    killedBy: [
      { file: 'packages/raft/test/election/hopeless-candidate.test.ts', name: 'six votes' },
    ],
  },
  {
    id: 'stalled-groups-pair-waits-for-lost-entry',
    file: 'packages/paxos/src/extensions/lost-state/voting.ts',
    find: 'intact.length >= inspectQuorum(',
    replace: 'intact.length > inspectQuorum(',
    breaks:
      'Two voters of Paxos have a leader where one cannot read an entry that the other never got.',
    killedBy: [
      { file: 'packages/paxos/test/scenarios/scenarios.test.ts', name: 'two voters go on' },
    ],
  },
]
