// The keys and values of one shard, with an index of their expiry times.
//
// A transaction is atomic without an undo log: its operations are first staged in a separate map,
// and written only if all succeed. If a put is followed by an increment of a value that is not an
// integer, the put is discarded too.
import type { MaybePromise } from '@quorate/core'
import { BytePool } from '@quorate/core/internal'
import type { OrderedMap, OrderedView, Visit } from '@quorate/runtime/internal'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { Comparison, Op, TransactionBody } from './command.ts'
import type { Change } from './change.ts'
import { TouchOnDisk } from './changes-on-disk.ts'
import { comparisonHolds, integerOf } from './comparison.ts'
import { expiriesInMemory } from './expiry-index.ts'
import type { ExpiryIndex } from './expiry-index.ts'
import { expiryOf } from './expiry-time.ts'
import type { KeyRange } from './key-range.ts'
import { packedMap } from './packed-map.ts'
import type { OpResult } from './result.ts'
import { StoredOnDisk, retainedValue, storedOf, touched, valueLength } from './stored.ts'
import type { Stored } from './stored.ts'

/** The entries of a shard at one position of its log. */
export interface CapturedEntries {
  /** How many entries there are. */
  readonly size: number
  /** Visits a range in ascending order: synchronously in memory, asynchronously on disk. */
  scan(from: RawKey, to: RawKey | undefined, visit: Visit<Stored>): MaybePromise<void>
  /** Lets the database delete what later commands have replaced. */
  readonly release: () => void
}

/** The entries of a shard, in memory or on disk. */
export interface EntryMap extends Omit<OrderedMap<Stored>, 'capture' | 'clear'> {
  /** The current entries; later changes are not visible in the result. */
  capture(): CapturedEntries
}

/** The results of a transaction, or why it was invalid. `succeeded` tells which branch ran. */
export type TransactionOutcome =
  | { readonly ok: true; readonly succeeded: boolean; readonly results: readonly OpResult[] }
  | { readonly ok: false; readonly message: string }

/** What the operations of a branch would do; nothing if one has an error. */
export interface StagedBranch {
  readonly writes: ReadonlyMap<RawKey, Stored | undefined>
  readonly results: readonly OpResult[]
  readonly error?: string
}

type Writes = Iterable<readonly [RawKey, Stored | undefined]>

/** The keys of a shard. */
export interface Keyspace {
  /** Called for each write, deletion, expiry and lease renewal of a served key. */
  onChange?: ((key: RawKey, valueBytes: number) => void) | undefined
  /** How many keys there are. */
  readonly size: number
  /** Bytes of keys and values. */
  readonly bytes: number
  /** The number of entries with a TTL, including those outside the served range. */
  readonly mortal: number
  /** When the next key is due to expire, in milliseconds of log time; infinity where none is. */
  readonly nextExpiryMs: number
  /** Counts the keys that have expired by a log time, up to `max`. */
  dueBy(timeMs: number, max: number): number
  /** What a key holds. The value may be a view that is valid only until the next change. */
  get(key: RawKey): Stored | undefined
  /** All entries, to read. */
  readonly entries: OrderedView<Stored>
  /** Runs a transaction at a revision and a log time; what it changed goes to `changes`. */
  run(
    body: TransactionBody,
    revision: number,
    timeMs: number,
    changes: Change[],
  ): TransactionOutcome
  /** Whether all comparisons hold. */
  satisfies(comparisons: readonly Comparison[]): boolean
  /** Evaluates operations without changing anything. */
  stage(ops: readonly Op[], revision: number, timeMs: number): StagedBranch
  /** Applies staged writes. */
  write(writes: Writes, revision: number, changes: Change[]): void
  /** Removes at most `max` expired keys, in order of expiry. */
  expire(timeMs: number, revision: number, max: number, changes: Change[]): void
  /**
   * Sets the served keys: only those expire.
   *
   * @param range - `undefined`: none
   */
  serve(range: KeyRange | undefined): void
  /** Sets or removes an entry that is not served; watches do not report it. */
  place(key: RawKey, stored: Stored | undefined): void
  /** The current entries; later changes are not visible in the result. */
  capture(): CapturedEntries
}

/** What a keyspace is made of. */
export interface KeyspaceParts extends Pick<Keyspace, 'bytes' | 'mortal'> {
  readonly entries: EntryMap
  /** Default: an empty index in memory. */
  readonly due?: ExpiryIndex
}

/**
 * Makes a keyspace in memory.
 *
 * @param range - the keys that it serves; `undefined`: none
 */
export function keyspace(
  entries: readonly (readonly [RawKey, Stored])[],
  range: KeyRange | undefined,
): Keyspace {
  const keys = keyspaceOf({ entries: packedMap(), bytes: 0, mortal: 0 }, range)
  for (const [key, stored] of entries) keys.place(key, stored)
  return keys
}

/** Makes a keyspace of parts that have served the same range. */
export function keyspaceOf(parts: KeyspaceParts, range: KeyRange | undefined): Keyspace {
  return new Space(parts, range)
}

class Space implements Keyspace {
  onChange: Keyspace['onChange']
  readonly entries: EntryMap
  readonly #expiries: ExpiryIndex
  readonly #pool = new BytePool()
  #bytes: number
  #keysWithTtl: number

  constructor({ entries, due, bytes, mortal }: KeyspaceParts, range: KeyRange | undefined) {
    this.entries = entries
    this.#expiries = due ?? expiriesInMemory(entries, range)
    this.#bytes = bytes
    this.#keysWithTtl = mortal
  }

  serve(range: KeyRange | undefined): void {
    this.#expiries.serve(range, this.#keysWithTtl)
  }

