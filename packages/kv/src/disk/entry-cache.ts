// The memory that all shards of a store share: recently read entries, and changes that are not written yet.
import type { RawKey } from '../key.ts'
import type { Stored } from '../machine/stored.ts'

/** The fractional parts of its multiples are spread evenly. */
const GOLDEN_RATIO = 1.618_034

/** `null`: the key is absent. `undefined`: the key was written, and has not been read since. */
type Cached = Stored | null | undefined

/** The cached entries of one shard. */
export interface CachedEntries {
  /** Used since the last turn of the cache. */
  young: Map<RawKey, Cached>
  /** Used before it; the next turn drops them. */
  old: Map<RawKey, Cached>
}

/** Keeps entries in two generations, which needs no work for an entry that is read repeatedly. */
export class EntryCache {
  /** How many shards share it. */
  shards = 0
  readonly #bytesMax: number
  readonly #members = new Set<CachedEntries>()
  #youngBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /**
   * The changes of a shard are written at this size. As much again may be in flight. Each shard uses between half and
   * all of its share: with equal limits, evenly loaded shards would all write at once and stall the host.
   */
  changedBytesMax(shard: number): number {
    const share = this.#bytesMax / 4 / Math.max(1, this.shards)
    return share * (1 - ((shard * GOLDEN_RATIO) % 1) / 2)
  }

  /** Registers a shard. */
  join(): CachedEntries {
    const entries: CachedEntries = { young: new Map(), old: new Map() }
    this.#members.add(entries)
    return entries
  }

  /** Drops the entries of a shard, and accepts no more. */
  leave(entries: CachedEntries): void {
    this.#members.delete(entries)
    entries.young.clear()
    entries.old.clear()
  }

  /** Keeps an entry that takes so many bytes of memory. */
  add(entries: CachedEntries, key: RawKey, stored: Cached, bytes: number): void {
    if (!this.#members.has(entries)) return
    entries.young.set(key, stored)
    this.#youngBytes += bytes
    if (this.#youngBytes <= this.#bytesMax / 4) return
    this.#youngBytes = 0
    for (const member of this.#members) [member.old, member.young] = [member.young, new Map()]
  }
}
