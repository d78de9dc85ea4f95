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
    find: 'if (freeBytes < this.#options.lowWaterBytes) this.#journal?.reclaim()',
    replace: '',
    breaks:
      'A host that refuses proposals for lack of space frees the segments that it needs no more.',
    killedBy: test('space', 'without further writes'),
  },
  {
    id: 'storage-upkeep-endless-reclaim',
    file: `${src}/log/journal.ts`,
    find: ' || oldest >= this.#reclaimUntil',
    replace: ' || oldest < 0',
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
]
