// One request on its way to a shard: it follows the leader, waits for elections, retries within one
// deadline, and never reports a failure for a command that may have been applied.
import { QuorateError, abortError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, Clock, NodeId, Random, ShardId, Timer } from '@quorate/core'
import { EXCEEDS_FRAME, errorOf } from '../protocol/reply.ts'
import type { Reply, ReplyError } from '../protocol/reply.ts'
import type { Deadlines, Expiring } from './deadlines.ts'
import type { Silence } from './silence.ts'

/** The default time limit of a call. */
export const DEFAULT_TIMEOUT_MS = 10_000
/** An attempt may take a quarter of the call's time, but not less or more than this. */
const ATTEMPT_MIN_MS = 1_000
const ATTEMPT_MAX_MS = 15_000
/** The most time of an attempt of a long call, which may have no time limit. */
const LONG_ATTEMPT_MAX_MS = 3_600_000
/** An answer after this time marks a route as slow. */
const SLOW_MS = 250
/** The least time of an attempt on a slow route: a request takes one round trip to the leader, and one or two there. */
const SLOW_ATTEMPT_MIN_MS = DEFAULT_TIMEOUT_MS / 4
/** The interval of checks whether the requested host still answers. */
const LOOK_EVERY_MS = 350
const LOOKS_APART_MS = 100
const REDIRECTS_MAX = 3
/** A session that was full for this many attempts, which is about a second, is left for another one. */
const FULL_MAX = 10
const DELAY_MIN_MS = 4
const DELAY_MAX_MS = 250

/** The known location of one group. */
export interface GroupRoute {
  readonly shard: ShardId
  /** The epoch that requests must name. */
  epoch: number
  /** The leader, where one is believed in. */
  leader: NodeId | undefined
  /** The last host that was tried as the leader and is not: a map may name it for a long time. */
  failed?: NodeId | undefined
  /** Whether answers to requests for the leader take long, as between distant hosts. */
  isSlow?: boolean | undefined
  /** The hosts that hold a replica. */
  members: readonly NodeId[]
}

/** Options of an administrative request. */
export interface AdminCallOptions extends CallOptions, Pick<RequestSpec<unknown, never>, 'stays'> {
  /** Whether the leader may work on it for all of its time; it is then repeated only after an error. */
  readonly isLong?: boolean | undefined
}

/** What the attempts of one call share. */
export interface Attempts {
  /** The deadline of the call, on the monotonic clock. */
  readonly untilMs: number
  /** Whether the call has ended, which may be long before its deadline. */
  hasEnded?: boolean | undefined
  /** Whether the call has made more than one attempt. */
  isRetry?: boolean | undefined
  /** Its requests whose answers a connection still owes; the exchange keeps this list. */
  readonly unanswered: { readonly id: number }[]
}

/** How requests leave. */
export interface RequestExchange<Request> {
  /**
   * Sends a request and calls `respond` exactly once, within the request's timeout.
   *
   * @param attempts - with it, a success after that timeout may cause a second call, and a later attempt may get the
   * answer instead of this one
   */
  send(to: NodeId, request: Request, respond: (reply: Reply) => void, attempts?: Attempts): void
  /** The best of these hosts for what any of them can answer. */
  nearest(hosts: readonly NodeId[]): NodeId | undefined
}

/** The interface of the router for a call. */
export interface RoutingContext<Request> {
  readonly clock: Clock
  /** Jitter. */
  readonly random: Random
  /** How requests leave. */
  readonly exchange: RequestExchange<Request>
  /** Where all deadlines are kept. */
  readonly deadlines: Deadlines
  /** Which hosts have stopped answering. */
  readonly silence: Silence
  /** Reports that routes seem to be outdated. */
  refresh(): void
  /** Gets the map of a host, then calls back, also after a failure. */
  relearn(host: NodeId, done: () => void): void
  /** Whether the store or client is closing. */
  isClosed(): boolean
  /** A reply had this version of the map. */
  seenVersion(version: number): void
}

