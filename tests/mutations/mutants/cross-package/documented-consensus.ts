// Bugs that each break one documented promise of the consensus cores and what they share.
// They were written from the documents and the sources, without reading the tests.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'documented-consensus-core-lease-lengthened-by-drift',
    file: 'packages/core/src/algorithm/lease.ts',
    find: '(1 - r.options.clockDriftMax)',
    replace: '(1 + r.options.clockDriftMax)',
    breaks:
      'A lease is lengthened by the allowed clock drift instead of shortened, so it outlasts the promises of the voters.',
    killedBy: [
      {
        file: 'packages/core/test/idle-leader.test.ts',
        name: 'a heartbeat round that a quorum has answered confirms all',
      },
    ],
  },
  {
    id: 'documented-consensus-core-renounced-lease-returns',
    file: 'packages/core/src/algorithm/lease.ts',
    find: 'Math.max(r.leaseAfterRound, r.round)',
    replace: 'r.round',
    breaks:
      'A lease that was given up for the whole epoch returns after a stall or a second transfer.',
    killedBy: [
      {
        file: 'packages/core/test/idle-leader.test.ts',
        name: 'a lease is never renewed after renounceLease, even',
      },
    ],
  },
  {
    id: 'documented-consensus-core-younger-forwarded-read-not-repeated',
    file: 'packages/core/src/algorithm/forwarded-reads.ts',
    find: 'r.retryReadsAt = Math.min(r.retryReadsAt, read.sentAt + retryMs(r))',
    replace: 'continue',
    breaks: 'A forwarded read that is not yet overdue at one check is not scheduled for another.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/reads.test.ts',
        name: 'each read request is retried three',
      },
    ],
  },
  {
    id: 'documented-consensus-core-truncated-membership-stays',
    file: 'packages/core/src/algorithm/config-history.ts',
    find: 'this.#last.index >= from',
    replace: 'this.#last.index > from',
    breaks: 'A membership stays in force when the log is truncated exactly at its entry.',
    killedBy: [
      {
        file: 'packages/core/test/config-history.test.ts',
        name: 'match a model under random appends, truncations, compactions',
      },
    ],
  },
  {
    id: 'documented-consensus-core-transfer-succeeds-for-other-leader',
    file: 'packages/core/src/algorithm/transfer.ts',
    find: 'transfer.chosen || r.leader === transfer.to',
    replace: 'transfer.chosen || r.leader !== r.id',
    breaks:
      'A transfer to a named voter is reported as done when a different replica became the leader.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'raft a transfer to a named voter fails if another one is elected',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-votes-at-once-after-restart',
    file: 'packages/raft/src/election.ts',
    find: 'if (r.now < r.noVotesUntil) return true',
    replace: 'if (m.pre && r.now < r.noVotesUntil) return true',
    breaks:
      'A restarted voter grants a real vote while a leader may still rely on its promise from before the restart.',
    killedBy: [
      {
        file: 'packages/raft/test/election/timeouts.test.ts',
        name: 'refuses to vote for one election timeout after a restart',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-lease-without-check-quorum',
    file: 'packages/raft/src/leader/rounds.ts',
    find: 'r.options.checkQuorum && mayUseLease(r)',
    replace: 'mayUseLease(r)',
    breaks:
      'A leader trusts its lease although checkQuorum is off and voters may elect another at any time.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/reads.test.ts',
        name: 'without checkQuorum, a lease read needs',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-zones-ignored-in-outgoing-half',
    file: 'packages/raft/src/state/quorums.ts',
    find: 'Math.min(index, half, zoneIndex(membership.outgoing, options, storedAt))',
    replace: 'Math.min(index, half)',
    breaks: 'During joint consensus commitZones is not required of the outgoing voters.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/quorums.test.ts',
        name: 'an index is committable exactly if a commit',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-slack-skips-joint-consensus',
    file: 'packages/raft/src/leader/membership.ts',
    find: '<= 1 && r.options.commitSlack === 0',
    replace: '<= 1',
    breaks:
      'With commitSlack a change of one voter skips joint consensus, although old and new quorums need not meet.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/changes.test.ts',
        name: 'a membership change that removes a voter under commitSlack',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-stuck-change-never-abandoned',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'lag < change.lag',
    replace: 'lag <= change.lag',
    breaks: 'A change whose new voter makes no progress is never abandoned.',
    killedBy: [
      {
        file: 'packages/raft/test/scenarios/scenarios.test.ts',
        name: 'a membership change times out if the new voter never responds',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-survivor-by-length-only',
    file: 'packages/raft/src/quorum-loss.ts',
    find: 'upToDate(other.lastIndex, lastTermOf(other),',
    replace: 'upToDate(other.lastIndex, lastTermOf(state),',
    breaks: '`bestSurvivor` prefers the longest log, whatever the term of its last entry.',
    killedBy: [
      {
        file: 'packages/raft/test/formats/formats.test.ts',
        name: 'recovery after quorum loss, bestSurvivor prefers a later last',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-fresh-read-does-not-wait',
    file: 'packages/raft/src/leader/reads.ts',
    find: 'releaseRead(r, id, r.fresh.index)',
    replace: 'releaseRead(r, id, Math.min(r.applied, r.fresh.index))',
    breaks:
      'A read with maxStalenessMs does not wait until the entries that make the follower fresh are applied.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/reads.test.ts',
        name: 'a read with maxStalenessMs measures staleness',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-demoted-leader-keeps-leading',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'if (!r.isVoter) stepDownAfterRemoval(r)',
    replace: 'if (!membersOf(membership).includes(r.id)) stepDownAfterRemoval(r)',
    breaks: 'A leader that has made itself a learner does not step down.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/changes.test.ts',
        name: 'that demotes the leader completes, announces',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-demoted-voter-dropped',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'desired.learners.filter((id) => voters.includes(id)),',
    replace: 'desired.learners.filter((id) => joining.includes(id)),',
    breaks: 'A voter that a joint change should turn into a learner is removed from the group.',
    killedBy: [
      {
        file: 'packages/raft/test/transcripts.test.ts',
        name: 'learners-next\\.txt',
      },
    ],
  },
  {
    id: 'documented-consensus-raft-promotes-lagging-learner',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'r.options.promoteLagEntries >= catchUpIndex(r)',
    replace: 'r.options.promoteLagEntries >= r.configs.lastIndex',
    breaks: 'A learner becomes a voter however many entries it lacks after the last membership.',
    killedBy: [
      {
        file: 'tests/integration/test/consensus/consensus-promises.test.ts',
        name: 'raft promoteLagEntries of 3 decides on a learner that lacks 4 entries',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-quorum-read-asks-majority',
    file: 'packages/paxos/src/state/quorums.ts',
    find: 'return voters + 1 - acceptQuorum(voters, options)',
    replace: 'return Math.min(majority(voters), voters + 1 - acceptQuorum(voters, options))',
    breaks:
      'With a small accept quorum, a quorum read asks only a majority, which may lack a decided entry.',
    killedBy: [
      {
        file: 'packages/paxos/test/options.test.ts',
        name: 'valid prepare quorums intersect all accept',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-quorums-need-not-meet',
    file: 'packages/paxos/src/state/quorums.ts',
    find: 'prepare + accept <= voters',
    replace: 'prepare + accept < voters',
    breaks: 'Quorums whose sum equals the number of voters are accepted.',
    killedBy: [
      {
        file: 'packages/paxos/test/options.test.ts',
        name: 'quorums of 2 and 1 throws',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-adopts-longer-older-log',
    file: 'packages/paxos/src/adopt.ts',
    find: '(a.accepted === b.accepted && a.length > b.length)',
    replace: 'a.length > b.length',
    breaks:
      'A new leader adopts a longer log of an older ballot over a shorter one of a later ballot.',
    killedBy: [
      {
        file: 'packages/paxos/test/election/adoption.test.ts',
        name: 'in any order of promises',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-own-acceptance-before-durable',
    file: 'packages/paxos/src/state/state.ts',
    find: 'r.durableSeq >= r.acceptedSeq ? r.log.stableIndex : 0',
    replace: 'r.log.stableIndex',
    breaks:
      'A new leader counts its own log as accepted in its ballot before that ballot is durable.',
    killedBy: [
      {
        file: 'packages/paxos/test/election/election.test.ts',
        name: 'counts its own log towards a decision',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-late-takeover-voids-lease',
    file: 'packages/paxos/src/extensions/leases.ts',
    find: 'm.transfer && m.accepted >= r.promised',
    replace: 'm.transfer && m.accepted <= r.promised',
    breaks:
      'A late takeover from an earlier ballot makes voters ignore the lease of the current leader.',
    killedBy: [
      {
        file: 'packages/paxos/test/scenarios/scenarios.test.ts',
        name: 'does not override the lease of a later ballot',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-synod-accept-keeps-old-promise',
    file: 'packages/paxos/src/synod.ts',
    find: '{ promised: ballot, accepted: proposal }',
    replace: '{ promised, accepted: proposal }',
    breaks:
      'An acceptor that accepts a ballot whose prepare it missed can later accept a smaller one over it.',
    killedBy: [
      {
        file: 'packages/paxos/test/synod.test.ts',
        name: 'an acceptor treats an acceptance as a promise, answers',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-priority-zero-never-leads',
    file: 'packages/paxos/src/election.ts',
    find: 'r.timeouts += 1',
    replace: 'r.timeouts = 1',
    breaks: 'A voter of priority 0 never prepares, even when no other voter can lead.',
    killedBy: [
      {
        file: 'packages/paxos/test/election/election.test.ts',
        name: 'waits five election timeouts at priority',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-echo-without-lease',
    file: 'packages/paxos/src/leader/rounds.ts',
    find: 'const leased = mayUseLease(r)',
    replace: 'const leased = true',
    breaks: 'A leader without a lease still tells followers that their state is fresh.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/reads.test.ts',
        name: 'a leader echoes the latest timestamp',
      },
    ],
  },
  {
    id: 'documented-consensus-paxos-refill-of-idle-group-hangs',
    file: 'packages/paxos/src/extensions/state-transfer/donor.ts',
    find: 'r.transfer === undefined && !r.sealed',
    replace: 'r.transfer !== undefined && !r.sealed',
    breaks:
      'In a group without writes, the leader does not append the entry that a state transfer needs.',
    killedBy: [
      {
        file: 'packages/paxos/test/replication/catching-up.test.ts',
        name: 'as the leader takes a snapshot',
      },
    ],
  },
]
