// Remembers the peers that have responded to an empty host only with a refusal. Such a peer is running and may have the
// data, so the host must not take it for absent and create its stores and groups again.
import type { NodeId, Transport } from '@quorate/core'
import type { GuardHandle } from '../api/guard.ts'

export class Refusals {
  readonly #transport: Pick<Transport, 'configuredPeers'>
  readonly #reasons = new Map<NodeId, string>()
  /** For each peer that does not list this host, whether the two have ever shared data. */
  readonly #unlisted = new Map<NodeId, boolean>()

  constructor(transport: Pick<Transport, 'configuredPeers'>) {
    this.#transport = transport
  }

  /** A peer that has never heard of this host does not count, because a program may introduce the two later. */
  get awaited(): GuardHandle['awaitedPeer'] {
    const peers = [...this.#reasons.keys()]
    const listing = peers.find((each) => !this.#unlisted.has(each))
    const peer = listing ?? peers.find((each) => this.#unlisted.get(each))
    if (peer === undefined) return undefined
    const description = `a connection with host ${peer}, which may have its data (${this.#reasons.get(peer)}); if ${peer} belongs to another cluster, remove it from the peers`
    return { description, isUnlisted: listing === undefined }
  }

  onRefused(peer: NodeId, reason: string): void {
    if (this.#transport.configuredPeers?.().includes(peer) !== false)
      this.#reasons.set(peer, reason)
  }

  onUnlisted(peer: NodeId, wasMember: boolean): void {
    this.#unlisted.set(peer, wasMember)
  }

  /** The peer has connected or was removed. A refusal does not expire otherwise, because the peer's data does not. */
  forget(peer: NodeId): void {
    this.#reasons.delete(peer)
    this.#unlisted.delete(peer)
  }
}
