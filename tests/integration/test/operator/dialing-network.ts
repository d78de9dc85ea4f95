// Gives simulated hosts the connection rules of the WebSocket transport: a host dials only the peers whose address it
// has, at most once a second, and accepts only the hosts that it lists.
import type {
  Lane,
  Lifecycle,
  NodeId,
  SendOutcome,
  Transport,
  TransportContext,
  TransportHandlers,
} from '@quorate/core'
import { BACKOFF_MAX_MS } from '../../../../packages/transport-ws/src/backoff.ts'

/** Makes a wrapper for the transports of one simulated cluster. */
export function dialingNetwork(): (link: Transport) => Transport {
  const hosts = new Map<NodeId, DialingTransport>()
  return (link) => new DialingTransport(link, hosts)
}

class DialingTransport implements Transport {
  readonly supports: Transport['supports']
  readonly #link: Transport
  readonly #hosts: Map<NodeId, DialingTransport>
  readonly #addresses = new Map<NodeId, string>()
  /** The hosts that run, whether they are peers or not. */
  readonly #running = new Set<NodeId>()
  readonly #connected = new Set<NodeId>()
  readonly #dialing = new Set<NodeId>()
  #context!: TransportContext
  #handlers!: TransportHandlers

  constructor(link: Transport, hosts: Map<NodeId, DialingTransport>) {
    this.supports = link.supports
    this.#link = link
    this.#hosts = hosts
  }

  get status(): Lifecycle {
    return this.#link.status
  }

  start(context: TransportContext, handlers: TransportHandlers): Promise<void> {
    this.#context = context
    this.#handlers = handlers
    this.#hosts.set(context.host, this)
    return this.#link.start(context, {
      onFrame: (from, frame) => {
        if (this.#connected.has(from)) handlers.onFrame(from, frame)
      },
      onRefused: (peer, reason) => {
        if (this.#addresses.get(peer)) handlers.onRefused?.(peer, reason)
      },
      onPeer: (peer, state) => {
        if (state === 'reachable') return void this.#running.add(peer)
        this.#running.delete(peer)
        this.#disconnect(peer)
      },
    })
  }

  send(to: NodeId, frame: Uint8Array, lane?: Lane): SendOutcome {
    return this.#connected.has(to) ? this.#link.send(to, frame, lane) : 'dropped'
  }

  setPeer(peer: NodeId, address: string | undefined): void {
    if (address !== undefined) {
      this.#addresses.set(peer, address)
      return this.#scheduleDial(peer, BACKOFF_MAX_MS / 10)
    }
    this.#addresses.delete(peer)
    this.#disconnect(peer)
    const other = this.#hosts.get(peer)
    if (other !== undefined) other.#disconnect(this.#context.host)
  }

  close(): Promise<void> {
    return this.#link.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #scheduleDial(peer: NodeId, withinMs: number): void {
    if (this.#dialing.has(peer)) return
    this.#dialing.add(peer)
    const { clock, random } = this.#context
    clock.setTimer(random.fraction() * withinMs, () => {
      this.#dialing.delete(peer)
      if (this.#connected.has(peer) || !this.#addresses.get(peer)) return
      this.#dial(peer)
      this.#scheduleDial(peer, BACKOFF_MAX_MS)
    })
  }

  #dial(peer: NodeId): void {
    const { host, sharedWith } = this.#context
    const other = this.#hosts.get(peer)
    if (other === undefined || !this.#running.has(peer) || !other.#running.has(host)) return
    if (other.#addresses.has(host)) {
      this.#connect(peer)
      other.#connect(host)
    } else {
      other.#handlers.onUnknownPeer?.(host, sharedWith?.(peer) ?? [])
      this.#handlers.onUnlisted?.(peer)
    }
  }

  #connect(peer: NodeId): void {
    this.#connected.add(peer)
    this.#handlers.onPeer(peer, 'reachable')
  }

  #disconnect(peer: NodeId): void {
    if (!this.#connected.delete(peer)) return
    this.#handlers.onPeer(peer, 'unreachable')
    this.#scheduleDial(peer, BACKOFF_MAX_MS)
  }
}
