// An end-user port is a host's port for the application's users, who sign in with tokens. This file
// defines the frames with which the host requests a token and the client sends one.
//
// The host requests a token after the client's first frame, and again before each token expires.
// The host decides when to renew, because a browser's clock may be wrong and the timers of a
// background tab are throttled.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import { errorReply, okReply } from '../../protocol/reply.ts'
import { FrameBuilder, MESSAGE_RECORD, WELCOME_RECORD, eachReply } from '../../rpc/frames.ts'

export const TOKEN_BYTES_MAX = 16_384
/**
 * The first bytes of a frame that carries a token. An ordinary frame is a sequence of records, each
 * of which starts with its length. These bytes encode a length of zero, which never occurs in an
 * ordinary frame, so the host can tell the two kinds of frame apart.
 */
const TOKEN_PREFIX = '\0\0\0\0'
const REQUEST_BYTES_MAX = 128

/**
 * Builds the frame with which the host requests a token. The frame has two records: the request
 * itself, and an `UNAUTHORIZED` response to the handshake. A client with a token intercepts the
 * whole frame and sends its token. A client without a token ignores the first record, and fails
 * with the error in the second.
 */
export function tokenRequest(): Uint8Array {
  const frames = new FrameBuilder()
  const refusal = new QuorateError('UNAUTHORIZED', 'an end-user port needs a token', {
    details: { reason: 'end-user-port' },
  })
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
    // Ignore a malformed frame here. The connection parses the frame again and reports the error.
  }
  return isRequest
}

export function tokenFrame(token: string): Uint8Array {
  return encodeUtf8(TOKEN_PREFIX + token)
}

export function isTokenFrame(frame: Uint8Array): boolean {
  return frame[0] === 0 && frame[1] === 0 && frame[2] === 0 && frame[3] === 0
}

/** Returns the token in a token frame, or `undefined` if it is empty, too long or not UTF-8. */
export function readToken(frame: Uint8Array): string | undefined {
  const bytes = frame.subarray(TOKEN_PREFIX.length)
  if (bytes.length === 0 || bytes.length > TOKEN_BYTES_MAX) return undefined
  try {
    return decodeUtf8(bytes)
  } catch {
    return undefined
  }
}
