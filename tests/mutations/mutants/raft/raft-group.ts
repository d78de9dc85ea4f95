// Bugs of the group: its members, those that come back, reads, leases, and leadership transfer.
// Each stands for one that an implementation of Raft has had, or for the first thing to try when
// changing the line that it changes.
import type { Mutant, NotApplicable } from '../../src/mutant.ts'

const src = 'packages/raft/src'
const tests = 'packages/raft/test'

export const mutants: readonly Mutant[] = [
  {
    id: 'raft-group-change-before-own-commit',
    file: `${src}/leader/membership.ts`,
    find: `  if (r.commitIndex < r.termStart) {
    return { code: 'PROPOSAL_DROPPED', reason: 'the leader`,
    replace: `  if (r.commitIndex < 0) {
    return { code: 'PROPOSAL_DROPPED', reason: 'the leader`,
    breaks: 'Members change only once the leader has committed in its term.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader rejects a membership change until the previous one',
      },
    ],
  },
  {
    id: 'raft-group-two-changes-at-once',
    file: `${src}/leader/membership.ts`,
    find: 'if (r.change !== undefined || outgoing.length > 0 || !isSettled) {',
    replace: 'if (r.term < 0) {',
    breaks: 'One change of members at a time.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader rejects a membership change until the previous one',
      },
    ],
  },
  {
    id: 'raft-group-membership-not-followed',
    file: `${src}/follower/append.ts`,
    find: "    if (entry.kind === 'membership') adoptMembership(r, entry)\n",
    replace: '    if (entry.index < 0) adoptMembership(r, entry)\n',
    breaks: 'A membership is in force from when it is appended.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'never votes in a term in which it may already have voted',
      },
    ],
  },
  {
    id: 'raft-group-joint-commit-one-half',
    file: `${src}/state/quorums.ts`,
    find: 'if (outgoing.length === 0) return incoming',
    replace: 'if (outgoing.length >= 0) return incoming',
    breaks: 'In joint consensus both halves commit.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader leaves joint consensus only after the joint',
      },
    ],
  },
  {
    id: 'raft-group-joint-elects-one-half',
    file: `${src}/state/quorums.ts`,
    find: `return incoming === 'won' && leaving === 'won' ? 'won' : 'pending'`,
    replace: `return incoming === 'won' ? 'won' : 'pending'`,
    breaks: 'In joint consensus both halves elect.',
    killedBy: [
      {
        file: `${tests}/membership/quorums.test.ts`,
        name: 'the outcome of an election',
      },
    ],
  },
  {
    id: 'raft-group-joint-union',
    file: `${src}/state/quorums.ts`,
    find: `  const incoming = quorumIndex(voters, valueOf, commitQuorum(voters.length, options))
  if (outgoing.length === 0) return incoming
`,
    replace: `  const union = [...new Set([...voters, ...outgoing])]
  const incoming = quorumIndex(union, valueOf, commitQuorum(union.length, options))
  if (outgoing.length >= 0) return incoming
`,
    breaks: 'A majority of both halves together is no majority of each.',
    killedBy: [
      {
        file: `${tests}/membership/quorums.test.ts`,
        name: 'an index is committable exactly if a commit',
      },
    ],
  },
  {
    id: 'raft-group-joint-left-early',
    file: `${src}/leader/membership.ts`,
    find: `  if (configs.lastIndex > r.commitIndex) return
`,
    replace: `  if (configs.lastIndex < 0) return
`,
    breaks: 'Joint consensus is left once it is committed, and once.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader leaves joint consensus only after the joint',
      },
    ],
  },
  {
    id: 'raft-group-joint-never-left',
    file: `${src}/leader/membership.ts`,
    find: `      leaveJoint(r)
    }
    return`,
    replace: `    }
    return`,
    breaks: 'Joint consensus is left by itself.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader leaves joint consensus only after the joint',
      },
    ],
  },
  {
    id: 'raft-group-alone-in-joint',
    file: `${src}/state/quorums.ts`,
    find: '&& outgoing.length === 0',
    replace: '&& outgoing.length >= 0',
    breaks: 'A replica that is alone in one half only is not alone.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a leader that is the only new',
      },
    ],
  },
  {
    id: 'raft-group-reads-without-round',
    file: `${src}/leader/rounds.ts`,
    find: `  const round = confirmed(r.membership, r.options, r.roundOf)
`,
    replace: `  const round = r.round
`,
    breaks: 'A read waits for a quorum to confirm the leader.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a voter that lost its disk counts for neither commits nor',
      },
    ],
  },
  {
    id: 'raft-group-reads-one-too-few',
    file: `${src}/leader/rounds.ts`,
    find: `  const round = confirmed(r.membership, r.options, r.roundOf)
`,
    replace: `  const round = Math.max(...r.peers.map((p) => p.round))
`,
    breaks: 'All but one of a quorum confirm nothing.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a voter that lost its disk counts for neither commits nor',
      },
    ],
  },
  {
    id: 'raft-group-joint-half-lost-in-snapshot',
    file: `${src}/follower/snapshot.ts`,
    find: 'r.configs.restore(index, snapshot.membership)',
    replace: 'r.configs.restore(index, { ...snapshot.membership, outgoing: [] })',
    breaks: 'A snapshot in the middle of a change restores both halves.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a snapshot taken during joint consensus',
      },
    ],
  },
  {
    id: 'raft-group-membership-survives-snapshot',
    file: `${src}/follower/snapshot.ts`,
    find: `    r.configs.restore(index, snapshot.membership)
`,
    replace: `    r.configs.truncateFrom(index + 1)
`,
    breaks: 'Memberships in a log that a snapshot replaced are gone.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a learner ignores a timeoutNow message and does not campaign',
      },
    ],
  },
  {
    id: 'raft-group-snapshot-holds-latest-members',
    file: `${src}/follower/snapshot.ts`,
    find: 'membership: r.configs.at(index).membership }',
    replace: 'membership: r.membership }',
    breaks: 'A snapshot holds the members in force where it stands.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a snapshot records the membership at its own',
      },
    ],
  },
  {
    id: 'raft-group-cut-undoes-one-membership',
    file: 'packages/core/src/algorithm/config-history.ts',
    find: 'while (this.#configs.length > 1 && this.#last.index >= from) this.#configs.pop()',
    replace: 'if (this.#configs.length > 1 && this.#last.index >= from) this.#configs.pop()',
    breaks: 'A log cut back over two memberships brings back the one before both.',
    killedBy: [
      'packages/core/test/config-history.test.ts',
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'truncating two membership entries restores the membership',
      },
    ],
  },
  {
    id: 'raft-group-demoted-too-early',
    file: `${src}/leader/membership.ts`,
    find: 'desired.learners.filter((id) => !voters.includes(id)),',
    replace: "desired.learners.filter((id) => id !== ''),",
    breaks: 'A replica that still votes in the outgoing half is no learner yet.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'learners-next\\.txt' }],
  },
  {
    id: 'raft-group-promotion-forgets',
    file: `${src}/leader/membership.ts`,
    find: `let p = r.progress.get(id)
`,
    replace: `let p = r.membership.version < 0 ? r.progress.get(id) : undefined
`,
    breaks: 'A replica that stays a member stays known.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader leaves joint consensus only after the joint',
      },
    ],
  },
  {
    id: 'raft-group-learner-counts',
    file: `${src}/state/quorums.ts`,
    find: `  const { voters, outgoing } = membership
  if (voters.length === 0) return 0
`,
    replace: `  const { outgoing } = membership
  const voters = [...membership.voters, ...membership.learners]
  if (voters.length === 0) return 0
`,
    breaks: 'Learners count for nothing.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'learners-next\\.txt' }],
  },
  {
    id: 'raft-group-removed-leader-stays',
    file: `${src}/leader/membership.ts`,
    find: 'if (!r.isVoter) stepDownAfterRemoval(r)',
    replace: 'if (r.term < 0) stepDownAfterRemoval(r)',
    breaks: 'A leader that is removed stops.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'two-to-one\\.txt' }],
  },
  {
    id: 'raft-group-removed-unheard',
    file: `${src}/follower/election-timer.ts`,
    find: 'return lastIndex > r.commitIndex &&',
    replace: 'return r.term < 0 &&',
    breaks: 'A member whose removal may not be committed may still be needed.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'two-to-one\\.txt' }],
  },
  {
    id: 'raft-group-new-voter-not-caught-up',
    file: `${src}/leader/membership.ts`,
    find: 'if (behind.length === 0) enterMembership(r, desired)',
    replace: 'if (behind.length >= 0) enterMembership(r, desired)',
    breaks: 'New voters catch up before they count.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'a leader ignores acknowledgements that a re-added member sent',
      },
    ],
  },
  {
    id: 'raft-group-any-version',
    file: `${src}/leader/membership.ts`,
    find: 'if (expectedVersion !== undefined && expectedVersion !== version) {',
    replace: 'if (expectedVersion !== undefined && expectedVersion < 0) {',
    breaks: 'A change against another version is refused.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a membership change with the wrong',
      },
    ],
  },
  {
    id: 'raft-group-returned-old-acks',
    file: `${src}/leader/membership.ts`,
    find: `      p.staleUpTo = r.appendId
`,
    replace: '',
    breaks: 'What a removed member acknowledged does not count for it when it comes back.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'a leader ignores acknowledgements that a re-added member sent',
      },
    ],
  },
  {
    id: 'raft-group-empty-votes',
    file: `${src}/recover.ts`,
    find: 'hasLostState: init.bootstrap === undefined',
    replace: 'hasLostState: init.recovered.lastIndex > 0',
    breaks: 'A replica that starts empty in a group that exists does not vote.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'never votes in a term in which it may already have voted',
      },
    ],
  },
  {
    id: 'raft-group-blank-counts',
    file: `${src}/extensions/readmission.ts`,
    find: '  p.hasLostState = true\n',
    replace: '',
    breaks: 'A replica that has lost its state counts for nothing.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a voter that lost its disk counts for neither commits nor',
      },
    ],
  },
  {
    id: 'raft-group-vouched-by-round',
    file: `${src}/extensions/lost-state.ts`,
    find: 'return Math.min(p.match, r.commitIndex) >= p.readmitIndex',
    replace: 'return r.confirmedRound >= p.readmitRound && p.match >= p.readmitIndex - 1',
    breaks: 'A replica that comes back counts once an entry was committed without it.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a voter that lost its disk counts for neither commits nor',
      },
    ],
  },
  {
    id: 'raft-group-vouched-votes-again',
    file: `${src}/extensions/lost-state.ts`,
    find: '  r.vote ??= leader\n',
    replace: "  if (leader === '') r.vote = leader\n",
    breaks: 'A replica that was readmitted does not vote again in that term.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'never votes in a term in which it may already have voted',
      },
    ],
  },
  {
    id: 'raft-group-vouched-before-durable',
    file: `${src}/extensions/lost-state.ts`,
    find: 'return r.hasLostState || r.durableSeq < r.readmittedSeq',
    replace: 'return r.hasLostState',
    breaks: 'A replica that was readmitted counts once it will remember it.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'joint\\.txt' }],
  },
  {
    id: 'raft-group-stamps-repeat',
    file: `${src}/state/state.ts`,
    find: `this.stamp = init.random.fork('stamp').uint32()`,
    replace: 'this.stamp = 0',
    also: [
      {
        file: `${src}/leader/acknowledgements.ts`,
        find: 'if (m.round >= p.round) p.stamp = m.stamp',
        replace: 'if (m.stamp > p.stamp) p.stamp = m.stamp',
      },
    ],
    breaks: 'Freshness is never proved by what was said before a restart.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'a restarted follower serves reads with maxStalenessMs locally',
      },
    ],
  },
  {
    id: 'raft-group-read-before-own-commit',
    file: `${src}/leader/rounds.ts`,
    find: 'if (r.commitIndex >= r.termStart) return',
    replace: 'if (r.commitIndex >= 0) return',
    breaks: 'A leader serves no read before it has committed in its term.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'read-index-term\\.txt' }],
  },
  {
    id: 'raft-group-read-commits-at-follower',
    file: `${src}/leader/reads.ts`,
    find: '  releaseRead(r, read.id, m.index)\n',
    replace: `  r.commitIndex = Math.max(r.commitIndex, Math.min(m.index, r.log.lastIndex))
  releaseRead(r, read.id, m.index)
`,
    breaks: 'The answer to a read commits nothing.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a read reply from the leader',
      },
    ],
  },
  {
    id: 'raft-group-read-token-repeats',
    file: 'packages/core/src/algorithm/forwarded-reads.ts',
    find: `  do token = random.uint32() * 0x200000 + random.below(0x200000)
`,
    replace: `  do token += 1
`,
    breaks: 'No read has the token of one before a restart.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'read-index-term\\.txt' }],
  },
  {
    id: 'raft-group-lease-survives-transfer',
    file: 'packages/core/src/algorithm/transfer.ts',
    find: `    surrenderLease(r)
    this.proceed(r, target)
`,
    replace: `    this.proceed(r, target)
`,
    also: [
      {
        file: 'packages/core/src/algorithm/lease.ts',
        find: 'r.now < r.leaseUntil && r.transfer === undefined',
        replace: 'r.now < r.leaseUntil',
      },
      {
        file: 'packages/core/src/algorithm/transfer.ts',
        find: '    renounceLease(r)\n',
        replace: '',
      },
    ],
    breaks: 'A leader that transfers leadership has no lease.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'transfer-lost\\.txt' }],
  },
  {
    id: 'raft-group-lease-after-failed-transfer',
    file: 'packages/core/src/algorithm/lease.ts',
    find: `  r.leaseAfterRound = Number.POSITIVE_INFINITY
`,
    replace: '',
    breaks: 'A leader whose heir may still campaign has no lease in its term.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'transfer-lost\\.txt' }],
  },
  {
    id: 'raft-group-lease-from-receipt',
    file: 'packages/core/src/algorithm/lease.ts',
    find: 'const until = sentAt + r.options',
    replace: 'const until = r.now + r.options',
    breaks: 'A lease counts from when the round was sent.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader lease starts when the heartbeat was sent',
      },
    ],
  },
  {
    id: 'raft-group-lease-without-drift',
    file: 'packages/core/src/algorithm/lease.ts',
    find: 'r.options.electionTimeoutMs * (1 - r.options.clockDriftMax)',
    replace: 'r.options.electionTimeoutMs',
    breaks: 'A lease is shorter by what clocks may differ.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a leader lease starts when the heartbeat was sent',
      },
    ],
  },
  {
    id: 'raft-group-echo-without-lease',
    file: `${src}/leader/rounds.ts`,
    find: `  const knowsCommit = r.commitIndex >= r.termStart
  const leased = isLeased(r)
`,
    replace: `  const knowsCommit = true
  const leased = true
`,
    breaks: 'Freshness is told only by who surely leads.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'read-index-term\\.txt' }],
  },
  {
    id: 'raft-group-proposals-during-transfer',
    file: `${src}/leader/propose.ts`,
    find: 'r.transfer !== undefined || ',
    replace: '',
    breaks: 'While leadership is transferred nothing is proposed.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'transfer\\.txt' }],
  },
  {
    id: 'raft-group-transfer-polls',
    file: `${src}/election.ts`,
    find: `  campaign(r, true)
`,
    replace: `  campaign(r, false)
`,
    breaks: 'A replica that is asked to take over skips the pre-vote.',
    killedBy: [
      {
        file: `${tests}/scenarios/scenarios.test.ts`,
        name: 'a leader transfers leadership to a voter that reaches more members',
      },
    ],
  },
  {
    id: 'raft-group-transfer-shielded',
    file: `${src}/election.ts`,
    find: 'if (m.transfer || m.term < r.term) return false',
    replace: 'if (m.term < r.term) return false',
    breaks: 'Check-quorum does not refuse the target of a transfer.',
    killedBy: [
      { file: `${tests}/edges/edges.test.ts`, name: 'a replica handles terms as large as' },
    ],
  },
  {
    id: 'raft-group-transfer-before-caught-up',
    file: 'packages/core/src/algorithm/transfer.ts',
    find: 'transfer.told || !this.#rules.isComplete(r, p)',
    replace: 'transfer.told',
    breaks: 'A replica that takes over has all entries, durably.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'constrained\\.txt' }],
  },
  {
    id: 'raft-group-transfer-never-ends',
    file: 'packages/core/src/algorithm/transfer.ts',
    find: 'if (transfer === undefined || r.now < transfer.deadline) return',
    replace: 'if (transfer === undefined || r.now >= 0) return',
    breaks: 'A transfer that takes too long is given up.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'transfer-lost\\.txt' }],
  },
]

/** Well-known bugs that have no place in these sources. */
export const notApplicable: readonly NotApplicable[] = [
  {
    bug: 'A snapshot that was brought in makes each later change of members stale (dragonboat #24920).',
    why: 'The version is part of the membership and not an index.',
  },
  {
    bug: 'A transfer lowers the quorum (ra #251).',
    why: 'A transfer changes no membership.',
  },
  {
    bug: 'A read is served before what it needs is applied (d-engine #381).',
    why: 'The core names the index; the host waits for it, and has mutants of its own.',
  },
  {
    bug: 'Sessions are lost with the log (zmq-raft).',
    why: `Sessions are part of the store's state and its snapshots.`,
  },
]
