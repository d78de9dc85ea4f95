// Repeats a request until it has an answer or its time is over, and keeps track of whether it may have had an effect.
import type { CallOptions, Clock, ErrorCode, Logger, Random } from '@quorate/core'
import { abortError, checkInteger, isQuorateError, QuorateError, sleep } from '@quorate/core'
import { Scope, until } from '../tasks.ts'
import type { Message } from '../wire/message.ts'
import { pack, unpackReply } from '../wire/message.ts'
import type { Address, Op, Replies, Requests } from '../wire/requests.ts'

const BACKOFF_MS_MAX = 250
const TRANSIENT: readonly ErrorCode[] = ['OUTCOME_UNKNOWN', 'TIMEOUT', 'CLOSED']
/** Requests whose callers must learn of an unknown outcome. */
const WRITES: readonly Op[] = [
  'append',
  'createTopic',
  'changeTopic',
  'deleteTopic',
  'deleteGroup',
  'resetGroup',
]

/** Carries requests to a broker, each at most once. */
export interface Channel {
  /** Settles in bounded time; with `OUTCOME_UNKNOWN` if the request may have arrived. */
  send(request: Uint8Array, partition?: Address): Promise<Uint8Array>
  /** The host has failed a request, and another one may do better. */
  suspect?(partition?: Address): void
  close(): Promise<void>
}

export interface ClientContext {
  readonly channel: Channel
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** Makes a unique id. A `Random` has only 32 bits of entropy, and two sessions with one id would lose appends. */
  readonly newId: () => string
}

/** Why a call has ended early, with the last failure of its attempts. */
export function interruption(signal: AbortSignal, last?: QuorateError): QuorateError {
  const reason: unknown = signal.reason
  if (!isQuorateError(reason, 'TIMEOUT') && !isQuorateError(reason, 'CLOSED'))
    return abortError(signal, 'the call')
  return last === undefined
    ? reason
    : new QuorateError(reason.code, `${reason.message}: ${last.message}`, { cause: last })
}

export function unknownOutcome(cause: unknown): QuorateError {
  if (isQuorateError(cause, 'OUTCOME_UNKNOWN')) return cause
  const why = cause instanceof Error ? cause.message : String(cause)
  return new QuorateError('OUTCOME_UNKNOWN', `the call may have taken effect: ${why}`, { cause })
}

export class Requester {
  readonly context: ClientContext
  readonly #closing = new AbortController()

  constructor(context: ClientContext) {
    this.context = context
  }

  /** A scope that also ends when the client closes. */
  scope(...parents: readonly (AbortSignal | undefined)[]): Scope {
    return new Scope(this.context.clock, this.#closing.signal, ...parents)
  }

  /** Runs a call of the user within its deadline. */
  async call<T>(
    { signal, timeoutMs = 10_000 }: CallOptions,
    job: (signal: AbortSignal) => Promise<T>,
    extraMs = 0,
  ): Promise<T> {
    checkInteger('timeoutMs', Math.ceil(timeoutMs), 1)
    return this.scope(signal)
      .expire(timeoutMs + extraMs, 'the call')
      .run(job)
  }

  ask<O extends Op>(
    op: O,
    fields: Requests[O],
    signal: AbortSignal,
    body?: Uint8Array,
  ): Promise<Message<Replies[O]>> {
    const request = pack({ op, ...fields }, body)
    const partition = 'partition' in fields ? (fields as Address) : undefined
    const attempt = (): Promise<Message<Replies[O]>> =>
      this.context.channel.send(request, partition).then(unpackReply<Replies[O]>)
    return this.retry(attempt, signal, WRITES.includes(op), partition)
  }

  /** Repeats an attempt until it succeeds, fails permanently or the signal is aborted. */
  async retry<T>(
    attempt: () => Promise<T>,
    signal: AbortSignal,
    isWrite = false,
    partition?: Address,
  ): Promise<T> {
    const { channel, clock, random } = this.context
    let last: QuorateError | undefined
    let isUncertain = false
    const failure = (error: unknown): unknown =>
      isUncertain && isWrite ? unknownOutcome(error) : error
    for (let delayMs = 4; !signal.aborted; delayMs = Math.min(delayMs * 2, BACKOFF_MS_MAX)) {
      try {
        return await until(signal, attempt())
      } catch (error) {
        isUncertain ||= signal.aborted || isQuorateError(error, 'OUTCOME_UNKNOWN')
        if (signal.aborted) break
        if (!isQuorateError(error) || !(error.retryable || TRANSIENT.includes(error.code)))
          throw failure(error)
        last = error
        if (error.code !== 'LIMIT_EXCEEDED') channel.suspect?.(partition)
      }
      await sleep(clock, delayMs + random.below(delayMs), signal)
    }
    throw failure(interruption(signal, last))
  }

  close(): Promise<void> {
    this.#closing.abort(new QuorateError('CLOSED', 'the log is closed'))
    return this.context.channel.close()
  }
}
