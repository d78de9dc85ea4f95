// Steps of Paxos that are repeated too often, too seldom or without end.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'paxos-repetitions-adoption-pulled-each-beat',
    file: 'packages/paxos/src/adopt.ts',
    find: 'r.resendAt = r.now + r.options.electionTimeoutMs / 2',
    replace: 'r.resendAt = r.now + r.options.heartbeatIntervalMs',
    breaks: 'A proposer repeats a request for entries once before its deadline.',
    killedBy: [
      {
        file: 'packages/paxos/test/election/election.test.ts',
        name: 'fetches the adopted log in parts',
      },
    ],
  },
  {
    id: 'paxos-repetitions-empty-replica-wakes-once',
    file: 'packages/paxos/src/follower/election-timer.ts',
    find: 'return r.hostsToWake.length > 0',
    replace: 'return false',
    also: [
      {
        file: 'packages/paxos/src/follower/election-timer.ts',
        find: ' || wakesHosts(r)',
        replace: '',
      },
    ],
    breaks: 'A replica without members repeats its wake.',
    killedBy: [
      {
        file: 'tests/integration/test/hibernation/hibernating-repairs.test.ts',
        name: 'whose first messages are lost',
      },
    ],
  },
  {
    id: 'paxos-repetitions-transfers-starve-readmission',
    file: 'packages/paxos/src/extensions/lost-state/readmission.ts',
    find: 'r.now < r.readmitAfter',
    replace: 'r.now < r.handOverAfter',
    breaks: 'Failing transfers do not put off a readmission.',
    killedBy: [
      {
        file: 'packages/paxos/test/membership/membership.test.ts',
        name: 'a leader still appends the stop-sign',
      },
    ],
  },
  {
    id: 'paxos-repetitions-change-open-for-ever',
    file: 'packages/paxos/src/leader/membership.ts',
    find: 'lag < change.lag',
    replace: 'least > 0',
    breaks: 'A change whose new voter falls behind is given up.',
    killedBy: [
      {
        file: 'packages/paxos/test/election/distant-voters.test.ts',
        name: 'more slowly than they are written',
      },
    ],
  },
  {
    id: 'paxos-repetitions-adopted-stop-sign-releases-reads',
    file: 'packages/paxos/src/leader/decide.ts',
    find: '  if (r.configs.at(index).membership.version !== r.config) activateConfig(r)\n  else if',
    replace:
      '  if (!synced && index >= r.syncIndex) barriers.commitKnown(r)\n  if (r.configs.at(index).membership.version !== r.config) activateConfig(r)\n  else if',
    breaks: 'A leader that decides a stop-sign again answers no read in the old configuration.',
    killedBy: ['packages/paxos/test/membership/adopted-stop-sign.test.ts'],
  },
  {
    id: 'paxos-repetitions-round-of-previous-configuration',
    file: 'packages/paxos/src/follower/heartbeats.ts',
    find: 'sendHeartbeatReply(r, from, m.round, true)',
    replace:
      'if (m.decided > r.decided) startPull(r, from)\n    sendHeartbeatReply(r, from, m.round, true)',
    breaks: 'A heartbeat is answered in the configuration in which it was sent.',
    killedBy: ['packages/paxos/test/election/late-heartbeat.test.ts'],
  },
  {
    id: 'paxos-repetitions-inspection-retry-rounded',
    file: 'packages/paxos/src/extensions/quorum-reads.ts',
    find: 'r.now >= inspection.sentAt + retryMs(r)',
    replace: 'r.now - inspection.sentAt >= retryMs(r)',
    breaks: 'A read without a leader asks again at the tick that was requested for it.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/reads.test.ts',
        name: 'is retried at its scheduled tick',
      },
    ],
  },
  {
    id: 'paxos-repetitions-priority-0-never-backs-off',
    file: 'packages/paxos/src/extensions/leadership-transfer.ts',
    find: 'r.options.priority || 0.5',
    replace: 'r.options.priority',
    breaks: 'A leader of priority 0 repeats a failing transfer less and less often.',
    killedBy: [
      {
        file: 'packages/paxos/test/election/election.test.ts',
        name: 'away from a leader of priority',
      },
    ],
  },
  {
    id: 'paxos-repetitions-priority-0-waits-again',
    file: 'packages/paxos/src/leader/lead.ts',
    find: '  r.leaderSince = r.now\n',
    replace: '  r.leaderSince = r.now\n  r.timeouts = 0\n',
    breaks: 'A leader of priority 0 campaigns again at once after a failed transfer.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/silent-donors.test.ts',
        name: 'a leader of priority 0 that is preempted',
      },
    ],
  },
  {
    id: 'paxos-repetitions-null-quorums',
    file: 'packages/paxos/src/options.ts',
    find: '= { ...quorums }',
    replace: '= quorums',
    breaks: 'Quorums that are no object are refused with a code.',
    killedBy: [{ file: 'packages/paxos/test/options.test.ts', name: 'quorums of null' }],
  },
  {
    id: 'paxos-repetitions-quorums-of-the-caller',
    file: 'packages/paxos/src/options.ts',
    find: '=== 2) return copy',
    replace: '=== 2) return quorums',
    breaks: 'A group keeps the quorums that were checked.',
    killedBy: [{ file: 'packages/paxos/test/options.test.ts', name: 'keeps its quorums' }],
  },
  {
    id: 'paxos-repetitions-briefing-outlives-the-disk',
    file: 'packages/paxos/src/extensions/lost-state/voting.ts',
    find: '  if (!p.hasLostState) p.briefed = false\n',
    replace: '',
    breaks: 'A stop-sign waits for the briefing of a needed voter that has just lost its disk.',
    killedBy: [
      {
        file: 'packages/paxos/test/recovery/empty-voters.test.ts',
        name: 'from a voter with an empty disk',
      },
    ],
  },
  {
    id: 'paxos-repetitions-briefing-renewed-by-any-answer',
    file: 'packages/paxos/src/extensions/lost-state/voting.ts',
    find: '  recordStateLoss(r, p)\n',
    replace: '  p.answeredAt = r.now\n  recordStateLoss(r, p)\n',
    breaks: 'A stop-sign waits for the briefing of a needed voter that has lost its disk again.',
    killedBy: [
      {
        file: 'packages/paxos/test/recovery/empty-voters.test.ts',
        name: 'from a voter with an empty disk',
      },
    ],
  },
  {
    id: 'paxos-repetitions-old-promise-counts-as-answer',
    file: 'packages/paxos/src/leader/replication.ts',
    find: '  p.decided = reported.decided\n',
    replace: '  p.decided = reported.decided\n  if (!reported.blank) p.answeredAt = r.now\n',
    breaks: 'A stop-sign waits for a needed voter that has failed since its promise.',
    killedBy: [
      {
        file: 'packages/paxos/test/recovery/empty-voters.test.ts',
        name: 'a membership change does not count',
      },
    ],
  },
]
