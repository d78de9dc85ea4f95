// What a poll of a watch is answered with: the changes of one shard after a revision, or how far
// there were none.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { CHANGE_BYTES_MIN, readChange, writeChange } from '../machine/change.ts'
import type { ReadChange } from '../machine/change.ts'
import type { Change } from '../machine/change.ts'
import { shortAnswer } from '../machine/query.ts'
import { isMerged } from './merged-page.ts'
import { errorReply } from './wire.ts'
import type { KvReply, KvRequest } from './wire.ts'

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
 * @param hasBefore - whether it has what keys held before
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

/**
 * The reply as it can be sent. If no frame holds it, the answer to a query is shortened, and the caller asks for the
 * rest. Anything else becomes an error, or the caller would ask for it again and again.
 */
export function sendable({ kind }: KvRequest, reply: KvReply, frameBytesMax: number): KvReply {
  if (!reply.ok) return reply
  if (reply.body.length + REPLY_OVERHEAD_BYTES <= frameBytesMax) return reply
  if (kind !== 'watch') {
    const bytesMax = frameBytesMax - REPLY_OVERHEAD_BYTES
    const body =
      kind === 'query' && !isMerged(reply.body) ? shortAnswer(reply.body, bytesMax) : undefined
    if (body !== undefined) return { ...reply, body }
    const isWrite = kind === 'command' || kind === 'admin'
    const why =
      `the answer exceeds a frame: it has ${reply.body.length} bytes, and frameBytesMax is ${frameBytesMax}; ` +
      `raise that limit of the hosts or ask for less${isWrite ? '. The call may have been done' : ''}`
    const code = isWrite ? 'OUTCOME_UNKNOWN' : 'LIMIT_EXCEEDED'
    return errorReply(
      reply.mapVersion,
      new QuorateError(code, why, { retryable: false, details: { reason: 'exceeds-frame' } }),
    )
  }
  const message =
    `the next changes have ${reply.body.length} bytes, more than the limit frameBytesMax lets a host send: ` +
    'read the keys again and watch from now on'
  return errorReply(reply.mapVersion, new QuorateError('COMPACTED', message))
}
