// The response to a batch of commands: for each its result, or an empty item followed by its error.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { decodeBatch, isBatch } from '../machine/command-batch.ts'
import { transientBytes } from '../transient-bytes.ts'
import { errorReply, okReply, readReply, writeReply } from './wire.ts'
import type { KvReply, KvRequest } from './wire.ts'

type Respond = (reply: KvReply) => void

/** A request with a command, or with a batch of them. */
export type CommandRequest = KvRequest & { readonly kind: 'command' }

const writer = new ByteWriter(4_096)
const errorWriter = new ByteWriter()

/**
 * Handles each command of a batch as a request of its own, in order, and responds once for all.
 *
 * @param bytesMax - the most bytes of results in the response
 * @throws QuorateError `MALFORMED` before any command is handled
 */
export function answerBatch(
  { payload: batch, timeoutMs }: CommandRequest,
  bytesMax: number,
  handle: (request: CommandRequest, respond: Respond) => void,
  respond: (reply: KvReply, parts: readonly KvReply[]) => void,
): void {
  const { payloads } = decodeBatch(batch)
  if (payloads.some(isBatch))
    throw new QuorateError('MALFORMED', 'a batch must not contain a batch')
  const replies: KvReply[] = []
  let left = payloads.length
  payloads.forEach((payload, at) => {
    handle({ kind: 'command', timeoutMs, payload, isBatched: true }, (reply) => {
      replies[at] = reply
      if (--left === 0)
        respond(okReply(reply.mapVersion, encodeReplies(replies, bytesMax)), replies)
    })
  })
}

/** Makes a caller retry alone, which returns the result that its session has kept. */
export function omittedReply(mapVersion: number): KvReply {
  const message = 'the response to a batch did not include this result'
  return errorReply(mapVersion, new QuorateError('OUTCOME_UNKNOWN', message))
}

/** Results beyond `bytesMax` are omitted. */
export function encodeReplies(replies: readonly KvReply[], bytesMax: number): Uint8Array {
  writer.reset()
  for (const reply of replies) {
    if (reply.ok && writer.length + reply.body.length <= bytesMax) {
      writer.bytes(reply.body)
      continue
    }
    errorWriter.reset()
    writeReply(errorWriter, reply.ok ? omittedReply(reply.mapVersion) : reply)
    writer.varint(0)
    writer.bytes(errorWriter.view())
  }
  return transientBytes.copy(writer.view())
}

/**
 * The responses to the `count` commands of a batch; by default, as many as there are.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeReplies(
  { body, mapVersion }: KvReply & { readonly ok: true },
  count?: number,
): readonly KvReply[] {
  const reader = new ByteReader(body)
  const replies: KvReply[] = []
  while (count === undefined ? reader.remaining > 0 : replies.length < count) {
    const result = reader.bytes()
    replies.push(result.length > 0 ? okReply(mapVersion, result) : readReply(reader.bytes()))
  }
  reader.end()
  return replies
}
