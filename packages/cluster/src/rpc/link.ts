// Keeps a client connected to one address. It redials a lost connection, and also a suspect one: silence does not tell a
// dead connection from a slow one, so the link dials a second connection and uses the one that responds first (ADR 98).
import { QuorateError, isQuorateError } from '@quorate/core'
import type { ClientDialer, Clock, Connection, NodeId, Random, Timer } from '@quorate/core'
import { backoffMs, shownAddress } from '@quorate/core/internal'
import type { Lineage } from '../protocol/lineage.ts'
import { errorReply } from '../protocol/reply.ts'
import type { Attempts } from './call-spec.ts'
import { Channel, unavailable } from './channel.ts'
import type { Respond } from './channel.ts'
import type { Codec, HostWelcome, TimedRequest } from './codec.ts'
import { hedgedDial } from './hedged-dial.ts'
import type { Probed } from './host-probes.ts'

const REDIAL_MIN_MS = 50
const REDIAL_MAX_MS = 2_000

interface LinkContext<Request, Welcome> {
  readonly address: string
  readonly codec: Codec<Request, Welcome>
  readonly dialer: ClientDialer
  readonly clock: Clock
  readonly random: Random
  /** Throws to reject the host. */
  onWelcome(welcome: Welcome, lineage: Lineage): void
  /** Gets what the host sends unasked. */
  onMessage?(message: Uint8Array): void
  /** Whether the link may stay open after its host has identified its cluster. */
  staysOpen(lineage: Lineage): boolean
  /** `isLive` may have changed. */
  onChange(): void
  /** A request was sent that another host could take. */
  onMovable(): void
  onFailed(error: unknown): void
  /** If not, the link waits for the next `dial` or `send`. */
  shouldRedial(): boolean
}

export class Link<Request extends TimedRequest, Welcome extends HostWelcome> {
  readonly address: string
  host: NodeId | undefined
  /** Why the last dial failed, if it was for the credentials or because the cluster was replaced. */
  refusal: QuorateError | undefined
  readonly #context: LinkContext<Request, Welcome>
  readonly #closing = new AbortController()
  /** Requests that wait for the handshake. */
  readonly #waiting: (() => void)[] = []
  /** The current channel, one in its handshake, and retired ones. */
  readonly #channels = new Set<Channel<Request, Welcome>>()
  /** The channel that gets new requests. */
  #current: Channel<Request, Welcome> | undefined
  #dialing: Promise<void> | undefined
  #redialTimer: Timer | undefined
  #failures = 0
  /** The deadline of the latest call that was sent here. */
  #callUntilMs = -Infinity

  constructor(context: LinkContext<Request, Welcome>) {
    this.#context = context
    this.address = context.address
  }

  get open(): boolean {
    return this.#current?.open === true
  }

  /** Whether the connection is open and not suspect. */
  get isLive(): boolean {
    return this.open && this.#current?.isSuspect === false
  }

