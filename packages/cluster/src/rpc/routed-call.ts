// The retry loop of every store. It owns the deadline of a call, follows the leader, backs off, and never reports a
// failure for a command that may have been applied.
import { QuorateError, abortError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, Clock, NodeId, Random, Timer } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { replayNoticeIn, withPeerFaults, withReplayNotice } from '@quorate/runtime/internal'
import { errorOf } from '../protocol/reply.ts'
import type { Reply, ReplyError } from '../protocol/reply.ts'
import { KeysMovedError } from './call-spec.ts'
import type { Attempts, GroupRoute, Prepare, RequestExchange, RequestSpec } from './call-spec.ts'
import type { Deadlines, Expiring } from './deadlines.ts'
import type { RetryQueues } from './retry-queues.ts'
import { SILENT_AFTER_MS } from './silence.ts'
import type { Silence } from './silence.ts'

/** The default timeout of a call. */
export const DEFAULT_TIMEOUT_MS = 10_000
/** An attempt may take a quarter of the call's time, but not less or more than this. */
const ATTEMPT_MIN_MS = 1_000
const ATTEMPT_MAX_MS = 15_000
/** The longest attempt of a long call, which may have no timeout. */
const LONG_ATTEMPT_MAX_MS = 3_600_000
/** A response after this time marks a route as slow. */
const SLOW_MS = 250
/** The shortest attempt on a slow route: a request takes one round trip to the leader, and one or two there. */
const SLOW_ATTEMPT_MIN_MS = DEFAULT_TIMEOUT_MS / 4
/** The interval of checks whether the requested host still responds. */
const CHECK_EVERY_MS = 200
const CHECKS_APART_MS = 100
/** The silence after which other hosts get new reads, and are asked for the leader (twice as late on a slow route). */
const ASK_AFTER_MS = 500
const REDIRECTS_MAX = 3
/** A session that was full for this many attempts, which is about a second, is left for another one. */
const FULL_MAX = 10
const DELAY_MIN_MS = 4
const DELAY_MAX_MS = 250
/** The refusals of a group that nobody serves. */
const OUTAGES: ReadonlySet<string> = new Set(['NOT_LEADER', 'UNAVAILABLE', 'NO_QUORUM', 'CLOSED'])

/** An attempt that times out this close to the call's deadline has probably been cut short by it. */
const LAST_ATTEMPT_MS = 100

/** The last replay that each route has reported. A write that waits for its session makes no attempt of its own. */
const replays = new WeakMap<object, { readonly notice: string; readonly atMs: number }>()

/** What the calls of a client share. */
export interface RoutingContext<Request> {
  readonly clock: Clock
  /** Adds jitter, and spreads calls over replicas. */
  readonly random?: Random | undefined
  readonly exchange: RequestExchange<Request>
  readonly deadlines: Deadlines
  readonly silence: Silence
  readonly retries: RetryQueues
  /** Whether requests to a host may be waiting behind a large frame that is making progress. */
  readonly isTransferring?: ((host: NodeId) => boolean) | undefined
  /** Reports that routes seem to be outdated. */
  refresh?(): void
  /** Asks other hosts whether one of them has replaced a silent leader, and updates the route if so. */
  findLeader?(silent: NodeId, route: GroupRoute): void
  /** Fetches the map from a host, then calls back, also after a failure. */
  relearn(host: NodeId, done: () => void): void
  isClosed(): boolean
  /** Why the client has closed, unless that was an ordinary close. */
  failure?(): QuorateError | undefined
  /** Reports the map version of a response. */
  seenVersion?(version: number): void
}

