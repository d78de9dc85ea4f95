// The network between simulated hosts. Fault model: a link loses, duplicates, delays and reorders
// frames, stops for a while, or is cut in either direction; what arrives is what was sent.
import type {
  Lane,
  Lifecycle,
  NodeId,
  Random,
  SendOutcome,
  Transport,
  TransportContext,
  TransportHandlers,
  TransportSupports,
} from '@quorate/core'
import type { Line } from './distances.ts'
import type { HostScope } from './host-clock.ts'
import type { Timeline } from './timeline.ts'

/** What waits for a slow link longer is dropped. */
const QUEUE_MS = 2_000

/**
 * Loss, duplication and delay of a simulated network.
 *
 * Probabilities are from 0 to 1.
 */
export interface NetworkFaults {
  /** The probability that a frame is lost. */
  readonly loss: number
  /** The probability that a frame is duplicated. */
  readonly duplication: number
  /** The smallest delay in milliseconds. */
  readonly delayMinMs: number
  /** Mean additional delay in milliseconds, exponentially distributed. */
  readonly delayMeanMs: number
  /** The probability of a delay fifty times as long. */
  readonly tail: number
  /** Whether frames of one link may overtake each other. */
  readonly reorder: boolean
}

/** Frame counts of a simulated network. */
export interface NetworkCounts {
  /** Frames submitted to the network. */
  sent: number
  /** Frames delivered, copies included. */
  delivered: number
  /** Frames lost by chance. */
  lost: number
  /** Frames delivered twice. */
  duplicated: number
  /** Frames lost because the link was cut or an end was down. */
  cut: number
}

/** Callbacks of the network, for diagrams. */
export interface NetworkWatcher {
  /** A frame left; `arrivesMs` is `undefined` where it will not arrive. `drop` loses it in flight. */
  sent(
    from: NodeId,
    to: NodeId,
    frame: Uint8Array,
    arrivesMs: number | undefined,
    drop?: () => void,
  ): void
}

interface Endpoint {
  readonly scope: HostScope
  readonly handlers: TransportHandlers
  /** The peers that were reported as reachable. */
  readonly reachable: Set<NodeId>
}

/** The frames in one direction between two hosts. */
interface Link {
  cut: boolean
  /** Counts the connections that there were: what an earlier one carried does not arrive. */
  connection: number
  cloggedUntilMs: number
  lastArrivalMs: number
  /** Its bandwidth, until a time. */
  bytesPerMs: number
  narrowUntilMs: number
  /** When the last frame will have left. */
  busyUntilMs: number
  /** What its line adds to each delay. */
  lineMs: number
  /** The bandwidth of its line. */
  lineBytesPerMs: number
}

/** The network of one run. */
export class SimNetwork {
  /** Counters of frames. */
  readonly counts: NetworkCounts = { sent: 0, delivered: 0, lost: 0, duplicated: 0, cut: 0 }
  /** The callbacks. */
  watcher: NetworkWatcher | undefined
  /** Whether hosts learn of refused connections. Set it before a host starts. */
  reportsGonePeers = false
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #ids: readonly NodeId[]
  readonly #links = new Map<string, Link>()
  readonly #endpoints = new Map<NodeId, Endpoint>()
  #faults: NetworkFaults

