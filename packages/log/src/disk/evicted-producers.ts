// The last sequences of the named producers that a partition has evicted, so that a retry is refused instead of appended
// again. It is replicated state: the limits and the fingerprint are part of the format.
import { createHash } from 'node:crypto'
import type { SavedEvictions } from '../wire/requests.ts'

/** Two generations fit into one command of a restore, together with the producers and groups. */
const GENERATION = 4_096
const KEEP_MS = 86_400_000

/** Two generations of sequences. The older is dropped when the newer is full, but no sooner than a day after its last entry. */
export class EvictedProducers {
  #newer: Map<number, number>
  #older: Map<number, number>
  #rotatedMs: number

  constructor(saved?: SavedEvictions) {
    this.#newer = new Map(saved?.newer)
    this.#older = new Map(saved?.older)
    this.#rotatedMs = saved?.rotatedMs ?? 0
  }

  save(): SavedEvictions {
    return { newer: [...this.#newer], older: [...this.#older], rotatedMs: this.#rotatedMs }
  }

  sequenceOf(id: string): number | undefined {
    const key = fingerprint(id)
    return this.#newer.get(key) ?? this.#older.get(key)
  }

  delete(id: string): void {
    const key = fingerprint(id)
    this.#newer.delete(key)
    this.#older.delete(key)
  }

  /** Returns `false` if there is no space. There always is after a deletion. */
  add(id: string, sequence: number, timeMs: number): boolean {
    const mayDrop = this.#older.size === 0 || timeMs >= this.#rotatedMs + KEEP_MS
    if (this.#newer.size >= GENERATION && mayDrop) {
      this.#older = this.#newer
      this.#newer = new Map()
      this.#rotatedMs = timeMs
    }
    if (this.#newer.size + this.#older.size >= 2 * GENERATION) return false
    this.#newer.set(fingerprint(id), sequence)
    return true
  }
}

function fingerprint(id: string): number {
  return createHash('sha256').update(id).digest().readUIntBE(0, 6)
}
