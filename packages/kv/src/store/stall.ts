// Notices a replica that is behind and applies nothing, as on a disk that is full or hangs. It still hears its
// leader, so it is not cut off, and callers would wait there again and again for what the other replicas have.
import type { ConsensusStatus, LogIndex, Replica } from '@quorate/core'

/**
 * Whether waits at one replica are in vain. A caller that `hasSeenMore` is ahead of the replica: one that needs a
 * snapshot knows of no later commit itself.
 */
export class Stall {
  readonly #replica: Pick<Replica, 'consensus'>
  /** How far it had applied when a wait ended in vain. */
  #index: LogIndex | undefined

  constructor(replica: Pick<Replica, 'consensus'>) {
    this.#replica = replica
  }

  /** A wait has ended without its result. */
  missed(hasSeenMore: boolean): void {
    const status = this.#replica.consensus()
    if (isBehind(status, hasSeenMore)) this.#index = status.appliedIndex
  }

  /** Whether the replica is behind, and has applied nothing since such a wait. */
  holds(hasSeenMore: boolean): boolean {
    if (this.#index === undefined) return false
    const status = this.#replica.consensus()
    if (status.appliedIndex === this.#index) return isBehind(status, hasSeenMore)
    this.#index = undefined
    return false
  }
}

/** A leader never is: no other replica is a better choice. */
function isBehind(status: ConsensusStatus, hasSeenMore: boolean): boolean {
  return status.role !== 'leader' && (hasSeenMore || status.commitIndex > status.appliedIndex)
}
