// Reads the records that a shard is about to use through an iterator, so that its single reads need no `getSync`.
//
// LevelDB compacts a file once about a hundred gets have passed it without finding their keys, so random gets make each
// flush rewrite most of the database. The seeks of an iterator hardly count toward that.
//
// Preloading changes no result. It verifies nothing and reports no error: the later read does both, and calls `getSync`
// for whatever is not preloaded.
import { CHECKSUM_BYTES } from './checked-database.ts'
import type { CheckedDatabase, Seek } from './checked-database.ts'
import { bytesOfFound } from './preloaded-rows.ts'
import type { FoundRows } from './preloaded-rows.ts'

/** An open iterator delays writes (ADR 71), so it is closed after this many lookups or bytes. */
const ROUND = { lookups: 64, bytes: 262_144 }
/** A load skips its remaining lookups after this many bytes. */
const LOAD_BYTES_MAX = 1_048_576
/** With this many lookups pending, further reads use `getSync`. That slows their callers down, which a queue would not. */
const PENDING_LOOKUPS_MAX = 1_024
/**
 * A seek for an absent key steps over all deleted keys up to the next live one. If that takes `ms`, the range is left to
 * `getSync` for `factor` times as long.
 */
const SLOW_GAP = { ms: 0.25, factor: 1_000, countMax: 64 }
/** Such a seek also copies the value of that live key, at about this speed. */
const COPIED_BYTES_PER_MS = 1_048_576

/** What one single read needs of the database. */
export interface Lookup {
  /** The database key of a record, and that of its mirror if it has one. */
  readonly keys: readonly string[]
  /** The size of a value that the read will fetch itself. It counts toward the limits. */
  readonly bytes?: number
  /** Returns the lookup that follows from the record's value, which may be damaged. */
  readonly next?: ((value: Uint8Array) => Lookup | undefined) | undefined
}

interface Load {
  /** The lookups that are left, last first. */
  readonly lookups: Lookup[]
  bytes: number
  end(): void
}

/** The progress of one iterator. */
interface Round {
  readonly seek: Seek
  readonly found: FoundRows
  lookups: number
  bytes: number
}

/** A range without live keys in which a seek was slow. */
interface Gap {
  readonly start: string
  readonly end: string
  readonly untilMs: number
}

/** The loads of one shard. They share one iterator at a time, and take turns. */
export class Preloader {
  /** The host's monotonic time in milliseconds, by which slow seeks are recognized. */
  now: () => number = () => 0
  readonly #database: CheckedDatabase
  readonly #end: string
  readonly #loads: Load[] = []
  #gaps: Gap[] = []
  #pendingLookups = 0
  #running: Promise<void> | undefined

  /** @param end - as for {@link CheckedDatabase.preload} */
  constructor(database: CheckedDatabase, end: string) {
    this.#database = database
    this.#end = end
  }

  /** Never rejects, and returns `undefined` if there is nothing to wait for. */
  load(wanted: readonly (Lookup | undefined)[]): Promise<void> | undefined {
    const { preloaded } = this.#database
    const lookups = wanted.filter(
      (lookup): lookup is Lookup =>
        lookup !== undefined && !lookup.keys.every((key) => preloaded.has(key)),
    )
    const count = lookups.length
    if (count === 0 || this.#pendingLookups >= PENDING_LOOKUPS_MAX) return undefined
    this.#pendingLookups += count
    return new Promise((resolve) => {
      const end = (): void => {
        this.#pendingLookups -= count
        resolve()
      }
      this.#loads.push({ lookups: lookups.reverse(), bytes: 0, end })
      this.#running ??= this.#run()
    })
  }

  /** Ends the loads, and resolves once the iterator is closed. */
  async stop(): Promise<void> {
    for (const { lookups } of this.#loads) lookups.length = 0
    await this.#running
  }

  async #run(): Promise<void> {
    // Further loads may begin in this turn.
    await Promise.resolve()
    while (this.#loads.length > 0) {
      const loads = this.#loads.slice(0, ROUND.lookups)
      let served = loads.length
      const read = async (seek: Seek, found: FoundRows): Promise<void> => {
        served = await this.#serve(loads, { seek, found, lookups: 0, bytes: 0 })
      }
      await this.#database.preload(this.#end, read).catch(() => {
        for (const { lookups } of loads) lookups.length = 0
      })
      for (const load of this.#loads.splice(0, served)) {
        if (load.lookups.length > 0) this.#loads.push(load)
        else load.end()
      }
    }
    this.#running = undefined
  }

  /** Returns the number of loads that have had their turn. */
  async #serve(loads: readonly Load[], round: Round): Promise<number> {
    this.#gaps = this.#gaps.filter(({ untilMs }) => untilMs > this.now())
    for (const [at, load] of loads.entries()) {
      for (let lookup; (lookup = load.lookups.pop()) !== undefined;) {
        const bytes = await this.#follow(lookup, round)
        load.bytes += bytes
        round.bytes += bytes
        if (load.bytes >= LOAD_BYTES_MAX) load.lookups.length = 0
        if (++round.lookups === ROUND.lookups || round.bytes >= ROUND.bytes) return at + 1
      }
    }
    return loads.length
  }

  /** Reads a lookup and those that follow from it, and returns their bytes. */
  async #follow(first: Lookup, { seek, found }: Round): Promise<number> {
    let bytes = 0
    for (let lookup: Lookup | undefined = first; lookup !== undefined;) {
      const { keys, next }: Lookup = lookup
      if (this.#gaps.some(({ start, end }) => keys.some((key) => start <= key && key < end))) break
      bytes += lookup.bytes ?? 0
      for (const key of keys) {
        if (!found.has(key)) found.set(key, await this.#valueOf(key, seek))
        bytes += bytesOfFound(key, found.get(key) ?? null)
      }
      const sealed: Uint8Array | null | undefined = found.get(keys[0] ?? '')
      lookup = sealed ? next?.(sealed.subarray(CHECKSUM_BYTES)) : undefined
    }
    return bytes
  }

  async #valueOf(key: string, seek: Seek): Promise<Uint8Array | null> {
    const beganMs = this.now()
    const reading = seek(key)
    // `classic-level` seeks synchronously.
    const seekMs = this.now() - beganMs
    const [reached = this.#end, value = null] = (await reading) ?? []
    if (reached === key) return value
    const ms = seekMs + (value?.length ?? 0) / COPIED_BYTES_PER_MS
    if (ms >= SLOW_GAP.ms) {
      const gap = { start: key, end: reached, untilMs: beganMs + SLOW_GAP.factor * ms }
      if (this.#gaps.push(gap) > SLOW_GAP.countMax) this.#gaps.shift()
    }
    return null
  }
}