  /** A network between hosts, with its own randomness. */
  constructor(timeline: Timeline, random: Random, ids: readonly NodeId[], faults: NetworkFaults) {
    this.#timeline = timeline
    this.#random = random
    this.#ids = ids
    this.#faults = faults
    for (const a of ids) {
      for (const b of ids) {
        if (a !== b) {
          this.#links.set(`${a}>${b}`, {
            cut: false,
            connection: 0,
            cloggedUntilMs: 0,
            lastArrivalMs: 0,
            bytesPerMs: 0,
            narrowUntilMs: 0,
            busyUntilMs: 0,
            lineMs: 0,
            lineBytesPerMs: Infinity,
          })
        }
      }
    }
  }

  /** Changes how bad it is. */
  setFaults(faults: NetworkFaults): void {
    this.#faults = faults
  }

  /** Puts hosts far apart, for good. */
  setLines(lines: readonly Line[]): void {
    for (const { hosts, roundTripMs, bytesPerSecond = Infinity } of lines) {
      for (const name of [hosts.join('>'), hosts.toReversed().join('>')]) {
        const link = this.#links.get(name) as Link
        link.lineMs = roundTripMs / 2
        link.lineBytesPerMs = bytesPerSecond / 1_000
      }
    }
  }

  /** The transport of one start of a host. */
  transport(id: NodeId, scope: HostScope): Transport {
    return new SimTransport(this, id, scope)
  }

  /** Cuts or mends a link in one direction. */
  setCut(from: NodeId, to: NodeId, cut: boolean): void {
    const link = this.#links.get(`${from}>${to}`)
    if (link === undefined || link.cut === cut) return
    link.cut = cut
    // Both ends notice, late, by silence; a mended link is used again soon.
    this.#tell(to, from, cut ? 'unreachable' : 'reachable', cut ? 800 : 50)
  }

  /** Mends all links. */
  mend(): void {
    for (const [name, link] of this.#links) {
      link.cloggedUntilMs = 0
      link.narrowUntilMs = 0
      const [from, to] = name.split('>') as [NodeId, NodeId]
      if (link.cut) this.setCut(from, to, false)
    }
  }

  /** Stops a link for a while: frames sent during this time arrive afterwards. */
  clog(from: NodeId, to: NodeId, forMs: number): void {
    const link = this.#links.get(`${from}>${to}`)
    if (link !== undefined) link.cloggedUntilMs = this.#timeline.nowMs + forMs
  }

  /** Limits the bandwidth of a link for a while: frames leave one after the other, and are dropped beyond a queue. */
  narrow(from: NodeId, to: NodeId, bytesPerSecond: number, forMs: number): void {
    const link = this.#links.get(`${from}>${to}`)
    if (link === undefined) return
    link.bytesPerMs = bytesPerSecond / 1_000
    link.narrowUntilMs = this.#timeline.nowMs + forMs
    link.busyUntilMs = 0
  }

  /** Resets the connection of two hosts: frames in flight are lost, and both hosts are notified. */
  reset(a: NodeId, b: NodeId): void {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const link = this.#links.get(`${from}>${to}`)
      if (link === undefined) continue
      link.connection++
      this.#endpoints.get(to)?.reachable.delete(from)
      this.#notice(to, from, 'unreachable')
      this.#tell(to, from, 'reachable', 50)
    }
  }

  /** Closes the connection of two live hosts, and refuses new ones until the link is mended. */
  refuse(a: NodeId, b: NodeId): void {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const link = this.#links.get(`${from}>${to}`)
      if (link === undefined || link.cut) continue
      link.cut = true
      this.#tell(to, from, 'unreachable', 1, true)
    }
  }

  /** A host's transport begins to listen. */
  join(id: NodeId, endpoint: Endpoint): void {
    this.#endpoints.set(id, endpoint)
    for (const peer of this.#ids) {
      if (peer === id) continue
      // However fast the restart was, the connection of the earlier start has ended.
      const link = this.#links.get(`${id}>${peer}`)
      if (link !== undefined) link.connection++
      if (this.#endpoints.get(peer)?.reachable.delete(id) === true) {
        this.#timeline.after(0, () => this.#notice(peer, id, 'unreachable'))
      }
      this.#tell(id, peer, 'reachable', 1)
      this.#tell(peer, id, 'reachable', 1)
    }
  }

  /** A host's transport is gone. */
  leave(id: NodeId, endpoint: Endpoint): void {
    if (this.#endpoints.get(id) !== endpoint) return
    this.#endpoints.delete(id)
    for (const peer of this.#ids) {
      // No refusal crosses a link that is cut.
      const isRefused = this.#links.get(`${id}>${peer}`)?.cut === false
      if (peer !== id) this.#tell(peer, id, 'unreachable', 20, isRefused)
    }
  }

  /** A host's process has died, and its connections with it. */
  drop(id: NodeId, scope: HostScope): void {
    const endpoint = this.#endpoints.get(id)
    if (endpoint?.scope === scope) this.leave(id, endpoint)
  }

  /** Takes a frame from a host. */
  send(from: NodeId, to: NodeId, frame: Uint8Array): SendOutcome {
    const link = this.#links.get(`${from}>${to}`)
    if (link === undefined) return 'dropped'
    this.counts.sent++
    const leavesMs = this.#leavesMs(link, frame.length)
    if (leavesMs === undefined) return 'dropped'
    const lost = this.#random.fraction() < this.#faults.loss
    const copies = this.#random.fraction() < this.#faults.duplication ? 2 : 1
    const delays = Array.from({ length: copies }, () => this.#delayMs(link, leavesMs))
    if (lost) {
      this.counts.lost++
      this.watcher?.sent(from, to, frame, undefined)
      return 'queued'
    }
    if (copies === 2) this.counts.duplicated++
    const receiver = this.#endpoints.get(to)
    const { connection } = link
    for (const delayMs of delays) {
      let isDropped = false
      this.watcher?.sent(from, to, frame, this.#timeline.nowMs + delayMs, () => (isDropped = true))
      // A copy for each delivery: the receiver owns what it is given.
      const copy = frame.slice()
      this.#timeline.after(delayMs, () => {
        if (isDropped) this.counts.lost++
        else if (link.connection === connection) this.#deliver(from, to, receiver, link, copy)
        else this.counts.cut++
      })
    }
    return 'queued'
  }

  #deliver(
    from: NodeId,
    to: NodeId,
    receiver: Endpoint | undefined,
    link: Link,
    frame: Uint8Array,
  ): void {
    const endpoint = this.#endpoints.get(to)
    // A frame for an earlier start of the receiver belonged to a connection that is gone, and none
    // arrives before the connection is reported to the receiver.
    const connected = endpoint?.reachable.has(from) === true
    if (endpoint === undefined || endpoint !== receiver || link.cut || !connected) {
      this.counts.cut++
      return
    }
    this.counts.delivered++
    this.#timeline.trace(1, this.#ids.indexOf(from) * 64 + this.#ids.indexOf(to))
    this.#timeline.traceBytes(frame)
    endpoint.scope.enter(() => endpoint.handlers.onFrame(from, frame))
  }

  /** When a frame has left its host; `undefined`: the queue is full. */
  #leavesMs(link: Link, bytes: number): number | undefined {
    const { nowMs } = this.#timeline
    const narrowed = nowMs < link.narrowUntilMs ? link.bytesPerMs : Infinity
    const bytesPerMs = Math.min(narrowed, link.lineBytesPerMs)
    if (bytesPerMs === Infinity) return nowMs
    const leavesMs = Math.max(nowMs, link.busyUntilMs) + bytes / bytesPerMs
    // One frame may take longer, or large ones would never arrive.
    if (link.busyUntilMs > nowMs + QUEUE_MS) return undefined
    link.busyUntilMs = leavesMs
    return leavesMs
  }

  #delayMs(link: Link, leavesMs: number): number {
    const { delayMinMs, delayMeanMs, tail, reorder } = this.#faults
    const stretch = this.#random.fraction() < tail ? 50 : 1
    const drawn = delayMinMs + exponential(this.#random, delayMeanMs) * stretch
    const { nowMs } = this.#timeline
    let arrival = Math.max(leavesMs, link.cloggedUntilMs) + drawn + link.lineMs
    if (!reorder) arrival = Math.max(arrival, link.lastArrivalMs)
    link.lastArrivalMs = Math.max(link.lastArrivalMs, arrival)
    return arrival - nowMs
  }

  #tell(
    id: NodeId,
    peer: NodeId,
    state: 'reachable' | 'unreachable',
    delayMs: number,
    isRefused = false,
  ): void {
    const endpoint = this.#endpoints.get(id)
    if (endpoint === undefined) return
    this.#timeline.after(delayMs, () => {
      if (this.#endpoints.get(id) !== endpoint) return
      const up = this.#endpoints.has(peer) && this.#links.get(`${peer}>${id}`)?.cut !== true
      if (up !== (state === 'reachable') || endpoint.reachable.has(peer) === up) return
      if (up) endpoint.reachable.add(peer)
      else endpoint.reachable.delete(peer)
      this.#notice(id, peer, state)
      if (isRefused && this.reportsGonePeers)
        endpoint.scope.enter(() => endpoint.handlers.onGone?.(peer))
    })
  }

  #notice(id: NodeId, peer: NodeId, state: 'reachable' | 'unreachable'): void {
    const endpoint = this.#endpoints.get(id)
    endpoint?.scope.enter(() => endpoint.handlers.onPeer(peer, state))
  }
}

