// Bugs that each break one documented promise of Raft, Paxos and the code that they share.
// They were written from the documents and the sources, without reading the tests.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'promises-consensus-raft-zones-of-outgoing',
    file: 'packages/raft/src/state/quorums.ts',
    find: 'return Math.min(index, half, zoneIndex(membership.outgoing, options, storedAt))',
    replace: 'return Math.min(index, half)',
    breaks:
      'In joint consensus an entry commits although the outgoing voters have it in fewer than `commitZones` zones.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/quorums.test.ts',
        name: 'an index is committable exactly if a commit',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-damaged-survivor',
    file: 'packages/raft/src/quorum-loss.ts',
    find: 'if (isDamaged(state) || !isEligible(id, state)) continue',
    replace: 'if (!isEligible(id, state)) continue',
    breaks:
      '`bestSurvivor` chooses a replica with a damaged log, from which no group can be recovered.',
    killedBy: [
      {
        file: 'packages/raft/test/election/quorum-loss.test.ts',
        name: 'bestSurvivor picks the lowest ID among',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-stale-read-in-refill',
    file: 'packages/raft/src/leader/reads.ts',
    find: 'releaseRead(r, id, r.fresh.index)',
    replace: 'r.out.read(id, r.fresh.index)',
    breaks:
      'A read with `maxStalenessMs` is answered from a state that a refill is about to replace.',
    killedBy: [
      {
        file: 'packages/raft/test/recovery/refills.test.ts',
        name: 'a follower serves no read from its old state during a state',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-demoted-voter-removed',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'appendChange(r, voters, [...learners, ...learnersNext].sort(), remaining)',
    replace: 'appendChange(r, voters, learners.length > 0 ? learners : learnersNext, remaining)',
    breaks:
      'A voter that a joint change makes a learner is removed instead, if the group has another learner.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'raft every change of roles ends with exactly the members of its target',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-learners-not-limited',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'const count = desired.voters.length + desired.learners.length',
    replace: 'const count = desired.voters.length',
    breaks: 'Learners do not count for `membersMax`.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'raft membersMax counts voters and learners together',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-read-does-not-wake',
    file: 'packages/raft/src/core.ts',
    find: 'wakeFollower(r)\n      return readBarrier(',
    replace: 'return readBarrier(',
    breaks: 'A read at a follower does not wake a hibernating group whose leader is down.',
    killedBy: [
      {
        file: 'tests/integration/test/hibernation/woken-by-requests.test.ts',
        name: 'sleeping group .raft. finds that its leader is gone by a read barrier',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-half-change-denied',
    file: 'packages/raft/src/leader/membership.ts',
    find: "'OUTCOME_UNKNOWN',\n    'voters did not catch up;",
    replace: "'UNAVAILABLE',\n    'voters did not catch up;",
    breaks: 'A change of members that has added learners is reported as not made.',
    killedBy: [
      {
        file: 'packages/raft/test/scenarios/scenarios.test.ts',
        name: 'a membership change times out if the new voter never responds',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-snapshot-only-from-leader',
    file: 'packages/raft/src/follower/snapshot.ts',
    find: 'from: [from, ...m.others.filter((id) => id !== r.id)],',
    replace: 'from: [from],',
    breaks: 'A follower fetches a snapshot only from the leader, although other members have it.',
    killedBy: [{ file: 'packages/raft/test/transcripts.test.ts', name: 'snapshot-conflict.txt' }],
  },
  {
    id: 'promises-consensus-raft-lagging-learner-promoted',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'return p.match + r.options.promoteLagEntries >= catchUpIndex(r)',
    replace: 'return p.match + r.options.promoteLagEntries >= r.configs.lastIndex',
    breaks: 'A learner becomes a voter although it lacks more than `promoteLagEntries` entries.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'raft promoteLagEntries of 3 decides on a learner that lacks 4 entries',
      },
    ],
  },
  {
    id: 'promises-consensus-raft-forwarded-read-by-lease',
    file: 'packages/raft/src/leader/reads.ts',
    find: 'r.now + r.options.readTimeoutMs, m.lease)',
    replace: 'r.now + r.options.readTimeoutMs, true)',
    breaks:
      'A `quorum` read at a follower is answered by the lease of the leader, and so depends on clocks.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'raft a quorum read at b takes no lease for a quorum, and times out',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-quorum-read-of-majority',
    file: 'packages/paxos/src/extensions/quorum-reads.ts',
    find: 'inspectQuorum(r.membership.voters.length, r.options))',
    replace: 'Math.floor(r.membership.voters.length / 2) + 1)',
    breaks:
      'With a small accept quorum, a read without the leader asks only a majority, and misses decided entries.',
    killedBy: [
      {
        file: 'packages/paxos/test/membership/intersection.test.ts',
        name: 'an accept quorum of size 1',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-quorum-read-of-damaged',
    file: 'packages/paxos/src/extensions/quorum-reads.ts',
    find: 'return r.hasLostState || lostSuffix(r) !== undefined',
    replace: 'return r.hasLostState',
    breaks:
      'A log that has lost accepted entries counts for a read without the leader, which then misses them.',
    killedBy: [
      {
        file: 'packages/paxos/test/membership/intersection.test.ts',
        name: 'a replica that has lost accepted',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-quorum-read-of-old-members',
    file: 'packages/paxos/src/activate.ts',
    find: 'inspectAgain(r)',
    replace: '',
    breaks:
      'A read without the leader counts answers of the voters before a stop-sign for the membership after it.',
    killedBy: [
      {
        file: 'packages/paxos/test/edges/edges.test.ts',
        name: 'several pending reads are answered once each',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-restart-with-any-quorums',
    file: 'packages/paxos/src/recover.ts',
    find: 'if (r.config === 0) return',
    replace: 'if (r.config === 0 || !fresh) return',
    breaks: 'A replica restarts with `quorums` that need not meet among its voters.',
    killedBy: [
      {
        file: 'packages/paxos/test/membership/intersection.test.ts',
        name: 'number of voters are refused at a restart',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-forwarded-read-in-refill',
    file: 'packages/paxos/src/reads.ts',
    find: 'r.out.read(read.id, readableFrom(r, m.index))',
    replace: 'r.out.read(read.id, m.index)',
    breaks: 'A read at a follower is answered from a state that a refill is about to replace.',
    killedBy: [
      {
        file: 'packages/paxos/test/scenarios/scenarios.test.ts',
        name: 'no read is answered from a state',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-lagging-voter-admitted',
    file: 'packages/paxos/src/leader/membership.ts',
    find: 'if (index === undefined || !isCaughtUp(r, index)) return false',
    replace: 'if (index === undefined) return false',
    breaks:
      'The stop-sign is proposed while a new voter lacks more than `promoteLagEntries` entries.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'paxos promoteLagEntries of 3 decides on a learner that lacks 4 entries',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-quorum-read-never-expires',
    file: 'packages/paxos/src/extensions/quorum-reads.ts',
    find: 'if (r.now >= inspection.deadline) {',
    replace: 'if (r.now >= inspection.sentAt + r.options.readTimeoutMs) {',
    breaks: 'A read without the leader that no quorum answers is never rejected with `NO_QUORUM`.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'reads a quorum read at b takes no lease for a quorum, and times out',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-suffix-stays-after-snapshot',
    file: 'packages/paxos/src/follower/snapshot.ts',
    find: 'r.out.truncateFrom = r.decided < r.log.lastIndex ? r.decided + 1 : r.leftoverFrom',
    replace: 'r.out.truncateFrom = r.leftoverFrom',
    breaks:
      'Entries of a losing ballot stay in storage after a snapshot, and return at the next start.',
    killedBy: [
      {
        file: 'packages/paxos/test/simulation/chaos.test.ts',
        name: 'afterwards, with hibernation when idle',
      },
    ],
  },
  {
    id: 'promises-consensus-paxos-full-disk-prepares-first',
    file: 'packages/paxos/src/follower/election-timer.ts',
    find: 'r.actAt = r.now + avoidanceDelay(r) + r.options.heartbeatIntervalMs',
    replace: 'r.actAt = r.now + r.options.heartbeatIntervalMs',
    breaks:
      'After a leader has resigned, a replica that should not lead prepares as early as the others.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'not lead is not elected, also if it is the first to miss the leader',
      },
    ],
  },
  {
    id: 'promises-consensus-transfer-to-another-succeeds',
    file: 'packages/core/src/algorithm/transfer.ts',
    find: 'if (transfer.chosen || r.leader === transfer.to) r.out.complete(transfer.id)',
    replace: 'if (transfer.chosen || transfer.told) r.out.complete(transfer.id)',
    breaks: 'A transfer to a named voter succeeds although another replica became the leader.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'raft a transfer to a named voter fails if another one is elected',
      },
    ],
  },
  {
    id: 'promises-consensus-transfer-to-priority-zero',
    file: 'packages/core/src/algorithm/transfer.ts',
    find: 'return willing === than.priority > 0 ? p.match > than.match : willing',
    replace: 'return p.match > than.match || (p.match === than.match && willing)',
    breaks:
      'A transfer without a target chooses a voter of priority 0 although another could lead.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'without a target passes over b of priority 0, although c lags',
      },
    ],
  },
  {
    id: 'promises-consensus-window-grows-out-of-order',
    file: 'packages/core/src/algorithm/inflight.ts',
    find: 'const from = (this.#start + at) % this.#last.length',
    replace: 'const from = at',
    breaks:
      'A window of messages that grows after acknowledgements is out of order: acknowledged bytes go on counting against its limit.',
    killedBy: [
      {
        file: 'packages/core/test/inflight-growth.test.ts',
        name: 'the window of in-flight messages keeps',
      },
    ],
  },
  {
    id: 'promises-consensus-large-command-never-fits',
    file: 'packages/core/src/algorithm/proposals.ts',
    find: 'bytes === 0 || waitingBytes === 0 || waitingBytes',
    replace: 'bytes === 0 || waitingBytes',
    breaks:
      'A command within `commandBytesMax` and above `uncommittedBytesMax` can never be proposed.',
    killedBy: [
      {
        file: 'packages/core/test/proposals.test.ts',
        name: 'a proposal is admitted within the limits',
      },
    ],
  },
]
