// What a storage does besides its writes: it gives space back, reads its files again, and is salvaged.
import type { Mutant } from '../src/mutant.ts'

const src = 'packages/storage-fs/src'
const test = (file: string, name: string): Mutant['killedBy'] => [
  { file: `packages/storage-fs/test/${file}.test.ts`, name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'storage-upkeep-no-reclaim',
    file: `${src}/fs-storage.ts`,
    find: 'if (freeBytes < this.#options.lowWaterBytes) this.#journal?.reclaim(freeBytes)',
    replace: '',
    breaks:
      'A host that refuses proposals for lack of space frees the segments that it needs no more.',
    killedBy: test('space', 'without further writes'),
  },
  {
    id: 'storage-upkeep-endless-reclaim',
    file: `${src}/log/reclaimer.ts`,
    find: 'oldest < this.#until',
    replace: 'oldest > 0',
    breaks: 'A quiet host on a nearly full disk stops moving records.',
    killedBy: test('space', 'for ever'),
  },
  {
    id: 'storage-upkeep-endless-round',
    file: `${src}/scrub/scrubber.ts`,
    find: 'if (this.#lastSegment === 0) this.#roundEnd =',
    replace: 'this.#roundEnd =',
    breaks: 'Snapshots are read again, also where the log grows faster than it is read.',
    killedBy: test('scrub', 'reaches the snapshots'),
  },
  {
    id: 'storage-upkeep-faults-under-halt',
    file: `${src}/log/fs-log.ts`,
    find: 'this.#home.checkFaults(image)',
    replace: '',
    breaks: 'A storage that halts on damage loads no group with faulty entries.',
    killedBy: test('scrub', 'loaded again'),
  },
  {
    id: 'storage-upkeep-writes-as-arguments',
    file: `${src}/log/journal.ts`,
    find: 'for (const write of writes) this.#unanswered.push(write)',
    replace: 'this.#unanswered.push(...writes)',
    breaks: 'One sync answers any number of writes.',
    killedBy: test('many-entries', 'as many writes'),
  },
  {
    id: 'storage-upkeep-gap-of-any-length',
    file: `${src}/repair/salvage-scan.ts`,
    find: 'const LOST_ENTRIES_MAX = 8_388_608',
    replace: 'const LOST_ENTRIES_MAX = Number.POSITIVE_INFINITY',
    breaks:
      'A salvage keeps the other groups where one has lost the record of a received snapshot.',
    killedBy: test('salvage', 'far ahead'),
  },
  {
    id: 'storage-upkeep-vote-during-a-sync',
    file: `${src}/repair/salvage-scan.ts`,
    find: 'position - segment.start + startMin',
    replace: 'header.durable',
    breaks:
      'A salvage keeps a readable vote that was made during the sync of the one in the meta file.',
    killedBy: test('salvage', 'made during its sync'),
  },
  {
    id: 'storage-upkeep-reclaim-gives-up',
    file: `${src}/log/reclaimer.ts`,
    find: "if (collected === 'done') this.#until = 0",
    replace: "if (collected !== 'more') this.#until = 0",
    breaks: 'Segments are freed once there is room for the records that must move first.',
    killedBy: test('space', 'once there is room'),
  },
  {
    id: 'storage-upkeep-reclaim-without-room',
    file: `${src}/log/reclaimer.ts`,
    find: 'freeBytes + log.segmentBytes',
    replace: 'Math.min(0, freeBytes)',
    breaks: 'A full disk is not filled again each second.',
    killedBy: test('space', 'once there is room'),
  },
  {
    id: 'storage-upkeep-mended-and-kept',
    file: `${src}/fs-storage.ts`,
    find: 'this.#journal?.expectGarbage()',
    replace: '',
    breaks: 'The segments that a damaged entry has kept are freed once it is replaced.',
    killedBy: test('space', 'in its way'),
  },
  {
    id: 'storage-upkeep-no-descriptor-fails',
    file: `${src}/log/descriptor-wait.ts`,
    find: "['EMFILE', 'ENFILE']",
    replace: "['none']",
    breaks: 'A lack of file descriptors delays writes, and does not fail the storage.',
    killedBy: test('faults', 'changes the segment later'),
  },
  {
    id: 'storage-upkeep-unrecorded-snapshot-unused',
    file: `${src}/repair/unrecorded-snapshots.ts`,
    find: 'if (newest === undefined) return',
    replace: 'if (newest === undefined || newest.index > 0) return',
    breaks: 'A store that has lost the record of a received snapshot opens after a salvage.',
    killedBy: test('salvage', 'whose record is lost'),
  },
  {
    id: 'storage-upkeep-snapshot-of-another-history',
    file: `${src}/repair/unrecorded-snapshots.ts`,
    find: 'epochs.at(index) === epoch',
    replace: 'epochs.at(index) >= epoch',
    breaks: 'A salvage puts no snapshot before entries that it has replaced.',
    killedBy: test('salvage', 'another history'),
  },
  {
    id: 'storage-upkeep-guessed-start-overlaps',
    file: `${src}/repair/salvage.ts`,
    find: 'leastEndOf(before))',
    replace: 'positionAt(before.header, before.file.size()))',
    breaks: 'A salvage keeps the sound entries of a segment whose start is a guess.',
    killedBy: test('salvage', 'must guess'),
  },
]
