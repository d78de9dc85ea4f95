// The client that calls an application's commands and queries on one group of replicas. It numbers
// the commands within a session, so that the group recognizes a retry and each command takes effect
// only once. `machine.ts` describes the whole path of a command.
//
// Commands to the same key take effect in call order. A command's predecessor is this client's
// previous command to the same key.
import { QuorateError, abortError, isQuorateError } from '@quorate/core'
import { exactJson } from '@quorate/core/internal'
import type { CallOptions, Clock, ErrorCode, Random } from '@quorate/core'
import { answered, timeoutOf, within } from '../../time/waiting.ts'
import { ApplicationError } from './application-error.ts'
import { CallOrder, orderOf } from './call-order.ts'
import type { OrderedCall } from './call-order.ts'
import { taskFieldsOf } from './retried-refusals.ts'
import { EARLY, EXPIRED, MOVED, POSTPONED, movedError } from './messages.ts'
import type { Request, Response } from './messages.ts'
import { retry, sharedPauses } from '../../time/retry.ts'
import type { Obstructed, Pause } from '../../time/retry.ts'

/** The maximum number of commands that one client can have in flight. */
const CALLS_MAX = 65_536
/** The longest time that a command waits for its predecessor to be sent. */
const TURN_MS_MAX = 60_000

/** How a {@link SessionClient} reaches its group. */
export interface SessionChannel {
  readonly clock: Clock
  readonly random: Random
  /**
   * Whether the client runs in a host's process. Such a client receives the stacks of errors, and
   * is allowed to call internal commands.
   */
  readonly isFromHost?: boolean | undefined
  readonly replica?: Obstructed | undefined
  /** Returns the name of the signed-in user of a remote client. */
  readonly user?: (() => string | undefined) | undefined
  /**
   * Sends a request without retrying. If a request fails but may still have run, the error must
   * have the code `OUTCOME_UNKNOWN`.
   */
  send(request: string, options: CallOptions): Promise<string>
  query?: ((query: string, options: CallOptions) => Promise<string>) | undefined
}

/**
 * A call whose arguments and user are already serialized. The client that prepared the call can
 * send it in any of its sessions.
 */
export interface PreparedCall {
  readonly name: string
  readonly key: string | undefined
  /**
   * The part of the request that is the same in all attempts, as JSON properties without braces.
   */
  readonly members: string
}

/** What the client remembers about a command between its attempts. */
interface Command {
  readonly place: OrderedCall
  readonly members: string
  readonly deadline: number
  /** The session in which an attempt has had an unknown outcome. All retries must use it. */
  pinnedSession: string | undefined
}

/** Calls the functions of one group. The client opens its session at the first command. */
export class SessionClient {
  readonly #channel: SessionChannel
  /** The sequence numbers of the calls in flight, ascending. */
  readonly #pending = new Set<number>()
  readonly #order = new CallOrder()
  readonly #newCall: (query: string) => string
  /**
   * Calls that fail together wait for the same backoff delay, so that their retries are sent in one
   * message.
   */
  readonly #pause: Pause = sharedPauses()
  #seq = 0
  #session: string | undefined
  #opening: Promise<void> | undefined

  constructor(channel: SessionChannel) {
    this.#channel = channel
    this.#newCall = queryCalls(channel.clock, channel.random)
  }

  async call(
    name: string,
    args: readonly unknown[],
    options: CallOptions = {},
    key?: string,
  ): Promise<unknown> {
    return this.sendCommand(this.prepareCommand(name, args, options, key), options)
  }

  async query(name: string, args: readonly unknown[], options: CallOptions = {}): Promise<unknown> {
    return this.sendQuery(this.prepareQuery(name, args), options)
  }

  prepareCommand(
    name: string,
    args: readonly unknown[],
    options: CallOptions,
    key?: string,
    idempotencyKey?: string,
  ): PreparedCall {
    const members = this.#headOf(idempotencyKey, options) + this.#invocationOf(name, args, key)
    return { name, key, members }
  }

