// Sends the requests that a client makes at one moment as one message: a line of JSON for each, and a line for each response.
import { QuorateError, decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import type { Result } from '../batches/executor.ts'
import { EARLY, EXPIRED, RESPONSES_LENGTH_MAX, bytesOf } from './messages.ts'

const REQUESTS_MAX = 256
/** The line for a request without a response, which has not run or may have run. The client sends it again, alone. */
export const AGAIN: Readonly<Record<'notRun' | 'unknown', string>> = { notRun: '-', unknown: '?' }

/** Sends `count` requests once. If one may have run, it must fail with `OUTCOME_UNKNOWN`. */
export type SendRequests = (
  requests: Uint8Array,
  count: number,
  options: CallOptions,
) => Promise<Uint8Array>

interface Message {
  readonly options: CallOptions
  readonly requests: string[]
  readonly responses: Promise<readonly string[]>
  length: number
}

/**
 * Returns a function that sends one request. Requests with the same timeout and signal share a message.
 *
 * @param bytesMax - the most bytes of a message with several requests
 */
export function requestBatcher(
  send: SendRequests,
  bytesMax: number,
): (request: string, options: CallOptions) => Promise<string> {
  let open: Message | undefined
  const flush = async ({ requests, options }: Message): Promise<readonly string[]> => {
    if (open?.requests === requests) open = undefined
    try {
      return linesOf(await send(bytesOf(requests.join('\n')), requests.length, options))
    } catch (error) {
      // Release 0.2.0 takes only single requests.
      if (requests.length === 1 || !isQuorateError(error, 'NOT_SUPPORTED')) throw error
      return requests.map(() => AGAIN.notRun)
    }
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
    const again = send(encodeUtf8(request), 1, options).then(decodeUtf8)
    if (response === AGAIN.notRun) return again
    // The first attempt may have run. Passing on an error or a refusal would tell the client that the call has not run,
    // and the client could then repeat it in a new session.
    const result = await again.catch((error: Error) => error)
    if (typeof result === 'string' && result !== EXPIRED && result !== EARLY) return result
    throw new QuorateError('OUTCOME_UNKNOWN', 'the response was lost', { cause: result })
  }
}

/** The requests or responses of a message. */
export function linesOf(message: Uint8Array): readonly string[] {
  return message.length === 0 ? [] : decodeUtf8(message).split('\n')
}

/** The message for the results of requests. If all have the same error, throws it. */
export function encodeResults(results: readonly Result[]): Uint8Array {
  const [first] = results
  if (typeof first === 'object' && results.every((result) => result === first)) throw first
  let length = 0
  const lines = results.map((result, at) => {
    if (typeof result !== 'string')
      return isQuorateError(result, 'OUTCOME_UNKNOWN') ? AGAIN.unknown : AGAIN.notRun
    length += result.length
    return at === 0 || length <= RESPONSES_LENGTH_MAX ? result : AGAIN.unknown
  })
  return encodeUtf8(lines.join('\n'))
}
