// One host's end of the in-process network. Frames wait in the inbox of the receiver, so that
// events of a connection and its frames are delivered in order.
import {
  QuorateError,
  storageFault,
  type AbortOptions,
  type Lane,
  type Lifecycle,
  type NodeId,
  type PeerStorage,
  type SendOutcome,
  type Transport,
  type TransportContext,
  type TransportHandlers,
  type TransportSupports,
} from '@quorate/core'
import { Fifo, FRAME_COST } from './fifo.ts'
import { Turn } from './turn.ts'

/** Frames delivered in one round before others have their turn. */
const ROUND_FRAMES_MAX = 1_024

/** What the hosts of one network share. */
export interface Switchboard {
  /** Makes a host known; throws `CONFLICT` where its name is taken. */
  join(host: MemoryTransport, context: TransportContext): void
  /** Forgets it. */
  leave(host: MemoryTransport): void
  /** Connects or disconnects `host` and others, as cuts and choices of peers now are. */
  review(host: MemoryTransport): void
}

/** One direction of a connection between two hosts. */
interface Link {
  readonly to: MemoryTransport
  readonly from: NodeId
  alive: boolean
  queuedBytes: number
  bulkBytes: number
}

interface Parcel {
  readonly link: Link
  readonly frame: Uint8Array
}

function storageOf({ context, run }: MemoryTransport): PeerStorage {
  return { store: context?.store, epoch: context?.epoch, rejoin: context?.rejoin, run }
}

/** The transport of one host on a memory network. */
export class MemoryTransport implements Transport {
  readonly supports: TransportSupports = Object.freeze({
    lanes: true,
    dynamicPeers: true,
    authenticated: true,
  })
  /** Identifies this start of its host, without a reference to the transport. */
  readonly run: symbol = Symbol('run')
  readonly #board: Switchboard
  readonly #links = new Map<NodeId, Link>()
  readonly #removed = new Set<NodeId>()
  /** What each peer was when it was last connected. */
  readonly #known = new Map<NodeId, PeerStorage>()
  readonly #news = new Fifo<(handlers: TransportHandlers) => void>()
  readonly #fast = new Fifo<Parcel>()
  readonly #bulk = new Fifo<Parcel>()
  #status: Lifecycle = 'opening'
  #context: TransportContext | undefined
  #handlers: TransportHandlers | undefined
  #turn: Turn | undefined

  constructor(board: Switchboard) {
    this.#board = board
  }

  get status(): Lifecycle {
    return this.#status
  }

  /** What it was started with; `undefined` unless it is open. */
  get context(): TransportContext | undefined {
    return this.#status === 'open' ? this.#context : undefined
  }