/** A call in flight. */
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
  #waiting: { readonly target: NodeId; sentMs: number; checks: number } | undefined
  /** Whether the latest attempt began after half of the call's time. */
  #beganLate = false
  /** Whether an attempt of a write may have been applied; it makes no difference that a read was. */
  #mayHaveRun: boolean
  #renewed = false
  #isEnding = false
  /** How often its session was full. */
  #fullCount = 0
  /** How many attempts got no response. */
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
    this.#mayHaveRun = spec.mayHaveRun === true
    this.#signal = options.signal
    this.#timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    this.#until = (spec.nestedSinceMs ?? context.clock.now()) + this.#timeoutMs
    this.deadline = this.#until
    this.#attempts = { untilMs: this.#until, hasEnded: false, isRetry: false, unanswered: [] }
    // Without a known leader calls begin at a random replica, so that not all use the same one.
    this.#cursor = spec.route.leader === undefined ? (context.random?.below(64) ?? 0) : 0
  }

  /** Begins. What must happen before the first attempt goes into `prepare`. */
  start(prepare?: Prepare): void {
    if (this.#signal?.aborted === true) return this.#onAbort()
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
    const successor = waiting && this.#successorOf(waiting.target, now)
    if (now >= this.#until || this.#context.isClosed()) {
      // Calls with short deadlines would otherwise use a frozen leader again and again.
      if (silent) this.#distrust(waiting.target)
      return this.#timeOut()
    }
    // The time of an attempt counts from the end of its transfer, since a copy would only slow that down.
    if (waiting !== undefined && this.#context.isTransferring?.(waiting.target) === true)
      waiting.sentMs = now
    this.deadline = waiting === undefined ? this.#until : this.#nextCheck(now, waiting.sentMs)
    deadlines.add(this)
    if (waiting === undefined) return
    // After a pause of this process, responses may have arrived that it has not read yet.
    const hasRead = ++waiting.checks > 1
    const waitedMs = now - waiting.sentMs
    // A frame between hosts can be lost.
    const mayBeLost = silent && this.#spec.polls !== true && waitedMs >= SILENT_AFTER_MS
    const givenUp = hasRead && (successor !== undefined || mayBeLost)
    if (!givenUp && waitedMs < this.#attemptMs()) return
    const message = `host ${waiting.target} gave no answer in time`
    this.#waiting = undefined
    this.#onError(waiting.target, { ...NO_REPLY, code: 'OUTCOME_UNKNOWN', message }, false)
  }

  /** The leader that has replaced a silent host. Until one is known, it asks for one: a retry would only load a slow host. */
  #successorOf(target: NodeId, now: number): NodeId | undefined {
    const context = this.#context
    const { route, anyReplica, polls } = this.#spec
    if (context.findLeader === undefined || anyReplica || polls === true || context.isClosed())
      return undefined
    const afterMs = route.isSlow === true ? 2 * ASK_AFTER_MS : ASK_AFTER_MS
    if (!context.silence.isSilent(target, now, afterMs)) return undefined
    if (route.leader !== undefined && route.leader !== target) return route.leader
    context.findLeader(target, route)
    return undefined
  }

  /** Rounds up, so that many calls share a timer, and a host's own timeout usually arrives first. */
  #nextCheck(now: number, sentMs: number): number {
    const dueMs = sentMs + this.#attemptMs() + 1
    const after = this.#spec.polls === true ? dueMs : Math.min(dueMs, now + CHECK_EVERY_MS)
    return Math.min(this.#until, Math.ceil(after / CHECKS_APART_MS) * CHECKS_APART_MS)
  }

  #attemptMs(): number {
    if (this.#spec.attemptMs !== undefined) return this.#spec.attemptMs
    if (this.#spec.isLong === true) return LONG_ATTEMPT_MAX_MS
    const minMs = this.#spec.route.isSlow === true ? SLOW_ATTEMPT_MIN_MS : ATTEMPT_MIN_MS
    return Math.max(minMs, Math.min(this.#timeoutMs / 4, ATTEMPT_MAX_MS))
  }

  #timeOut(): void {
    if (this.#awaitsNested()) return
    this.#attempts.onTimeout?.()
    const failure = this.#context.failure?.()
    if (failure !== undefined && !this.#unknown()) return this.#end(failure)
    const error = failure ?? (this.#last ? errorOf(this.#last) : this.#context.exchange.refusal?.())
    const closed = this.#context.isClosed()
    const within = closed ? 'before the store was closed' : `within ${this.#timeoutMs} ms`
    if (this.#unknown()) {
      const message = `${this.#spec.what} had no answer ${within}; it may have been done`
      this.#end(new QuorateError('OUTCOME_UNKNOWN', this.#explained(message), { cause: error }))
    } else {
      const { shard, members } = this.#spec.route
      const where = members[0] === '' ? '' : `; shard ${shard} is on ${members.join(', ')}`
      const why = error === undefined ? where : `: ${error.message}`
      const message = this.#explained(`${this.#spec.what} was not done ${within}${why}`)
      this.#end(new QuorateError(closed ? 'CLOSED' : 'TIMEOUT', message, { cause: error }))
    }
  }

  /** Adds a replay of the shard, and on a host, why it cannot reach the shard's replicas. */
  #explained(message: string): string {
    const members = this.#spec.route.members.filter((id) => id !== '')
    const withReplay = withReplayNotice(message, this.#replayNotice)
    return withPeerFaults(this.#context.clock, withReplay, members)
  }

  #onAbort(): void {
    if (this.#awaitsNested()) return
    const signal = this.#signal as AbortSignal
    const { what } = this.#spec
    const own = this.#spec.abortError?.(signal, this.#last && errorOf(this.#last))
    if (!this.#unknown()) return this.#end(own ?? abortError(signal, what))
    const message = `${own?.message ?? `${what} was aborted`}; it may have been done`
    this.#end(new QuorateError('OUTCOME_UNKNOWN', message, { cause: own ?? signal.reason }))
  }

  /** Postpones the end of the call until its nested calls have reported their outcome. */
  #awaitsNested(): boolean {
    this.#isEnding = this.#spec.nestedSinceMs !== undefined && this.#waiting !== undefined
    return this.#isEnding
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
    if (!this.#mayHaveRun && !this.#stays()) return this.#end(new KeysMovedError())
    const { clock, exchange, silence, deadlines } = this.#context
    const now = clock.now()
    const remaining = this.#until - now
    if (remaining <= 0) return this.#timeOut()
    if (this.#delays === 0 && this.#isLoading(now)) {
      this.#delays++
      this.#timer = this.#context.retries.add(this.#spec.route, 0, () => this.#try())
      return
    }
    const target = this.#target()
    if (target === undefined) {
      return this.#retryLater({
        ...NO_REPLY,
        message: `shard ${this.#spec.route.shard} has no replica`,
      })
    }
    this.#attempts.isRetry = this.#attempt > 0
    this.#attempt++
    this.#beganLate = remaining < this.#timeoutMs / 2
    const waiting = { target, sentMs: now, checks: 0 }
    this.#waiting = waiting
    const reachesTarget = this.#spec.anyHost !== true || exchange.nearest([target]) === target
    if (reachesTarget && this.#spec.polls !== true) silence.asked(target, now)
    this.deadline = this.#nextCheck(now, now)
    deadlines.add(this)
    const timeoutMs = Math.min(remaining, this.#attemptMs())
    const respond = (reply: Reply): void => {
      if (reachesTarget && (reply.ok || reply.mapVersion > 0)) {
        silence.answered(target)
        this.#measure(clock.now() - now, reply.ok)
      }
      if (this.#attempts.hasEnded) return
      if (!reply.ok) this.#noteReplay(reply.error)
      if (this.#waiting !== waiting) return this.#onLateReply(reply)
      this.#waiting = undefined
      this.#onReply(target, reply)
    }
    exchange.send(target, this.#spec.request(timeoutMs), respond, this.#attempts)
  }

  /** Whether other calls already wait for a shard that is loading, so that a first attempt would only delay that. */
  #isLoading(now: number): boolean {
    const { route, anyReplica, anyHost } = this.#spec
    if (route.leader !== undefined || anyReplica || anyHost === true) return false
    const reportedMs = replays.get(route)?.atMs ?? -Infinity
    return now - reportedMs < 2 * DELAY_MAX_MS && this.#context.retries.isBlocked(route)
  }

  #stays(): boolean {
    const { route, needsKeys } = this.#spec
    if (route.isReplaced === true) return needsKeys !== true && route.members.length > 0
    return this.#spec.stays?.() ?? true
  }

  #noteReplay({ message }: ReplyError): void {
    const notice = replayNoticeIn(message)
    if (notice !== undefined)
      replays.set(this.#spec.route, { notice, atMs: this.#context.clock.now() })
  }

  /** Set if the shard has reported a replay since this call began. */
  get #replayNotice(): string | undefined {
    const replay = replays.get(this.#spec.route)
    return replay && replay.atMs >= this.#until - this.#timeoutMs ? replay.notice : undefined
  }

  /** Records whether the route is slow. A quick refusal, or a quick read at any replica, says nothing about the leader. */
  #measure(tookMs: number, isDone: boolean): void {
    const { route, anyReplica, anyHost } = this.#spec
    if (anyReplica || anyHost === true) return
    if (tookMs > SLOW_MS) route.isSlow = true
    else if (isDone && route.isSlow === true) route.isSlow = false
  }

  /** Marks the route as slow after two timeouts. A single timeout more likely means a failed leader. */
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
      // Another attempt is pending, and will get a response or time out.
    }
  }

  #target(): NodeId | undefined {
    const { route, anyReplica } = this.#spec
    if (anyReplica && this.#attempt === 0) {
      const { clock, exchange, silence } = this.#context
      const now = clock.now()
      const answering = route.members.filter((host) => !silence.isSilent(host, now, ASK_AFTER_MS))
      const nearest = exchange.nearest(answering.length > 0 ? answering : route.members)
      const first = nearest ?? answering[this.#cursor % Math.max(1, answering.length)]
      // A retry goes to the next member.
      if (first !== undefined) {
        this.#cursor = route.members.indexOf(first)
        return first
      }
    }
    if (!anyReplica && route.leader !== undefined) return route.leader
    return route.members[this.#cursor % Math.max(1, route.members.length)]
  }

  #onReply(target: NodeId, reply: Reply): void {
    this.#context.seenVersion?.(reply.mapVersion)
    if (!reply.ok) return this.#onError(target, reply.error, false)
    this.#context.retries.release(this.#spec.route)
    let read: { readonly value: T } | { readonly error: ReplyError }
    try {
      read = this.#spec.read(reply.body)
    } catch (cause) {
      // The host may have acted although its response is unreadable.
      const message = `host ${target} sent a malformed response`
      const code = this.#spec.write ? 'OUTCOME_UNKNOWN' : 'MALFORMED'
      return this.#end(new QuorateError(code, message, { cause }))
    }
    if ('error' in read) return this.#onError(target, read.error, true)
    if (!this.#spec.anyReplica && this.#spec.anyHost !== true) {
      this.#spec.route.leader = target
      this.#spec.route.failed = undefined
    }
    this.#end(undefined, read.value)
  }

  /** @param decided - the response of the shard itself, valid for this request and its retries */
  #onError(target: NodeId, error: ReplyError, decided: boolean): void {
    const { route } = this.#spec
    this.#remember(error)
    if (this.#spec.isFinal?.(error) === true) return this.#end(this.#refusal(error))
    if (this.#isEnding) return this.#signal?.aborted === true ? this.#onAbort() : this.#timeOut()
    // A restore may take hours, so the caller learns of it at once. Only a watch waits.
    if (error.reason === 'restoring' && this.#spec.polls !== true) {
      this.#distrust(target)
      return this.#end(this.#refusal(error))
    }
    switch (error.code) {
      case 'NOT_LEADER':
        route.leader = error.leader === target ? undefined : error.leader
        if (route.leader === undefined || this.#redirects >= REDIRECTS_MAX)
          return this.#retryLater(error)
        this.#redirects++
        return this.#try()
      case 'CROSS_SHARD':
        return this.#relearn(target, error, true)
      case 'EPOCH_MISMATCH':
        if (this.#spec.stays !== undefined) return this.#relearn(target, error, false)
        if (error.epoch <= route.epoch) return this.#retryLater(error)
        route.epoch = error.epoch
        this.#context.refresh?.()
        return this.#try()
      case 'OUTCOME_UNKNOWN':
        if (error.reason === 'exceeds-frame') return this.#end(errorOf(error))
        this.#distrust(target)
        route.leader ??= error.leader
        if (this.#spec.once === true) return this.#end(errorOf({ ...error, retryable: false }))
        // With the same sequence number a retried command is applied once in any case.
        this.#mayHaveRun = this.#spec.write
        this.#noteUnanswered()
        return this.#retryLater(error)
      case 'UNAVAILABLE':
      case 'CLOSED':
      case 'NO_QUORUM':
      case 'TIMEOUT':
      case 'ABORTED':
      // A replica has stopped permanently: another one can respond.
      case 'STORAGE_FAILED':
      case 'STORAGE_CORRUPT':
      case 'STATE_MACHINE_FAILED':
        return this.#retryElsewhere(target, error)
      case 'SESSION_EXPIRED':
        return this.#onSessionExpired(error)
      case 'CONFLICT':
        return decided && error.retryable
          ? this.#onSessionFull(error)
          : this.#refused(error, decided)
      default:
        return this.#refused(error, decided)
    }
  }

  /**
   * The session holds too many responses. The shard frees them once they are acknowledged, which an earlier call
   * without a response prevents.
   */
  #onSessionFull(error: ReplyError): void {
    // The shard has no response to it, and frees space only when the floor passes it: no attempt ever runs in this session.
    if (this.#spec.wasOldest?.() === true) this.#mayHaveRun = false
    const isStuck = ++this.#fullCount > FULL_MAX
    if (isStuck && !this.#mayHaveRun && this.#spec.renew !== undefined)
      this.#onSessionExpired(error)
    else this.#retryLater(error)
  }

  #refused(error: ReplyError, decided: boolean): void {
    if (error.retryable) return this.#retryLater(error)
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
      const stays = this.#stays()
      // An earlier attempt may have run there, and only that shard can tell.
      if (!stays && (refused || !this.#mayHaveRun)) return this.#end(new KeysMovedError())
      if (refused || route.epoch <= epoch) this.#retryLater(error)
      else this.#try()
    })
  }

  #onSessionExpired(error: ReplyError): void {
    // Once an attempt may have run, a new session would let it run a second time.
    if (this.#mayHaveRun || this.#spec.renew === undefined) {
      const message = `${error.message}, so it is unknown whether ${this.#spec.what} was done`
      return this.#end(errorOf({ ...error, message }))
    }
    // If the new session is refused as well, the next attempt waits.
    const again = this.#renewed ? (): void => this.#retryLater(error) : (): void => this.#try()
    this.#renewed = true
    this.#spec.renew(again, (refusal) => this.#end(refusal))
  }

  #retryElsewhere(target: NodeId, error: ReplyError): void {
    this.#distrust(target)
    this.#retryLater(error)
  }

  #distrust(target: NodeId): void {
    const { route } = this.#spec
    if (route.leader === target) {
      route.leader = undefined
      // The map may still name the failed leader; tries the members one by one instead.
      route.failed = target
    }
    this.#context.refresh?.()
  }

  /** The last attempt has little time, and often fails for that alone. An earlier error then explains the call's timeout better. */
  #remember(error: ReplyError): void {
    const isCutShort =
      this.#beganLate &&
      (error.code === 'TIMEOUT' || error.code === 'OUTCOME_UNKNOWN') &&
      this.#until - this.#context.clock.now() < LAST_ATTEMPT_MS
    if (!isCutShort || this.#last?.code !== 'UNAVAILABLE') this.#last = error
  }

  #retryLater(error: ReplyError): void {
    this.#remember(error)
    this.#redirects = 0
    this.#cursor++
    // Every member is tried once before the wait grows.
    const exponent = Math.max(0, this.#delays++ - this.#spec.route.members.length)
    const { clock, random, retries } = this.#context
    const maxMs = this.#spec.backoffMaxMs ?? DELAY_MAX_MS
    const delayMs = backoffMs(exponent, DELAY_MIN_MS, maxMs, random)
    this.#timer = OUTAGES.has(error.code)
      ? retries.add(this.#spec.route, delayMs, () => this.#try())
      : clock.setTimer(delayMs, () => this.#try())
  }
}

const NO_REPLY: ReplyError = {
  code: 'UNAVAILABLE',
  message: '',
  leader: undefined,
  epoch: 0,
  retryable: true,
}
