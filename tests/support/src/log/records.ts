// Helpers for tests that check the records of a topic.
import { decodeUtf8 } from '../../../../packages/core/src/index.ts'
import type { StoredRecord } from '../../../../packages/log/src/index.ts'

export const text = (bytes: Uint8Array | null | undefined): string =>
  bytes ? decodeUtf8(bytes) : String(bytes)

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const item of items) list.push(item)
  return list
}

export async function values(records: AsyncIterable<StoredRecord>): Promise<string[]> {
  return (await all(records)).map(({ value }) => text(value))
}
