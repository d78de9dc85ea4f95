// The requests of a log as calls of the shared retry loop, to the broker of this process or to remote hosts.
import type { ReplyError } from '@quorate/cluster/internal'
import {
  DEFAULT_TIMEOUT_MS,
  deadlines,
  replyError,
  retryOperation,
} from '@quorate/cluster/internal'
import type { CallOptions, Clock, ErrorCode, Logger, Random } from '@quorate/core'
import { abortError, isQuorateError, offAbort, onAbort, QuorateError } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { Scope } from '../tasks.ts'
import type { Message } from '../wire/message.ts'
import { pack, unpackReply } from '../wire/message.ts'
import type { Address, Op, Replies, Requests } from '../wire/requests.ts'
import { AppendCall } from './append-call.ts'
import type { RemoteHosts } from './remote-hosts.ts'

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

export interface ClientContext {
  /** The broker of this process, which makes one attempt, or remote hosts. */
  readonly target:
    | { answer(request: Uint8Array): Promise<Uint8Array>; close(): Promise<void> }
    | RemoteHosts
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

const RULES = {
  what: 'the call',
  abortError: interruption,
  isFinal: ({ code, retryable }: ReplyError) => !retryable && !TRANSIENT.includes(code),
}

/** Without the leader: brokers follow it themselves, and send hints. */
function failureOf(original: QuorateError): ReplyError {
  return { ...replyError(original), leader: undefined, original }
}

function read<Head>(bytes: Uint8Array): { value: Message<Head> } | { error: ReplyError } {
  try {
    return { value: unpackReply<Head>(bytes) }
  } catch (error) {
    return { error: failureOf(error as QuorateError) }
  }
}

export class LogCalls {
  readonly context: ClientContext
  /** Replaces `CLOSED` if the log closes because its host has failed. */
  failure: QuorateError | undefined
  readonly #closing = new AbortController()
  readonly #appends: ReturnType<typeof deadlines>

  constructor(context: ClientContext) {
    this.context = context
    this.#appends = deadlines(context.clock)
    onAbort(this.#closing.signal, () => this.#appends.expireAll())
  }

  /** A scope that also ends when the client closes. */
  scope(...parents: readonly (AbortSignal | undefined)[]): Scope {
    return new Scope(this.context.clock, this.#closing.signal, ...parents)
  }

  /** Runs a call of the user within its deadline, which all its requests share through the signal. */
  async call<T>(
    { signal, timeoutMs = DEFAULT_TIMEOUT_MS }: CallOptions,
    job: (signal: AbortSignal) => Promise<T>,
    extraMs = 0,
  ): Promise<T> {
    checkInteger('timeoutMs', Math.ceil(timeoutMs), 1)
    return this.scope(signal)
      .expire(timeoutMs + extraMs, 'the call')
      .run(job)
      .catch(this.rethrow)
  }

  /** Like {@link call}, but all appends share one timer, and none has a signal of its own. */
  async append<T>(
    { signal, timeoutMs = DEFAULT_TIMEOUT_MS }: CallOptions,
    job: (call: AppendCall) => Promise<T>,
  ): Promise<T> {
    checkInteger('timeoutMs', Math.ceil(timeoutMs), 1)
    const call = new AppendCall(this.context.clock, timeoutMs, this.#closing.signal)
    const abort = (): void => call.interrupt(signal as AbortSignal)
    if (signal?.aborted) abort()
    else if (signal !== undefined) onAbort(signal, abort)
    this.#appends.add(call)
    try {
      return await job(call)
    } catch (error) {
      return this.rethrow(error)
    } finally {
      this.#appends.remove(call)
      if (signal !== undefined) offAbort(signal, abort)
    }
  }

  /** Throws the error of a user's call, or the failure that has closed the log. */
  readonly rethrow = (error: unknown): never => {
    throw isQuorateError(error, 'CLOSED') ? (this.failure ?? error) : error
  }

  ask<O extends Op>(
    op: O,
    fields: Requests[O],
    signal: AbortSignal,
    body?: Uint8Array,
  ): Promise<Message<Replies[O]>> {
    const request = pack({ op, ...fields }, body)
    const { target } = this.context
    const write = WRITES.includes(op)
    if ('answer' in target)
      return this.retry(() => target.answer(request).then(unpackReply<Replies[O]>), signal, write)
    const partition = 'partition' in fields ? (fields as Address) : undefined
    const rules = { write, read: read<Replies[O]>, ...RULES }
    return target.run(request, partition, rules, signal, op === 'fetch')
  }

  /** Retries an operation until it succeeds, fails permanently or the signal is aborted. */
  retry<T>(attempt: () => Promise<T>, signal: AbortSignal, write = false): Promise<T> {
    const { clock, random } = this.context
    return retryOperation(
      {
        clock,
        random,
        closed: this.#closing.signal,
        write,
        attempt,
        failureOf: (error) => (isQuorateError(error) ? failureOf(error) : undefined),
        ...RULES,
      },
      { signal, timeoutMs: Infinity },
    )
  }

  close(): Promise<void> {
    this.#closing.abort(new QuorateError('CLOSED', 'the log is closed'))
    return this.context.target.close()
  }
}
