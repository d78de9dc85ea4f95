// The connections of a client: discovers hosts, stays within one cluster, and picks the connection for each request.
import { QuorateError, abortError, isQuorateError } from '@quorate/core'
import type {
  CallOptions,
  ClientDialer,
  Clock,
  ConnectionObserver,
  ErrorCode,
  Logger,
  NodeId,
  Random,
  Timer,
} from '@quorate/core'
import { captureContext, shownAddress, sleep } from '@quorate/core/internal'
import { NO_LINEAGE, clusterIdsOf, sharesId } from '../protocol/lineage.ts'
import type { Lineage } from '../protocol/lineage.ts'
import { errorOf, errorReply } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'
import type { Attempts, RequestExchange } from './call-spec.ts'
import type { Codec, HostWelcome, TimedRequest } from './codec.ts'
import { HostProbes } from './host-probes.ts'
import { Link } from './link.ts'
import { DEFAULT_TIMEOUT_MS } from './routed-call.ts'
import { SILENT_AFTER_MS } from './silence.ts'

/** The pause between requests to any host. */
const PAUSE_MS = 50
/** Handshake errors that a retry does not fix. */
const FINAL: readonly ErrorCode[] = [
  'CLUSTER_MISMATCH',
  'INVALID_ARGUMENT',
  'INVALID_OPTIONS',
  'NOT_SUPPORTED',
  'UNAUTHORIZED',
  'WIRE_VERSION_MISMATCH',
]

interface PoolOptions<Request, Welcome> extends ConnectionObserver {
  /** The addresses that the user gave. They are always redialled. */
  readonly addresses: readonly string[]
  readonly dialer: ClientDialer
  readonly codec: Codec<Request, Welcome>
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** The request that `refresh` sends. */
  readonly discovery: Request
  /** Gets its response, and passes the addresses in it to `learn`. */
  onDiscovery(body: Uint8Array): void
  /** Throws to reject a host. `isReplaced`: its cluster is not the known one, as after a restore. */
  verify?(welcome: Welcome, address: string, isReplaced: boolean): void
  /** A host was accepted. With `isReplaced`, the client must forget its routes and sessions. */
  onWelcome?(welcome: Welcome, isReplaced: boolean): void
  /** Gets what a host sends unasked. */
  onMessage?(message: Uint8Array): void
}

export class Pool<
  Request extends TimedRequest,
  Welcome extends HostWelcome,
