// The response to a request between hosts, with the details that a retry needs.
import { ByteReader, QuorateError, isQuorateError } from '@quorate/core'
import type { ByteWriter, ErrorCode, NodeId } from '@quorate/core'
import type { Reason } from '../reasons.ts'
import { REASONS, unstatedReason } from '../reasons.ts'

/** Why a request was not done. */
export interface ReplyError {
  readonly code: ErrorCode
  readonly message: string
  /** The host to try instead. */
  readonly leader: NodeId | undefined
  /** The shard's epoch, where that was the reason; otherwise 0. */
  readonly epoch: number
  /** Whether the same request can succeed later. */
  readonly retryable: boolean
  /** Tells apart errors of one code. An error with a reason has no epoch. */
  readonly reason?: Reason | undefined
  /** The error that a caller in this process gets, with its details and cause. Not sent. */
  readonly original?: QuorateError | undefined
}

/** The result of a request; an error without a reply of a host has version 0 of the map. */
export type Reply =
  | { readonly ok: true; readonly mapVersion: number; readonly body: Uint8Array }
  | { readonly ok: false; readonly mapVersion: number; readonly error: ReplyError }

/** Values of the epoch field from here on encode a reason. */
const FIRST_REASON = 2 ** 52

/** Appends a reply. */
export function writeReply(writer: ByteWriter, reply: Reply): void {
  writer.uint8(reply.ok ? 0 : reply.error.retryable ? 2 : 1)
  writer.varint(reply.mapVersion)
  if (reply.ok) return writer.raw(reply.body)
  const { code, message, leader, epoch, reason } = reply.error
  writer.text(code)
  writer.text(message)
  writer.text(leader ?? '')
  writer.varint(reason === undefined ? epoch : FIRST_REASON + REASONS.indexOf(reason))
}

/**
 * Reads a reply; its body is a view.
 *
 * @throws QuorateError `MALFORMED`
 */
export function readReply(bytes: Uint8Array): Reply {
  const reader = new ByteReader(bytes)
  const status = reader.uint8()
  if (status > 2) throw malformed('an unknown status')
  const mapVersion = reader.varint()
  if (status === 0) return { ok: true, mapVersion, body: reader.raw(reader.remaining) }
  const code = reader.text() as ErrorCode
  if (!/^[A-Z_]{1,64}$/.test(code)) throw malformed('an error without a code')
  const message = reader.text()
  const leader = reader.text()
  const field = reader.varint()
  reader.end()
  const hasReason = field >= FIRST_REASON && code !== 'EPOCH_MISMATCH'
  const epoch = hasReason ? 0 : field
  const reason = hasReason ? REASONS[field - FIRST_REASON] : unstatedReason({ code, message })
  const retryable = status === 2
  const error = { code, message, leader: leader === '' ? undefined : leader, epoch, retryable }
  return { ok: false, mapVersion, error: { ...error, ...(reason && { reason }) } }
}

/** The reply to a successful request. */
export function okReply(mapVersion: number, body: Uint8Array): Reply {
  return { ok: true, mapVersion, body }
}

/** The reply for any error. */
export function errorReply(mapVersion: number, error: unknown): Reply {
  return { ok: false, mapVersion, error: replyError(error) }
}

/** An error in a reply; after one that is not a {@link QuorateError} the outcome is unknown. */
export function replyError(error: unknown): ReplyError {
  if (!isQuorateError(error)) {
    const message = error instanceof Error ? error.message : String(error)
    return { code: 'OUTCOME_UNKNOWN', message, leader: undefined, epoch: 0, retryable: false }
  }
  const { code, message, retryable, details } = error
  const leader = typeof details['leader'] === 'string' ? details['leader'] : undefined
  const epoch = typeof details['epoch'] === 'number' ? details['epoch'] : 0
  const reason = REASONS.find((known) => known === details['reason'])
  return { code, message, leader, epoch, retryable, ...(reason && { reason }) }
}

/** The error of a reply for a caller. */
export function errorOf(error: ReplyError, cause?: unknown): QuorateError {
  if (error.original !== undefined) return error.original
  const details = {
    ...(error.reason && { reason: error.reason }),
    ...(error.leader === undefined ? {} : { leader: error.leader }),
    ...(error.epoch === 0 ? {} : { epoch: error.epoch }),
  }
  return new QuorateError(error.code, error.message, { retryable: error.retryable, details, cause })
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed message: ${what}`)
}
