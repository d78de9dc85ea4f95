// What a poll of a watch is answered with: the changes of one shard after a revision, or how far
// there were none.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { CHANGE_BYTES_MIN, readChange, writeChange } from '../machine/change.ts'
import type { ReadChange } from '../machine/change.ts'
import type { Change } from '../machine/change.ts'
import { errorReply } from '../routing/wire.ts'
import type { KvReply, KvRequest } from '../routing/wire.ts'

/** Bytes that a reply may need in a frame besides its body. */
const REPLY_OVERHEAD_BYTES = 1_024

/** The changes of one shard that a poll gave. */
export interface WatchPage {
  /** Every change up to here is in this page or an earlier one. */
  readonly revision: number
  /** The changes, in order; those of one revision belong together. */
  readonly changes: readonly ReadChange[]
}

/**
 * The bytes of a page.
 *
 * @param hasBefore - whether it has what keys held before; the first release cannot read that
 */
export function encodeWatchPage(
  revision: number,
  changes: readonly Change[],
  hasBefore: boolean = false,
): Uint8Array {
  const writer = new ByteWriter(128)
  writer.varint(revision)
  writer.varint(changes.length)
  for (const change of changes) writeChange(writer, change, hasBefore)
  return writer.finish()
}

/**
 * Reads a page.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeWatchPage(bytes: Uint8Array): WatchPage {
  const reader = new ByteReader(bytes)
  const revision = reader.varint()
  const changes = Array.from({ length: reader.count(CHANGE_BYTES_MIN) }, () => readChange(reader))
  reader.end()
  return { revision, changes }
}

/** The reply as it can be sent: a page that no frame holds becomes an error, or the watch would ask for it for ever. */
export function sendable({ kind }: KvRequest, reply: KvReply, frameBytesMax: number): KvReply {
  if (kind !== 'watch' || !reply.ok) return reply
  if (reply.body.length + REPLY_OVERHEAD_BYTES <= frameBytesMax) return reply
  const message =
    `the next changes have ${reply.body.length} bytes, more than the limit frameBytesMax lets a host send: ` +
    'read the keys again and watch from now on'
  return errorReply(reply.mapVersion, new QuorateError('COMPACTED', message))
}
