// Transports between hosts of one test: frames arrive when the test's clock settles, and a test may
// look at them, or lose them.
import type {
  Clock,
  Lane,
  NodeId,
  Transport,
  TransportHandlers,
} from '../../../../packages/core/src/index.ts'

/** A frame that was sent. */
export interface SentFrame {
  /** The sender. */
  readonly from: NodeId
  /** The receiver. */
  readonly to: NodeId
  readonly lane: Lane
  /** Its bytes. */
  readonly frame: Uint8Array
}

/** The links between hosts. */
export interface Wires {
  /** Everything that was sent. */
  readonly sent: SentFrame[]
  /** Says which frames are lost; default none. */
  lose: (frame: SentFrame) => boolean
  /** The transport of a host. */
  transport(id: NodeId): Transport
  /** Reports a peer event to a host. */
  tell(host: NodeId, peer: NodeId, state: 'reachable' | 'unreachable'): void
  /** Hands a frame to a host, whatever it holds. */
  inject(from: NodeId, to: NodeId, frame: Uint8Array): void
}

export function createWires(clock: Clock): Wires {
  const hosts = new Map<NodeId, TransportHandlers>()
  const wires: Wires = {
    sent: [],
    lose: () => false,
    transport: (id) => ({
      supports: { lanes: true, dynamicPeers: false, authenticated: true },
      status: 'open',
      async start(_context, handlers) {
        for (const [peer, other] of hosts) {
          clock.defer(() => handlers.onPeer(peer, 'reachable'))
          clock.defer(() => other.onPeer(id, 'reachable'))
        }
        hosts.set(id, handlers)
      },
      send(to, frame, lane = 'fast') {
        const sent: SentFrame = { from: id, to, lane, frame }
        wires.sent.push(sent)
        if (!hosts.has(to)) return 'dropped'
        if (!wires.lose(sent)) clock.defer(() => hosts.get(to)?.onFrame(id, frame))
        return 'queued'
      },
      setPeer() {},
      async close() {
        if (!hosts.delete(id)) return
        for (const other of hosts.values()) clock.defer(() => other.onPeer(id, 'unreachable'))
      },
      [Symbol.asyncDispose]: async () => {},
    }),
    tell: (host, peer, state) => hosts.get(host)?.onPeer(peer, state),
    inject: (from, to, frame) => hosts.get(to)?.onFrame(from, frame),
  }
  return wires
}
