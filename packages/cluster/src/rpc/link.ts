// The connection to one address: dials, signs in, matches responses with requests, detects a silent host, and redials.
// It does not time out calls. Their requests stay pending until the response arrives or the call has ended.
import { CallTable, QuorateError, backoffMs, decodeUtf8, isQuorateError } from '@quorate/core'
import type { ClientDialer, Clock, Connection, NodeId, Random, Timer } from '@quorate/core'
import { errorOf, errorReply } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'
import type { Attempts } from './call-spec.ts'
import type { Codec, HostWelcome, TimedRequest } from './codec.ts'
import { CLUSTER_RECORD, MESSAGE_RECORD, WELCOME_RECORD } from './frames.ts'
import { SendQueue } from './send-queue.ts'
import type { Outgoing } from './send-queue.ts'

const HANDSHAKE_TIMEOUT_MS = 5_000
/** The interval of liveness checks while the link has pending requests. */
const CHECK_MS = 500
/** The time without a frame after which parked requests cause a ping. */
const PING_AFTER_MS = 15_000
/** A host that has sent a frame within this time is slow, not stalled. */
const STALLED_AFTER_MS = 2_000
/** The shortest silence after which a connection is replaced. */
const DEAD_AFTER_MS = 90_000
const REDIAL_MIN_MS = 50
const REDIAL_MAX_MS = 2_000

interface LinkContext<Request, Welcome> {
  readonly address: string
  readonly codec: Codec<Request, Welcome>
  readonly dialer: ClientDialer
  readonly clock: Clock
  readonly random: Random
  /** Throws to reject the host. */
  onWelcome(welcome: Welcome): void
  /** Gets what the host sends unasked. */
  onMessage?(message: Uint8Array): void
  /** Whether the link may stay open after its host has identified its cluster. */
  staysOpen(): boolean
  onFailed(error: unknown): void
  /** If not, the link waits for the next `dial` or `send`. */
  shouldRedial(): boolean
}

type Respond = (reply: Reply) => void

interface Pending<Request> extends Outgoing<Request> {
  respond: Respond
  isOverdue: boolean
  /** The timeout of a request outside a routed call. */
  timer: Timer | undefined
}

/** A period without frames since a response was due. */
interface Stall {
  readonly sinceMs: number
  /** The calls that were pending then. While one of them waits, its large frame may be on a slow link. */
  readonly calls: Pick<Attempts, 'untilMs' | 'hasEnded'>[]
}

export class Link<Request extends TimedRequest, Welcome extends HostWelcome> {
  readonly address: string
  host: NodeId | undefined
  /** Identifies the cluster of the connected host; empty while unknown. */
  clusterIds: readonly string[] = []
  /** Why the last dial failed, if it was for the credentials or for a new cluster's partitioner. */
  refusal: QuorateError | undefined
  readonly #context: LinkContext<Request, Welcome>
  readonly #pending = new CallTable<Pending<Request>>()
  readonly #closing = new AbortController()
  /** Requests that wait for the handshake. */
  readonly #waiting: (() => void)[] = []
  #connection: Connection | undefined
  /** Present from the handshake to the end of the connection. */
  #queue: SendQueue<Request> | undefined
  #onWelcome: Respond | undefined
  #dialing: Promise<void> | undefined
  #redialTimer: Timer | undefined
  #checkTimer: Timer | undefined
  #stall: Stall | undefined
  /** The time without a frame. Checks count it, so a pause of this process does not add to it. */
  #quietMs = 0
  #isPinging = false
  #failures = 0
  #lastId = 0

  constructor(context: LinkContext<Request, Welcome>) {
    this.#context = context
    this.address = context.address
  }

  get open(): boolean {
    return this.#queue !== undefined
  }

  /** Whether nothing has arrived since a response was due. The connection to a frozen host stays open. */
  get isSilent(): boolean {
    return this.#stall !== undefined
  }