  place(key: RawKey, stored: Stored | undefined): void {
    this.#set(key, stored && storedOf(stored.value, stored.version, stored.expiresMs, this.#pool))
  }

  get size(): number {
    return this.entries.size
  }

  get bytes(): number {
    return this.#bytes
  }

  get mortal(): number {
    return this.#keysWithTtl
  }

  get nextExpiryMs(): number {
    return this.#expiries.nextMs
  }

  dueBy(timeMs: number, max: number): number {
    return this.#expiries.countBy(timeMs, max)
  }

  get(key: RawKey): Stored | undefined {
    return this.entries.get(key)
  }

  capture(): CapturedEntries {
    return this.entries.capture()
  }

  run(
    body: TransactionBody,
    revision: number,
    timeMs: number,
    changes: Change[],
  ): TransactionOutcome {
    const succeeded = this.satisfies(body.comparisons)
    const ops = succeeded ? body.success : body.failure
    const only = ops[0]
    if (ops.length === 1 && only?.type === 'put') {
      // The most frequent command cannot fail, so it needs no staging.
      const stored = storedOf(only.value, revision, expiryOf(only, timeMs), this.#pool)
      this.#commit(rawKey(only.key), stored, revision, changes)
      return { ok: true, succeeded, results: [{ type: 'put' }] }
    }
    const { writes, results, error } = this.stage(ops, revision, timeMs)
    if (error !== undefined) return { ok: false, message: error }
    this.write(writes, revision, changes)
    return { ok: true, succeeded, results }
  }

  satisfies(comparisons: readonly Comparison[]): boolean {
    return comparisons.every((one) => comparisonHolds(one, this.entries.get(rawKey(one.key))))
  }

  stage(ops: readonly Op[], revision: number, timeMs: number): StagedBranch {
    const staged = new Map<RawKey, Stored | undefined>()
    const results: OpResult[] = []
    for (const op of ops) {
      const result = this.#stage(op, revision, timeMs, staged)
      if (typeof result === 'string') return { writes: new Map(), results: [], error: result }
      results.push(result)
    }
    return { writes: staged, results }
  }

  write(staged: Writes, revision: number, changes: Change[]): void {
    for (const [key, stored] of staged) this.#commit(key, stored, revision, changes)
  }

  expire(timeMs: number, revision: number, max: number, changes: Change[]): void {
    for (const key of this.#expiries.keysBy(timeMs, max))
      this.#commit(key, undefined, revision, changes)
  }

  /**
   * Stages one operation, and returns its result or an error message. It sees the earlier
   * operations of its transaction: in `staged`, the value `undefined` marks a deleted key.
   */
  #stage(
    op: Op,
    revision: number,
    timeMs: number,
    staged: Map<RawKey, Stored | undefined>,
  ): OpResult | string {
    const key = rawKey(op.key)
    if (op.type === 'put') {
      const expiresMs = expiryOf(op, timeMs)
      staged.set(key, storedOf(op.value, revision, expiresMs, this.#pool))
      return { type: 'put' }
    }
    const stored = staged.has(key) ? staged.get(key) : this.entries.get(key)
    if (op.type === 'get') {
      // A plain object, since engines copy results by a spread.
      return {
        type: 'get',
        found: stored && { version: stored.version, value: retainedValue(stored) },
      }
    }
    if (op.type === 'delete') {
      if (stored !== undefined) staged.set(key, undefined)
      return { type: 'delete', existed: stored !== undefined }
    }
    if (op.type === 'rewrite') {
      const expiresMs = stored?.expiresMs ?? 0
      staged.set(key, storedOf(op.value, revision, expiresMs))
      return { type: 'put' }
    }
    if (op.type === 'touch') {
      if (stored === undefined) return { type: 'touch', existed: false }
      const version = op.keepVersion === true ? stored.version : revision
      staged.set(key, touched(stored, version, expiryOf(op, timeMs)))
      return { type: 'touch', existed: true }
    }
    const before = stored === undefined ? 0 : integerOf(stored.value)
    if (before === undefined) return 'the value to increment is not a decimal integer'
    const value = before + op.by
    if (!Number.isSafeInteger(value)) return 'the incremented value would exceed 2^53 - 1'
    const expiresMs = stored?.expiresMs ?? 0
    staged.set(key, storedOf(digits(value), revision, expiresMs))
    return { type: 'increment', value }
  }

  #commit(key: RawKey, stored: Stored | undefined, revision: number, changes: Change[]): void {
    const before = this.#set(key, stored)
    this.onChange?.(key, valueLength(stored))
    // A key that a transaction created and removed again was never visible to others.
    if (before === undefined && stored === undefined) return
    // Only a lease renewal keeps an older version. Watches get no event for it.
    if (stored !== undefined && stored.version !== revision) return
    if (stored instanceof StoredOnDisk) changes.push(new TouchOnDisk(revision, key, stored, before))
    else changes.push({ revision, key, value: stored?.value, before })
  }

  #set(key: RawKey, stored: Stored | undefined): Stored | undefined {
    const before = stored === undefined ? this.entries.delete(key) : this.entries.set(key, stored)
    if (before !== undefined) {
      this.#bytes -= key.length + valueLength(before)
      if (before.expiresMs > 0) {
        this.#keysWithTtl--
        this.#expiries.remove(before.expiresMs, key)
      }
    }
    if (stored !== undefined) {
      this.#bytes += key.length + valueLength(stored)
      if (stored.expiresMs > 0) {
        this.#keysWithTtl++
        this.#expiries.add(stored.expiresMs, key)
      }
    }
    return before
  }
}

function digits(value: number): Uint8Array {
  const text = value.toString()
  const bytes = new Uint8Array(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}
