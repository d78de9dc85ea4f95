// The JSON requests and responses between a command client and a group. Release 0.2.0 stored the requests in the log.
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import { BytePool } from '@quorate/core/internal'
import { checkedJson, isContainer } from '../../json/values.ts'
import type { Container } from '../../json/values.ts'
import { ignore, isPromise } from '../../time/waiting.ts'
import { ApplicationError, errorData } from './application-error.ts'

const RESPONSE_LENGTH_MAX = 1_048_576
/**
 * The most characters of responses in one message. Only the first response may exceed this limit. The client requests the
 * omitted responses again.
 */
export const RESPONSES_LENGTH_MAX = 262_144
/** The errors that JavaScript itself and assertions throw. */
const BUG_NAMES = /^\{"error":\{"name":"(Type|Range|Reference|Syntax|URI|Eval|Assertion)Error"/
const [pool, encoder] = [new BytePool(), new TextEncoder()]

/** A call of a command or query. The arguments are an object, because JSON has no `undefined` in arrays. */
export interface Invocation {
  /** Identifies one call of a query across its retries. Release 0.4.0 sends none. */
  readonly call?: string | undefined
  readonly name: string
  readonly args: ArrayLike<unknown>
  /** The key that the call is for. The executing host checks that it belongs to the shard. */
  readonly key?: string | undefined
  /** The caller. A server of remote clients must set it, whatever the client has sent. */
  readonly user?: string | undefined
  /**
   * Marks a host's own call, which gets stacks and may be an internal command. A server of remote clients must drop it.
   *
   * Marking the remote calls instead would fail open, because a gateway of release 0.3.0 would not set the mark.
   */
  readonly isFromHost?: true
  /** The key prefix of a query that runs on many records. Such a query has no result for a key that does not exist. */
  readonly each?: string | undefined
}

/** A call of a command in a session. */
export interface CallRequest extends Invocation {
  readonly type: 'call'
  readonly session: string
  readonly seq: number
  /** The client no longer waits for calls with a lower number. */
  readonly floor: number
  /** The call must not run while the call with this number can still run. Release 0.4.0 ignores it. */
  readonly after?: number | undefined
  /**
   * Calls up to `after` that the client has given up. The executor prevents them from running. Release 0.5.0 ignores this
   * field and waits for `after` instead.
   */
  readonly skips?: readonly number[] | undefined
  /** With `skips`, the call to wait for instead of `after`. */
  readonly follows?: number | undefined
  /** Runs the call again if the response to its idempotency key is a refusal. Only tasks set it, and gateways drop it. */
  readonly repeatsRefusal?: true | undefined
  /** Marks the call of an end user, whose stored responses are limited. */
  readonly isEndUser?: true | undefined
  /** Identifies the call across sessions. Like `bytesMax`, it may be sent only if all hosts support the caller tables. */
  readonly idempotencyKey?: string | undefined
  /** The most bytes that the user may store in the shard. A user with this limit also cannot use the last part of the quota. */
  readonly bytesMax?: number | undefined
}

/** Opens a session, which only the same user can use. */
export interface OpenRequest extends Pick<Invocation, 'user'> {
  readonly type: 'open'
  readonly nonce: number
  /** The initial state of a group that replays commands. */
  readonly initial: object
}

/** An operator's request to delete a timer or its failure. It is never logged. Release 0.3.0 responds with {@link EXPIRED}. */
export interface CancelRequest {
  readonly type: 'cancel'
  readonly id: string
  /** The timer's key, in a store with `perKey`. */
  readonly key?: string | undefined
}

/** Retries or dismisses a failure. It is never logged. Release 0.4.0 responds with {@link EXPIRED}. */
export interface ResolveRequest extends Omit<CancelRequest, 'type'> {
  readonly type: 'resolve'
  readonly action: 'retry' | 'dismiss'
  /** The time of the failure, so that a retried request does not affect a later failure with the same id. */
  readonly at: number
}

/** The response to a {@link ResolveRequest} that has taken effect. */
export const RESOLVED = '{"value":true}'

/** A leader's request to bring a record up to date. It is never logged. */
export interface MigrateRequest {
  readonly type: 'migrate'
  readonly key: string
}

export type Request = OpenRequest | CallRequest

/** What a batch can run. */
export type BatchRequest = Request | CancelRequest | ResolveRequest | MigrateRequest

/** The response to a {@link MigrateRequest} if the record is up to date, or has its failure stored. */
export const MIGRATED = '{"value":true}'
/** The response to a {@link MigrateRequest} for which there was no time or space. */
export const NOT_MIGRATED = '{"value":false}'

/** The result of a function, or what it threw. */
export interface Response {
  readonly value?: unknown
  readonly error?: {
    readonly name: string
    readonly message: string
    readonly code?: unknown
    /** Present if the error is an `ApplicationError`. */
    readonly details?: object | undefined
  }
  readonly stack?: string
  /** Marks a bug that the name of its error does not reveal. */
  readonly isBug?: true
}

/** The response to a call whose session has ended. */
export const EXPIRED = '{"expired":true}'

/** The response to a call that has overtaken its predecessor, and has not run. */
export const EARLY = '{"early":true}'

/** The response to a slow query that has not run, and must be retried. A host of release 0.3.0 passes the error to its caller. */
export const POSTPONED =
  '{"error":{"name":"QuorateError","message":"the query is slow, and waits while a slow function blocks a host","code":"UNAVAILABLE"}}'

/** The response of a shard that a reshard has sealed, to a request that has not run. No function can produce it. */
export const MOVED =
  '{"error":{"name":"QuorateError","message":"the store was resharded: retry, with a client of the same release as the hosts","code":"CROSS_SHARD"},"isMoved":true}'

/** The error for {@link MOVED}. */
export function movedError(): QuorateError {
  const message = 'the store is being resharded: retry once that has finished'
  return new QuorateError('CROSS_SHARD', message, { details: { reason: 'resharded' } })
}

export function isMovedError(error: unknown): boolean {
  return isQuorateError(error) && error.details['reason'] === 'resharded'
}

/** Encodes a message as UTF-8. Short messages share buffers, because allocating a buffer costs more than encoding. */
export function bytesOf(text: string): Uint8Array {
  const bytes = pool.allocate(text.length)
  return encoder.encodeInto(text, bytes).read === text.length ? bytes : encoder.encode(text)
}

export function parse<T>(bytes: Uint8Array): T {
  return JSON.parse(decodeUtf8(bytes)) as T
}

/** The response for a value of any size. */
export function valueResponse(value: unknown): string {
  if (isPromise(value)) {
    value.then(ignore, ignore)
    throw new TypeError('a command or read must be synchronous, but returned a promise')
  }
  return value === undefined ? '{}' : `{"value":${checkedJson(value, 'the result')}}`
}

/** The response for what the function `name` has returned. */
export function resultResponse(name: string, value: unknown): string {
  const response = valueResponse(value)
  if (response.length <= RESPONSE_LENGTH_MAX) return response
  const message = `the result of ${name} must have at most ${RESPONSE_LENGTH_MAX} characters of JSON, got ${response.length}`
  throw new QuorateError('LIMIT_EXCEEDED', message)
}

/** The response for what a function has thrown. */
export function errorResponse(thrown: unknown): string {
  return JSON.stringify({ error: errorOf(thrown), isBug: isFromPlatform(thrown) || undefined })
}

/**
 * Whether an error comes from Node or from a time limit. Its `code` alone does not tell, since applications use similar
 * codes.
 */
function isFromPlatform(thrown: unknown): boolean {
  try {
    if (isQuorateError(thrown)) return thrown.details['reason'] === 'unfinished'
    const { syscall, requireStack, code } = thrown as Container
    if (syscall !== undefined || requireStack !== undefined) return true
    return (
      typeof code === 'string' &&
      String(thrown)
        .replace(/^(Type|Range)/, '')
        .startsWith(`Error [${code}]`)
    )
  } catch {
    return false
  }
}

/** Whether the error in a response indicates a bug. Any other error counts as a deliberate refusal by the application. */
export function isBugResponse(response: string): boolean {
  return BUG_NAMES.test(response) || response.endsWith('},"isBug":true}')
}

/** Like {@link errorResponse}, for a command that every replica runs. All releases must record the same response. */
export function replayedErrorResponse(thrown: unknown): string {
  const { name, message, code } = errorOf(thrown)
  return JSON.stringify({ error: { name, message, code: textOf(code) } })
}

/** The parts of a thrown value that callers receive. Never throws, because that would fail the other calls of the batch. */
export function errorOf(thrown: unknown): Required<Response>['error'] {
  try {
    const { name, message, code } = isContainer(thrown)
      ? thrown
      : ({ message: String(thrown) } as Container)
    return {
      name: textOf(name) ?? 'Error',
      message: textOf(message) ?? '',
      code: textOf(code) ?? (name === 'QuorateError' ? undefined : dataOf(code)),
      details: thrown instanceof ApplicationError ? (dataOf(thrown.details) ?? {}) : undefined,
    }
  } catch {
    return errorOf('the function threw a value that cannot be read; throw an Error')
  }
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value.slice(0, 4_096) : undefined
}

/** A value that cannot be sent is left out, so that the caller still gets the rest of the error. */
function dataOf(value: unknown): unknown {
  try {
    return errorData(value, 'data')
  } catch {
    return undefined
  }
}

/** Whether a response was created by {@link errorResponse}. */
export function isErrorResponse(response: string): boolean {
  return response.startsWith('{"error"')
}
