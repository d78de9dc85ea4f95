// Lets a simulated machine vanish without closing its connections. As with the WebSocket transport, each peer keeps its
// half-open connection until its liveness checks fail, and refuses the machine's replacement meanwhile.
import type { NodeId, Transport, TransportContext, TransportHandlers } from '@quorate/core'
import { resolveOptions } from '../../../../packages/transport-ws/src/options.ts'

const { checkIntervalMs } = resolveOptions({})

/** The half-open connections of one simulated cluster. */
export class SilentLosses {
  readonly #ends = new Map<NodeId, End>()

  /** For the option `wrapTransport` of `simCluster`. */
  wrap(transport: Transport): Transport {
    const [start, send] = [transport.start.bind(transport), transport.send.bind(transport)]
    let end: End | undefined
    transport.start = (context, handlers) => {
      const own = (end = new End(context, handlers, this.#ends))
      return start(context, {
        ...handlers,
        onFrame: (from, frame) => void (own.isBlocked(from) || handlers.onFrame(from, frame)),
        onPeer: (peer, state) => own.onLink(peer, state === 'reachable'),
        onGone: (peer) => void (own.halfOpen.has(peer) || handlers.onGone?.(peer)),
      })
    }
    transport.send = (to, ...rest) => (end?.isBlocked(to) === true ? 'dropped' : send(to, ...rest))
    return transport
  }

  /** Must be called just before the host crashes. */
  vanish(host: NodeId): void {
    for (const end of this.#ends.values()) end.keepHalfOpen(host)
  }
}

/** The connections of one run of a host. */
class End {
  readonly halfOpen = new Set<NodeId>()
  readonly #context: TransportContext
  readonly #handlers: TransportHandlers
  readonly #ends: ReadonlyMap<NodeId, End>
  /** The peers that the simulator has connected. */
  readonly #linked = new Set<NodeId>()
  /** The peers that the host has been told are reachable. */
  readonly #announced = new Set<NodeId>()

  constructor(context: TransportContext, handlers: TransportHandlers, ends: Map<NodeId, End>) {
    this.#context = context
    this.#handlers = handlers
    this.#ends = ends.set(context.host, this)
  }

  isBlocked(peer: NodeId): boolean {
    return this.halfOpen.has(peer) || this.#isRefusedBy(peer)
  }

  onLink(peer: NodeId, isLinked: boolean): void {
    if (isLinked) this.#linked.add(peer)
    else this.#linked.delete(peer)
    if (!this.halfOpen.has(peer)) this.#announce(peer)
  }

  keepHalfOpen(peer: NodeId): void {
    if (!this.#announced.has(peer) || this.halfOpen.has(peer)) return
    const { clock, host, random } = this.#context
    this.halfOpen.add(peer)
    clock.setTimer((3 + random.fraction()) * checkIntervalMs, () => {
      this.halfOpen.delete(peer)
      this.#announced.delete(peer)
      this.#handlers.onPeer(peer, 'unreachable')
      if (!this.#linked.has(peer)) return
      this.#announce(peer)
      const other = this.#ends.get(peer)
      if (other !== undefined && other.#linked.has(host)) other.onLink(host, true)
    })
  }

  #isRefusedBy(peer: NodeId): boolean {
    return this.#ends.get(peer)?.halfOpen.has(this.#context.host) === true
  }

  #announce(peer: NodeId): void {
    const isLinked = this.#linked.has(peer)
    if (isLinked && this.#isRefusedBy(peer)) {
      const reason = `${peer} refused ${this.#context.host}: an earlier process is still connected`
      return this.#handlers.onRefused?.(peer, reason)
    }
    if (isLinked) this.#announced.add(peer)
    else if (!this.#announced.delete(peer)) return
    this.#handlers.onPeer(peer, isLinked ? 'reachable' : 'unreachable')
  }
}
