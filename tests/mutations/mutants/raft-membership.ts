// Faults where a restart or a lost disk meets a change of members: founding witnesses, and groups of two.
import type { Mutant } from '../src/mutant.ts'

const src = 'packages/raft/src'
const tests = 'packages/raft/test'

const witnesses = (name: string): Mutant['killedBy'] => [
  { file: `${tests}/witnesses.test.ts`, name },
]
const pairs = (name: string): Mutant['killedBy'] => [{ file: `${tests}/pairs.test.ts`, name }]

export const mutants: readonly Mutant[] = [
  {
    id: 'raft-membership-read-served-without-commands',
    file: `${src}/leader/reads.ts`,
    find: '  r.readIndex = Math.max(r.readIndex, index)\n',
    replace: '',
    breaks: 'A read that passed before a replica knew that it was a witness waits for a snapshot.',
    killedBy: witnesses('serves no read'),
  },
  {
    id: 'raft-membership-witness-waits-for-no-snapshot',
    file: `${src}/state/witness.ts`,
    find: 'return Number.isFinite(deliverableUpTo(r)) && isMember(r.membership, r.id)',
    replace: 'return false',
    breaks: 'A witness that a read keeps from applying requests the snapshot that it waits for.',
    killedBy: witnesses('witness again while a read waits'),
  },
  {
    id: 'raft-membership-witness-in-no-entry',
    file: `${src}/leader/membership.ts`,
    find: '    if (leaving.some((id) => witnesses.includes(id))) appendMembership(r, r.membership)\n',
    replace: '',
    breaks: 'A founding witness that lost its disk never leads with a log without commands.',
    killedBy: witnesses('a founding witness that lost its disk has all commands'),
  },
  {
    id: 'raft-membership-read-before-role',
    file: `${src}/leader/reads.ts`,
    find: '  if (!knowsRole(r)) return\n',
    replace: '',
    breaks: 'A former witness answers no linearizable read from a state without commands.',
    killedBy: witnesses('a founding witness that lost its disk answers no read'),
  },
  {
    id: 'raft-membership-bounded-read-before-role',
    file: `${src}/leader/reads.ts`,
    find: ' && knowsRole(r)',
    replace: '',
    breaks: 'A former witness answers no bounded read from a state without commands.',
    killedBy: witnesses('a founding witness that lost its disk answers no read'),
  },
  {
    id: 'raft-membership-pair-not-stored',
    file: `${src}/leader/membership.ts`,
    find: 'membership.voters.length <= 2 &&',
    replace: 'membership.voters.length === 1 &&',
    breaks: 'The last leader of an idle group that has shrunk to two leads again after a restart.',
    killedBy: pairs('though it has written nothing since a third voter left'),
  },
  {
    id: 'raft-membership-removal-stored-late',
    file: `${src}/core.ts`,
    find: "r.role === 'leader' && electsAlone(r)",
    replace: 'r.now < 0 && electsAlone(r)',
    breaks: 'A removed voter is not elected after the only voter has acknowledged a write.',
    killedBy: pairs('the only voter keeps what it acknowledged'),
  },
  {
    id: 'raft-membership-leaving-skips-pre-vote',
    file: `${src}/election.ts`,
    find: 'const alone = r.isVoter && ',
    replace: 'const alone = ',
    breaks: 'A removed voter that is cut off does not depose the leader when it returns.',
    killedBy: pairs('a voter that left a group of two does not raise its term'),
  },
  {
    id: 'raft-membership-transfer-to-witness',
    file: `${src}/leader/transfer.ts`,
    find: '!r.membership.witnesses.includes(p.id)',
    replace: '!p.witness',
    breaks:
      'A transfer to a witness is refused also during a change of members, and stops no proposals.',
    killedBy: [{ file: 'packages/raft/test/changes.test.ts', name: 'a transfer to a witness' }],
  },
  {
    id: 'raft-membership-witness-ahead-of-successor',
    file: 'packages/raft/src/leader/propose.ts',
    find: ' || leavesWitnesses(r)',
    replace: '',
    breaks: 'A leader that leaves a group with witnesses appends no command after its removal.',
    killedBy: [{ file: 'packages/raft/test/witnesses.test.ts', name: 'removes itself' }],
  },
  {
    id: 'raft-membership-witnesses-commit-removal',
    file: 'packages/raft/src/leader/commit.ts',
    find: 'leavesWitnesses(r) && !hasSuccessor(r)',
    replace: 'false',
    breaks: 'A voter that can lead has the whole log when the removal of a leader is committed.',
    killedBy: [{ file: 'packages/raft/test/witnesses.test.ts', name: 'removal of their leader' }],
  },
  {
    id: 'raft-membership-only-witnesses-answer',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'if (canLead && committable(',
    replace: 'if (committable(',
    breaks: 'A change waits while none of its voters that can lead answers.',
    killedBy: [{ file: 'packages/raft/test/witnesses.test.ts', name: 'only witnesses answer' }],
  },
  {
    id: 'raft-membership-witness-ahead-of-leader',
    file: 'packages/raft/src/leader/replication.ts',
    find: ' || r.configs.hasWitness(to)',
    replace: '',
    breaks: 'A witness gets no entry that a crash of its leader can lose.',
    killedBy: [{ file: 'packages/raft/test/witnesses.test.ts', name: 'its leader can lose' }],
  },
  {
    id: 'raft-membership-removal-overtakes',
    file: 'packages/raft/src/leader/membership.ts',
    find: 'sendRequest(r, to, {',
    replace: 'r.out.send(to, {',
    breaks: 'A removed witness gets its removal after the entries before it.',
    killedBy: [{ file: 'packages/raft/test/witnesses.test.ts', name: 'its leader can lose' }],
  },
  {
    id: 'raft-membership-stalled-before-witness',
    file: 'packages/raft/src/leader/tick.ts',
    find: 'r.configs.hasWitness(id) ? lastIndex : r.matchOf(id)',
    replace: 'r.matchOf(id)',
    breaks: 'A leader whose stalled disk keeps entries from a witness lets another voter lead.',
    killedBy: [{ file: 'packages/raft/test/witnesses.test.ts', name: 'stalled disk' }],
  },
  {
    id: 'raft-membership-leaving-by-stored-commit',
    file: 'packages/raft/src/follower/election-timer.ts',
    find: 'r.configs.at(lastIndex - 1)',
    replace: 'r.configs.at(r.commitIndex)',
    breaks:
      'A voter whose removal may not be committed campaigns, whatever commit index it has stored.',
    killedBy: [{ file: 'packages/raft/test/witnesses.test.ts', name: 'right after it was added' }],
  },
  {
    id: 'raft-membership-last-leader-waits',
    file: 'packages/raft/src/follower/election-timer.ts',
    find: ' && (r.options.preVote || !r.ledLast)',
    replace: '',
    breaks:
      'Without pre-vote, a member that does not know a leader of priority 0 stops deposing it.',
    killedBy: [{ file: 'packages/raft/test/liveness.test.ts', name: 'overtakes the term' }],
  },
  {
    id: 'raft-membership-restore-after-repeated-members',
    file: `${src}/follower/refill.ts`,
    find: 'lacksCommands(r) ? lastChange(r) : 0',
    replace: 'lacksCommands(r) ? Math.max(lastChange(r), r.configs.lastIndex) : 0',
    breaks: 'A change of leader does not discard the snapshot that a former witness fetches.',
    killedBy: witnesses('while the leader changed'),
  },
  {
    id: 'raft-membership-lost-disk-in-no-zone',
    file: `${src}/leader/commit.ts`,
    find: 'r.matchOf, storedAt)',
    replace: 'r.matchOf, (id) => Math.min(r.matchOf(id), storedAt(id)))',
    breaks: 'Writes go on after the only voter of a needed zone has lost its disk.',
    killedBy: [{ file: `${tests}/returning.test.ts`, name: 'only voter of a zone' }],
  },
  {
    id: 'raft-membership-lost-zone-not-restated',
    file: `${src}/leader/tick.ts`,
    find: 'counts, answers)',
    replace: 'counts)',
    breaks: 'The only voter of a needed zone is readmitted after it has lost its disk.',
    killedBy: [{ file: `${tests}/returning.test.ts`, name: 'only voter of a zone' }],
  },
  {
    id: 'raft-membership-lost-disk-in-majority',
    file: `${src}/leader/commit.ts`,
    find: 'r.matchOf, storedAt)',
    replace: 'storedAt)',
    breaks: 'A voter that lost its disk counts for no majority.',
    killedBy: [{ file: `${tests}/returning.test.ts`, name: 'but for no majority' }],
  },
  {
    id: 'raft-membership-stalled-with-lost-zone',
    file: `${src}/leader/tick.ts`,
    find: 'reach, storedAt)',
    replace: 'reach, (id) => Math.min(reach(id), storedAt(id)))',
    breaks:
      'A leader with a stalled disk is replaced while a needed zone has only a voter that lost its disk.',
    killedBy: [{ file: `${tests}/returning.test.ts`, name: 'stalled disk' }],
  },
]
