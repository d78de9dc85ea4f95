// The first byte of each request and log entry of a custom store says what it is.
import { BytePool } from '@quorate/core/internal'
import { bytesOf } from '@quorate/runtime/internal'
import { HANDOVER_TAG } from '../protocol/record-handover.ts'

const pool = new BytePool()

/** The first byte of a request. `command` also tags the log entries of a program, and `commands` tags several requests. */
export const TAGS = {
  command: 0,
  mark: 1,
  query: 2,
  digest: 3,
  refetch: 4,
  commands: 5,
  program: 6,
  expectMark: 7,
  records: 15,
  queries: 16,
  revision: 17,
  keys: 18,
  each: 19,
  listTimers: 32,
  cancelTimer: 33,
  recordAdmin: 40,
  handover: HANDOVER_TAG as typeof HANDOVER_TAG,
  backup: 255,
} as const

/** Builds a request or log entry from its tags and body. */
export function tagged(
  tags: number | readonly number[],
  body: Uint8Array = new Uint8Array(0),
): Uint8Array {
  const head = typeof tags === 'number' ? [tags] : tags
  const bytes = pool.allocate(head.length + body.length)
  bytes.set(head)
  bytes.set(body, head.length)
  return bytes
}

/** Encodes a request together with its tags, which must be below 128 to take one byte each. */
export function taggedText(tags: readonly number[], text: string): Uint8Array {
  return bytesOf(String.fromCharCode(...tags) + text)
}
