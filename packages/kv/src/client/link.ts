// A permanent connection to one host: it dials, runs the handshake, matches answers with requests,
// and dials again after a loss. Requests that were pending then may have been applied.
import { deadlines } from '@quorate/cluster/internal'
import type { Attempts, Deadlines, Expiring } from '@quorate/cluster/internal'
import { CallTable, QuorateError, decodeUtf8, equalBytes, isQuorateError } from '@quorate/core'
import type { ClientDialer, Clock, Connection, NodeId, Random, Timer } from '@quorate/core'
import { encodeAdmin } from '../protocol/admin.ts'
import { errorOf, errorReply, isIdlePoll } from '../protocol/wire.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import { CLUSTER_RECORD, FrameWriter, eachRecord, readReplyRecord, readWelcome } from './frames.ts'
import type { Welcome } from './frames.ts'

const FRAME_TARGET_BYTES = 262_144
/** Most bytes of a record besides its payload and target. */
const RECORD_OVERHEAD_BYTES = 64
const HANDSHAKE_TIMEOUT_MS = 5_000
/** The least silence after which a connection is replaced. */
const DEAD_AFTER_MS = 90_000
/** While a host holds idle polls, the connection is checked at this interval. */
const KEEPALIVE_MS = 15_000
/** Any response will do, also an error. */
const KEEPALIVE: KvRequest = {
  kind: 'admin',
  timeoutMs: 2_000,
  payload: encodeAdmin({ op: 'where' }),
}
const REDIAL_MIN_MS = 50
const REDIAL_MAX_MS = 2_000

/** What does not become right by trying again. */
const FINAL: readonly string[] = [
  'CLUSTER_MISMATCH',
  'INVALID_ARGUMENT',
  'INVALID_OPTIONS',
  'NOT_SUPPORTED',
  'UNAUTHORIZED',
  'WIRE_VERSION_MISMATCH',
]

/** What a link is made of. */
export interface LinkContext {
  readonly address: string
  /** The name of the store. */
  readonly store: string
  readonly dialer: ClientDialer
  readonly clock: Clock
  /** Jitter. */
  readonly random: Random
  /** The handshake is done; it throws where the host is not the right one. */
  onOpen(link: Link, welcome: Welcome): void
  /** Whether an open link may stay open after its host has identified its cluster. */
  staysOpen?(link: Link): boolean
  /** The host refused; trying again does not help. */
  onRefused(error: QuorateError): void
  /** The connection failed; the next attempt follows after a while. */
  onFailed(error: unknown): void
  /** Asked before each repeated attempt. Without one, the link waits for the next `dial` or `send`. */
  shouldRedial(link: Link): boolean
}

interface Pending extends Expiring {
  readonly id: number
  readonly request: KvRequest
  readonly target: string
  readonly attempts: Attempts | undefined
  deadline: number
  respond: (reply: KvReply) => void
}

type CallEnd = Pick<Attempts, 'untilMs' | 'hasEnded'>

/** A time in which nothing has arrived. */
interface Lull {
  /** When the first attempt ran out of time, on the monotonic clock. */
  readonly sinceMs: number
  /** The calls that had a request pending then. While one of them waits, its large frame may be on a slow line. */
  readonly calls: CallEnd[]
}

/** A connection to one host. */
export class Link {
  readonly address: string
  /** The connected host, once it is known. */
  host: NodeId | undefined
  /** Identifies the cluster of the connected host; empty while unknown. */
  clusterIds: readonly string[] = []
  readonly #context: LinkContext
  readonly #out = new FrameWriter()
  readonly #pending = new CallTable<Pending>()
  readonly #deadlines: Deadlines
  readonly #abort = new AbortController()
  /** Requests for the time after the handshake. */
  #waiting: (() => void)[] = []
  #connection: Connection | undefined
  #open = false
  #lull: Lull | undefined
  #dialing: Promise<void> | undefined
  #redial: Timer | undefined
  #handshake: Timer | undefined
  #keepalive: Timer | undefined
  #failures = 0
  /** Why the host does not accept this client, until it does. */
  #refusal: QuorateError | undefined
  #lastId = 0
  #closed = false
  #flushing = false
  /** Requests that are not sent yet. */
  #unsent: number[] = []
  /** Requests that wait for room in the connection, oldest first. */
  readonly #backlog = new Set<Pending>()
  /** Most bytes of requests that share a frame, which is only certain to hold a command. */
  #batchBytesMax = 0