  async start(context: TransportContext, handlers: TransportHandlers): Promise<void> {
    if (this.#status === 'closing' || this.#status === 'closed') {
      throw new QuorateError('CLOSED', 'the transport is closed')
    }
    if (this.#context !== undefined) throw new TypeError('a transport is started once')
    this.#context = context
    this.#handlers = handlers
    this.#turn = new Turn(context.clock, () => this.#deliver())
    this.#board.join(this, context)
    this.#status = 'open'
    this.#board.review(this)
  }

  send(to: NodeId, frame: Uint8Array, lane: Lane = 'fast'): SendOutcome {
    const link = this.#links.get(to)
    const limits = this.#context?.limits
    if (link === undefined || limits === undefined) return 'dropped'
    if (frame.length > limits.frameBytesMax) return 'dropped'
    // Up to half full it takes any frame: a busy queue is never empty, and a large one would never be sent.
    const isFull = link.queuedBytes + frame.length > limits.sendQueueBytesMax
    if (isFull && link.queuedBytes > limits.sendQueueBytesMax / 2) return 'dropped'
    const cost = frame.length + FRAME_COST
    if (lane === 'bulk') {
      // Half of the queue stays free for the fast lane.
      const isBulkFull = link.bulkBytes + frame.length > limits.sendQueueBytesMax / 2
      if (isBulkFull && link.bulkBytes > 0) return 'dropped'
      link.bulkBytes += cost
    }
    link.queuedBytes += cost
    link.to.#receive({ link, frame }, lane)
    return 'queued'
  }

  setPeer(peer: NodeId, address: string | undefined): void {
    if (address === undefined) this.#removed.add(peer)
    else this.#removed.delete(peer)
    // A connected peer is not being refused, and its storage is noted only when it connects.
    if (address === undefined || !this.#links.has(peer)) this.#known.delete(peer)
    this.reconnect()
  }

  /** None: the hosts of a network find each other without configuration. */
  configuredPeers(): readonly NodeId[] {
    return []
  }

  reconnect(): void {
    if (this.#status === 'open') this.#board.review(this)
  }

  /** Whether this host accepts `peer`. Both hosts learn the reason of a refusal. */
  accepts(peer: MemoryTransport): boolean {
    const mine = this.context
    const theirs = peer.context
    // Clusters may share a network, and their hosts are not peers.
    if (mine === undefined || mine.cluster !== theirs?.cluster) return false
    const objection = this.#objectionTo(peer, mine, theirs)
    if (objection === undefined) return true
    const reason = `${mine.host} refused ${theirs.host}: ${objection}`
    this.#tell((handlers) => handlers.onRefused?.(theirs.host, reason))
    peer.#tell((handlers) => handlers.onRefused?.(mine.host, reason))
    return false
  }

  #objectionTo(
    peer: MemoryTransport,
    mine: TransportContext,
    { host, wireVersion, store }: TransportContext,
  ): string | undefined {
    if (wireVersion !== mine.wireVersion)
      return `wire version ${wireVersion}, not ${mine.wireVersion}`
    if (this.#removed.has(host)) return `${host} is no peer of ${mine.host}`
    if (mine.isFormerMember?.(host) === true) return undefined
    const fault =
      mine.diskFault?.(host, store) ?? storageFault(this.#known.get(host), storageOf(peer))
    if (fault !== undefined) mine.logger.warn({ peer: host, reason: fault }, 'a peer is refused')
    return fault
  }

  connect(peer: MemoryTransport): void {
    const from = this.context?.host
    const to = peer.context?.host
    if (from === undefined || to === undefined || this.#links.has(to)) return
    this.#known.set(to, storageOf(peer))
    this.context?.recordDisk?.(to, peer.context?.store)
    this.#links.set(to, { to: peer, from, alive: true, queuedBytes: 0, bulkBytes: 0 })
    this.#tell((handlers) => handlers.onPeer(to, 'reachable'))
  }

  disconnect(peer: MemoryTransport): void {
    for (const [name, link] of this.#links) {
      if (link.to !== peer) continue
      link.alive = false
      this.#links.delete(name)
      this.#tell((handlers) => handlers.onPeer(name, 'unreachable'))
    }
  }

  async close(_options?: AbortOptions): Promise<void> {
    if (this.#status === 'closed') return
    this.#status = 'closing'
    this.#board.leave(this)
    this.#turn?.cancel()
    for (const link of this.#links.values()) link.alive = false
    this.#links.clear()
    this.#news.clear()
    this.#fast.clear()
    this.#bulk.clear()
    this.#status = 'closed'
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #tell(news: (handlers: TransportHandlers) => void): void {
    this.#news.push(news)
    this.#turn?.schedule()
  }

  #receive(parcel: Parcel, lane: Lane): void {
    ;(lane === 'bulk' ? this.#bulk : this.#fast).push(parcel)
    this.#turn?.schedule()
  }

  #deliver(): void {
    let done = false
    try {
      for (let count = 0; count < ROUND_FRAMES_MAX && !done; count++) done = !this.#deliverOne()
    } finally {
      if (!done) this.#turn?.schedule()
    }
  }

  #deliverOne(): boolean {
    const handlers = this.#handlers
    if (this.#status !== 'open' || handlers === undefined) return false
    const news = this.#news.shift()
    if (news !== undefined) {
      news(handlers)
      return true
    }
    const fast = this.#fast.shift()
    const parcel = fast ?? this.#bulk.shift()
    if (parcel === undefined) return false
    const { link, frame } = parcel
    const cost = frame.length + FRAME_COST
    link.queuedBytes -= cost
    if (fast === undefined) link.bulkBytes -= cost
    // A copy: the receiver owns it, and what it does to it must not reach the sender's host.
    if (link.alive) handlers.onFrame(link.from, frame.slice())
    return true
  }
}
