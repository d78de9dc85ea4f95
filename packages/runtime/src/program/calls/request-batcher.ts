// Combines the requests that a client makes at the same time into one message. The message has one
// line of JSON for each request, and the reply has one line for each response.
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import type { Result } from '../batches/executor.ts'
import { EARLY, EXPIRED, RESPONSES_LENGTH_MAX, bytesOf } from './messages.ts'

const REQUESTS_MAX = 256
/**
 * Placeholders for a missing response in a reply. `notRun` means that the request has not run, and
 * `unknown` means that it may have run. In both cases, the client resends the request in a separate
 * message.
 */
export const AGAIN: Readonly<Record<'notRun' | 'unknown', string>> = { notRun: '-', unknown: '?' }

/**
 * Sends requests without retrying, and resolves with a response line for each request. If sending
 * fails and any of the requests may have run, the error must have the code `OUTCOME_UNKNOWN`.
 */
export type SendRequests = (
  requests: readonly string[],
  options: CallOptions,
) => Promise<readonly string[]>

interface Message {
  readonly options: CallOptions
  readonly requests: string[]
  readonly responses: Promise<readonly string[]>
  length: number
}

/**
 * Returns a function that sends one request. Requests with the same timeout and signal share a
 * message.
 *
 * @param bytesMax - the maximum size of a message that holds several requests
 */
export function requestBatcher(
  send: SendRequests,
  bytesMax: number,
): (request: string, options: CallOptions) => Promise<string> {
  let open: Message | undefined
  const flush = async ({ requests, options }: Message): Promise<readonly string[]> => {
    if (open?.requests === requests) open = undefined
    return await send(requests, options)
  }
  const messageFor = (length: number, options: CallOptions): Message => {
    if (
      open !== undefined &&
      open.options.timeoutMs === options.timeoutMs &&
      open.options.signal === options.signal &&
      open.requests.length < REQUESTS_MAX &&
      3 * (open.length + length) < bytesMax
    )
      return open
    const responses = Promise.resolve().then(() => flush(message))
    const message: Message = { options, requests: [], length: 0, responses }
    return (open = message)
  }
  return async (request, options) => {
    const message = messageFor(request.length, options)
    const at = message.requests.push(request) - 1
    message.length += request.length + 1
    const response = (await message.responses)[at] ?? AGAIN.unknown
    if (response.length > 1) return response
    const again = send([request], options).then(([line = '']) => line)
    if (response === AGAIN.notRun) return again
    // The request may have run the first time that it was sent. If resending it fails, or the host
    // declines to run it (`EXPIRED` or `EARLY`), report an unknown outcome. Any other error would
    // tell the client that the request has not run. The client could then open a new session and
    // run the request a second time.
    const result = await again.catch((error: Error) => error)
    if (typeof result === 'string' && result !== EXPIRED && result !== EARLY) return result
    throw new QuorateError('OUTCOME_UNKNOWN', 'the response was lost', { cause: result })
  }
}

/** Splits a message into its lines, which are requests or responses. */
export function linesOf(message: Uint8Array): readonly string[] {
  return message.length === 0 ? [] : decodeUtf8(message).split('\n')
}

export function messageOf(lines: readonly string[]): Uint8Array {
  return bytesOf(lines.join('\n'))
}

/** The length of a message, in characters. */
export function lengthOf(lines: readonly string[]): number {
  return lines.reduce((sum, line) => sum + line.length + 1, 0)
}

/**
 * Returns the size of a message in bytes if that size exceeds `limit`, and otherwise `undefined`.
 * The message is encoded only if it might exceed the limit.
 */
export function sizeOver(lines: readonly string[], limit: number): number | undefined {
  const size = 3 * lengthOf(lines) > limit ? messageOf(lines).length : 0
  return size > limit ? size : undefined
}

/**
 * Converts the results of requests to response lines. If all results are the same error, throws
 * that error.
 */
export function responsesOf(results: readonly Result[]): readonly string[] {
  const [first] = results
  if (typeof first === 'object' && results.every((result) => result === first)) throw first
  let length = 0
  return results.map((result, at) => {
    if (typeof result !== 'string')
      return isQuorateError(result, 'OUTCOME_UNKNOWN') ? AGAIN.unknown : AGAIN.notRun
    length += result.length
    return at === 0 || length <= RESPONSES_LENGTH_MAX ? result : AGAIN.unknown
  })
}