/** A request to a shard. */
export interface RequestSpec<T, Request> {
  /** Where the shard is. */
  readonly route: GroupRoute
  /** Whether it may change something, so that an unknown outcome must be reported. */
  readonly write: boolean
  /** Whether it must not be sent again after it may have run. */
  readonly once?: boolean | undefined
  /** Whether any replica may answer. */
  readonly anyReplica: boolean
  /** Whether the host answers only once something happens, so that its silence means nothing. */
  readonly polls?: boolean | undefined
  /** Whether an attempt gets all the remaining time, since the next one would begin its work again. */
  readonly isLong?: boolean | undefined
  /** In words, for messages. */
  readonly what: string
  /** The request of one attempt; called for each attempt. */
  request(timeoutMs: number): Request
  /** Reads a reply's body: the value, or why it was not done after all. */
  read(body: Uint8Array): { readonly value: T } | { readonly error: ReplyError }
  /** The shard has removed the session: opens a new one, then calls back. Absent: not possible. */
  readonly renew?: Prepare | undefined
  /** Whether the last request was the oldest of its session without an answer. */
  wasOldest?(): boolean
  /**
   * Whether the shard still has all keys that the call is about, as far as is known. Absent if keys
   * never move, as in a store of hash slots.
   */
  readonly stays?: (() => boolean) | undefined
}

/** Keys of a call are in another shard now; the call had no effect and can be repeated. */
export class KeysMovedError extends Error {}

/** Keys of a call are in no known shard: they are being transferred from one to another. */
export class KeysInTransitError extends KeysMovedError {}

/** Does what must happen before an attempt, then calls one of the two. */
export type Prepare = (ready: () => void, refused: (error: QuorateError) => void) => void

/** A current call. */
export class RoutedCall<T, Request> implements Expiring {
  /** The time of the next check of the call, at the latest its deadline. */
  deadline: number
  place: Expiring['place'] = undefined
  readonly #until: number
  readonly #attempts: Attempts
  readonly #context: RoutingContext<Request>
  readonly #spec: RequestSpec<T, Request>
  readonly #settle: (error: QuorateError | KeysMovedError | undefined, value: T | undefined) => void
  readonly #signal: AbortSignal | undefined
  readonly #timeoutMs: number
  #abortListener: (() => void) | undefined
  #attempt = 0
  /** The attempt that is waited for. */
  #waiting: { readonly target: NodeId; readonly sentMs: number; looks: number } | undefined
  /** Whether an attempt of a write may have been applied; it makes no difference that a read was. */
  #mayHaveRun = false
  #renewed = false
  /** How often its session was full. */
  #fullCount = 0
  /** How many attempts got no answer. */
  #unansweredCount = 0
  #redirects = 0
  #delays = 0
  #cursor: number
  #timer: Timer | undefined
  #last: ReplyError | undefined

  constructor(
    context: RoutingContext<Request>,
    spec: RequestSpec<T, Request>,
    options: CallOptions,
    settle: (error: QuorateError | KeysMovedError | undefined, value: T | undefined) => void,
  ) {
    this.#context = context
    this.#spec = spec
    this.#settle = settle
    this.#signal = options.signal
    this.#timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    this.#until = context.clock.now() + this.#timeoutMs
    this.deadline = this.#until
    this.#attempts = { untilMs: this.#until, hasEnded: false, isRetry: false, unanswered: [] }
    // Without a known leader calls begin at a random replica, so that not all use the same one.
    this.#cursor = spec.route.leader === undefined ? context.random.below(64) : 0
  }