  prepareQuery(name: string, args: readonly unknown[], key?: string): PreparedCall {
    return { name, key, members: this.#invocationOf(name, args, key) }
  }

  /**
   * Calls a command, and retries until the deadline. If the promise resolves, the command's effects
   * were applied exactly once. After `OUTCOME_UNKNOWN`, they are applied once or not at all. If the
   * application then calls again, the new call has a new sequence number, and both calls may take
   * effect.
   *
   * After an attempt with an unknown outcome, all retries must use the same session, because only
   * that session can recognize the retry. For example, call 7 is applied, its response is lost, and
   * the session is evicted. A new session would apply call 7 again, so the call fails with
   * `OUTCOME_UNKNOWN` instead. If the session is evicted and it is certain that no attempt has run,
   * the call is retried in a new session.
   */
  async sendCommand({ name, key, members }: PreparedCall, options: CallOptions): Promise<unknown> {
    if (this.#pending.size >= CALLS_MAX) {
      throw new QuorateError('LIMIT_EXCEEDED', `${CALLS_MAX} commands are already in flight`, {
        retryable: true,
      })
    }
    const { clock, replica } = this.#channel
    const deadline = clock.now() + timeoutOf(options)
    const place = this.#order.add(key, ++this.#seq)
    const command: Command = { place, members, deadline, pinnedSession: undefined }
    const attempt = (left: CallOptions): Promise<string> => this.#attempt(command, left)
    this.#pending.add(place.seq)
    let response: string | undefined
    try {
      response = await retry(clock, name, options, attempt, replica, this.#pause)
    } catch (cause) {
      if (command.pinnedSession === undefined) throw cause
      // The last error describes only the last attempt. An earlier attempt may still take effect.
      const message = `${name} may have run: ${(cause as Error).message}`
      throw new QuorateError('OUTCOME_UNKNOWN', message, { cause })
    } finally {
      this.#pending.delete(place.seq)
      if (response === undefined) this.#order.forgetBelow(this.#floor)
      this.#order.remove(place, response !== undefined)
    }
    return parsedValueOf(response)
  }

  async sendQuery({ name, members }: PreparedCall, options: CallOptions): Promise<unknown> {
    const { clock, query, replica } = this.#channel
    if (query === undefined) throw new TypeError('this client has no channel for queries')
    const text = this.#newCall(`{${members}}`)
    const attempt = (left: CallOptions): Promise<string> => query(text, left).then(unlessPostponed)
    const response = await retry(clock, name, options, attempt, replica, this.#pause)
    return parsedValueOf(response)
  }

  /**
   * The lowest sequence number in flight, called the floor. Each request carries the floor, and the
   * group drops the stored responses to the calls below it. For example, while call 7 is in flight,
   * call 8 carries the floor 7, so the group keeps the response to call 7 for a retry.
   */
  get #floor(): number {
    return this.#pending.values().next().value ?? this.#seq + 1
  }

  /**
   * Makes one attempt to send a command.
   *
   * @param wasEarly - whether the host has just refused the command because it arrived before its
   * predecessor. If so, the command waits until the predecessor has been sent again.
   */
  async #attempt(command: Command, left: CallOptions, wasEarly = false): Promise<string> {
    const { place } = command
    const known = command.pinnedSession ?? this.#session
    const session = known ?? (await this.#open(left))
    let response: string
    try {
      if (place.previous !== undefined && (wasEarly || !place.previous.isSent))
        response = await this.#sendInTurn(command, session, left)
      else {
        const hasWaited = known === undefined || wasEarly
        const sending = this.#send(command, session, hasWaited ? this.#rest(command, left) : left)
        this.#order.sent(place)
        response = await sending
      }
    } catch (error) {
      this.#order.failed(place)
      if (isQuorateError(error, 'OUTCOME_UNKNOWN')) command.pinnedSession = session
      throw error
    }
    if (response !== EXPIRED && response !== EARLY) return response
    this.#order.failed(place)
    if (response === EARLY) {
      // If the command is refused again although it has no pending predecessor, fail this attempt
      // instead of resending in a tight loop.
      if (left.signal?.aborted || (wasEarly && place.previous === undefined)) throw notInTurn()
      return this.#attempt(command, left, true)
    }
    if (this.#session === session) this.#session = undefined
    throw new QuorateError('SESSION_EXPIRED', 'the session was evicted', {
      retryable: command.pinnedSession === undefined,
    })
  }

  /**
   * Waits until the command's predecessor has been sent or has ended, and then sends the command.
   */
  #sendInTurn(command: Command, session: string, left: CallOptions): Promise<string> {
    const { place } = command
    const ends = {
      late: notInTurn,
      aborted: () => abortError(left.signal as AbortSignal, 'the command'),
      settled: () => void (place.resume = undefined),
    }
    const wait = this.#rest(command, { ...left, timeoutMs: TURN_MS_MAX })
    const send = async (): Promise<string> =>
      this.#send(command, session, this.#rest(command, left))
    return answered<Promise<string>>(this.#channel.clock, wait, ends, (waiter) => {
      place.resume = () => waiter.resolve(send())
    }).then((response) => response)
  }

  #send({ place, members }: Command, session: string, options: CallOptions): Promise<string> {
    const floor = this.#floor
    const request = `{${members},"session":${JSON.stringify(session)},"seq":${place.seq},"floor":${floor}${orderOf(place, floor)}}`
    return this.#channel.send(request, options)
  }

