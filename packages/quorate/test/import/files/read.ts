// Reads bytes like a file of a name, for the tests of what files are read into.
import { readRecords } from '../../../src/import/files/records.ts'
import type { ReadOptions } from '../../../src/import/files/records.ts'
import type { SourceItem } from '../../../src/import/files/source-record.ts'

/** The items of a file, whose bytes come in pieces of a size. */
export async function itemsOf(
  name: string,
  content: string | Uint8Array,
  options: ReadOptions = {},
  pieceBytes = 65_536,
): Promise<SourceItem[]> {
  const all = Buffer.from(content as Uint8Array)
  const pieces = async function* (): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < all.length; at += pieceBytes) yield all.subarray(at, at + pieceBytes)
  }
  return allOf(readRecords({ name, bytes: pieces() }, options))
}

/** Their fields, or what is wrong with them and where. */
export async function contentOf(
  name: string,
  content: string | Uint8Array,
  options: ReadOptions = {},
): Promise<unknown[]> {
  const items = await itemsOf(name, content, options)
  return items.map((item) =>
    'problem' in item ? `line ${item.line}: ${item.problem}` : item.fields,
  )
}

/** Everything that comes. */
export async function allOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}
