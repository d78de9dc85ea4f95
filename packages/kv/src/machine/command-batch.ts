// Several independent transactions of one shard as one request or one log entry (ADR 66). Each is a complete command
// with its own place in a session, so it can also be sent or proposed alone.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { transientBytes } from '../transient-bytes.ts'

/** In the place of a command's version. */
const BATCH_VERSION = 128
/** Most commands in a batch. Part of the format: the count is stored less one, in a byte. */
export const BATCH_COMMANDS_MAX = 256
/** Batches are filled up to this size. */
export const BATCH_BYTES_MAX = 65_536
/** The most that a batch adds to each of two or more commands. */
export const BATCH_ITEM_BYTES = 8

const writer = new ByteWriter(4_096)

/** A decoded batch. */
export interface CommandBatch {
  /** The log time of all commands; their own is ignored. */
  readonly timeMs: number
  readonly payloads: readonly Uint8Array[]
}

export function isBatch(bytes: Uint8Array): boolean {
  return bytes[0] === BATCH_VERSION
}

/** The number of commands in a batch; 1 for a single command. */
export function commandCount(bytes: Uint8Array): number {
  return isBatch(bytes) ? (bytes[1] ?? 0) + 1 : 1
}

export function encodeBatch({ timeMs, payloads }: CommandBatch): Uint8Array {
  writer.reset()
  writer.uint8(BATCH_VERSION)
  writer.uint8(payloads.length - 1)
  writer.uint53(timeMs)
  for (const payload of payloads) writer.bytes(payload)
  return transientBytes.copy(writer.view())
}

/**
 * Splits a batch into views of its commands.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeBatch(bytes: Uint8Array): CommandBatch {
  const reader = new ByteReader(bytes)
  const count = readCount(reader)
  return { timeMs: reader.uint53(), payloads: readItems(reader, count) }
}

/** The result of a log entry with a batch. */
export function encodeBatchResults(results: readonly Uint8Array[]): Uint8Array {
  writer.reset()
  writer.uint8(BATCH_VERSION)
  writer.uint8(results.length - 1)
  for (const result of results) writer.bytes(result)
  return transientBytes.copy(writer.view())
}

/** The result of each command, in order. */
export function decodeBatchResults(bytes: Uint8Array): readonly Uint8Array[] {
  const reader = new ByteReader(bytes)
  return readItems(reader, readCount(reader))
}

function readCount(reader: ByteReader): number {
  if (reader.uint8() === BATCH_VERSION) return reader.uint8() + 1
  throw new QuorateError('MALFORMED', 'malformed batch: unknown version')
}

function readItems(reader: ByteReader, count: number): Uint8Array[] {
  const items: Uint8Array[] = []
  while (items.length < count) items.push(reader.bytes())
  reader.end()
  return items
}