  /** Returns a copy of the options whose timeout ends no later than the command's deadline. */
  #rest({ deadline }: Command, left: CallOptions): CallOptions {
    const timeoutMs = Math.min(timeoutOf(left), deadline - this.#channel.clock.now())
    return { ...left, timeoutMs: Math.max(1, Math.ceil(timeoutMs)) }
  }

  /**
   * Returns the first JSON properties of a command's request.
   *
   * A remote request with an idempotency key has the type `idempotent`. A gateway accepts the key
   * only with that type.
   */
  #headOf(idempotencyKey: string | undefined, options: CallOptions): string {
    const madeBy = this.#channel.user?.()
    if (idempotencyKey === undefined && madeBy === undefined) return '"type":"call",'
    const type = idempotencyKey === undefined || this.#channel.isFromHost ? 'call' : 'idempotent'
    const head = { type, idempotencyKey, madeBy, ...taskFieldsOf(options) }
    return `${JSON.stringify(head).slice(1, -1)},`
  }

  #invocationOf(name: string, args: readonly unknown[], key?: string): string {
    return (
      invocationOf(name, args, key) +
      (this.#channel.isFromHost === true ? ',"isFromHost":true' : '')
    )
  }

  /**
   * Opens a session. Concurrent calls share one `open` request, so no single caller's signal can
   * abort that request. The request needs no deduplication: at worst, a retry leaves an unused
   * session, which is evicted later.
   */
  async #open(options: CallOptions): Promise<string> {
    const { clock, random } = this.#channel
    const timeoutMs = timeoutOf(options)
    this.#opening ??= this.#channel
      .send(JSON.stringify({ type: 'open', nonce: random.below(2 ** 30) } satisfies Request), {
        timeoutMs,
      })
      .then((response) => void (this.#session = parsedValueOf(response) as string))
      .finally(() => (this.#opening = undefined))
    await within(clock, this.#opening, timeoutMs, options)
    if (this.#session !== undefined) return this.#session
    throw new QuorateError('TIMEOUT', 'the session was not opened in time')
  }
}

function notInTurn(): QuorateError {
  return new QuorateError('UNAVAILABLE', 'an earlier command of this client has not finished')
}

/**
 * Serializes the name, key and arguments of a call as JSON properties without braces. Reuse the
 * result for all retries, because the application may change the arguments in the meantime.
 */
export function invocationOf(name: string, args: readonly unknown[], key?: string): string {
  let members = ''
  for (const [at, value] of args.entries())
    if (value !== undefined) members += `"${at}":${exactJson(value, `arguments.${at}`)},`
  const keyMember = key === undefined ? '' : `"key":${JSON.stringify(key)},`
  return `"name":${JSON.stringify(name)},${keyMember}"args":{${members}"length":${args.length}}`
}

/**
 * Returns a function that adds a unique call id to a query. The id depends on `random` and on the
 * time at which the client was created, so that clients with the same random seed get different
 * ids.
 */
export function queryCalls(clock: Clock, random: Random): (query: string) => string {
  const client = random.fork(`${clock.wallNow()}/${clock.now()}`).uint32()
  let count = 0
  return (query) => `{"call":"${client}-${++count}",${query.slice(1)}`
}

/** Returns the response to a query. Throws a retryable error if the query has not run. */
export function unlessPostponed(response: string): string {
  if (response === POSTPONED) parsedValueOf(response)
  return response
}

/** Returns the value in a response, or throws the error in it. */
export function parsedValueOf(response: string): unknown {
  const { value, error, stack } = JSON.parse(response) as Response
  if (error === undefined) return value
  if (response === MOVED) throw movedError()
  if (error.name === 'QuorateError') {
    const { code, message, reason } = error
    throw new QuorateError(code as ErrorCode, message, { details: reason ? { reason } : {} })
  }
  const { name, message, details } = error
  const Plain = name === 'TypeError' ? TypeError : Error
  if (details !== undefined) throw Object.assign(new ApplicationError(message), error)
  if (stack === undefined) throw Object.assign(new Plain(message), error)
  const cause = Object.assign(new Plain(message), { name, stack })
  throw Object.assign(new Plain(message, { cause }), error)
}
