// Detects silent hosts for hibernating groups, which have no heartbeats (ADR 11). One probe per peer serves all groups.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Clock, GroupId, NodeId, Timer } from '@quorate/core'
import type { Calls } from '../rpc/calls.ts'
import { retry } from '../time/retry.ts'
import { ignore } from '../time/waiting.ts'

/** An empty request is a probe. Any other request names a group whose leading replica has stopped on the sender. */
const SERVICE = 'quorate-liveness'
const EMPTY = new Uint8Array(0)
/** The number of probes per election timeout. */
const ROUNDS = 4

/** What the detector needs of a replica. */
export interface WatchingReplica {
  /** `peer` has now been silent for `silentMs`. `isSilent` tells whether another host has been too. */
  peerSilent(peer: NodeId, silentMs: number, isSilent: (peer: NodeId) => boolean): void
  peer(peer: NodeId, state: 'unreachable'): void
}

interface Context {
  readonly clock: Clock
  readonly calls: Pick<Calls, 'call' | 'notify' | 'serve'>
  /** The connected hosts. */
  readonly peers: ReadonlySet<NodeId>
  readonly replicas: ReadonlyMap<GroupId, WatchingReplica>
}

interface Watched {
  /** How many hibernating replicas depend on the peer. */
  replicas: number
  heardAtMs: number
  /** The probes since the peer's last frame. */
  probes: number
}

/** The peers of all groups that have the same election timeout. */
interface Watch {
  readonly peers: Map<NodeId, Watched>
  timer: Timer
}

export class Liveness {
  readonly #context: Context
  /** By election timeout. */
  readonly #watches = new Map<number, Watch>()
  readonly #closed = new AbortController()

  constructor(context: Context) {
    this.#context = context
    context.calls.serve(SERVICE, (request, { from }) => {
      if (request.length > 0) context.replicas.get(decodeUtf8(request))?.peer(from, 'unreachable')
      return EMPTY
    })
  }

  /** Watches `peers` for one more replica, or with a `change` of -1 for one less. */
  count(timeoutMs: number, peers: readonly NodeId[], change: 1 | -1): void {
    if (peers.length === 0 || this.#closed.signal.aborted) return
    const watch: Watch = this.#watches.get(timeoutMs) ?? {
      peers: new Map(),
      timer: this.#schedule(timeoutMs),
    }
    this.#watches.set(timeoutMs, watch)
    for (const id of peers) {
      const peer = watch.peers.get(id) ?? { replicas: 0, heardAtMs: -Infinity, probes: 0 }
      peer.replicas += change
      watch.peers.set(id, peer)
    }
  }

  /** Any frame is a sign of life. */
  heard(from: NodeId): void {
    if (this.#watches.size === 0) return
    for (const { peers } of this.#watches.values()) {
      const peer = peers.get(from)
      if (peer === undefined) continue
      peer.heardAtMs = this.#context.clock.now()
      peer.probes = 0
    }
  }

  /** Wakes the followers of a leading replica that has stopped, because its host keeps responding to probes. */
  leaderStopped(group: GroupId, members: readonly NodeId[]): void {
    const { calls, clock, peers } = this.#context
    const { signal } = this.#closed
    if (signal.aborted) return
    // A transport may drop a frame and keep its connection. A lost connection wakes the follower by itself.
    for (const id of members) {
      retry(clock, 'waking a follower', { signal, timeoutMs: Infinity }, async (attempt) => {
        if (!peers.has(id)) return
        await calls.call(id, SERVICE, encodeUtf8(group), attempt)
      }).catch(ignore)
    }
  }

  close(): void {
    this.#closed.abort()
    for (const { timer } of this.#watches.values()) timer.cancel()
  }

  #schedule(timeoutMs: number): Timer {
    return this.#context.clock.setTimer(timeoutMs / ROUNDS, () => this.#round(timeoutMs))
  }

  // A peer is silent once a probe has had no response for a whole election timeout. A slow link on which heartbeats work
  // therefore wakes no group. The time is counted in rounds, so that a pause of this process is not blamed on the peer.
  #round(timeoutMs: number): void {
    const { clock, calls, peers: connected, replicas } = this.#context
    const watch = this.#watches.get(timeoutMs) as Watch
    const recently = clock.now() - timeoutMs / ROUNDS / 2
    const isSilent = (id: NodeId): boolean => (watch.peers.get(id)?.probes ?? 0) > ROUNDS
    for (const [id, peer] of watch.peers) {
      // A replica that a request has woken still needs the outcome of the pending probes.
      if (peer.replicas === 0 && (peer.probes === 0 || isSilent(id))) watch.peers.delete(id)
      else if (peer.heardAtMs <= recently) {
        if (connected.has(id)) calls.notify(id, SERVICE, EMPTY)
        if (peer.probes++ !== ROUNDS) continue
        for (const replica of replicas.values()) replica.peerSilent(id, timeoutMs, isSilent)
      }
    }
    if (watch.peers.size === 0 || this.#closed.signal.aborted) this.#watches.delete(timeoutMs)
    else watch.timer = this.#schedule(timeoutMs)
  }
}