/** An exponentially distributed number, computed without the platform's transcendental functions. */
export function exponential(random: Random, mean: number): number {
  // The sum of a geometric number of halvings approximates -ln(u) to what a delay needs, and gives
  // the same bits everywhere.
  let value = random.fraction()
  let halvings = 0
  while (value < 0.5 && halvings < 30) {
    value = random.fraction()
    halvings++
  }
  return mean * 0.6931471805599453 * (halvings + 2 * (1 - value))
}

class SimTransport implements Transport {
  readonly supports: TransportSupports
  readonly #network: SimNetwork
  readonly #id: NodeId
  readonly #scope: HostScope
  #endpoint: Endpoint | undefined
  #status: Lifecycle = 'opening'

  constructor(network: SimNetwork, id: NodeId, scope: HostScope) {
    const gonePeers = network.reportsGonePeers
    this.supports = { lanes: true, dynamicPeers: true, authenticated: true, gonePeers }
    this.#network = network
    this.#id = id
    this.#scope = scope
  }

  get status(): Lifecycle {
    return this.#status
  }

  start(_context: TransportContext, handlers: TransportHandlers): Promise<void> {
    this.#endpoint = { scope: this.#scope, handlers, reachable: new Set() }
    this.#status = 'open'
    this.#network.join(this.#id, this.#endpoint)
    return Promise.resolve()
  }

  send(to: NodeId, frame: Uint8Array, _lane?: Lane): SendOutcome {
    if (this.#status !== 'open' || this.#scope.over) return 'dropped'
    return this.#network.send(this.#id, to, frame)
  }

  setPeer(): void {
    // All hosts of the run are peers from the start.
  }

  close(): Promise<void> {
    if (this.#endpoint !== undefined) this.#network.leave(this.#id, this.#endpoint)
    this.#endpoint = undefined
    this.#status = 'closed'
    return Promise.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
