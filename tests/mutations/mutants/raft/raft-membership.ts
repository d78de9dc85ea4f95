// Faults where a restart or a lost disk meets a change of members: founding witnesses, and groups of two.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/raft/src'
const tests = 'packages/raft/test'

const witnesses = (name: string): Mutant['killedBy'] => [
  { file: `${tests}/membership/witnesses.test.ts`, name },
]
const pairs = (name: string): Mutant['killedBy'] => [
  { file: `${tests}/membership/pairs.test.ts`, name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'raft-membership-read-served-without-commands',
    file: `${src}/leader/reads.ts`,
    find: 'r.readIndex = Math.max(r.readIndex, index)',
    replace: '',
    breaks: 'A read that passed before a replica knew that it was a witness waits for a snapshot.',
    killedBy: witnesses('a former witness with an empty disk serves reads'),
  },
  {
    id: 'raft-membership-witness-waits-for-no-snapshot',
    file: `${src}/extensions/witness.ts`,
    find: 'return Number.isFinite(deliverableUpTo(r)) && isMember(r.membership, r.id)',
    replace: 'return false',
    breaks: 'A witness that a read keeps from applying requests the snapshot that it waits for.',
    killedBy: witnesses('a learner keeps applying entries if it becomes a witness'),
  },
  {
    id: 'raft-membership-witness-in-no-entry',
    file: `${src}/leader/membership.ts`,
    find: '    if (leaving.some((id) => witnesses.includes(id))) appendMembership(r, r.membership)\n',
    replace: '',
    breaks: 'A founding witness that lost its disk never leads with a log without commands.',
    killedBy: witnesses('a witness that lost its disk can be re-added'),
  },
  {
    id: 'raft-membership-read-before-role',
    file: `${src}/leader/reads.ts`,
    find: '  if (!knowsRole(r)) return\n',
    replace: '',
    breaks: 'A former witness answers no linearizable read from a state without commands.',
    killedBy: witnesses('a former witness that lost its disk serves no read'),
  },
  {
    id: 'raft-membership-bounded-read-before-role',
    file: `${src}/leader/reads.ts`,
    find: ' && knowsRole(r)',
    replace: '',
    breaks: 'A former witness answers no bounded read from a state without commands.',
    killedBy: witnesses('a former witness that lost its disk serves no read'),
  },
  {
    id: 'raft-membership-pair-not-stored',
    file: `${src}/extensions/two-voter.ts`,
    find: 'membership.voters.length <= 2 &&',
    replace: 'membership.voters.length === 1 &&',
    breaks: 'The last leader of an idle group that has shrunk to two leads again after a restart.',
    killedBy: pairs('in a group just reduced to two'),
  },
  {
    id: 'raft-membership-removal-stored-late',
    file: `${src}/extensions/two-voter.ts`,
    find: "r.role === 'leader' && electsAlone(r)",
    replace: 'r.now < 0 && electsAlone(r)',
    breaks: 'A removed voter is not elected after the only voter has acknowledged a write.',
    killedBy: pairs('if it lacks a later acknowledged write'),
  },
  {
    id: 'raft-membership-leaving-skips-pre-vote',
    file: `${src}/election.ts`,
    find: 'const alone = r.isVoter && ',
    replace: 'const alone = ',
    breaks: 'A removed voter that is cut off does not depose the leader when it returns.',
    killedBy: pairs('does not depose the leader on reconnecting'),
  },
  {
    id: 'raft-membership-transfer-to-witness',
    file: `${src}/leader/transfer.ts`,
    find: '!r.membership.witnesses.includes(p.id)',
    replace: '!p.witness',
    breaks:
      'A transfer to a witness is refused also during a change of members, and stops no proposals.',
    killedBy: [
      { file: 'packages/raft/test/membership/changes.test.ts', name: 'transfer to a witness' },
    ],
  },
  {
    id: 'raft-membership-witness-ahead-of-successor',
    file: 'packages/raft/src/leader/propose.ts',
    find: ' || leavesWitnesses(r)',
    replace: '',
    breaks: 'A leader that leaves a group with witnesses appends no command after its removal.',
    killedBy: [
      { file: 'packages/raft/test/membership/witnesses.test.ts', name: 'is removing itself' },
    ],
  },
  {
    id: 'raft-membership-witnesses-commit-removal',
    file: 'packages/raft/src/leader/commit.ts',
    find: 'leavesWitnesses(r) && !hasSuccessor(r)',
    replace: 'false',
    breaks: 'A voter that can lead has the whole log when the removal of a leader is committed.',
    killedBy: [
      { file: 'packages/raft/test/membership/witnesses.test.ts', name: 'by witnesses alone' },
    ],
  },
  {
    id: 'raft-membership-only-witnesses-answer',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'if (canLead && commits)',
    replace: 'if (commits)',
    breaks: 'A change waits while none of its voters that can lead answers.',
    killedBy: [
      { file: 'packages/raft/test/membership/witnesses.test.ts', name: 'only witnesses respond' },
    ],
  },
  {
    id: 'raft-membership-witness-ahead-of-leader',
    file: 'packages/raft/src/leader/replication.ts',
    find: ' || r.configs.hasWitness(to)',
    replace: '',
    breaks: 'A witness gets no entry that a crash of its leader can lose.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/witnesses.test.ts',
        name: 'to its own disk before sending',
      },
    ],
  },
  {
    id: 'raft-membership-removal-overtakes',
    file: `${src}/extensions/removed-members.ts`,
    find: 'sendRequest(r, to, {',
    replace: 'r.out.send(to, {',
    breaks: 'A removed witness gets its removal after the entries before it.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/witnesses.test.ts',
        name: 'to its own disk before sending',
      },
    ],
  },
  {
    id: 'raft-membership-stalled-before-witness',
    file: `${src}/extensions/stalled-disk.ts`,
    find: 'r.configs.hasWitness(id) || awaitsRead',
    replace: 'awaitsRead',
    breaks: 'A leader whose stalled disk keeps entries from a witness lets another voter lead.',
    killedBy: [
      {
        file: 'packages/raft/test/membership/witnesses.test.ts',
        name: 'disk stall prevents replication',
      },
    ],
  },
  {
    id: 'raft-membership-leaving-by-stored-commit',
    file: 'packages/raft/src/follower/election-timer.ts',
    find: 'r.configs.at(lastIndex - 1)',
    replace: 'r.configs.at(r.commitIndex)',
    breaks:
      'A voter whose removal may not be committed campaigns, whatever commit index it has stored.',
    killedBy: [
      { file: 'packages/raft/test/membership/witnesses.test.ts', name: 'newly promoted leader' },
    ],
  },
  {
    id: 'raft-membership-last-leader-waits',
    file: 'packages/raft/src/follower/election-timer.ts',
    find: 'r.ledLast || ',
    replace: '',
    breaks:
      'Without pre-vote, a member that does not know a leader of priority 0 stops deposing it.',
    killedBy: [
      {
        file: 'packages/raft/test/election/liveness.test.ts',
        name: 'without pre-vote, a voter of priority',
      },
    ],
  },
  {
    id: 'raft-membership-restore-after-repeated-members',
    file: `${src}/extensions/state-transfer.ts`,
    find: 'lacksCommands(r) ? lastChange(r) : 0',
    replace: 'lacksCommands(r) ? Math.max(lastChange(r), r.configs.lastIndex) : 0',
    breaks: 'A change of leader does not discard the snapshot that a former witness fetches.',
    killedBy: witnesses('even if the leader changes'),
  },
  {
    id: 'raft-membership-lost-disk-in-no-zone',
    file: `${src}/leader/commit.ts`,
    find: 'r.matchOf, storedAt)',
    replace: 'r.matchOf, (id) => Math.min(r.matchOf(id), storedAt(id)))',
    breaks: 'Writes go on after the only voter of a needed zone has lost its disk.',
    killedBy: [{ file: `${tests}/recovery/returning.test.ts`, name: 'the only voter of a' }],
  },
  {
    id: 'raft-membership-lost-zone-not-restated',
    file: `${src}/extensions/readmission.ts`,
    find: 'counts, answers)',
    replace: 'counts)',
    breaks: 'The only voter of a needed zone is readmitted after it has lost its disk.',
    killedBy: [{ file: `${tests}/recovery/returning.test.ts`, name: 'the only voter of a' }],
  },
  {
    id: 'raft-membership-lost-disk-in-majority',
    file: `${src}/leader/commit.ts`,
    find: 'r.matchOf, storedAt)',
    replace: 'storedAt)',
    breaks: 'A voter that lost its disk counts for no majority.',
    killedBy: [
      {
        file: `${tests}/recovery/returning.test.ts`,
        name: 'counts towards commitZones',
      },
    ],
  },
  {
    id: 'raft-membership-stalled-with-lost-zone',
    file: `${src}/extensions/stalled-disk.ts`,
    find: 'reach, storedAt)',
    replace: 'reach, (id) => Math.min(reach(id), storedAt(id)))',
    breaks:
      'A leader with a stalled disk is replaced while a needed zone has only a voter that lost its disk.',
    killedBy: [{ file: `${tests}/recovery/returning.test.ts`, name: 'stalled disk' }],
  },
  {
    id: 'raft-membership-change-needs-silent-zone',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'if (needsUnreachableZone(r, desired))',
    replace: 'if (needsUnreachableZone(r, r.membership))',
    breaks: 'A change that needs a lost zone does not block the removal of that zone.',
    killedBy: [
      { file: 'packages/raft/test/membership/changes.test.ts', name: 'the removal of that zone' },
    ],
  },
  {
    id: 'raft-membership-snapshot-undecided',
    file: `${src}/quorum-loss.ts`,
    find: 'Math.max(hard.commit, state.snapshot?.index ?? 0, appliedIndex)',
    replace: 'hard.commit',
    breaks: 'The plan for a lost majority counts applied entries as committed.',
    killedBy: [
      {
        file: `${tests}/election/quorum-loss.test.ts`,
        name: 'forced recovery counts entries in a snapshot',
      },
    ],
  },
  {
    id: 'raft-membership-survivor-damaged-before-snapshot',
    file: `${src}/quorum-loss.ts`,
    find: 'last > (snapshot?.index ?? 0)',
    replace: 'last > 0',
    breaks: 'Damage before its snapshot does not rule out a survivor.',
    killedBy: [
      { file: `${tests}/election/quorum-loss.test.ts`, name: 'damage before its snapshot' },
    ],
  },
  {
    id: 'raft-membership-leaves-without-election-quorum',
    file: `${src}/leader/membership.ts`,
    find: '(elects || target.voters.includes(r.id))',
    replace: 'true',
    breaks: 'A leader does not leave voters that cannot elect a successor.',
    killedBy: [{ file: `${tests}/membership/changes.test.ts`, name: 'elect a successor' }],
  },
  {
    id: 'raft-membership-zone-waits-for-readmission',
    file: `${src}/leader/membership.ts`,
    find: '(isMissing(id) ? 0 : 1), stores)',
    replace: '(isMissing(id) ? 0 : 1))',
    breaks: 'A voter that lost its disk counts for its zone in a change of members.',
    killedBy: [{ file: `${tests}/membership/changes.test.ts`, name: 'waits to be readmitted' }],
  },
  {
    id: 'raft-membership-transfer-without-election-quorum',
    file: `${src}/leader/transfer.ts`,
    find: 'r.options.commitSlack === 0 || isElectable(r, p)',
    replace: 'true',
    breaks: 'A leader does not give way to a voter that cannot be elected.',
    killedBy: [
      { file: `${tests}/membership/changes.test.ts`, name: 'does not transfer leadership' },
    ],
  },
  {
    id: 'raft-membership-survivor-that-is-leaving',
    file: `${src}/quorum-loss.ts`,
    find: '(isVoter(configs.last, id) || isLeaving)',
    replace: 'isVoter(configs.last, id)',
    breaks: 'A voter whose removal is not committed can be the survivor.',
    killedBy: [{ file: `${tests}/election/quorum-loss.test.ts`, name: 'removal is not committed' }],
  },
  {
    id: 'raft-membership-survivor-applied-its-removal',
    file: `${src}/quorum-loss.ts`,
    find: 'isEligible(survivor, state, appliedIndex)',
    replace: 'isEligible(survivor, state)',
    breaks: 'A replica that has applied its removal is refused as the survivor.',
    killedBy: [{ file: `${tests}/election/quorum-loss.test.ts`, name: 'contains the removal' }],
  },
  {
    id: 'raft-membership-leaving-survivor-wins-tie',
    file: `${src}/quorum-loss.ts`,
    find: 'rank(a) - rank(b)',
    replace: '0',
    breaks: 'Of equal logs, that of a voter which stays survives.',
    killedBy: [
      {
        file: `${tests}/election/quorum-loss.test.ts`,
        name: 'forced recovery prefers a remaining voter',
      },
    ],
  },
  {
    id: 'raft-membership-zone-lost-during-catch-up',
    file: `${src}/leader/membership.ts`,
    find: 'if (needsUnreachableZone(r, change.target))',
    replace: 'if (needsUnreachableZone(r, r.membership))',
    breaks: 'A change enters no joint consensus that needs a zone which was lost meanwhile.',
    killedBy: [
      { file: `${tests}/membership/lost-zone.test.ts`, name: 'while the new voter catches up' },
    ],
  },
  {
    id: 'raft-membership-priority-without-a-zone',
    file: `${src}/extensions/zones.ts`,
    find: 'r.commitIndex >= r.termStart && missesZone(r)',
    replace: 'r.commitIndex < 0',
    breaks: 'A leader that misses a needed zone does not give way to a preferred voter.',
    killedBy: [
      {
        file: `${tests}/membership/lost-zone.test.ts`,
        name: 'a leader transfers leadership to a higher-priority',
      },
    ],
  },
  {
    id: 'raft-membership-futile-transfer-stops-writes',
    file: `${src}/leader/transfer.ts`,
    find: 'r.peers.some((p) => isElectable(r, p))',
    replace: 'true',
    breaks: 'A leader begins no transfer by itself while no successor could be elected.',
    killedBy: [
      {
        file: `${tests}/membership/changes.test.ts`,
        name: 'keeps accepting writes while a follower',
      },
    ],
  },
  {
    id: 'raft-membership-witness-relays-votes',
    file: `${src}/extensions/relay.ts`,
    find: 'if (r.membership.witnesses.includes(r.id) && !needsWitnessRelay(r)) return',
    replace: '',
    breaks: 'A voter that reaches only a witness does not keep the others from electing a leader.',
    killedBy: [
      { file: `${tests}/membership/witness-relay.test.ts`, name: 'connected only to a witness' },
    ],
  },
  {
    id: 'raft-membership-witness-of-nine-relays-no-votes',
    file: `${src}/extensions/relay.ts`,
    find: 'membership.voters.length > 7 || ',
    replace: '',
    breaks: 'A witness relays votes where a candidate and its neighbours are too few to elect it.',
    killedBy: [
      {
        file: `${tests}/membership/witness-relay.test.ts`,
        name: 'a witness relays votes',
      },
    ],
  },
  {
    id: 'raft-membership-relay-always-the-same',
    file: `${src}/extensions/relay.ts`,
    find: 'length > 1 ? (r.relays[r.random.below(length)] as NodeId) : r.relayedBy',
    replace: 'r.relayedBy',
    breaks: 'Two voters without a quorum do not pass leadership to each other for ever.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'although two others relay',
      },
    ],
  },
  {
    id: 'raft-membership-relay-not-named-with-slack',
    file: `${src}/leader/transfer.ts`,
    find: 'r.peers.find((p) => hasWaited && p.id === r.relayedBy) ?? ',
    replace: '',
    breaks:
      'With slack, two voters without a quorum do not name each other as successors for ever.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'leadership does not alternate forever',
      },
    ],
  },
  {
    id: 'raft-membership-chosen-relay-forgotten',
    file: `${src}/extensions/relay.ts`,
    find: 'r.relayedBy = r.transfer?.to',
    replace: '',
    breaks: 'With slack, the successor is the voter that the leader chose at random.',
    killedBy: [{ file: `${tests}/election/relay-choice.test.ts`, name: 'most recent vote relay' }],
  },
  {
    id: 'raft-membership-relay-of-priority-0-campaigns-once',
    file: `${src}/election.ts`,
    find: ' || r.transferring',
    replace: '',
    breaks: 'A voter of priority 0 that is asked to lead can be elected by relayed votes.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'a voter of priority 0 passes leadership|with commitSlack and steady writes, the group',
      },
    ],
  },
  {
    id: 'raft-membership-late-relays-ignored',
    file: `${src}/receive.ts`,
    find: 'if (m.granted) noteRelay(r, from)',
    replace: "if (m.granted && r.role.endsWith('candidate')) noteRelay(r, from)",
    breaks: 'A vote that comes after the election counts for the next choice of a relay.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'a leader elected by relayed votes can hand over to a voter',
      },
    ],
  },
  {
    id: 'raft-membership-late-relays-forgotten',
    file: `${src}/extensions/relay.ts`,
    find: 'if (!r.options.checkQuorum) r.relays = []',
    replace: 'r.relays = []',
    breaks: 'A voter whose votes always come after the election can be chosen to lead.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'even if its messages are slow',
      },
    ],
  },
  {
    id: 'raft-membership-relay-needs-whole-log',
    file: `${src}/leader/transfer.ts`,
    find: '(hasWaited ? r.termStart : least)',
    replace: 'least',
    breaks: 'With slack, a leader names its relay as the successor under steady writes too.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'with commitSlack and steady writes, the group',
      },
    ],
  },
  {
    id: 'raft-membership-relays-kept-without-check-quorum',
    file: `${src}/extensions/relay.ts`,
    find: 'if (!r.options.checkQuorum) r.relays = []',
    replace: '',
    breaks:
      'A leader that never steps down chooses among the voters that answered its last campaign.',
    killedBy: [{ file: `${tests}/election/relay-choice.test.ts`, name: 'without checkQuorum' }],
  },
  {
    id: 'raft-membership-relays-kept-after-choice',
    file: `${src}/extensions/relay.ts`,
    find: '  r.relays = []\n',
    replace: '',
    breaks: 'Voters that answered before the last choice of a relay do not count for the next.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'has responded since the last handover',
      },
    ],
  },
  {
    id: 'raft-membership-fetch-replaced-by-every-leader',
    file: `${src}/follower/snapshot.ts`,
    find: ' || fetch.declinedIn !== r.term',
    replace: '',
    breaks: 'Leaders without a quorum do not keep the voter that has one from getting a snapshot.',
    killedBy: [
      {
        file: `${tests}/election/relay-choice.test.ts`,
        name: 'leaders change during its snapshot fetch',
      },
    ],
  },
  {
    id: 'raft-membership-fetch-replaced-by-no-leader',
    file: `${src}/follower/snapshot.ts`,
    find: 'r.fetch = { ...fetch, declinedIn: r.term }',
    replace: '',
    breaks: 'A leader that stays replaces the fetch from a former one, which may be down.',
    killedBy: [
      {
        file: `${tests}/edges/edges.test.ts`,
        name: 'a follower continues its snapshot fetch when the same leader',
      },
    ],
  },
  {
    id: 'raft-membership-zones-of-the-caller',
    file: `${src}/options.ts`,
    find: 'zones: { ...resolved.zones }',
    replace: 'zones: resolved.zones',
    breaks: 'A group keeps the zones that were checked.',
    killedBy: [{ file: `${tests}/options.test.ts`, name: 'keeps its zones' }],
  },
  {
    id: 'raft-membership-sleeps-with-a-read',
    file: `${src}/extensions/hibernation.ts`,
    find: 'm.hibernate && r.reads.size === 0',
    replace: 'm.hibernate',
    breaks: 'A read at a follower has a lost leader replaced, also right before hibernation.',
    killedBy: [
      {
        file: `${tests}/replication/sleeping.test.ts`,
        name: 'a follower with a pending read does not hibernate, so',
      },
    ],
  },
  {
    id: 'raft-membership-learner-trusts-lost-leader',
    file: `${src}/follower/election-timer.ts`,
    find: '  if (r.contacts.length > 0) return true\n',
    replace:
      '  if (r.contacts.length > 0) return true\n  if (r.leader !== undefined) return false\n',
    breaks: 'A request at a replica that cannot campaign has a lost leader replaced.',
    killedBy: [
      {
        file: `${tests}/replication/sleeping.test.ts`,
        name: 'a read at a learner triggers an election if the leader crashed',
      },
    ],
  },
  {
    id: 'raft-membership-slow-leader-is-woken',
    file: `${src}/extensions/hibernation.ts`,
    find: ' && id !== spared',
    replace: '',
    breaks: 'A learner behind a slow line gets each command once.',
    killedBy: [
      {
        file: `${tests}/replication/slow-line.test.ts`,
        name: 'whose heartbeats queue behind entries on a slow',
      },
    ],
  },
  {
    id: 'raft-membership-repair-spares-leader',
    file: `${src}/extensions/hibernation.ts`,
    find: 'r.contacts.length > 0 ? r.id : r.leader',
    replace: 'r.leader',
    breaks: 'An empty or damaged replica also asks the leader that it knows.',
    killedBy: [{ file: `${tests}/recovery/damage.test.ts`, name: 'after a late heartbeat' }],
  },
  {
    id: 'raft-membership-zones-in-a-map',
    file: `${src}/options.ts`,
    find: ' || Symbol.iterator in value',
    replace: '',
    breaks: 'Zones that would be ignored are refused.',
    killedBy: [{ file: `${tests}/options.test.ts`, name: 'zones in a Map' }],
  },
  {
    id: 'raft-membership-sleeps-during-a-refill',
    file: `${src}/extensions/hibernation.ts`,
    find: 'r.reads.size === 0 && r.refill === undefined',
    replace: 'r.reads.size === 0',
    breaks: 'A refill in an idle group is not rejected while the leader lives.',
    killedBy: [
      {
        file: `${tests}/replication/sleeping.test.ts`,
        name: 'a state transfer in an idle group is retried after a long',
      },
    ],
  },
  {
    id: 'raft-membership-sleeps-through-unknown-candidate',
    file: `${src}/receive.ts`,
    find: 'if (r.hibernating) wakeReplica(r)',
    replace: 'if (r.hibernating && isMember(r.membership, m.candidate)) wakeReplica(r)',
    also: [
      {
        file: `${src}/receive.ts`,
        find: "import { assertNever, GONE_STAMP } from '@quorate/core/internal'",
        replace:
          "import { assertNever, GONE_STAMP } from '@quorate/core/internal'\nimport { isMember } from '@quorate/core'",
      },
    ],
    breaks: 'A leader that was replaced while it slept votes for a member that was added since.',
    killedBy: [
      {
        file: `${tests}/replication/sleeping.test.ts`,
        name: 'a leader that was deposed during hibernation wakes for a vote',
      },
    ],
  },
]
