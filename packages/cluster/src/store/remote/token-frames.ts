// How an end-user port gets a token: the host asks after the hello and before each expiry, and the client responds.
// The host keeps the schedule, because a page's clock may be wrong and a background tab's timers are throttled.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import { errorReply, okReply } from '../../protocol/reply.ts'
import { FrameBuilder, MESSAGE_RECORD, WELCOME_RECORD, eachReply } from '../../rpc/frames.ts'

export const TOKEN_BYTES_MAX = 16_384
/** A token frame begins with an empty record, which never occurs in a frame of requests. */
const TOKEN_PREFIX = '\0\0\0\0'
const REQUEST_BYTES_MAX = 128

/** Asks for a token. A client without a token ignores the first record, and takes the second as its refusal. */
export function tokenRequest(): Uint8Array {
  const frames = new FrameBuilder()
  const refusal = new QuorateError('UNAUTHORIZED', 'an end-user port needs a token')
  frames.reply(MESSAGE_RECORD, okReply(0, new Uint8Array(0)))
  frames.reply(WELCOME_RECORD, errorReply(0, refusal))
  return frames.take()
}

export function isTokenRequest(frame: Uint8Array): boolean {
  if (frame.length > REQUEST_BYTES_MAX) return false
  let isRequest = false
  try {
    eachReply(frame, (id) => (isRequest ||= id === MESSAGE_RECORD))
  } catch {
    // The connection reports a malformed frame.
  }
  return isRequest
}

export function tokenFrame(token: string): Uint8Array {
  return encodeUtf8(TOKEN_PREFIX + token)
}

export function isTokenFrame(frame: Uint8Array): boolean {
  return frame[0] === 0 && frame[1] === 0 && frame[2] === 0 && frame[3] === 0
}

/** `undefined` if the token is empty, too long or not UTF-8. */
export function readToken(frame: Uint8Array): string | undefined {
  const bytes = frame.subarray(TOKEN_PREFIX.length)
  if (bytes.length === 0 || bytes.length > TOKEN_BYTES_MAX) return undefined
  try {
    return decodeUtf8(bytes)
  } catch {
    return undefined
  }
}
