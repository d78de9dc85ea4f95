// The network: its hosts, their connections, and the functions with which a test cuts and heals
// them.
import {
  defaultLimits,
  QuorateError,
  systemClock,
  type ClientDialer,
  type ClientListener,
  type Clock,
  type Limits,
  type NodeId,
  type Transport,
  type TransportContext,
} from '@quorate/core'
import { rejectMisspeltOptions } from '@quorate/core/internal'
import { dialer, MemoryListener } from './client.ts'
import { MemoryTransport, type Switchboard } from './transport.ts'

/**
 * Options of {@link memoryNetwork}, which apply only to dialers.
 *
 * Hosts and listeners use the clock and limits of their own context.
 */
export interface MemoryNetworkOptions {
  /**
   * Source of time and timers for dialers.
   *
   * @defaultValue `systemClock()`
   */
  readonly clock?: Clock | undefined
  /**
   * Frame and queue limits for dialers.
   *
   * @defaultValue {@link defaultLimits}
   */
  readonly limits?: Limits | undefined
}

/** A network inside one process. */
export interface MemoryNetwork {
  /**
   * Creates the transport of one host.
   *
   * The transport connects to every host on this network with the same cluster name and wire
   * version, and needs no peer list. `setPeer(peer, undefined)` excludes a peer.
   *
   * @example
   * ```ts
   * import { memoryNetwork } from '@quorate/transport-memory'
   *
   * const network = memoryNetwork()
   * const transport = network.transport() // pass to createHost
   * ```
   */
  transport(): Transport
  /**
   * Creates a listener for client connections.
   *
   * @param address Any string that no other listener on this network uses.
   *
   * @example
   * ```ts
   * import { serveKv, type HostedKv } from '@quorate/kv'
   * import type { MemoryNetwork } from '@quorate/transport-memory'
   *
   * declare const network: MemoryNetwork, kv: HostedKv
   *
   * const server = await serveKv({ kv, listener: network.listener('a') })
   * ```
   */
  listener(address: string): ClientListener
  /**
   * Creates a dialer that connects clients to the listeners of this network.
   *
   * @example
   * ```ts
   * import { connect } from '@quorate/kv'
   * import type { MemoryNetwork } from '@quorate/transport-memory'
   *
   * declare const network: MemoryNetwork
   *
   * const kv = await connect({ addresses: ['a'], dialer: network.dialer() })
   * ```
   */
  dialer(): ClientDialer
  /**
   * Simulates a network partition, which drops the frames in flight.
   *
   * @param other The peer to disconnect from `host`. Omit it to isolate `host` from all peers.
   *
   * @example
   * ```ts
   * import type { MemoryNetwork } from '@quorate/transport-memory'
   *
   * declare const network: MemoryNetwork
   *
   * network.cut('a', 'b') // a and b still reach c
   * network.cut('d') // d reaches no other host
   * ```
   */
  cut(host: NodeId, other?: NodeId): void
  /**
   * Removes partitions that {@link MemoryNetwork.cut} has created.
   *
   * @example
   * ```ts
   * import type { MemoryNetwork } from '@quorate/transport-memory'
   *
   * declare const network: MemoryNetwork
   *
   * network.heal('a', 'b') // undoes cut('a', 'b')
   * network.heal('a') // undoes every cut that names a
   * network.heal() // undoes all cuts
   * ```
   */
  heal(host?: NodeId, other?: NodeId): void
}

class Network implements MemoryNetwork, Switchboard {
  readonly #clock: Clock
  readonly #limits: Limits
  readonly #hosts = new Map<string, MemoryTransport>()
  readonly #listeners = new Map<string, MemoryListener>()
  readonly #cuts = new Map<string, readonly [NodeId, NodeId | undefined]>()

  constructor(options: MemoryNetworkOptions) {
    this.#clock = options.clock ?? systemClock()
    this.#limits = options.limits ?? defaultLimits
  }

  transport(): Transport {
    return new MemoryTransport(this)
  }

  listener(address: string): ClientListener {
    return new MemoryListener(address, this.#listeners)
  }

  dialer(): ClientDialer {
    return dialer(this.#listeners, this.#limits, this.#clock)
  }

  cut(host: NodeId, other?: NodeId): void {
    this.#cuts.set(cutName(host, other), [host, other])
    this.#reviewAll()
  }

  heal(host?: NodeId, other?: NodeId): void {
    if (host === undefined) this.#cuts.clear()
    else if (other !== undefined) this.#cuts.delete(cutName(host, other))
    else {
      for (const [name, pair] of this.#cuts) if (pair.includes(host)) this.#cuts.delete(name)
    }
    this.#reviewAll()
  }

  join(host: MemoryTransport, context: TransportContext): void {
    const name = `${context.cluster}/${context.host}`
    if (this.#hosts.has(name)) {
      throw new QuorateError('CONFLICT', `the network already has a host ${name}`)
    }
    this.#hosts.set(name, host)
  }

  leave(host: MemoryTransport): void {
    for (const [name, other] of this.#hosts) {
      if (other === host) this.#hosts.delete(name)
    }
    for (const other of this.#hosts.values()) other.disconnect(host)
  }

  review(host: MemoryTransport): void {
    for (const other of this.#hosts.values()) if (other !== host) this.#reviewPair(host, other)
  }

  #reviewAll(): void {
    for (const host of this.#hosts.values()) this.review(host)
  }

  #reviewPair(a: MemoryTransport, b: MemoryTransport): void {
    const first = a.context?.host
    const second = b.context?.host
    if (first === undefined || second === undefined) return
    if (a.accepts(b) && b.accepts(a) && !this.#isCut(first, second)) {
      a.connect(b)
      b.connect(a)
    } else {
      a.disconnect(b)
      b.disconnect(a)
    }
  }

  #isCut(a: NodeId, b: NodeId): boolean {
    const names = [cutName(a, b), cutName(a), cutName(b)]
    return names.some((name) => this.#cuts.has(name))
  }
}

function cutName(host: NodeId, other?: NodeId): string {
  return other === undefined ? host : [host, other].toSorted().join(' ')
}

/**
 * Creates a network that connects hosts and clients within one process, without sockets.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { memoryStorage } from '@quorate/storage-memory'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const network = memoryNetwork()
 * const start = (id: string) =>
 *   createHost({ id, storage: memoryStorage(), transport: network.transport() })
 * const hosts = await Promise.all(['a', 'b', 'c'].map(start))
 * network.cut('a') // isolate host a
 * network.heal()
 * for (const host of hosts) await host.close()
 * ```
 */
export function memoryNetwork(options: MemoryNetworkOptions = {}): MemoryNetwork {
  rejectMisspeltOptions(options, ['clock', 'limits'], 'memoryNetwork')
  return new Network(options)
}
