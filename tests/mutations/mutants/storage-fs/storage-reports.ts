// Bugs by which a storage returns something other than it holds: replaced entries, wrong epochs, errors without a code.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/storage-fs/src'
const tests = 'packages/storage-fs/test'

export const mutants: readonly Mutant[] = [
  {
    id: 'storage-reports-replaced-pending-entries',
    file: `${src}/log/fs-log.ts`,
    find: 'append.slice(first - start, until - start + 1)',
    replace: 'append.slice(first - start, last - start + 1)',
    breaks: 'A read returns no entry that a later pending batch has replaced.',
    killedBy: [{ file: `${tests}/log/running.test.ts`, name: 'returns pending entries' }],
  },
  {
    id: 'storage-reports-one-epoch-for-lost-entries',
    file: `${src}/repair/salvage.ts`,
    find: 'image.epochs.between(first, last)',
    replace: 'image.epochs.between(first, first)',
    breaks: 'A salvage keeps the epoch of each damaged entry.',
    killedBy: [{ file: `${tests}/repair/tools.test.ts`, name: 'keeps the epoch' }],
  },
  {
    id: 'storage-reports-raw-error-of-tools',
    file: `${src}/storage.ts`,
    find: 'throw toolFailed(path, error)',
    replace: 'throw error',
    breaks: 'A check or a repair on a failing disk ends with a typed error.',
    killedBy: [{ file: `${tests}/log/system.test.ts`, name: 'reports EIO' }],
  },
  {
    id: 'storage-reports-newer-snapshot-deleted',
    file: 'packages/storage-memory/src/memory-log.ts',
    find: '[snapshot, previous, ...this.#awaited]',
    replace: '[snapshot, previous]',
    breaks: 'A finished snapshot stays readable while an older one comes into force.',
    killedBy: [{ file: 'packages/storage-memory/test/options.test.ts', name: 'keeps a finished' }],
  },
  {
    id: 'storage-reports-same-index-deleted',
    file: 'packages/storage-memory/src/memory-log.ts',
    find: 'index >= snapshot.index',
    replace: 'index > snapshot.index',
    breaks: 'A finished snapshot stays readable while another one at its index comes into force.',
    killedBy: [{ file: 'packages/storage-memory/test/options.test.ts', name: 'keeps a finished' }],
  },
  {
    id: 'storage-reports-named-again-deleted',
    file: `${src}/log/fs-log.ts`,
    find: '[...this.#finished, ...named]',
    replace: '[...this.#finished, ...named.slice(0, 0)]',
    breaks: 'The file of a snapshot stays while a pending batch names it.',
    killedBy: [
      {
        file: `${tests}/snapshots/snapshot-files.test.ts`,
        name: 'is kept if a queued write',
      },
    ],
  },
  {
    id: 'storage-reports-same-index-kept',
    file: 'packages/storage-memory/src/memory-log.ts',
    find: 'at !== own && ',
    replace: '',
    breaks: 'Snapshots that replace each other at one index do not fill the disk.',
    killedBy: [
      {
        file: 'packages/storage-memory/test/options.test.ts',
        name: 'keeps only the two newest of several',
      },
    ],
  },
  {
    id: 'storage-reports-second-finish-forgotten',
    file: 'packages/storage-memory/src/memory-log.ts',
    find: 'this.#awaited.push(meta)',
    replace: 'if (isNew) this.#awaited.push(meta)',
    breaks: 'A snapshot that was finished twice can be named twice.',
    killedBy: [
      {
        file: 'packages/storage-memory/test/options.test.ts',
        name: 'keeps a snapshot that was written',
      },
    ],
  },
  {
    id: 'storage-reports-part-after-drop',
    file: 'packages/storage-memory/src/memory-log.ts',
    find: '!this.#closed && this.#home.alive()',
    replace: 'this.#home.alive()',
    breaks: 'A group gets no part of a snapshot from a dropped one of the same id.',
    killedBy: [
      { file: 'packages/storage-memory/test/options.test.ts', name: 'keeps no partial snapshot' },
    ],
  },
  {
    id: 'storage-reports-capacity-without-pending',
    file: 'packages/storage-memory/src/memory-storage.ts',
    find: 'bytes += log.pendingBytes',
    replace: 'bytes += 0 * log.pendingBytes',
    breaks: 'A disk in memory takes no more than its capacity.',
    killedBy: [{ file: 'packages/storage-memory/test/options.test.ts', name: 'counts the' }],
  },
  {
    id: 'storage-reports-view-of-a-buffer',
    file: 'packages/storage-memory/src/memory-snapshot.ts',
    find: 'new Uint8Array(chunk)',
    replace: 'chunk.slice()',
    breaks: 'A snapshot keeps its bytes when the state machine reuses a Buffer.',
    killedBy: [
      {
        file: 'packages/storage-memory/test/options.test.ts',
        name: 'copies the bytes of a snapshot',
      },
    ],
  },
  {
    id: 'storage-reports-writer-after-close',
    file: `${src}/snapshots/snapshot-writer.ts`,
    find: 'if (this.#isOrphaned()) closeQuietly(this.#file)',
    replace: 'if (false) closeQuietly(this.#file)',
    breaks: 'A snapshot writer changes no file when it is closed after its storage.',
    killedBy: [
      {
        file: `${tests}/snapshots/snapshot-files.test.ts`,
        name: 'closing a snapshot writer',
      },
    ],
  },
  {
    id: 'storage-reports-scrub-snapshot-without-memory',
    file: `${src}/scrub/scrub-snapshot.ts`,
    find: 'unread !== undefined && !isDamage(unread)',
    replace: 'false',
    breaks: 'A snapshot that cannot be read for lack of memory is not set aside.',
    killedBy: [{ file: `${tests}/scrub/scrub-snapshots.test.ts`, name: 'for lack of memory' }],
  },
  {
    id: 'storage-reports-scrub-segment-without-memory',
    file: `${src}/scrub/scrub-segment.ts`,
    find: 'if (!isDamage(error)) return',
    replace: 'if (false) return',
    breaks: 'The scrubber marks no entry as faulty for lack of memory.',
    killedBy: [{ file: `${tests}/scrub/scrub.test.ts`, name: 'a lack of memory' }],
  },
  {
    id: 'storage-reports-scrub-damage-codes',
    file: `${src}/format/snapshot-file.ts`,
    find: "!isQuorateError(error, 'STORAGE_VERSION_MISMATCH')",
    replace: "['STORAGE_CORRUPT', 'ENOENT', 'EIO'].includes(systemCode(error))",
    breaks: 'The scrubber reports a snapshot that a start would take for damaged.',
    killedBy: [{ file: `${tests}/scrub/scrub-snapshots.test.ts`, name: 'fails with EBADMSG' }],
  },
  {
    id: 'storage-reports-last-snapshot-given-up',
    file: `${src}/log/lost-snapshots.ts`,
    find: '!isNewest && known === undefined',
    replace: '!isNewest',
    breaks: 'The last snapshot of a group is never set aside.',
    killedBy: [
      { file: `${tests}/scrub/scrub-snapshots.test.ts`, name: 'keeps the unreadable fallback' },
    ],
  },
  {
    id: 'storage-reports-bad-sector-in-span',
    file: `${src}/log/entry-reader.ts`,
    find: '  if (got === 0 && end - from > 1) return undefined\n',
    replace: '',
    breaks: 'A sector that cannot be read makes only its own entries faulty.',
    killedBy: [
      { file: `${tests}/scrub/scrub.test.ts`, name: 'an unreadable sector makes only its own' },
    ],
  },
  {
    id: 'storage-reports-old-file-judges-new',
    file: 'packages/storage-fs/src/scrub/scrubber.ts',
    find: 'image.snapshot === meta ||',
    replace: 'image.snapshot?.id === meta.id ||',
    breaks: 'A sound snapshot is not set aside for the file that it replaced.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub-snapshots.test.ts',
        name: 'replacement recorded before',
      },
    ],
  },
  {
    id: 'storage-reports-finished-file-set-aside',
    file: 'packages/storage-fs/src/log/lost-snapshots.ts',
    find: 'if (logOf(identity.id)?.isFinished(id) === true) return',
    replace: 'void logOf',
    breaks: 'A finished snapshot keeps its file until its batch arrives.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub-snapshots.test.ts',
        name: 'replacement recorded after',
      },
    ],
  },
  {
    id: 'storage-reports-salvage-without-memory',
    file: `${src}/log/entry-reader.ts`,
    find: 'isDamage(cause)',
    replace: 'isDamage(cause) || cause !== undefined',
    breaks: 'A salvage records no sound entry as lost for lack of memory.',
    killedBy: [{ file: `${tests}/repair/salvage.test.ts`, name: 'for lack of memory' }],
  },
  {
    id: 'storage-reports-collection-without-memory',
    file: `${src}/log/entry-reader.ts`,
    find: "return 'later'",
    replace: "return 'faulty'",
    breaks: 'A collection records no sound entry as lost for lack of memory.',
    killedBy: [
      {
        file: `${tests}/faults/lack-of-memory.test.ts`,
        name: 'during garbage collection loses no entry',
      },
    ],
  },
  {
    id: 'storage-reports-collection-given-up',
    file: `${src}/log/collection.ts`,
    find: "if (entry === 'later') return entry",
    replace: "if (entry === 'later') return 'unreadable'",
    breaks: 'A collection below the low-water mark continues after a lack of memory.',
    killedBy: [
      {
        file: `${tests}/faults/lack-of-memory.test.ts`,
        name: 'delays garbage collection on a nearly',
      },
    ],
  },
  {
    id: 'storage-reports-scrubber-without-memory',
    file: `${src}/scrub/scrub-segment.ts`,
    find: 'tryEntry((at) => journal.locate(at), image, index)',
    replace:
      "if (tryEntry((at) => journal.locate(at), image, index) === 'later') table.markFaulty(index)",
    breaks: 'The scrubber marks no sound entry for lack of memory.',
    killedBy: [
      { file: `${tests}/faults/lack-of-memory.test.ts`, name: 'does not make the scrubber report' },
    ],
  },
  {
    id: 'storage-reports-failed-rewrite-hides-damage',
    file: 'packages/storage-fs/src/snapshots/snapshot-writer.ts',
    find: 'this.#home.failed(meta)',
    replace: 'void meta',
    breaks: 'Damage is reported after a rewrite that has failed.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub-snapshots.test.ts',
        name: 'still reports a damaged snapshot if the attempt',
      },
    ],
  },
  {
    id: 'storage-reports-ignored-rewrite-judged-by-old-file',
    file: 'packages/storage-fs/src/log/fs-log.ts',
    find: 'image.snapshot = { ...image.snapshot }',
    replace: 'return',
    breaks: 'A rewritten snapshot without a batch is not set aside for its old file.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub-snapshots.test.ts',
        name: 'checks the new file of a rewritten|stops reporting a damaged snapshot that is rewritten',
      },
    ],
  },
  {
    id: 'storage-reports-own-fallback',
    file: 'packages/storage-fs/src/groups/group-image.ts',
    find: 'kept?.id === next.id ? undefined : kept',
    replace: 'kept',
    breaks: 'The only snapshot of a group is never set aside.',
    killedBy: [
      { file: 'packages/storage-fs/test/scrub/scrub-snapshots.test.ts', name: 'its own fallback' },
    ],
  },
  {
    id: 'storage-reports-lost-copy-with-early-epoch',
    file: `${src}/repair/salvage.ts`,
    find: 'epochs.put(index, epochs.at(index + 1))',
    replace: 'epochs.put(index, epochs.at(index))',
    breaks: 'A lost entry has no earlier epoch than its own.',
    killedBy: [{ file: `${tests}/repair/salvage-epochs.test.ts`, name: 'of the next entry' }],
  },
  {
    id: 'storage-reports-lost-copy-before-snapshot-epoch',
    file: `${src}/repair/salvage.ts`,
    find: 'if (index + 1 === table.first || table.isFaulty(index))',
    replace:
      'if ((index + 1 === table.first || table.isFaulty(index)) && epochs.at(index) > epoch)',
    breaks: 'A lost entry at the index of a snapshot has its epoch.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-epochs.test.ts`,
        name: 'a salvaged log starts at',
      },
    ],
  },
  {
    id: 'storage-reports-segment-beyond-its-limit',
    file: `${src}/log/segment-chain.ts`,
    find: 'keptBytes(segmentBytes), SEGMENT_BYTES_MAX)',
    replace: 'keptBytes(segmentBytes), 2 * SEGMENT_BYTES_MAX)',
    breaks: 'A start reads all that was written to a segment.',
    killedBy: [
      {
        file: `${tests}/log/segment-chain.test.ts`,
        name: 'restoring the preallocated space of a segment',
      },
    ],
  },
  {
    id: 'storage-reports-rewritten-snapshot-stays-damaged',
    file: `${src}/log/fs-log.ts`,
    find: 'this.#home.snapshotRewritten(image)',
    replace: 'void image',
    breaks: 'A snapshot whose file is sound again is not reported as damaged.',
    killedBy: [
      {
        file: `${tests}/scrub/scrub-snapshots.test.ts`,
        name: 'stops reporting a damaged snapshot that is rewritten',
      },
    ],
  },
  {
    id: 'storage-reports-rewritten-snapshot-not-scrubbed',
    file: `${src}/scrub/scrubber.ts`,
    find: 'if (image.snapshot !== undefined) yield',
    replace: 'if (image.snapshot !== undefined && !image.snapshotLost) yield',
    breaks: 'A snapshot that was lost and is rewritten is read again.',
    killedBy: [
      {
        file: `${tests}/scrub/scrub-snapshots.test.ts`,
        name: 'stops reporting a damaged snapshot that is rewritten',
      },
    ],
  },
  {
    id: 'storage-reports-unreadable-snapshot-as-fallback',
    file: `${src}/snapshots/snapshot-reader.ts`,
    find: 'damaged?.(cause.message)',
    replace: 'void damaged',
    breaks: 'A snapshot that a read has found damaged does not replace a sound fallback.',
    killedBy: [
      { file: `${tests}/scrub/scrub-snapshots.test.ts`, name: 'does not become the fallback' },
    ],
  },
  {
    id: 'storage-reports-rewritten-snapshot-judged-by-old-read',
    file: `${src}/log/fs-log.ts`,
    find: 'damage.meta === image.snapshot',
    replace: 'damage.meta.id === image.snapshot?.id',
    breaks: 'A rewritten snapshot is not set aside for a read of its old file.',
    killedBy: [
      { file: `${tests}/scrub/scrub-snapshots.test.ts`, name: 'can serve as a fallback again' },
    ],
  },
  {
    id: 'storage-reports-replaced-entry-with-old-epoch',
    file: `${src}/repair/salvage-scan.ts`,
    find: 'image.forgetBefore(this.#lostUntil)',
    replace: 'image.forgetBefore(0)',
    breaks:
      'A salvaged entry has the epoch of its copy, not that of the entry which it has replaced.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-epochs.test.ts`,
        name: 'a salvage uses the epoch of an overwritten',
      },
    ],
  },
  {
    id: 'storage-reports-replaced-entry-before-copy',
    file: `${src}/repair/salvage-scan.ts`,
    find: 'image.forgetBefore(loss.position)',
    replace: 'image.forgetBefore(0)',
    breaks: 'A salvage keeps no replaced entry whose copy is lost too.',
    killedBy: [
      { file: `${tests}/repair/salvage-epochs.test.ts`, name: 'keeps no overwritten entry' },
    ],
  },
  {
    id: 'storage-reports-base-of-a-replaced-entry',
    file: `${src}/repair/salvage-scan.ts`,
    find: '(doubt.entries || table.isMissing(base))',
    replace: 'table.isMissing(base)',
    breaks: 'A salvaged log does not begin after the epoch of an entry that was replaced.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-epochs.test.ts`,
        name: 'a salvage compacts the log past',
      },
    ],
  },
  {
    id: 'storage-reports-base-of-a-lost-copy',
    file: `${src}/repair/salvage-scan.ts`,
    find: 'doubt.entries || table.isMissing(base)',
    replace: 'doubt.entries',
    breaks: 'A salvaged log does not begin after too early an epoch where the copy there is lost.',
    killedBy: [
      { file: `${tests}/repair/salvage-epochs.test.ts`, name: 'a salvage compacts the log up' },
    ],
  },
  {
    id: 'storage-reports-lost-copy-with-replaced-epoch',
    file: `${src}/repair/salvage.ts`,
    find: 'epochs.put(index, epochs.at(index + 1))',
    replace: 'epochs.put(index, Math.max(epochs.at(index), epochs.at(index + 1)))',
    breaks: 'A lost entry does not keep the later epoch of an entry that it has replaced.',
    killedBy: [
      { file: `${tests}/repair/salvage-epochs.test.ts`, name: 'a salvage does not give a lost' },
    ],
  },
  {
    id: 'storage-reports-epochs-after-unrecorded-snapshot',
    file: `${src}/repair/salvage.ts`,
    find: 'owner, image)) restoreEpochs(image)',
    replace: 'owner, image)) continue',
    breaks: 'A lost entry has no earlier epoch than its own after a snapshot without a record.',
    killedBy: [
      { file: `${tests}/repair/salvage-epochs.test.ts`, name: 'a salvage gives the first entry' },
    ],
  },
  {
    id: 'storage-reports-hard-state-of-the-caller',
    file: `${src}/log/fs-log.ts`,
    find: 'new Uint8Array(payload)',
    replace: 'payload.slice()',
    breaks: 'A hard state does not change with the buffer that it was written from.',
    killedBy: [
      { file: `${tests}/lifecycle/lifecycle.test.ts`, name: 'may reuse a hard state Buffer' },
    ],
  },
  {
    id: 'storage-reports-files-of-a-failed-start',
    file: `${src}/fs-storage.ts`,
    find: 'log !== undefined && this.#journal === undefined',
    replace: 'log !== undefined && this.#pipe === undefined',
    breaks: 'A start that fails before it has a journal leaves no thread and no file open.',
    killedBy: [{ file: `${tests}/lifecycle/lifecycle.test.ts`, name: 'fails early in startup' }],
  },
  {
    id: 'storage-reports-vote-of-the-older-slot',
    file: `${src}/repair/salvage-scan.ts`,
    find: 'if (isCurrent) doubt.hardState',
    replace: 'if (isNewer || isCurrent) doubt.hardState',
    breaks: 'A salvage is uncertain of a vote from before the end of a loss.',
    killedBy: [{ file: `${tests}/repair/salvage-votes.test.ts`, name: 'restores an earlier vote' }],
  },
  {
    id: 'storage-reports-log-after-an-estimated-epoch',
    file: `${src}/repair/salvage.ts`,
    find: 'table.isFaulty(first - 1) || ',
    replace: '',
    breaks: 'A salvaged log does not begin after an entry whose epoch is an estimate.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-epochs.test.ts`,
        name: 'relocated entry before the snapshot',
      },
    ],
  },
  {
    id: 'storage-reports-meta-of-another-store',
    file: `${src}/format/meta-file.ts`,
    find: 'Buffer.compare(slot.store, store) === 0',
    replace: 'slot.store.length === store.length',
    breaks: 'A repair takes no vote from the meta of another store.',
    killedBy: [
      { file: `${tests}/repair/salvage-doubts.test.ts`, name: 'a salvage takes neither the vote' },
    ],
  },
  {
    id: 'storage-reports-segment-of-another-store',
    file: `${src}/repair/salvage.ts`,
    find: 'if (other === undefined) return first.header',
    replace: 'if (other !== first) return first.header',
    breaks: 'A salvage takes no records from a segment of another store.',
    killedBy: [
      { file: `${tests}/repair/salvage-doubts.test.ts`, name: 'a segment of another store' },
    ],
  },
  {
    id: 'storage-reports-doubt-of-an-earlier-salvage',
    file: `${src}/repair/salvage.ts`,
    find: '    scan.keepDoubts(uncertainGroups(fs, directory))\n',
    replace: '',
    breaks: 'A repeated salvage is uncertain of the groups that the first one was.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-doubts.test.ts`,
        name: 'a group that lost its last entries',
      },
    ],
  },
  {
    id: 'storage-reports-end-without-meta',
    file: `${src}/repair/salvage-scan.ts`,
    find: 'isOpenEnded || ',
    replace: '',
    breaks: 'Without meta, a salvage is uncertain of the end of a log that was not closed.',
    killedBy: [
      { file: `${tests}/repair/salvage-doubts.test.ts`, name: 'without a meta file, a salvage' },
    ],
  },
  {
    id: 'storage-reports-meta-for-the-old-log',
    file: `${src}/repair/salvage.ts`,
    find: '{ store, durable: claimed })',
    replace: '{ store, durable: 0 })',
    breaks: 'An interrupted salvage does not let a log open that has lost its end.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-doubts.test.ts`,
        name: 'an interrupted salvage never creates a meta',
      },
    ],
  },
  {
    id: 'storage-reports-listed-doubts-not-written-again',
    file: `${src}/format/repair-mark.ts`,
    find: 'writeAll(file, new Uint8Array(view.buffer), 0)',
    replace:
      'writeAll(file, new Uint8Array(view.buffer, listed.length * NUMBER_BYTES), listed.length * NUMBER_BYTES)',
    breaks: 'The list of uncertain groups is durable after a salvage that followed a failed sync.',
    killedBy: [
      { file: `${tests}/repair/salvage-doubts.test.ts`, name: 'still reports an uncertain group' },
    ],
  },
  {
    id: 'storage-reports-loss-in-a-whole-log',
    file: `${src}/repair/salvage.ts`,
    find: 'scan.lost.length > 0 ? durable : 0',
    replace: 'durable',
    breaks: 'A repeated salvage reports no loss in a whole log.',
    killedBy: [
      { file: `${tests}/repair/salvage-doubts.test.ts`, name: 'despite a missing meta file' },
    ],
  },
  {
    id: 'storage-reports-second-finish-deleted',
    file: `${src}/log/fs-log.ts`,
    find: 'each !== own && ',
    replace: 'each !== own && each.id !== id && ',
    breaks: 'The file of a snapshot that was finished twice stays for its second batch.',
    killedBy: [
      {
        file: `${tests}/snapshots/snapshot-files.test.ts`,
        name: 'if a snapshot is written twice',
      },
    ],
  },
  {
    id: 'storage-reports-second-finish-hides-damage',
    file: `${src}/log/fs-log.ts`,
    find: 'each.id === id && !this.#recorded.has(each)',
    replace: 'each.id === id',
    breaks: 'Damage is reported in a snapshot that was finished twice and named once.',
    killedBy: [
      {
        file: `${tests}/scrub/scrub-snapshots.test.ts`,
        name: 'reports damage in a snapshot that was',
      },
    ],
  },
  {
    id: 'storage-reports-end-with-one-slot',
    file: `${src}/repair/salvage.ts`,
    find: ' && older !== undefined',
    replace: '',
    breaks:
      'With one slot of meta, a salvage is uncertain of the end of a log that was not closed.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-doubts.test.ts`,
        name: 'both copies of its last vote',
      },
    ],
  },
  {
    id: 'storage-reports-slot-damaged-at-the-renames',
    file: `${src}/repair/salvage.ts`,
    find: 'slotsOf(fs, directory).length < 2',
    replace: 'slotsOf(fs, directory).length < 1',
    breaks: 'A repeated salvage reports no loss in a closed log with one slot of meta.',
    killedBy: [
      { file: `${tests}/repair/salvage-doubts.test.ts`, name: 'despite a damaged meta file slot' },
    ],
  },
  {
    id: 'storage-reports-failed-allocation-is-damage',
    file: `${src}/format/snapshot-file.ts`,
    find: "systemCode(error) === '' || ",
    replace: '',
    breaks: 'A start or a salvage gives up no snapshot for which it cannot allocate a buffer.',
    killedBy: [{ file: `${tests}/faults/lack-of-memory.test.ts`, name: 'a failed allocation' }],
  },
  {
    id: 'storage-reports-count-of-starts-skipped',
    file: `${src}/format/meta-file.ts`,
    find: '  return readSlots(file)[0]',
    replace:
      '  const [newest, older] = readSlots(file)\n  return newest && { ...newest, starts: newest.starts + (older ? 0 : 1) }',
    breaks: 'Peers refuse an older copy of a disk, also one with an invalid slot of meta.',
    killedBy: [{ file: `${tests}/repair/salvage-doubts.test.ts`, name: 'an outdated copy' }],
  },
  {
    id: 'storage-reports-one-slot-unreported',
    file: `${src}/repair/inspect.ts`,
    find: 'meta !== undefined && older === undefined',
    replace: 'meta !== undefined && older === slot',
    breaks: 'A check reports a slot of meta that is not valid.',
    killedBy: [
      { file: `${tests}/repair/tools.test.ts`, name: 'reports an invalid slot of the meta' },
    ],
  },
  {
    id: 'storage-reports-slot-ahead-of-its-votes',
    file: `${src}/log/journal.ts`,
    find: 'this.#inFlight[0]?.position ?? this.durable',
    replace: 'this.durable',
    breaks:
      'A salvage that replaces a damaged vote by an older one reports the group as uncertain.',
    killedBy: [
      {
        file: `${tests}/repair/salvage-doubts.test.ts`,
        name: 'lacks its damaged vote',
      },
    ],
  },
  {
    id: 'storage-reports-unknown-base-epoch',
    file: `${src}/recovery/recovery.ts`,
    find: '    image.skipUnknownBase()\n',
    replace: '',
    breaks: 'A log has the right epoch before its first entry after damage to a replaced record.',
    killedBy: [
      { file: `${tests}/recovery/replay.test.ts`, name: 'despite a damaged snapshot record' },
    ],
  },
  {
    id: 'storage-reports-scrubber-without-a-buffer',
    file: `${src}/scrub/scrubber.ts`,
    find: 'if (!isFailedAllocation(error)) throw error',
    replace: 'if (isFailedAllocation(error)) throw error',
    breaks: 'A buffer that the scrubber cannot allocate ends neither the process nor the scrubber.',
    killedBy: [{ file: `${tests}/faults/lack-of-memory.test.ts`, name: 'delays the scrubber' }],
  },
  {
    id: 'storage-reports-move-without-a-buffer',
    file: `${src}/log/entry-reader.ts`,
    find: 'isFailedAllocation(cause) ? notRead(cause) : cause',
    replace: 'isFailedAllocation(cause) ? cause : notRead(cause)',
    breaks: 'A collection that has no buffer to read an entry does not fail the storage.',
    killedBy: [
      { file: `${tests}/faults/lack-of-memory.test.ts`, name: 'fails the read of a large' },
    ],
  },
  {
    id: 'storage-reports-both-snapshots-set-aside',
    file: `${src}/log/lost-snapshots.ts`,
    find: '    this.#givenUp.add(meta)\n',
    replace: '',
    breaks: 'A disk that fails for a while does not cost a group both of its snapshots.',
    killedBy: [{ file: `${tests}/scrub/scrub-snapshots.test.ts`, name: 'loss of its fallback' }],
  },
  {
    id: 'storage-reports-refused-read-as-damage',
    file: `${src}/log/entry-reader.ts`,
    find: 'isDamage(cause)',
    replace: 'isDamage(cause) || isRefused(cause)',
    breaks: 'No sound entry is recorded as lost because the system has refused a read.',
    killedBy: [{ file: `${tests}/faults/lack-of-memory.test.ts`, name: 'a lack of permission' }],
  },
  {
    id: 'storage-reports-snapshot-read-without-a-buffer',
    file: `${src}/snapshots/snapshot-reader.ts`,
    find: "(systemCode(cause) === '' && !lacksMemory)",
    replace: "systemCode(cause) === ''",
    breaks: 'A read of a snapshot that has no buffer fails with a code.',
    killedBy: [{ file: `${tests}/faults/lack-of-memory.test.ts`, name: 'the read of a snapshot' }],
  },
]
