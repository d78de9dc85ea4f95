// Bugs in hard states that are hints: a vote that is taken for one, a second sync, or a missing copy.
import type { Mutant } from '../../src/mutant.ts'

const ACKNOWLEDGER = 'packages/storage-fs/src/log/acknowledger.ts'
const JOURNAL = 'packages/storage-fs/src/log/journal.ts'
const HINTS = 'packages/storage-fs/test/log/hints.test.ts'
const LIGHT = 'tests/integration/test/composition/light-writes.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'hints-wait-for-copy',
    file: 'packages/storage-fs/src/log/fs-log.ts',
    find: ' && batch.isHint !== true',
    replace: '',
    breaks: 'A hint is acknowledged after one sync.',
    killedBy: [
      { file: HINTS, name: 'after one sync' },
      { file: HINTS, name: 'at the end of the log' },
      { file: HINTS, name: 'prevents the start' },
      { file: LIGHT, name: 'one sync' },
    ],
  },
  {
    id: 'hints-not-stored',
    file: 'packages/storage-fs/src/log/log-view.ts',
    find: 'if (batch.hardState !== undefined) small(',
    replace: 'if (batch.hardState !== undefined && batch.isHint !== true) small(',
    breaks: 'A hint is as durable as the entries of its batch.',
    killedBy: [{ file: HINTS, name: 'after one sync' }],
  },
  {
    id: 'hints-copy-overstates-log',
    file: 'packages/storage-fs/src/log/meta-writer.ts',
    find: 'durable,\n      hardStates:',
    replace: 'durable: durable + 8,\n      hardStates:',
    breaks: 'The copy of a hint does not call more of the log durable than is.',
    killedBy: [{ file: HINTS, name: 'never loses the hint, at whichever' }],
  },
  {
    id: 'hints-vote-beside-hint',
    file: ACKNOWLEDGER,
    find: 'writes.some(needsCopy)',
    replace: 'writes.slice(0, 1).some(needsCopy)',
    breaks: 'A vote waits for its copy, also in one sync with a hint.',
    killedBy: [{ file: HINTS, name: 'does not let a vote in the same' }],
  },
  {
    id: 'hints-copy-only-when-idle',
    file: ACKNOWLEDGER,
    find: '    this.#meta.note(group, position, bytes)\n    this.#copySoon()\n',
    replace: '    this.#meta.note(group, position, bytes)\n',
    breaks: 'A busy log copies its hints.',
    killedBy: [{ file: HINTS, name: 'never idle' }],
  },
  {
    id: 'hints-copy-not-noted',
    file: ACKNOWLEDGER,
    find: '    this.#meta.note(group, position, bytes)\n',
    replace: '    if (this.#meta.starts < 0) this.#meta.note(group, position, bytes)\n',
    breaks: 'A damaged hint is replaced by its copy.',
    killedBy: [{ file: HINTS, name: 'is restored from its copy in the meta' }],
  },
  {
    id: 'hints-copy-repeated',
    file: ACKNOWLEDGER,
    find: '  #writeMeta(): void {\n    this.#cancelCopy()\n',
    replace: '  #writeMeta(): void {\n',
    breaks: 'A vote costs no third sync.',
    killedBy: [{ file: HINTS, name: 'is skipped if a later vote' }],
  },
  {
    id: 'hints-two-slots-at-once',
    file: ACKNOWLEDGER,
    find: 'if (this.#isWritingMeta || this.#journal.isPaused()) this.#copySoon()',
    replace: 'if (this.#journal.isPaused()) this.#copySoon()',
    breaks: 'The two slots are never written at the same time.',
    killedBy: [{ file: HINTS, name: 'is written only after a pending' }],
  },
  {
    id: 'hints-timer-after-close',
    file: JOURNAL,
    find: 'const unanswered = this.acknowledger.stop()',
    replace: 'const unanswered = []',
    breaks: 'A closed storage has no timer.',
    killedBy: [{ file: HINTS, name: 'is written when the storage closes, and no' }],
  },
  {
    id: 'hints-copy-after-failure',
    file: ACKNOWLEDGER,
    find: '    this.#cancelCopy()\n    return this.#waiting',
    replace: '    return this.#waiting',
    breaks: 'A failed storage writes nothing.',
    killedBy: [{ file: HINTS, name: 'failed sync' }],
  },
  {
    id: 'hints-raft-vote',
    file: 'packages/raft/src/core.ts',
    find: 'if (mustSaveHardState(r)) return',
    replace: 'if (mustSaveHardState(r) && !isHintDue(r)) return',
    breaks: 'A new term is no hint, even if the commit index is due.',
    killedBy: [
      {
        file: 'packages/raft/test/replication/flow.test.ts',
        name: 'isHint',
      },
    ],
  },
  {
    id: 'hints-paxos-ballot',
    file: 'packages/paxos/src/core.ts',
    find: 'if (r.out.hardStateChanged) return',
    replace: 'if (r.out.hardStateChanged && !isHintDue(r)) return',
    breaks: 'A new ballot is no hint, even if the decided index is due.',
    killedBy: [{ file: 'packages/paxos/test/replication/replication.test.ts', name: 'as a hint' }],
  },
]
