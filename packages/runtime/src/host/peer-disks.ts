// Remembers the disks that peers have replaced. Such a disk lacks the votes and writes of its successor (ADR 103).
import type { NodeId } from '@quorate/core'

/** A container without a volume has a new disk at every start. Its first disk is always remembered. */
const REPLACED_MAX = 64

export class PeerDisks {
  readonly #current = new Map<NodeId, string | undefined>()
  readonly #replaced = new Map<NodeId, readonly string[]>()

  /** A storage without an ID can replace a disk, but is not recognised when it returns. */
  onAccepted(peer: NodeId, disk: string | undefined): void {
    const before = this.#current.get(peer)
    this.#current.set(peer, disk)
    const replaced = [...(this.#replaced.get(peer) ?? []), before ?? []]
      .flat()
      .filter((each) => each !== disk)
    if (replaced.length > REPLACED_MAX) replaced.splice(1, 1)
    this.#replaced.set(peer, replaced)
  }

  faultOf(peer: NodeId, disk: string | undefined): string | undefined {
    if (disk === undefined || !this.#replaced.get(peer)?.includes(disk)) return undefined
    return 'its disk was replaced: start it on the newer disk or an empty one; if the newer disk never voted, call setPeer for it on its peers'
  }

  /** The operator lets the peer return with any disk. */
  allowAny(peer: NodeId): void {
    this.#replaced.delete(peer)
  }
}
