// Notices a replica that is behind and applies nothing, as on a disk that is full or hangs. It still hears its
// leader, so it is not cut off, and callers would wait there again and again for what the other replicas have.
import type { ConsensusStatus, LogIndex, Replica } from '@quorate/core'

const PROBE_MS = 3_600_000

/**
 * Whether waits at one replica are in vain. `mayLack` is a sign from outside that it is behind, such as a caller that
 * is ahead: a replica that needs a snapshot, or has not stored the term of its leader, knows of no later commit itself.
 */
export class Stall {
  readonly #replica: Pick<Replica, 'consensus' | 'readBarrier'>
  /** How far it had applied when a wait ended in vain. */
  #index: LogIndex | undefined
  /** The pending barrier of the failed read with the greatest bound. */
  #probe: { readonly maxStalenessMs: number; readonly stop: AbortController } | undefined

  constructor(replica: Pick<Replica, 'consensus' | 'readBarrier'>) {
    this.#replica = replica
  }

  /** Whether a read with this `maxStalenessMs` would wait behind one that has failed. */
  blocksRead(maxStalenessMs: number): boolean {
    return this.#probe !== undefined && maxStalenessMs <= this.#probe.maxStalenessMs
  }

  /** A read with this `maxStalenessMs` has failed. Its barrier is repeated: the status does not show all that a barrier waits for. */
  noteFailedRead(maxStalenessMs: number): void {
    if (this.blocksRead(maxStalenessMs)) return
    this.#probe?.stop.abort()
    const probe = { maxStalenessMs, stop: new AbortController() }
    this.#probe = probe
    const end = (): void => {
      if (this.#probe === probe) this.#probe = undefined
    }
    const options = { timeoutMs: PROBE_MS, signal: probe.stop.signal }
    this.#replica.readBarrier({ maxStalenessMs }, options).then(end, end)
  }

  /** A wait has ended without its result. */
  missed(mayLack: boolean): void {
    const status = this.#replica.consensus()
    if (isBehind(status, mayLack)) this.#index = status.appliedIndex
  }

  /** Whether the replica is behind, and has applied nothing since such a wait. */
  holds(mayLack: boolean): boolean {
    if (this.#index === undefined) return false
    const status = this.#replica.consensus()
    if (status.appliedIndex === this.#index) return isBehind(status, mayLack)
    this.#index = undefined
    return false
  }
}

/** A leader never is: no other replica is a better choice. */
function isBehind(status: ConsensusStatus, mayLack: boolean): boolean {
  return status.role !== 'leader' && (mayLack || status.commitIndex > status.appliedIndex)
}
