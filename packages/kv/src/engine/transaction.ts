// Transactions for an engine that can only compare and write: what a transaction does to values that were
// read, by the same code as in a shard. The engine writes it where these values have not changed meanwhile.
import { QuorateError } from '@quorate/core'
import { rawKey, rawKeyBytes } from '../key.ts'
import { ALL_KEYS } from '../machine/key-range.ts'
import type { TransactionBody } from '../machine/command.ts'
import type { Change } from '../machine/change.ts'
import { keyspace } from '../machine/keyspace.ts'
import type { FoundValue, OpResult } from '../machine/result.ts'

/** The log time of the run, and the expiry time of every key that has a TTL. A key that still has it afterwards keeps its TTL. */
const KEPT_MS = 1

/** The net effect of a transaction on one key. */
export interface EngineWrite {
  /** The key to write or remove. */
  readonly key: Uint8Array
  /** The new value; `undefined` for a delete. */
  readonly value: Uint8Array | undefined
  /** TTL in milliseconds; 0 for no TTL, or `'keep'` for the key's current expiry. */
  readonly ttlMs: number | 'keep'
}

/** The result of {@link applyTransaction}. */
export interface AppliedTransaction {
  /** Whether the comparisons held. */
  readonly succeeded: boolean
  /**
   * The result of each operation.
   *
   * Values that the transaction wrote have `revision` as their version.
   */
  readonly results: readonly OpResult[]
  /** The writes that the engine must commit, at most one per key. */
  readonly writes: readonly EngineWrite[]
}

/**
 * Evaluates a transaction in memory, on values that an engine has read.
 *
 * @example
 * ```ts
 * import { applyTransaction, foundKey } from '@quorate/kv/engine'
 *
 * const key = Buffer.from('visits')
 * const stored = { version: 7, value: Buffer.from('41'), ttlMs: 0 }
 * const step = { type: 'increment', key, by: 1 } as const
 * const { results, writes } = applyTransaction(
 *   { comparisons: [], success: [step], failure: [] },
 *   new Map([[foundKey(key), stored]]),
 *   8,
 * )
 * console.log(results) // [{ type: 'increment', value: 42 }]
 * ```
 *
 * @param found The existing keys of the transaction, by {@link foundKey}. `ttlMs` is 0 for a key
 * without a TTL.
 * @param revision Placeholder for the version of the writes; must exceed every version in `found`.
 * @throws `INVALID_ARGUMENT` if the transaction increments a value that is not an integer.
 */
export function applyTransaction(
  body: TransactionBody,
  found: ReadonlyMap<string, FoundValue>,
  revision: number,
): AppliedTransaction {
  const entries = [...found]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, { version, value, ttlMs }]) => {
      return [key, { version, value, expiresMs: ttlMs ? KEPT_MS : 0 }] as const
    })
  const keys = keyspace(entries, ALL_KEYS)
  const changes: Change[] = []
  const outcome = keys.run(body, revision, KEPT_MS, changes)
  if (!outcome.ok) throw new QuorateError('INVALID_ARGUMENT', outcome.message)
  const writes = changes.map(({ key, value }): EngineWrite => {
    const expiresMs = keys.get(key)?.expiresMs ?? 0
    const ttlMs = expiresMs === KEPT_MS ? 'keep' : Math.max(0, expiresMs - KEPT_MS)
    return { key: rawKeyBytes(key), value, ttlMs }
  })
  return { succeeded: outcome.succeeded, results: outcome.results, writes }
}

/**
 * Converts a key to the map key that {@link applyTransaction} expects: one character per byte.
 *
 * @example
 * ```ts
 * import { foundKey, type FoundEntry } from '@quorate/kv/engine'
 *
 * declare const entries: FoundEntry[]
 *
 * const found = new Map(entries.map((entry) => [foundKey(entry.key), entry]))
 * ```
 */
export function foundKey(key: Uint8Array): string {
  return rawKey(key)
}