  constructor(context: LinkContext) {
    this.#context = context
    this.address = context.address
    this.#deadlines = deadlines(context.clock)
  }

  /** Whether requests can leave at once. */
  get open(): boolean {
    return this.#open
  }

  /** Whether nothing has arrived since an attempt ran out of time: the connection to a frozen host stays open. */
  get isSilent(): boolean {
    return this.#lull !== undefined
  }

  /** Why the last attempt to connect failed, if it was for the credentials or for a new cluster's partitioner. */
  get refusal(): QuorateError | undefined {
    return this.#refusal
  }

  /** Connects unless it is connected, connecting or waiting to. */
  dial(): void {
    if (this.#closed || this.#open || this.#dialing !== undefined || this.#redial !== undefined)
      return
    this.#dialing = this.#connect().finally(() => {
      this.#dialing = undefined
    })
  }

  /**
   * Sends a request, `target` being another host to pass it on to, and calls `respond` once.
   *
   * @param attempts - until the deadline of their call, a success after the request's timeout causes a second call. If
   * this connection still owes the answer to the same request, nothing is sent and `respond` gets that answer instead.
   */
  send(
    request: KvRequest,
    target: string,
    respond: (reply: KvReply) => void,
    attempts?: Attempts,
  ): void {
    if (this.#open) return this.#write(request, target, respond, attempts)
    this.dial()
    if (this.#dialing === undefined) return respond(this.#silent())
    // What waits here ends with the dialling, which has a time of its own.
    this.#waiting.push(() => {
      if (this.#open) this.#write(request, target, respond, attempts)
      else respond(this.#silent())
    })
  }

  /** Fails the requests that wait for the handshake, so that their calls encode them again. */
  failWaiting(): void {
    if (!this.#open) for (const wish of this.#waiting.splice(0)) wish()
  }

  /** The reply to what cannot be sent. */
  #silent(): KvReply {
    if (this.#refusal !== undefined) return errorReply(0, this.#refusal)
    return unavailable(`${this.address} does not answer`)
  }

  /** Ends the connection for good. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.#redial?.cancel()
    this.#flush()
    this.#abort.abort(new QuorateError('CLOSED', 'the client is closed'))
    this.#connection?.close('the client is closed')
    this.#lost('the client is closed')
    await this.#dialing
  }

  async #connect(): Promise<void> {
    const { dialer } = this.#context
    this.clusterIds = []
    const handlers = {
      onFrame: (frame: Uint8Array) => this.#onFrame(connection.current, frame),
      onClose: (reason: string) => this.#onClose(connection.current, reason),
    }
    const connection: { current: Connection | undefined } = { current: undefined }
    try {
      const dialled = await dialer.dial(this.address, handlers, { signal: this.#abort.signal })
      if (this.#closed) return dialled.close('the client is closed')
      connection.current = dialled
      this.#connection = dialled
      await this.#shakeHands(dialled)
    } catch (error) {
      this.#failed(error)
    } finally {
      for (const wish of this.#waiting.splice(0)) wish()
    }
  }

  #welcomed: ((reply: KvReply) => void) | undefined

  async #shakeHands(connection: Connection): Promise<void> {
    const reply = await new Promise<KvReply>((resolve) => {
      this.#welcomed = resolve
      const late = unavailable(`${this.address} did not complete the handshake in time`)
      this.#handshake = this.#context.clock.setTimer(HANDSHAKE_TIMEOUT_MS, () => resolve(late))
      const frame = new FrameWriter()
      frame.hello(this.#context.store)
      if (connection.send(frame.take()) === 'dropped')
        resolve(unavailable('the connection is lost'))
    })
    this.#handshake?.cancel()
    this.#welcomed = undefined
    if (!reply.ok) throw errorOf(reply.error)
    // The end of the connection can follow the welcome in the same turn, and is not reported again.
    if (this.#connection !== connection) {
      throw new QuorateError('UNAVAILABLE', `${this.address} closed the connection`)
    }
    const welcome = readWelcome(reply.body)
    this.#context.onOpen(this, welcome)
    this.host = welcome.host
    this.#batchBytesMax = welcome.commandBytesMax
    this.#open = true
    this.#failures = 0
    this.#refusal = undefined
  }

  #failed(error: unknown): void {
    this.#connection?.close('the handshake failed')
    this.#connection = undefined
    if (this.#closed) return
    const isRefusal =
      isQuorateError(error) &&
      (error.code === 'UNAUTHORIZED' || error.details['isReplaced'] === true)
    this.#refusal = isRefusal ? error : undefined
    if (isQuorateError(error) && FINAL.includes(error.code)) this.#context.onRefused(error)
    else this.#context.onFailed(error)
    this.#redialLater()
  }

  #redialLater(): void {
    if (this.#closed || this.#redial !== undefined) return
    const delay = Math.min(REDIAL_MAX_MS, REDIAL_MIN_MS * 2 ** Math.min(this.#failures++, 10))
    const jittered = delay * (0.5 + this.#context.random.fraction() / 2)
    this.#redial = this.#context.clock.setTimer(jittered, () => {
      this.#redial = undefined
      if (this.#waiting.length > 0 || this.#context.shouldRedial(this)) this.dial()
      // No attempt would show that a refusal has ended.
      else this.#refusal = undefined
    })
  }

  #write(
    request: KvRequest,
    target: string,
    respond: (reply: KvReply) => void,
    attempts: Attempts | undefined,
  ): void {
    const deadline = this.#context.clock.now() + request.timeoutMs
    const earlier = attempts && this.#owed(attempts, request, target)
    // A connection loses nothing: a repetition and its answer would only delay later calls.
    if (earlier !== undefined) {
      earlier.deadline = deadline
      earlier.respond = respond
      return this.#deadlines.add(earlier)
    }
    const pending: Pending = {
      id: ++this.#lastId,
      request,
      target,
      attempts,
      place: undefined,
      deadline,
      respond,
      expire: () => this.#expire(pending),
    }
    if (isIdlePoll(request)) this.#keepAlive()
    attempts?.unanswered.push(pending)
    this.#pending.add(pending)
    this.#deadlines.add(pending)
    if (this.#backlog.size > 0 || !this.#makeRoom(pending)) this.#backlog.add(pending)
    else this.#append(pending, request)
  }

  /** Fails the idle polls if their host stops responding, so that their watches continue elsewhere. */
  #keepAlive(): void {
    this.#keepalive ??= this.#context.clock.setTimer(KEEPALIVE_MS, () => {
      this.#keepalive = undefined
      const polls = [...this.#pending.matching(({ request }) => isIdlePoll(request))]
      if (polls.length === 0) return
      this.#keepAlive()
      this.send(KEEPALIVE, '', (reply) => {
        if (!reply.ok && this.isSilent) for (const { id } of polls) this.#settle(id, reply)
      })
    })
  }

  /** The request of a call that is pending on this connection, for the same host. */
  #owed({ unanswered }: Attempts, request: KvRequest, target: string): Pending | undefined {
    for (const sent of unanswered) {
      const pending = this.#pending.get(sent.id)
      if (pending === undefined || isOtherCommand(pending.request, request)) continue
      if (pending === sent && pending.target === target) return pending
    }
    return undefined
  }

  /** Ends the attempt that waits for a request, which stays pending until the deadline of its call. */
  #expire(pending: Pending): void {
    const { id, attempts, respond } = pending
    const now = this.#context.clock.now()
    this.#lull ??= { sinceMs: now, calls: this.#pendingCalls() }
    // A browser cannot check a connection, and a dead one can stay open for a quarter of an hour.
    if (isDead(this.#lull, now)) return this.#end('it has stopped answering')
    if (this.#backlog.has(pending)) return this.#settle(id, this.#full())
    const late = unknown(`${this.address} gave no answer in time`)
    if (attempts === undefined || attempts.untilMs <= pending.deadline)
      return this.#settle(id, late)
    pending.deadline = attempts.untilMs
    pending.respond = (reply) => {
      if (reply.ok) respond(reply)
    }
    this.#deadlines.add(pending)
    respond(late)
  }

  #pendingCalls(): CallEnd[] {
    // A request for the map belongs to no call, and has no end.
    const ofCalls = this.#pending.matching(({ request }) => request.kind !== 'map')
    return Array.from(ofCalls, ({ attempts, deadline }) => attempts ?? { untilMs: deadline })
  }

  /** Whether a request can join the next frame; if not, the connection calls back. */
  #makeRoom({ request, target }: Pending): boolean {
    const own = 'payload' in request ? request.payload : 'prefix' in request ? request.prefix : ''
    const bytes = own.length + 3 * target.length + RECORD_OVERHEAD_BYTES
    if (this.#out.length + bytes > this.#batchBytesMax) this.#flush()
    if (this.#connection?.mustWait?.(this.#out.length + bytes, this.#onRoom) !== true) return true
    this.#flush()
    return false
  }

  readonly #onRoom = (): void => {
    for (const pending of this.#backlog) {
      if (!this.#makeRoom(pending)) return
      this.#backlog.delete(pending)
      const timeoutMs = pending.deadline - this.#context.clock.now()
      try {
        this.#append(pending, { ...pending.request, timeoutMs })
      } catch (error) {
        // No caller is on the stack to get it.
        const message = `the request cannot be encoded: ${String(error)}`
        this.#settle(pending.id, errorReply(0, new QuorateError('INVALID_ARGUMENT', message)))
      }
    }
  }

  #append({ id, target }: Pending, request: KvRequest): void {
    this.#out.request(id, target, request)
    this.#unsent.push(id)
    if (this.#out.length >= FRAME_TARGET_BYTES) return this.#flush()
    if (this.#flushing) return
    this.#flushing = true
    // The batcher has waited for the end of the turn already.
    queueMicrotask(() => this.#flush())
  }

  #flush(): void {
    this.#flushing = false
    if (this.#out.length === 0) return
    const frame = this.#out.take()
    const sent = this.#unsent
    this.#unsent = []
    if (this.#connection?.send(frame) === 'queued') return
    for (const id of sent) this.#settle(id, this.#full())
  }

  #full(): KvReply {
    return unavailable(`the connection to ${this.address} is full`)
  }

  #settle(id: number, reply: KvReply): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    this.#pending.remove(pending)
    this.#deadlines.remove(pending)
    this.#backlog.delete(pending)
    const unanswered = pending.attempts?.unanswered
    unanswered?.splice(unanswered.indexOf(pending), 1)
    pending.respond(reply)
  }

  #onFrame(connection: Connection | undefined, frame: Uint8Array): void {
    if (connection !== this.#connection && connection !== undefined) return
    this.#lull = undefined
    try {
      eachRecord(frame, (record) => {
        const { id, reply } = readReplyRecord(record)
        if (id === 0) this.#welcomed?.(reply)
        else if (id === CLUSTER_RECORD && reply.ok) this.#onCluster(reply.body)
        else this.#settle(id, reply)
      })
    } catch {
      this.#end('a malformed frame')
    }
  }

  #onCluster(body: Uint8Array): void {
    this.clusterIds = decodeUtf8(body).split(' ')
    if (this.#open && this.#context.staysOpen?.(this) === false)
      this.#end('the cluster was replaced')
  }

  #end(reason: string): void {
    this.#connection?.close(reason)
    this.#onClose(this.#connection, reason)
  }

  #onClose(connection: Connection | undefined, reason: string): void {
    if (connection !== this.#connection) return
    this.#connection = undefined
    this.#welcomed?.(unavailable(`${this.address} closed the connection: ${reason}`))
    const wasOpen = this.#open
    this.#lost(reason)
    if (wasOpen) this.#redialLater()
  }

  #lost(reason: string): void {
    this.#open = false
    this.#keepalive?.cancel()
    this.#keepalive = undefined
    this.#out.take()
    const unsent = new Set(this.#unsent)
    for (const { id } of this.#backlog) unsent.add(id)
    this.#unsent = []
    for (const { id } of this.#pending.matching()) {
      const why = `the connection to ${this.address} was lost: ${reason}`
      this.#settle(id, unsent.has(id) ? unavailable(why) : unknown(why))
    }
  }
}

/** Whether a lull is too long. It drops the calls that have ended: thousands of attempts can ask at once. */
function isDead({ sinceMs, calls }: Lull, now: number): boolean {
  if (now - sinceMs < DEAD_AFTER_MS) return false
  calls.length =
    calls.findLastIndex(({ untilMs, hasEnded }) => hasEnded !== true && untilMs > now) + 1
  return calls.length === 0
}

/** The attempts of a command can differ in session, floor and epoch. A refusal of one says nothing about another. */
function isOtherCommand(a: KvRequest, b: KvRequest): boolean {
  return a.kind === 'command' && b.kind === 'command' && !equalBytes(a.payload, b.payload)
}

function unavailable(message: string): KvReply {
  return errorReply(0, new QuorateError('UNAVAILABLE', message))
}

function unknown(message: string): KvReply {
  return errorReply(0, new QuorateError('OUTCOME_UNKNOWN', message))
}
