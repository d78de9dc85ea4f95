// Ends a leader's provisional state early, once every host that might still lead has responded in its epoch (ADR 110).
//
// Example: A has led for a minute, and B replaces it early. B waits only for A. If C replaces B a moment later, B's
// response is not enough: A may still lead, and C may not even have known A. So C waits for all voters.
import type { ConsensusStatus, NodeId } from '@quorate/core'

/** After this many election timeouts, a leader's own predecessors have stepped down. */
const SETTLED_TIMEOUTS = 4

export class Predecessors {
  #hosts: readonly NodeId[] = []
  #leader: NodeId | undefined
  #sinceMs = 0

  /** Records that the replica has a new leader, which may be itself. */
  noteLeader(
    { leader, membership }: ConsensusStatus,
    nowMs: number,
    electionTimeoutMs: number = Infinity,
  ): void {
    const last = this.#leader === undefined ? [] : [this.#leader]
    const isSettled =
      last.length > 0 && nowMs - this.#sinceMs >= SETTLED_TIMEOUTS * electionTimeoutMs
    const { voters, outgoing } = membership
    this.#hosts = isSettled ? last : [...new Set([...this.#hosts, ...last, ...voters, ...outgoing])]
    this.#leader = leader
    this.#sinceMs = nowMs
  }

  includes(host: NodeId): boolean {
    return this.#hosts.includes(host)
  }

  /** Whether all of them follow this leader. Its record of a peer begins at `probe` and index 0 in each epoch. */
  haveResponded({ id, peers }: ConsensusStatus): boolean {
    const follows = (host: NodeId): boolean =>
      peers.some((peer) => peer.id === host && (peer.state === 'replicate' || peer.matchIndex > 0))
    return this.#hosts.every((host) => host === id || follows(host))
  }
}