> implements RequestExchange<Request> {
  readonly #options: PoolOptions<Request, Welcome>
  readonly #byAddress = new Map<string, Link<Request, Welcome>>()
  readonly #byHost = new Map<NodeId, Link<Request, Welcome>>()
  /** A discovery response is used however late it is: on a slow link the next would be as late. */
  readonly #refreshes: Attempts = { untilMs: Infinity, unanswered: [] }
  readonly #probes: HostProbes
  /** Connections outlive the call that needs them first, and must not keep its asynchronous context. */
  readonly #inContext = captureContext()
  /** The client's cluster. Once that is known to be durable, only a restore of it may replace it. */
  #cluster = NO_LINEAGE
  /** The IDs of the clusters that the client has left. An operator may restore the same backup a second time. */
  #formerIds: readonly string[] = []
  #members: ReadonlySet<NodeId> = new Set()
  #connecting: { resolve(welcome: Welcome): void; reject(error: unknown): void } | undefined
  #lastFailure: unknown
  /** Why each link has last failed to connect. */
  readonly #failures = new WeakMap<object, unknown>()
  #refreshAfterMs = 0
  #forwardTurn = 0
  /** Separate from `#forwardTurn`: each failed attempt refreshes, and would skip the next host. */
  #refreshTurn = 0
  #isConnected = false
  #isClosed = false

  constructor(options: PoolOptions<Request, Welcome>) {
    const type = typeof options.onConnectionChange
    if (type !== 'undefined' && type !== 'function')
      throw new QuorateError(
        'INVALID_OPTIONS',
        `onConnectionChange must be a function, got ${type}`,
      )
    const { dialer } = options
    const dial: ClientDialer['dial'] = (...given) => this.#inContext(() => dialer.dial(...given))
    this.#options = { ...options, dialer: { dial } }
    this.#probes = new HostProbes({
      clock: options.clock,
      open: () => this.open.flatMap(({ current }) => current ?? []),
      dialOthers: () => this.#dialMembers(),
    })
  }

  get open(): readonly Link<Request, Welcome>[] {
    return [...this.#byAddress.values()].filter((link) => link.open)
  }

  /** Resolves with the first welcome, or rejects with `code` after the timeout. Close the pool if it rejects. */
  async connect(
    { signal, timeoutMs = DEFAULT_TIMEOUT_MS }: CallOptions,
    code: ErrorCode = 'UNAVAILABLE',
  ): Promise<Welcome> {
    if (signal?.aborted === true) throw abortError(signal, 'connecting')
    let onAbort = (): void => {}
    const welcome = new Promise<Welcome>((resolve, reject) => {
      this.#connecting = { resolve, reject }
      onAbort = () => reject(abortError(signal as AbortSignal, 'connecting'))
    })
    signal?.addEventListener('abort', onAbort, { once: true })
    const timer = this.#options.clock.setTimer(timeoutMs, () => {
      const cause = this.#lastFailure
      const message = `no host answered within ${timeoutMs} ms: ${this.#reasons()}`
      this.#connecting?.reject(new QuorateError(code, message, { cause }))
    })
    for (const address of this.#options.addresses) this.#link(address).dial()
    try {
      return await welcome
    } finally {
      this.#connecting = undefined
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
  }

  /** Records addresses. Lost connections to `members` are redialled in the background, others on demand. */
  learn(addresses: Iterable<readonly [NodeId, string]>, members: Iterable<NodeId>): void {
    if (this.#isClosed) return
    this.#members = new Set(members)
    for (const [host, address] of addresses) {
      const link = this.#link(address)
      if (this.#recorded(host)?.open !== true) this.#byHost.set(host, link)
    }
  }

  /** Forgets the disconnected hosts that are not members. */
  prune(): void {
    for (const host of this.#byHost.keys())
      if (!this.#members.has(host) && this.#recorded(host)?.open !== true) this.#byHost.delete(host)
    for (const link of this.#byAddress.values()) if (!link.open) this.#keep(link)
  }

  /** Sends the discovery request, unless one is in flight or has just ended. */
  refresh(): void {
    const { clock, discovery, onDiscovery } = this.#options
    if (clock.now() < this.#refreshAfterMs) return
    const link = inTurn(this.#usable(), this.#refreshTurn++)
    if (link === undefined) return
    this.#refreshAfterMs = Infinity
    let isFirst = true
    const onReply = (reply: Reply): void => {
      // After a late response, another request may be in flight.
      if (isFirst) this.#refreshAfterMs = clock.now() + PAUSE_MS
      isFirst = false
      if (reply.ok) onDiscovery(reply.body)
    }
    link.send(discovery, '', onReply, this.#refreshes)
  }

  /** Connects to a host, if its address is known. */
  dial(host: NodeId): void {
    this.linkTo(host)?.dial()
  }

  /** The open links that are not silent, or all open links if all are. */
  responsive(): readonly Link<Request, Welcome>[] {
    const open = this.#usable()
    const responding = open.filter((link) => !link.isSilent)
    return responding.length > 0 ? responding : open
  }

  /** The quickest response of a host; `undefined` if it has never been connected. It may ping the host. */
  roundTripMs(host: NodeId): number | undefined {
    return this.linkTo(host)?.measureRoundTripMs()
  }

  /** Whether requests to a host may be waiting behind a large frame that is making progress. */
  isTransferring(host: NodeId): boolean {
    // Several addresses can lead to one host. Without a connection to it, any other host may be forwarding.
    const direct = this.open.filter((link) => link.host === host)
    return (direct.length > 0 ? direct : this.open).some((link) => link.isTransferring)
  }

  nearest(hosts: readonly NodeId[]): NodeId | undefined {
    return hosts.find((host) => this.linkTo(host)?.isLive === true)
  }

  /** Sends a request to a host, through another host if it is not connected or its link has stalled. */
  send(to: NodeId, request: Request, respond: (reply: Reply) => void, attempts?: Attempts): void {
    const direct = this.linkTo(to)
    if (direct?.isStalledFor(attempts) === true && this.#mayDetour(request, to)) {
      const others = this.open.filter((link) => link !== direct && link.isResponsive)
      const detour = inTurn(others, this.#forwardTurn++)
      if (detour !== undefined) return detour.send(request, to, respond, attempts)
    }
    if (direct?.open === true && (direct.isReachable || !this.#isConnected))
      return direct.send(request, '', respond, attempts)
    direct?.dial()
    const other = inTurn(this.responsive(), this.#forwardTurn++)
    if (other !== undefined) return other.send(request, to, respond, attempts)
    if (direct === undefined) return respond(errorReply(0, this.unreachable()))
    // The host that has refused this client may have no replica, and so get no request itself.
    const onReply = (reply: Reply): void => {
      const isUnsent = !reply.ok && reply.error.code === 'UNAVAILABLE'
      const refusal = isUnsent ? this.refusal() : undefined
      respond(refusal === undefined ? reply : errorReply(0, refusal))
    }
    // Requests outside a call share their attempts, and one would take the response of another host at this address.
    direct.send(request, '', onReply, attempts?.hasEnded === undefined ? undefined : attempts)
  }

  /** A watch chooses its replicas itself, and must keep waiting for the page of a slow replica. */
  #mayDetour(request: Request, to: NodeId): boolean {
    const { codec } = this.#options
    return codec.movableAfterMs === undefined || codec.movableAfterMs(request, to) !== undefined
  }

  /** The error of a request that no host can get. */
  unreachable(): QuorateError {
    const why = this.#lastFailure instanceof Error ? `: ${this.#reasons()}` : ''
    return this.refusal() ?? new QuorateError('UNAVAILABLE', `no host can be reached${why}`)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#probes.stop()
    await Promise.all([...this.#byAddress.values()].map((link) => link.close()))
  }

  /** Sends a read to any host. Until `deadline`, it starts over if all fail; then it throws the last failure. */
  async askAny(request: Request, deadline: number): Promise<Uint8Array> {
    const { clock } = this.#options
    for (;;) {
      try {
        return await this.#askEach(request)
      } catch (error) {
        const isOver = this.#isClosed || clock.now() + PAUSE_MS >= deadline
        if (isOver || !mayRetryRead(error)) throw error
      }
      await sleep(clock, PAUSE_MS)
    }
  }

  /** Asks one host after another until one responds. A silent host delays the next by its share of the timeout. */
  #askEach(request: Request): Promise<Uint8Array> {
    const links = [...this.#usable()]
    if (links.length === 0) return Promise.reject(this.unreachable())
    const shareMs = Math.min(request.timeoutMs / links.length, SILENT_AFTER_MS)
    let unanswered = links.length
    let timer: Timer | undefined
    return new Promise((resolve, reject) => {
      const askNext = (): void => {
        timer?.cancel()
        const link = links.shift()
        if (links.length > 0) timer = this.#options.clock.setTimer(shareMs, askNext)
        link?.send(request, '', (reply) => {
          if (reply.ok) {
            links.length = 0
            timer?.cancel()
            resolve(reply.body)
          } else if (--unanswered === 0) reject(errorOf(reply.error))
          else askNext()
        })
      }
      askNext()
    })
  }

  /** The open links. Without one it dials all addresses, since some may never have been needed. */
  #usable(): readonly Link<Request, Welcome>[] {
    const { open } = this
    if (open.length === 0) for (const link of this.#byAddress.values()) link.dial()
    return open
  }

  /** Names each address with its last failure. */
  #reasons(): string {
    const reasons = [...this.#byAddress].map(([address, link]) => {
      const failure = this.#failures.get(link)
      const reason = failure instanceof Error ? failure.message.trim() : 'no response'
      const shown = shownAddress(address)
      return reason.includes(shown) ? reason : `${shown}: ${reason}`
    })
    return reasons.join('; ')
  }

  /** A host's refusal of this client, unless another host has accepted it. */
  refusal(): QuorateError | undefined {
    if (this.open.length > 0) return undefined
    // A discovered address that has never accepted this client may lead to another cluster.
    return [...this.#byAddress.values()].find(
      ({ refusal, host, address }) =>
        refusal && (host !== undefined || this.#options.addresses.includes(address)),
    )?.refusal
  }

  /** An open link to a host, which may advertise another address; otherwise the link to dial. */
  linkTo(host: NodeId): Link<Request, Welcome> | undefined {
    const link = this.#recorded(host)
    return link?.open === true ? link : (this.open.find((one) => one.host === host) ?? link)
  }

  /** The link to a host's address, unless another host has that address now. */
  #recorded(host: NodeId): Link<Request, Welcome> | undefined {
    const link = this.#byHost.get(host)
    return link?.open === true && link.host !== host ? undefined : link
  }

  #link(address: string): Link<Request, Welcome> {
    const known = this.#byAddress.get(address)
    if (known !== undefined) return known
    const link: Link<Request, Welcome> = new Link({
      ...this.#options,
      address,
      onWelcome: (welcome, lineage) => this.#onWelcome(link, welcome, lineage),
      onChange: () => this.#onChange(),
      onMovable: () => this.#probes.watch(),
      onFailed: (error) => this.#onFailed(link, error),
      staysOpen: (lineage) => this.#isKnownCluster(lineage),
      shouldRedial: () => this.#keep(link),
    })
    this.#byAddress.set(address, link)
    return link
  }

  #onChange(): void {
    const isConnected = this.open.some((link) => link.isLive)
    if (this.#isClosed || isConnected === this.#isConnected) return
    this.#isConnected = isConnected
    // After an outage, requests must not keep waiting for an address that is still unreachable.
    if (isConnected) for (const link of this.open) if (!link.isReachable) link.releasePending()
    const { logger, onConnectionChange } = this.#options
    // The application may throw or close the client, so it runs after the link has finished its step.
    this.#inContext(() => Promise.resolve(isConnected).then(onConnectionChange)).catch(
      (error: unknown) => logger.error({ error }, 'onConnectionChange has failed'),
    )
  }

  #onFailed(link: Link<Request, Welcome>, error: unknown): void {
    const address = shownAddress(link.address)
    this.#failures.set(link, error)
    const { logger } = this.#options
    this.#lastFailure = error
    // Calls dial the other hosts only once no link is open, and an application may wait to be connected before it calls.
    const isWaitedFor = link.open || this.#options.onConnectionChange !== undefined
    if (isWaitedFor && !this.#isConnected) this.#dialMembers()
    if (isQuorateError(error) && error.details['reason'] === 'other-cluster')
      return logger.warn({ address, error }, 'this client refused another cluster')
    if (!isQuorateError(error) || !FINAL.includes(error.code))
      return logger.debug({ address, error }, 'a host could not be reached')
    logger.warn({ address, error }, 'a host refused this client')
    this.#connecting?.reject(error)
  }

  #dialMembers(): void {
    for (const host of this.#members) this.dial(host)
  }

  /** Whether a lost link leads to a given address or to a member. One that leads to no host is removed. */
  #keep(link: Link<Request, Welcome>): boolean {
    if (this.#options.addresses.includes(link.address)) return true
    const hosts = [...this.#byHost.keys()].filter((host) => this.#byHost.get(host) === link)
    if (hosts.length === 0) {
      this.#byAddress.delete(link.address)
      link.close().catch(() => {})
    }
    return hosts.some((host) => this.#members.has(host))
  }

  #isKnownCluster(lineage: Lineage): boolean {
    if (lineage.ids.length === 0) return true
    if (this.#cluster.ids.length === 0) this.#cluster = lineage
    if (!sharesId(lineage.ids, this.#cluster.ids)) return false
    if (lineage.isDurable === true) this.#cluster = { ...this.#cluster, isDurable: true }
    return true
  }

  /** Calls retry these errors as in an outage, because the host may be about to rejoin, or to be restored. */
  #checkLineage(address: string, { ids, restoredFrom = [], isDurable }: Lineage): void {
    if (this.#cluster.isDurable !== true) return
    // Hosts of release 0.8.0 never name their cluster to end users and to clients of topics.
    if (ids.length === 0 && isDurable === undefined) return
    const shown = shownAddress(address)
    if (ids.length === 0)
      throw new QuorateError('UNAVAILABLE', `${shown} has not joined a cluster yet`)
    if (sharesId([...ids, ...restoredFrom], this.#cluster.ids)) return
    if (sharesId(restoredFrom, this.#formerIds)) return
    const message = `${shown} belongs to cluster ${ids[0]}, which is not this client's cluster ${this.#cluster.ids[0]} and is not known to be restored from it: correct the address, or finish the restore; to use the new cluster as it is, connect a new client`
    const details = { reason: 'other-cluster', isReplaced: true }
    throw new QuorateError('UNAVAILABLE', message, { details })
  }

  #onWelcome(link: Link<Request, Welcome>, welcome: Welcome, lineage: Lineage): void {
    this.#checkLineage(link.address, lineage)
    const isReplaced = this.#cluster.ids.length > 0 && !this.#isKnownCluster(lineage)
    this.#options.verify?.(welcome, link.address, isReplaced)
    if (!this.#isKnownCluster(lineage)) {
      if (this.open.some((other) => other.isLive && other.clusterIds.length > 0)) {
        const message = `${shownAddress(link.address)} belongs to another cluster of the same name than the connected hosts`
        throw new QuorateError('CLUSTER_MISMATCH', message)
      }
      for (const other of this.open) if (!other.isLive) other.disconnect('the cluster was replaced')
      this.#formerIds = clusterIdsOf({ ids: this.#cluster.ids, restoredFrom: this.#formerIds })
      this.#cluster = lineage
      this.#byHost.clear()
    }
    this.#failures.delete(link)
    this.#lastFailure = undefined
    this.#byHost.set(welcome.host, link)
    this.#options.onWelcome?.(welcome, isReplaced)
    // These requests name sessions of the old cluster, so their calls must encode them again.
    if (isReplaced) for (const each of this.#byAddress.values()) each.releaseWaiting()
    this.#connecting?.resolve(welcome)
  }
}

function inTurn<T>(links: readonly T[], turn: number): T | undefined {
  return links[turn % Math.max(1, links.length)]
}

/** A read is safe to retry even if it may have been handled. */
export function mayRetryRead(error: unknown): boolean {
  return isQuorateError(error) && (error.retryable || error.code === 'OUTCOME_UNKNOWN')
}