  /** Connects unless it is connected, connecting or backing off. */
  dial(): void {
    if (this.#closing.signal.aborted || this.open || this.#redialTimer !== undefined) return
    this.#dialing ??= this.#connect().finally(() => {
      this.#dialing = undefined
      this.releaseWaiting()
    })
  }

  /** As `RequestExchange.send`. The host forwards the request to `target`, unless that is empty. */
  send(request: Request, target: string, respond: Respond, attempts?: Attempts): void {
    if (this.open) return this.#write(request, target, respond, attempts)
    const resume = (): void => {
      if (this.open && attempts?.hasEnded !== true) this.#write(request, target, respond, attempts)
      else if (this.refusal !== undefined) respond(errorReply(0, this.refusal))
      else respond(unavailable(`${this.address} does not answer`))
    }
    this.dial()
    if (this.#dialing === undefined) resume()
    else this.#waiting.push(resume)
  }

  /** Sends the requests that wait for the handshake, or fails them if the link is not open. */
  releaseWaiting(): void {
    for (const resume of this.#waiting.splice(0)) resume()
  }

  /** Ends the connection permanently. */
  async close(): Promise<void> {
    this.#redialTimer?.cancel()
    this.#queue?.flush()
    this.#closing.abort(new QuorateError('CLOSED', 'the client is closed'))
    this.#end('the client is closed')
    await this.#dialing
  }

  async #connect(): Promise<void> {
    const { signal } = this.#closing
    this.clusterIds = []
    let connection: Connection | undefined
    const handlers = {
      onFrame: (frame: Uint8Array) => this.#onFrame(connection, frame),
      onClose: (reason: string) => this.#onClose(connection, reason),
    }
    try {
      connection = await this.#context.dialer.dial(this.address, handlers, { signal })
      if (signal.aborted) return connection.close('the client is closed')
      this.#connection = connection
      await this.#shakeHands(connection)
    } catch (error) {
      this.#end('the handshake failed')
      if (signal.aborted) return
      const isRefusal =
        isQuorateError(error) &&
        (error.code === 'UNAUTHORIZED' || error.details['isReplaced'] === true)
      this.refusal = isRefusal ? error : undefined
      this.#context.onFailed(error)
      this.#redialLater()
    }
  }

  async #shakeHands(connection: Connection): Promise<void> {
    const { clock, codec } = this.#context
    const timer = clock.setTimer(HANDSHAKE_TIMEOUT_MS, () =>
      this.#onWelcome?.(unavailable(`${this.address} did not complete the handshake in time`)),
    )
    const reply = await new Promise<Reply>((resolve) => {
      this.#onWelcome = resolve
      if (connection.send(codec.hello()) === 'dropped')
        resolve(unavailable('the connection is lost'))
    })
    timer.cancel()
    this.#onWelcome = undefined
    if (!reply.ok) throw errorOf(reply.error)
    // The end of the connection can follow the welcome in the same turn, and is not reported again.
    if (this.#connection !== connection) {
      throw new QuorateError('UNAVAILABLE', `${this.address} closed the connection`)
    }
    const welcome = codec.readWelcome(reply.body, this.address)
    this.#context.onWelcome(welcome)
    this.host = welcome.host
    this.#failures = 0
    this.refusal = undefined
    this.#queue = new SendQueue({
      connection,
      clock,
      codec,
      batchBytesMax: welcome.commandBytesMax,
      onUnsent: (id, error) => this.#settle(id, error ? errorReply(0, error) : this.#full()),
    })
    this.releaseWaiting()
  }

  #redialLater(): void {
    if (this.#closing.signal.aborted || this.#redialTimer !== undefined) return
    const { clock, random } = this.#context
    const delayMs = backoffMs(this.#failures++, REDIAL_MIN_MS, REDIAL_MAX_MS, random)
    this.#redialTimer = clock.setTimer(delayMs, () => {
      this.#redialTimer = undefined
      if (this.#context.shouldRedial()) this.dial()
      // No dial would show that a refusal has ended.
      else this.refusal = undefined
    })
  }

  #write(request: Request, target: string, respond: Respond, attempts: Attempts | undefined): void {
    const now = this.#context.clock.now()
    const dueMs = now + request.timeoutMs
    const earlier = attempts && this.#findPending(attempts, request, target)
    // A connection loses nothing: a duplicate and its response would only delay later calls.
    if (earlier !== undefined) {
      const wasDue = earlier.dueMs <= now
      Object.assign(earlier, { dueMs, respond, isOverdue: false })
      this.#monitor(earlier, request)
      if (wasDue) this.#noteStall()
      return
    }
    const id = ++this.#lastId
    const pending = {
      id,
      request,
      target,
      attempts,
      dueMs,
      respond,
      isSent: false,
      isOverdue: false,
      timer: undefined,
    }
    attempts?.unanswered.push(pending)
    this.#pending.add(pending)
    this.#monitor(pending, request)
    this.#queue?.add(pending)
  }

  /** The same request of a call, if it is pending on this connection. */
  #findPending(
    { unanswered }: Attempts,
    request: Request,
    target: string,
  ): Pending<Request> | undefined {
    for (const sent of unanswered) {
      const pending = this.#pending.get(sent.id)
      if (pending === undefined || !this.#context.codec.isSame(pending.request, request)) continue
      if (pending === sent && pending.target === target) return pending
    }
    return undefined
  }

  #monitor(pending: Pending<Request>, { timeoutMs }: Request): void {
    this.#scheduleCheck()
    if (pending.attempts?.hasEnded !== undefined) return
    pending.timer?.cancel()
    pending.timer = this.#context.clock.setTimer(timeoutMs, () => {
      this.#onOverdue(pending)
      if (this.#pending.get(pending.id) === undefined) return
      const { respond } = pending
      pending.respond = (reply) => {
        if (reply.ok) respond(reply)
      }
      respond(this.#late())
    })
  }

  #scheduleCheck(): void {
    this.#checkTimer ??= this.#context.clock.setTimer(CHECK_MS, this.#check)
  }

  readonly #check = (): void => {
    const now = this.#context.clock.now()
    this.#checkTimer = undefined
    this.#quietMs += CHECK_MS
    for (const pending of this.#pending.matching(({ dueMs }) => dueMs <= now))
      this.#onOverdue(pending)
    if (!this.open || this.#pending.size === 0) return
    this.#scheduleCheck()
    if (this.#quietMs > PING_AFTER_MS) this.#ping()
  }

  /** Forgets a request that is still unsent, or whose call has ended. Otherwise a late response is still of use. */
  #onOverdue(pending: Pending<Request>): void {
    const { id, attempts, isOverdue } = pending
    pending.isOverdue = true
    if (!isOverdue) this.#noteStall()
    if (this.#queue?.withdraw(pending) === true) this.#settle(id, this.#full())
    else if (attempts === undefined || !isWaiting(attempts, this.#context.clock.now()))
      this.#settle(id, this.#late())
  }

  /** A browser cannot check a connection, and a dead one can stay open for a quarter of an hour. */
  #noteStall(): void {
    const { clock, codec } = this.#context
    this.#stall ??= {
      sinceMs: clock.now(),
      calls: Array.from(this.#pending.matching(), ({ attempts, dueMs }) =>
        attempts?.hasEnded === undefined ? { untilMs: dueMs } : attempts,
      ),
    }
    const isStalled = codec.closesOnTimeout === true && this.#quietMs > STALLED_AFTER_MS
    if (isStalled || isDead(this.#stall, clock.now())) this.#end('it has stopped answering')
  }

  /** Lets parked requests continue elsewhere if the host is frozen. */
  #ping(): void {
    const { ping, isParked } = this.#context.codec
    if (ping === undefined || this.#isPinging) return
    const parked = [...this.#pending.matching(({ request }) => isParked?.(request) === true)]
    if (parked.length === 0) return
    this.#isPinging = true
    this.send(ping, '', () => {
      this.#isPinging = false
      if (!this.open || this.#quietMs <= PING_AFTER_MS) return
      for (const { id } of parked) this.#settle(id, this.#late())
    })
  }

  #full(): Reply {
    return unavailable(`the connection to ${this.address} is full`)
  }

  #late(): Reply {
    return unknown(`${this.address} gave no answer in time`)
  }

  #settle(id: number, reply: Reply): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    this.#pending.remove(pending)
    pending.timer?.cancel()
    if (!pending.isSent) this.#queue?.withdraw(pending)
    const unanswered = pending.attempts?.unanswered
    unanswered?.splice(unanswered.indexOf(pending), 1)
    pending.respond(reply)
  }

  #onFrame(connection: Connection | undefined, frame: Uint8Array): void {
    if (connection !== this.#connection) return
    this.#stall = undefined
    this.#quietMs = 0
    try {
      this.#context.codec.read(frame, this.#onRecord)
    } catch {
      this.#end('a malformed frame')
    }
  }

  readonly #onRecord = (id: number, reply: Reply): void => {
    if (id === WELCOME_RECORD) this.#onWelcome?.(reply)
    else if (id <= this.#lastId || !reply.ok) this.#settle(id, reply)
    else if (id === MESSAGE_RECORD) this.#context.onMessage?.(reply.body)
    else if (id === CLUSTER_RECORD) {
      this.clusterIds = decodeUtf8(reply.body).split(' ')
      if (this.open && !this.#context.staysOpen()) this.#end('the cluster was replaced')
    }
  }

  #end(reason: string): void {
    this.#connection?.close(reason)
    this.#onClose(this.#connection, reason)
  }

  #onClose(connection: Connection | undefined, reason: string): void {
    if (connection !== this.#connection) return
    this.#connection = undefined
    this.#onWelcome?.(unavailable(`${this.address} closed the connection: ${reason}`))
    if (this.#queue === undefined) return
    this.#queue.clear()
    this.#checkTimer?.cancel()
    this.#queue = this.#checkTimer = undefined
    const why = `the connection to ${this.address} was lost: ${reason}`
    for (const { id, isSent } of this.#pending.matching())
      this.#settle(id, isSent ? unknown(why) : unavailable(why))
    this.#redialLater()
  }
}

function isWaiting({ untilMs, hasEnded }: Stall['calls'][number], now: number): boolean {
  return hasEnded !== true && untilMs > now
}

/** Whether a stall is too long. It drops the calls that have ended, since thousands of attempts can ask at once. */
function isDead({ sinceMs, calls }: Stall, now: number): boolean {
  if (now - sinceMs < DEAD_AFTER_MS) return false
  calls.length = calls.findLastIndex((call) => isWaiting(call, now)) + 1
  return calls.length === 0
}

function unavailable(message: string): Reply {
  return errorReply(0, new QuorateError('UNAVAILABLE', message))
}

function unknown(message: string): Reply {
  return errorReply(0, new QuorateError('OUTCOME_UNKNOWN', message))
}