  /** Begins. What must happen before the first attempt goes into `prepare`. */
  start(prepare?: Prepare): void {
    if (this.#signal?.aborted === true) {
      this.#attempts.hasEnded = true
      return this.#settle(abortError(this.#signal, this.#spec.what), undefined)
    }
    if (this.#signal !== undefined) {
      this.#abortListener = () => this.#onAbort()
      onAbort(this.#signal, this.#abortListener)
    }
    if (prepare === undefined) this.#try()
    else
      prepare(
        () => this.#try(),
        (error) => this.#end(error),
      )
    // An attempt has its own deadline, and is nearly always made at once.
    if (this.#waiting === undefined && !this.#attempts.hasEnded) this.#context.deadlines.add(this)
  }

  expire(): void {
    const { clock, silence, deadlines } = this.#context
    const now = clock.now()
    const waiting = this.#waiting
    const silent = waiting !== undefined && silence.isSilent(waiting.target, now)
    if (now >= this.#until || this.#context.isClosed()) {
      // Calls with short deadlines would otherwise use a frozen leader again and again.
      if (silent) this.#distrust(waiting.target)
      return this.#timeOut()
    }
    this.deadline = waiting === undefined ? this.#until : this.#nextLook(now)
    deadlines.add(this)
    if (waiting === undefined) return
    // After a pause of this process, answers may have arrived that it has not read yet.
    const givenUp = ++waiting.looks > 1 && silent && this.#spec.polls !== true
    if (!givenUp && now - waiting.sentMs < this.#attemptMs()) return
    const message = `host ${waiting.target} gave no answer in time`
    this.#waiting = undefined
    this.#onError(waiting.target, { ...NO_REPLY, code: 'OUTCOME_UNKNOWN', message }, false)
  }

  /** Many calls are checked together, which costs less than a timer for each. */
  #nextLook(now: number): number {
    const after = now + (this.#spec.polls === true ? this.#attemptMs() : LOOK_EVERY_MS)
    return Math.min(this.#until, Math.ceil(after / LOOKS_APART_MS) * LOOKS_APART_MS)
  }

  #attemptMs(): number {
    if (this.#spec.isLong === true) return LONG_ATTEMPT_MAX_MS
    const minMs = this.#spec.route.isSlow === true ? SLOW_ATTEMPT_MIN_MS : ATTEMPT_MIN_MS
    return Math.max(minMs, Math.min(this.#timeoutMs / 4, ATTEMPT_MAX_MS))
  }

  #timeOut(): void {
    const error = this.#last === undefined ? undefined : errorOf(this.#last)
    const closed = this.#context.isClosed()
    const within = closed ? 'before the store was closed' : `within ${this.#timeoutMs} ms`
    if (this.#unknown()) {
      const message = `${this.#spec.what} had no answer ${within}; it may have been done`
      this.#end(new QuorateError('OUTCOME_UNKNOWN', message, { cause: error }))
    } else {
      const { shard, members } = this.#spec.route
      const where = `; shard ${shard} is on ${members.join(', ')}`
      const why = error === undefined ? where : `: ${error.message}`
      const message = `${this.#spec.what} was not done ${within}${why}`
      this.#end(new QuorateError(closed ? 'CLOSED' : 'TIMEOUT', message, { cause: error }))
    }
  }

  #onAbort(): void {
    const signal = this.#signal as AbortSignal
    if (!this.#unknown()) return this.#end(abortError(signal, this.#spec.what))
    const message = `${this.#spec.what} was aborted; it may have been done`
    this.#end(new QuorateError('OUTCOME_UNKNOWN', message, { cause: signal.reason }))
  }

  #unknown(): boolean {
    return this.#spec.write && (this.#mayHaveRun || this.#waiting !== undefined)
  }

  #end(error: QuorateError | KeysMovedError | undefined, value?: T): void {
    if (this.#attempts.hasEnded) return
    this.#attempts.hasEnded = true
    this.#timer?.cancel()
    this.#context.deadlines.remove(this)
    if (this.#signal && this.#abortListener) offAbort(this.#signal, this.#abortListener)
    this.#settle(error, value)
  }

  #try(): void {
    if (this.#attempts.hasEnded) return
    // The routes may show meanwhile that the keys are elsewhere.
    if (!this.#mayHaveRun && this.#spec.stays?.() === false) return this.#end(new KeysMovedError())
    const { clock, exchange, silence, deadlines } = this.#context
    const now = clock.now()
    const remaining = this.#until - now
    if (remaining <= 0) return this.#timeOut()
    const target = this.#target()
    if (target === undefined) {
      return this.#later({ ...NO_REPLY, message: `shard ${this.#spec.route.shard} has no replica` })
    }
    this.#attempts.isRetry = this.#attempt > 0
    this.#attempt++
    const waiting = { target, sentMs: now, looks: 0 }
    this.#waiting = waiting
    if (this.#spec.polls !== true) silence.asked(target, now)
    this.deadline = this.#nextLook(now)
    deadlines.add(this)
    const timeoutMs = Math.min(remaining, this.#attemptMs())
    const respond = (reply: Reply): void => {
      if (reply.ok || reply.mapVersion > 0) {
        silence.answered(target)
        this.#measure(clock.now() - now, reply.ok)
      }
      if (this.#attempts.hasEnded) return
      if (this.#waiting !== waiting) return this.#onLateReply(reply)
      this.#waiting = undefined
      this.#onReply(target, reply)
    }
    exchange.send(target, this.#spec.request(timeoutMs), respond, this.#attempts)
  }

  /** Records whether the route is slow. A quick refusal, or a quick read at any replica, says nothing about the leader. */
  #measure(tookMs: number, isDone: boolean): void {
    const { route, anyReplica } = this.#spec
    if (anyReplica) return
    if (tookMs > SLOW_MS) route.isSlow = true
    else if (isDone && route.isSlow === true) route.isSlow = false
  }

  /** Where every answer comes after its attempt, none is measured. One missing answer is more likely a failed leader. */
  #noteUnanswered(): void {
    const { route, anyReplica } = this.#spec
    if (!anyReplica && ++this.#unansweredCount > 1) route.isSlow = true
  }

  /** A late success of an abandoned attempt is valid; a late refusal is ignored. */
  #onLateReply(reply: Reply): void {
    if (!reply.ok) return
    try {
      const read = this.#spec.read(reply.body)
      if ('value' in read) this.#end(undefined, read.value)
    } catch {
      // Another attempt is pending, and will be answered or time out.
    }
  }

  #target(): NodeId | undefined {
    const { route, anyReplica } = this.#spec
    if (anyReplica && this.#attempt === 0) {
      const { clock, exchange, silence } = this.#context
      const now = clock.now()
      const answering = route.members.filter((host) => !silence.isSilent(host, now))
      const nearest = exchange.nearest(answering.length > 0 ? answering : route.members)
      if (nearest !== undefined) return nearest
    }
    if (!anyReplica && route.leader !== undefined) return route.leader
    return route.members[this.#cursor % Math.max(1, route.members.length)]
  }

  #onReply(target: NodeId, reply: Reply): void {
    this.#context.seenVersion(reply.mapVersion)
    if (!reply.ok) return this.#onError(target, reply.error, false)
    let read: { readonly value: T } | { readonly error: ReplyError }
    try {
      read = this.#spec.read(reply.body)
    } catch (cause) {
      // What a host of another make answers may be no answer at all; it may still have acted.
      const message = `host ${target} sent a malformed response`
      const code = this.#spec.write ? 'OUTCOME_UNKNOWN' : 'MALFORMED'
      return this.#end(new QuorateError(code, message, { cause }))
    }
    if ('error' in read) return this.#onError(target, read.error, true)
    if (!this.#spec.anyReplica) {
      this.#spec.route.leader = target
      this.#spec.route.failed = undefined
    }
    this.#end(undefined, read.value)
  }

  /** @param decided - the answer of the shard itself, valid for this request and its repetitions */
  #onError(target: NodeId, error: ReplyError, decided: boolean): void {
    const { route } = this.#spec
    this.#last = error
    switch (error.code) {
      case 'NOT_LEADER':
        route.leader = error.leader === target ? undefined : error.leader
        if (route.leader === undefined || this.#redirects >= REDIRECTS_MAX)
          return this.#later(error)
        this.#redirects++
        return this.#try()
      case 'CROSS_SHARD':
        return this.#relearn(target, error, true)
      case 'EPOCH_MISMATCH':
        if (this.#spec.stays !== undefined) return this.#relearn(target, error, false)
        if (error.epoch <= route.epoch) return this.#later(error)
        route.epoch = error.epoch
        this.#context.refresh()
        return this.#try()
      case 'OUTCOME_UNKNOWN':
        if (error.message.startsWith(EXCEEDS_FRAME)) return this.#end(errorOf(error))
        if (this.#spec.once === true) {
          this.#distrust(target)
          return this.#end(errorOf({ ...error, retryable: false }))
        }
        // With the same sequence number a repeated command is applied once in any case.
        this.#mayHaveRun = this.#spec.write
        this.#noteUnanswered()
        return this.#elsewhere(target, error)
      case 'UNAVAILABLE':
      case 'CLOSED':
      case 'NO_QUORUM':
      case 'TIMEOUT':
      case 'ABORTED':
      // A replica has stopped permanently: another one can answer.
      case 'STORAGE_FAILED':
      case 'STORAGE_CORRUPT':
      case 'STATE_MACHINE_FAILED':
        return this.#elsewhere(target, error)
      case 'SESSION_EXPIRED':
        return this.#onExpired(error)
      case 'CONFLICT':
        return decided && error.retryable ? this.#onFull(error) : this.#refused(error, decided)
      default:
        return this.#refused(error, decided)
    }
  }

  /**
   * The session holds too many answers. That ends with the next ones that arrive, unless an earlier call never gets
   * its own: the shard keeps all later ones for as long.
   */
  #onFull(error: ReplyError): void {
    // The shard has no answer to it, and makes room only when the floor passes it: no attempt ever runs in this session.
    if (this.#spec.wasOldest?.() === true) this.#mayHaveRun = false
    const isStuck = ++this.#fullCount > FULL_MAX
    if (isStuck && !this.#mayHaveRun && this.#spec.renew !== undefined) this.#onExpired(error)
    else this.#later(error)
  }

  #refused(error: ReplyError, decided: boolean): void {
    if (error.retryable) return this.#later(error)
    this.#end(decided ? errorOf(error) : this.#refusal(error))
  }

  /** A refusal is valid for one attempt only: earlier ones may have run. */
  #refusal(error: ReplyError): QuorateError {
    const refused = errorOf(error)
    if (!this.#mayHaveRun) return refused
    const message = `${this.#spec.what} was refused on a retry (${refused.message}); it may have been done`
    return new QuorateError('OUTCOME_UNKNOWN', message, { cause: refused })
  }

  /** The shard's range has changed: asks the host that reported it, which must have a newer map. */
  #relearn(target: NodeId, error: ReplyError, refused: boolean): void {
    const { route } = this.#spec
    const { epoch } = route
    this.#context.relearn(target, () => {
      if (this.#attempts.hasEnded) return
      const stays = this.#spec.stays?.() ?? true
      // An earlier attempt may have run there, and only that shard can tell.
      if (!stays && (refused || !this.#mayHaveRun)) return this.#end(new KeysMovedError())
      if (refused || route.epoch <= epoch) this.#later(error)
      else this.#try()
    })
  }

  #onExpired(error: ReplyError): void {
    // Once an attempt may have run, a new session would let it run a second time.
    if (this.#mayHaveRun || this.#spec.renew === undefined) {
      const message = `${error.message}, so it is unknown whether ${this.#spec.what} was done`
      return this.#end(errorOf({ ...error, message }))
    }
    // If the new session is refused as well, the next attempt waits.
    const again = this.#renewed ? (): void => this.#later(error) : (): void => this.#try()
    this.#renewed = true
    this.#spec.renew(again, (refusal) => this.#end(refusal))
  }

  #elsewhere(target: NodeId, error: ReplyError): void {
    this.#distrust(target)
    this.#later(error)
  }

  #distrust(target: NodeId): void {
    const { route } = this.#spec
    if (route.leader === target) {
      route.leader = undefined
      // The map may still name the failed leader; tries the members one by one instead.
      route.failed = target
    }
    this.#context.refresh()
  }

  #later(error: ReplyError): void {
    this.#last = error
    this.#redirects = 0
    this.#cursor++
    // Every member is tried once before the wait grows.
    const exponent = Math.max(0, this.#delays++ - this.#spec.route.members.length)
    const delay = Math.min(DELAY_MAX_MS, DELAY_MIN_MS * 2 ** Math.min(exponent, 10))
    const jittered = delay * (0.5 + this.#context.random.fraction() / 2)
    this.#timer = this.#context.clock.setTimer(jittered, () => this.#try())
  }
}

const NO_REPLY: ReplyError = {
  code: 'UNAVAILABLE',
  message: '',
  leader: undefined,
  epoch: 0,
  retryable: true,
}
