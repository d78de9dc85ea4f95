// How the snapshots in a store's section of a backup become the log entries of a restore.
import { expect, test } from 'vitest'
import { PAGE_BYTES } from '../../src/backup/records.ts'
import { RECORDS, importSnapshots } from '../../src/store/section-import.ts'
import { ShardUpload } from '../../src/store/shard-upload.ts'
import { tagged } from '../../src/store/tags.ts'

const LINE_BYTES = Math.floor(PAGE_BYTES / 4.5)

/** The beginning of a snapshot, with lines that consist of the byte `fill`. */
function begun(lines: number, fill: number): Uint8Array[] {
  const line = tagged(RECORDS.data, new Uint8Array(LINE_BYTES).fill(fill))
  return [tagged(RECORDS.begin), ...Array.from({ length: lines }, () => line)]
}

test('a restore joins lines into pages, and commits no line of an interrupted snapshot', async () => {
  const end = tagged(RECORDS.end)
  async function* records(): AsyncGenerator<Uint8Array> {
    yield* [...begun(2, 1), ...begun(9, 2), end, ...begun(1, 3), end]
  }
  const committed: unknown[] = []
  await importSnapshots(records(), (shard) => {
    const pages: Uint8Array[] = []
    return new ShardUpload({
      id: 'upload',
      pageBytesMax: 2 * PAGE_BYTES,
      options: {},
      async propose({ op, data }) {
        if (data !== undefined) pages.push(data)
        if (op !== 'commit') return
        const fills = new Set(pages.flatMap((page) => [...new Set(page)]))
        committed.push([shard, [...fills], pages.map(({ length }) => length / LINE_BYTES)])
      },
    })
  })
  expect(committed).toEqual([
    [0, [2], [4, 4, 1]],
    [1, [3], [1]],
  ])
})
