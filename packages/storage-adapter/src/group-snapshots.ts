// Decides which snapshots of an open group are kept: the current one, its predecessor, and those that a batch may still
// name.
import type { StoredSnapshot } from './group-state.ts'

/** The finished snapshots of one group. */
export class GroupSnapshots {
  readonly #remove: (name: string) => void
  #current: StoredSnapshot | undefined
  /** Peers may still be fetching it. */
  #previous: StoredSnapshot | undefined
  /** Oldest first. */
  #all: StoredSnapshot[]
  readonly #unnamed = new Set<StoredSnapshot>()

  constructor(current: StoredSnapshot | undefined, remove: (name: string) => void) {
    this.#current = current
    this.#all = current === undefined ? [] : [current]
    this.#remove = remove
  }

  get bytes(): number {
    return this.#all.reduce((sum, { meta }) => sum + meta.sizeBytes, 0)
  }

  get previousBytes(): number {
    return this.#previous?.meta.sizeBytes ?? 0
  }

  /** Returns the newest copy of a snapshot. */
  find(id: string): StoredSnapshot | undefined {
    return this.#all.findLast(({ meta }) => meta.id === id)
  }

  /** Adds a snapshot that no batch has named yet. */
  add(snapshot: StoredSnapshot): void {
    this.#all.push(snapshot)
    this.#unnamed.add(snapshot)
  }

  /** Records that a batch that names this snapshot is durable. */
  committed(snapshot: StoredSnapshot): void {
    if (snapshot.meta.id !== this.#current?.meta.id) this.#previous = this.#current
    this.#current = snapshot
    this.abandon((each) => each === snapshot || each.meta.index < snapshot.meta.index)
  }

  /** Stops expecting a batch for the matching snapshots. */
  abandon(matches: (snapshot: StoredSnapshot) => boolean): void {
    for (const snapshot of this.#unnamed) if (matches(snapshot)) this.#unnamed.delete(snapshot)
  }

  /** Stops keeping the predecessor. */
  abandonPrevious(): void {
    this.#previous = undefined
  }

  /** Deletes the snapshots that are not needed, except those of pending batches. */
  collect(pending: readonly (StoredSnapshot | undefined)[]): void {
    const kept = new Set([this.#current, this.#previous, ...this.#unnamed, ...pending])
    for (const snapshot of this.#all) if (!kept.has(snapshot)) this.#remove(snapshot.name)
    this.#all = this.#all.filter((snapshot) => kept.has(snapshot))
  }
}