  /** Whether the connection is open, unless it is suspect and a second dial has failed too. */
  get isReachable(): boolean {
    return this.open && (this.#failures === 0 || this.isLive)
  }

  /** Whether nothing has arrived since a response was due. The connection to a frozen host stays open. */
  get isSilent(): boolean {
    return this.#current?.isSilent === true
  }

  /** Whether a request for this host should take this link, although another host could forward it. */
  get isResponsive(): boolean {
    return this.isLive && !this.isSilent
  }

  /** Whether a large frame is being sent or received, and is making progress. */
  get isTransferring(): boolean {
    return this.#current?.isTransferring === true
  }

  /**
   * Whether an attempt should go through another host. A call may retry before its request is overdue, and so before
   * the link counts as silent.
   */
  isStalledFor(attempts: Attempts | undefined): boolean {
    if (!this.open || this.isTransferring) return false
    return (
      !this.isResponsive || (attempts !== undefined && this.#current?.hasIgnored(attempts) === true)
    )
  }

  /** The connection that gets new requests. */
  get current(): Probed | undefined {
    return this.#current
  }

  /** Identifies the cluster of the connected host; empty while unknown. */
  get clusterIds(): readonly string[] {
    return this.#current?.lineage.ids ?? []
  }

  /** The quickest response on the latest connection. */
  measureRoundTripMs(): number | undefined {
    return this.#current?.measureRoundTripMs()
  }

  /** Connects unless it is live, connecting or backing off. */
  dial(): void {
    if (this.#closing.signal.aborted || this.isLive || this.#redialTimer !== undefined) return
    this.#dialing ??= this.#connect().finally(() => {
      this.#dialing = undefined
      this.releaseWaiting()
    })
  }

  /** As `RequestExchange.send`. The host forwards the request to `target`, unless that is empty. */
  send(request: Request, target: string, respond: Respond, attempts?: Attempts): void {
    if (this.open) {
      if (attempts && attempts.untilMs < Infinity) this.#callUntilMs = attempts.untilMs
      return this.#current?.send(request, target, respond, attempts)
    }
    const resume = (): void => {
      if (this.open && attempts?.hasEnded !== true)
        this.#current?.send(request, target, respond, attempts)
      else if (this.refusal !== undefined) respond(errorReply(0, this.refusal))
      else respond(unavailable(`${shownAddress(this.address)} does not answer`))
    }
    this.dial()
    if (this.#dialing === undefined) resume()
    else this.#waiting.push(resume)
  }

  /** Sends the requests that wait for the handshake, or fails them if the link is not open. */
  releaseWaiting(): void {
    for (const resume of this.#waiting.splice(0)) resume()
  }

  /** Lets the callers of pending requests retry on another link. */
  releasePending(): void {
    this.#current?.releasePending()
  }

  /** Ends the current connection. The link redials. */
  disconnect(reason: string): void {
    this.#current?.end(reason)
  }

  /** Ends all connections permanently. */
  async close(): Promise<void> {
    this.#redialTimer?.cancel()
    this.#current?.flush()
    this.#closing.abort(new QuorateError('CLOSED', 'the client is closed'))
    for (const channel of this.#channels) channel.end('the client is closed')
    await this.#dialing
  }

  async #connect(): Promise<void> {
    const { signal } = this.#closing
    const channel: Channel<Request, Welcome> = new Channel({
      ...this.#context,
      onChange: () => this.#onChange(channel),
    })
    this.#channels.add(channel)
    try {
      // Idle clients do not hurry, or the loss of a host would multiply the dials to the others.
      const isUrgent = this.#failures <= 1 && this.#context.clock.now() < this.#callUntilMs
      const connection = await hedgedDial(this.#context, channel, signal, isUrgent)
      if (signal.aborted) return connection.close('the client is closed')
      await channel.shakeHands(connection, (welcome) => this.#adopt(channel, connection, welcome))
    } catch (error) {
      channel.end('the handshake failed')
      if (signal.aborted || this.isLive) return
      const isRefusal =
        isQuorateError(error) &&
        (error.code === 'UNAUTHORIZED' || error.details['isReplaced'] === true)
      this.refusal = isRefusal ? error : undefined
      this.#context.onFailed(error)
      this.#redialLater()
    } finally {
      if (!channel.open) this.#channels.delete(channel)
    }
  }

  #adopt(channel: Channel<Request, Welcome>, connection: Connection, welcome: Welcome): void {
    if (this.isLive) return channel.end('the earlier connection has responded')
    this.#context.onWelcome(welcome, channel.lineage)
    const suspect = this.open ? this.#current : undefined
    this.host = welcome.host
    this.#current = channel
    channel.start(connection, welcome, suspect?.nextLimitMs)
    suspect?.retire()
    this.releaseWaiting()
    this.#onChange(channel)
  }

  #onChange(channel: Channel<Request, Welcome>): void {
    if (!channel.open) this.#channels.delete(channel)
    if (channel !== this.#current) return
    if (this.isLive) {
      this.#failures = 0
      this.refusal = undefined
    } else if (this.open) this.dial()
    else this.#redialLater()
    this.#context.onChange()
  }

  #redialLater(): void {
    if (this.#closing.signal.aborted || this.#redialTimer !== undefined) return
    const { clock, random } = this.#context
    const delayMs = backoffMs(this.#failures++, REDIAL_MIN_MS, REDIAL_MAX_MS, random)
    this.#redialTimer = clock.setTimer(delayMs, () => {
      this.#redialTimer = undefined
      if (this.open || this.#context.shouldRedial()) this.dial()
      // No dial would show that a refusal has ended.
      else this.refusal = undefined
    })
  }
}
