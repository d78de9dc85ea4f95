// Bugs of a start after a cut or a salvage has left a hard state that does not fit the log.
import type { Mutant } from '../../src/mutant.ts'

const repaired = 'tests/integration/test/recovery/repaired-store.test.ts'
const older = 'packages/raft/test/formats/older-hard-state.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'cuts-later-hard-state-kept',
    file: 'packages/storage-fs/src/repair/cut.ts',
    find: 'copy.position < position',
    replace: 'true',
    breaks: 'A salvage brings back no hard state that a cut has removed.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/repair/cut.test.ts',
        name: 'truncation restores the last hard state',
      },
    ],
  },
  {
    id: 'cuts-term-before-snapshot',
    file: 'packages/raft/src/recover.ts',
    find: 'term > stored.term ?',
    replace: 'false ?',
    breaks: 'A Raft replica starts in no earlier term than that of its snapshot.',
    killedBy: [{ file: repaired, name: 'a Raft shard after a cut' }],
  },
  {
    id: 'cuts-promise-before-snapshot',
    file: 'packages/paxos/src/recover.ts',
    find: '  r.promised = Math.max(r.promised, r.snapshot?.epoch ?? 0)\n',
    replace: '',
    breaks: 'A Paxos replica starts with no smaller promise than the ballot of its snapshot.',
    killedBy: ['packages/paxos/test/formats/earlier-hard-state.test.ts'],
  },
  {
    id: 'cuts-term-before-entries',
    file: 'packages/raft/src/recover.ts',
    find: '?? 0, log.lastEpoch)',
    replace: '?? 0)',
    breaks: 'A Raft replica starts in no earlier term than that of its last entry.',
    killedBy: [{ file: older, name: 'entries are newer than its hard state' }],
  },
  {
    id: 'cuts-promise-before-entries',
    file: 'packages/paxos/src/recover.ts',
    find: 'if (isAlone) r.promised =',
    replace: 'if (false) r.promised =',
    breaks: 'A sole Paxos voter starts with no smaller promise than the ballot of its last entry.',
    killedBy: [{ file: repaired, name: 'a Paxos shard whose later votes' }],
  },
  {
    id: 'cuts-promise-raised-among-voters',
    file: 'packages/paxos/src/recover.ts',
    find: 'if (isAlone) r.promised =',
    replace: 'r.promised =',
    breaks: 'One of several voters takes no part with entries of a ballot that it has forgotten.',
    killedBy: ['packages/paxos/test/formats/earlier-hard-state.test.ts'],
  },
  {
    id: 'cuts-passed-stop-sign-undecided',
    file: 'packages/paxos/src/recover.ts',
    find: 'isAlone ? Math.max(known, latest.index) : known',
    replace: 'known',
    breaks: 'A sole Paxos voter takes a stop-sign that an entry follows for decided.',
    killedBy: ['packages/paxos/test/formats/earlier-hard-state.test.ts'],
  },
  {
    id: 'cuts-alone-by-older-membership',
    file: 'packages/paxos/src/recover.ts',
    find: 'configs.at(Math.max(known, lastIndex - 1))',
    replace: 'configs.at(known)',
    breaks: 'The log, not an older hard state, shows whether a Paxos voter is the only one.',
    killedBy: [
      {
        file: 'packages/paxos/test/formats/earlier-hard-state.test.ts',
        name: 'the first voter throws instead',
      },
    ],
  },
  {
    id: 'cuts-forced-term-before-log',
    file: 'packages/raft/src/quorum-loss.ts',
    find: 'Math.max(hard.term, lastTermOf(state)) + 1',
    replace: 'hard.term + 1',
    breaks: 'The entry of a forced recovery is of a later term than all before it.',
    killedBy: [{ file: older, name: 'a forced recovery' }],
  },
  {
    id: 'cuts-forced-commit-after-log',
    file: 'packages/raft/src/quorum-loss.ts',
    find: 'Math.min(stored.commit, state.lastIndex)',
    replace: 'stored.commit',
    breaks: 'The survivor of a forced recovery starts although its log has lost committed entries.',
    killedBy: [
      { file: 'packages/raft/test/election/quorum-loss.test.ts', name: 'lost committed entries' },
    ],
  },
  {
    id: 'cuts-led-last-by-raised-term',
    file: 'packages/raft/src/recover.ts',
    find: 'term: term + 1, vote',
    replace: 'term, vote',
    breaks: 'A replica whose vote is lost does not take itself for the last leader.',
    killedBy: [{ file: older, name: 'in a group of two where the other voter has lost its disk' }],
  },
  {
    id: 'cuts-led-last-not-restored',
    file: 'packages/raft/src/recover.ts',
    find: 'hard.vote === init.id && hard.term === log.lastEpoch',
    replace: 'false',
    breaks: 'The last leader of two knows after a start that it led last.',
    killedBy: [{ file: older, name: 'its stored vote' }],
  },
  {
    id: 'cuts-led-last-without-vote',
    file: 'packages/raft/src/recover.ts',
    find: 'hard.vote === init.id && ',
    replace: '',
    breaks: 'A replica that voted for another one did not lead last.',
    killedBy: [{ file: older, name: 'its stored vote' }],
  },
  {
    id: 'cuts-led-last-without-entry',
    file: 'packages/raft/src/recover.ts',
    find: ' && hard.term === log.lastEpoch',
    replace: '',
    breaks: 'A candidate without an entry of its term did not lead last.',
    killedBy: [{ file: older, name: 'its stored vote' }],
  },
  {
    id: 'cuts-forced-without-vote',
    file: 'packages/raft/src/quorum-loss.ts',
    find: 'hasLostState: false,',
    replace: '',
    breaks: 'A forced recovery gives the vote to a replica that was cut within its catching up.',
    killedBy: [
      {
        file: 'tests/integration/test/recovery/lost-majority.test.ts',
        name: 'is made the whole group',
      },
    ],
  },
]
