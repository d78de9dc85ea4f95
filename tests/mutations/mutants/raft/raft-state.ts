// Bugs of state as a whole: snapshots, refills, damaged disks, and groups that sleep.
// Each stands for one that an implementation of Raft has had, or for the first thing to try when
// changing the line that it changes.
import type { Mutant, NotApplicable } from '../../src/mutant.ts'

const src = 'packages/raft/src'
const tests = 'packages/raft/test'

export const mutants: readonly Mutant[] = [
  {
    id: 'raft-state-install-goes-back',
    file: `${src}/follower/snapshot.ts`,
    find: 'const restores = index > r.applying',
    replace: 'const restores = index >= 0',
    breaks: 'What is applied never goes back.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'a state machine that is ahead',
      },
    ],
  },
  {
    id: 'raft-state-contradiction-left-behind',
    file: `${src}/follower/snapshot.ts`,
    find: `    if (r.commitIndex < r.log.lastIndex) r.out.truncateFrom = r.commitIndex + 1
    else r.out`,
    replace: `    if (r.commitIndex < 0) r.out.truncateFrom = r.commitIndex + 1
    else r.out`,
    breaks: 'What contradicts a snapshot is removed with it.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'installing a snapshot that conflicts with the log removes both',
      },
    ],
  },
  {
    id: 'raft-state-damage-hides-contradiction',
    file: `${src}/follower/snapshot.ts`,
    find: '    else r.out.truncateFrom = r.unreadableFrom\n',
    replace: '    if (r.unreadableFrom !== undefined) r.out.truncateFrom = r.unreadableFrom\n',
    breaks: 'What contradicts a snapshot is removed, also before what is damaged.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'installing a snapshot that conflicts with the log removes both',
      },
    ],
  },
  {
    id: 'raft-state-suffix-always-kept',
    file: `${src}/follower/snapshot.ts`,
    find: `const keep = r.log.matches(index, epoch)
`,
    replace: `const keep = index <= r.log.lastIndex
`,
    breaks: 'Entries after a snapshot stay only where they follow its last entry.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'installing a snapshot that conflicts with the log removes both',
      },
    ],
  },
  {
    id: 'raft-state-other-snapshot-accepted',
    file: `${src}/extensions/state-transfer.ts`,
    find: 'return index > r.commitIndex || r.log.matches(index, epoch)',
    replace: 'return index > 0',
    breaks: 'A snapshot that contradicts what is committed is refused.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a follower that waits for a state transfer applies no entries',
      },
    ],
  },
  {
    id: 'raft-state-offer-not-repeated',
    file: `${src}/leader/replication.ts`,
    find: 'if (r.now - p.offeredAt >= r.options.electionTimeoutMs) offerSnapshot(r, p)',
    replace: 'if (r.now < 0) offerSnapshot(r, p)',
    breaks: 'A snapshot that could not be fetched is offered again.',
    killedBy: [{ file: `${tests}/transcripts.test.ts`, name: 'snapshot\\.txt' }],
  },
  {
    id: 'raft-state-offer-acknowledged-unfetched',
    file: `${src}/follower/snapshot.ts`,
    find: 'else if (r.log.matches(index, epoch)) {',
    replace: 'else if (index <= r.log.lastIndex) {',
    breaks: 'A snapshot is acknowledged once it is there.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'installing a snapshot that conflicts with the log removes both',
      },
    ],
  },
  {
    id: 'raft-state-old-snapshot-installed',
    file: `${src}/follower/snapshot.ts`,
    find: 'const overtaken = snapshot.index <= r.commitIndex && !refillsFrom(r, snapshot)',
    replace: 'const overtaken = snapshot.index < 0',
    breaks: 'A snapshot of less than is committed is left alone.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a follower discards a fetched snapshot if its commit index has',
      },
    ],
  },
  {
    id: 'raft-state-snapshot-beyond-applied',
    file: `${src}/follower/snapshot.ts`,
    find: 'if (epoch === undefined || index > r.applied || index < newest || refilling(r)) {',
    replace: 'if (epoch === undefined || index < newest || refilling(r)) {',
    breaks: 'A snapshot stands for what is applied.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a replica does not store a snapshot that is outdated',
      },
    ],
  },
  {
    id: 'raft-state-fetch-given-up',
    file: `${src}/follower/snapshot.ts`,
    find: 'fetch.term === r.term || ',
    replace: '',
    breaks: 'A leader that takes snapshots faster than they travel still brings one over.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a follower continues its snapshot fetch when the same leader',
      },
    ],
  },
  {
    id: 'raft-state-fetch-for-ever',
    file: `${src}/follower/snapshot.ts`,
    find: 'if (r.fetch?.snapshot.id === snapshot.id) r.fetch = undefined',
    replace: 'if (snapshot.index < 0) r.fetch = undefined',
    breaks: 'What could not be fetched is given up for what is offered next.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a follower continues its snapshot fetch when the same leader',
      },
    ],
  },
  {
    id: 'raft-state-founder-not-told',
    file: `${src}/extensions/readmission.ts`,
    find: '  p.readmitIndex = 0\n',
    replace: '  p.readmitIndex = r.log.lastIndex + 1\n',
    breaks: 'A founder that lost its disk is told who the members are.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'voter that lost its disk learns the membership during writes',
      },
    ],
  },
  {
    id: 'raft-state-older-snapshot-replaces',
    file: `${src}/follower/snapshot.ts`,
    find: 'if (epoch === undefined || index > r.applied || index < newest || refilling(r)) {',
    replace: 'if (epoch === undefined || index > r.applied || refilling(r)) {',
    breaks: 'A snapshot never replaces a newer one.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a snapshot never replaces a newer',
      },
    ],
  },
  {
    id: 'raft-state-refill-applies-on',
    file: `${src}/apply.ts`,
    find: 'if (refilling(r) || ',
    replace: 'if (',
    breaks: 'Nothing is applied while a replica waits to be refilled.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a state transfer is refused on a leader, on a witness',
      },
    ],
  },
  {
    id: 'raft-state-refill-drops-acknowledged',
    file: `${src}/follower/snapshot.ts`,
    find: `const keep = r.log.matches(index, epoch)
`,
    replace: `const keep = r.log.matches(index, epoch) && r.refill === undefined
`,
    breaks: 'A refill keeps what the replica acknowledged.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a follower that waits for a state transfer applies no entries',
      },
    ],
  },
  {
    id: 'raft-state-refill-stops-entries',
    file: `${src}/extensions/state-transfer.ts`,
    find: 'sendOffer(r, p, snapshot)',
    replace: 'offerSnapshot(r, p)',
    also: [
      {
        file: `${src}/extensions/state-transfer.ts`,
        find: 'sendOffer } from',
        replace: 'offerSnapshot } from',
      },
      {
        file: `${src}/leader/replication.ts`,
        find: 'function offerSnapshot(',
        replace: 'export function offerSnapshot(',
      },
    ],
    breaks: 'Entries go on to a replica that is being refilled.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a leader answers a state transfer request with a newer',
      },
    ],
  },
  {
    id: 'raft-state-refill-asked-once',
    file: `${src}/extensions/state-transfer.ts`,
    find: 'refill.askAt = r.now + retryMs(r)',
    replace: 'refill.askAt = Number.POSITIVE_INFINITY',
    breaks: 'A refill is asked for until it is answered.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a state transfer is refused on a leader, on a witness',
      },
    ],
  },
  {
    id: 'raft-state-refill-leads',
    file: `${src}/follower/election-timer.ts`,
    find: `    !refilling(r) &&
`,
    replace: '',
    breaks: 'No replica leads from a state that is to be replaced.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a follower that waits for a state transfer does not campaign',
      },
    ],
  },
  {
    id: 'raft-state-refill-never-gives-up',
    file: `${src}/extensions/state-transfer.ts`,
    find: 'r.now >= heardAt + LEADERLESS_TIMEOUTS_MAX * r.options.electionTimeoutMs',
    replace: 'r.now < 0',
    breaks: 'A refill without a leader to ask fails.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a follower that waits for a state transfer does not campaign',
      },
    ],
  },
  {
    id: 'raft-state-refill-idle-for-ever',
    file: `${src}/extensions/state-transfer.ts`,
    find: 'else if (r.log.lastIndex === m.index && r.transfer === undefined) {',
    replace: 'else if (r.log.lastIndex < 0) {',
    breaks: 'An idle group makes a snapshot that helps.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a state transfer is refused on a leader, on a witness',
      },
    ],
  },
  {
    id: 'raft-state-refill-own-snapshot',
    file: `${src}/follower/snapshot.ts`,
    find: 'index < newest || refilling(r)) {',
    replace: 'index < newest) {',
    breaks: 'A state that is to be replaced makes no snapshot.',
    killedBy: [
      {
        file: `${tests}/recovery/refills.test.ts`,
        name: 'a follower that waits for a state transfer applies no entries',
      },
    ],
  },
  {
    id: 'raft-state-damage-read-on',
    file: `${src}/recover.ts`,
    find: 'const lastIndex = faultyFrom === undefined ? recovered.lastIndex : faultyFrom - 1',
    replace: 'const lastIndex = recovered.lastIndex',
    breaks: 'A log ends where it is damaged.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a voter with damaged entries refuses to vote for a candidate',
      },
    ],
  },
  {
    id: 'raft-state-damage-vouched-for',
    file: `${src}/recover.ts`,
    find: 'if (faultyFrom !== undefined) recordLostEntries(',
    replace: 'if (faultyFrom !== undefined && r.term < 0) recordLostEntries(',
    breaks: 'No vote helps a log that lacks what was acknowledged.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a voter with damaged entries refuses to vote for a candidate',
      },
    ],
  },
  {
    id: 'raft-state-damage-before-snapshot-cuts',
    file: `${src}/recover.ts`,
    find: 'const damage = recovered.faulty.find(({ last }) => last > base)',
    replace: 'const damage = recovered.faulty[0]',
    breaks: 'What is damaged before the snapshot costs nothing.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'when the damaged range',
      },
    ],
  },
  {
    id: 'raft-state-damage-left-on-disk',
    file: `${src}/extensions/damaged-log.ts`,
    find: '    r.out.truncateFrom = Math.min(r.out.truncateFrom ?? r.unreadableFrom, r.unreadableFrom)\n',
    replace: '',
    breaks: 'What is damaged is cut off before anything is written behind it.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'a shorter log if the damage is after',
      },
    ],
  },
  {
    id: 'raft-state-damage-hides-conflict',
    file: `${src}/extensions/damaged-log.ts`,
    find: 'r.out.truncateFrom = Math.min(r.out.truncateFrom ?? r.unreadableFrom, r.unreadableFrom)',
    replace: 'r.out.truncateFrom = r.unreadableFrom',
    breaks: 'A conflict before what is damaged is cut back too.',
    killedBy: [
      {
        file: `${tests}/recovery/damage.test.ts`,
        name: 'a conflicting append also truncates',
      },
    ],
  },
  {
    id: 'raft-state-floor-elects',
    file: `${src}/extensions/damaged-log.ts`,
    find: '  if (upToDate(m.lastIndex, m.lastTerm, r.lostIndex, r.lostTerm)) return true\n',
    replace: '  if (r.lostIndex >= 0) return true\n',
    breaks: 'No vote helps a log that lacks what was acknowledged.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a voter whose last entry is damaged refuses to vote',
      },
    ],
  },
  {
    id: 'raft-state-sleeps-too-early',
    file: 'packages/core/src/algorithm/hibernation.ts',
    find: 'return r.peers.every((p) => p.match === lastIndex && p.heardAt > since)',
    replace: 'return r.peers.every((p) => p.heardAt > since || p.heardAt <= since)',
    also: [
      {
        file: `${src}/extensions/hibernation.ts`,
        find: 'if (sleeps && r.commitIndex === r.log.lastIndex && m.leaderCommit === r.commitIndex) {',
        replace: 'if (sleeps) {',
      },
    ],
    breaks: 'A group sleeps once every member holds everything and knows it.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a follower does not hibernate until',
      },
    ],
  },
  {
    id: 'raft-state-learner-never-looks',
    file: `${src}/follower/election-timer.ts`,
    find: 'if (options.hibernateAfterMs === 0) return false',
    replace: 'if (options.hibernateAfterMs >= 0) return false',
    breaks: 'A replica that cannot campaign finds its leader in a group that sleeps.',
    killedBy: [
      {
        file: `${tests}/replication/sleeping.test.ts`,
        name: 'a learner that restarts in a hibernating group finds',
      },
    ],
  },
  {
    id: 'raft-state-question-not-passed-on',
    file: `${src}/extensions/hibernation.ts`,
    find: `  else wakeFollower(r)
}`,
    replace: '}',
    breaks: 'A follower that is woken asks its leader.',
    killedBy: [
      {
        file: `${tests}/replication/sleeping.test.ts`,
        name: 'a restarted learner triggers an election if the leader crashed',
      },
    ],
  },
  {
    id: 'raft-state-zones-ignored',
    file: `${src}/state/quorums.ts`,
    find: 'if (options.commitZones === 1) return index',
    replace: 'if (options.commitZones > 0) return index',
    breaks: 'An entry commits once enough zones hold it.',
    killedBy: [
      {
        file: `${tests}/scenarios/scenarios.test.ts`,
        name: 'with commitZones 2, an entry commits only once it is stored',
      },
    ],
  },
  {
    id: 'raft-state-blank-believes-all',
    file: `${src}/follower/append.ts`,
    find: 'return r.hasLostState ? r.verified : r.log.lastIndex',
    replace: 'return r.log.lastIndex',
    breaks:
      'A replica that has lost its state takes for committed only what this leader has shown it.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'a replica that lost its disk does not commit entries',
      },
    ],
  },
  {
    id: 'raft-state-vouched-for-another',
    file: `${src}/follower/heartbeats.ts`,
    find: 'if (r.hasLostState && m.vouch === r.incarnation) becomeReadmitted(r, from)',
    replace: 'if (r.hasLostState && m.vouch !== 0) becomeReadmitted(r, from)',
    breaks: 'A replica that lost its disk once more is not the incarnation that was readmitted.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'ignores the delayed readmission',
      },
    ],
  },
  {
    id: 'raft-state-lost-again-unseen',
    file: `${src}/extensions/readmission.ts`,
    find: 'if (incarnation === p.incarnation) return',
    replace: 'if ((incarnation !== 0) === p.hasLostState) return',
    breaks: 'What was acknowledged before a disk was lost once more proves nothing.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'a replica that loses its disk twice is readmitted by the same',
      },
    ],
  },
  {
    id: 'raft-state-counts-again-unused',
    file: `${src}/extensions/readmission.ts`,
    find: `  p.incarnation = 0
  maybeCommit(r)`,
    replace: '  p.incarnation = 0',
    breaks: 'What waits only for a peer that counts again commits as soon as it does.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'acknowledgement starts to count',
      },
    ],
  },
  {
    id: 'raft-state-last-term-taken',
    file: `${src}/receive.ts`,
    find: '(m.term > TERM_MAX && m.term > r.term + TERM_STEP_MAX)',
    replace: 'm.term > TERM_MAX',
    breaks: 'However far a peer has driven the terms, there is room to campaign in.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a replica ignores a message with the maximum',
      },
    ],
  },
  {
    id: 'raft-state-strangers-votes-kept',
    file: `${src}/election.ts`,
    find: `  if (!isVoter(r.membership, m.voter)) return
`,
    replace: '',
    breaks: 'Nothing is kept of replicas that are no voters.',
    killedBy: [
      {
        file: `${tests}/scenarios/known-bugs.test.ts`,
        name: 'a candidate neither counts nor stores',
      },
    ],
  },
  {
    id: 'raft-state-zones-not-probed',
    file: `${src}/extensions/heartbeat-hooks.ts`,
    find: 'probeZones(r, from, m.leaderCommit)',
    replace: '',
    breaks: 'A leader that gets no answers from another zone stays, and commits nothing.',
    killedBy: [
      {
        file: `${tests}/election/connectivity.test.ts`,
        name: 'a leader that gets no responses from a required zone transfers',
      },
    ],
  },
  {
    id: 'raft-state-zones-probed-at-once',
    file: `${src}/extensions/zones.ts`,
    find: 'commitStall.at + options.electionTimeoutMs',
    replace: 'commitStall.at',
    breaks: 'Followers probe other zones whenever an entry waits for its commit.',
    killedBy: [
      {
        file: `${tests}/election/connectivity.test.ts`,
        name: 'a leader keeps leading while a required zone is down',
      },
    ],
  },
  {
    id: 'raft-state-read-retry-rounded',
    file: 'packages/core/src/algorithm/forwarded-reads.ts',
    find: 'r.now >= read.sentAt + retryMs(r)',
    replace: 'r.now - read.sentAt >= retryMs(r)',
    breaks: 'A forwarded read is sent again at the tick that was requested for it.',
    killedBy: [
      {
        file: 'packages/core/test/pending-reads.test.ts',
        name: 'a forwarded read is retried at its scheduled',
      },
    ],
  },
]

/** Well-known bugs that have no place in these sources. */
export const notApplicable: readonly NotApplicable[] = [
  {
    bug: 'A chunk of a snapshot that comes twice opens a new session (openraft 2eccb9e1).',
    why: 'The bytes of a snapshot do not pass through the core.',
  },
  {
    bug: `A snapshot's trigger is lost and compaction stalls (openraft #1829).`,
    why: `The policy of snapshots is the host's.`,
  },
]
