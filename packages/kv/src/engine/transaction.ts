// Transactions for an engine that can only compare and write: what a transaction does to values that were
// read, by the same code as in a shard. The engine writes it where these values have not changed meanwhile.
import { QuorateError } from '@quorate/core'
import { rawKey, rawKeyBytes } from '../key.ts'
import { ALL_KEYS } from '../machine/key-range.ts'
import type { TransactionBody } from '../machine/command.ts'
import type { Change } from '../machine/change.ts'
import { keyspace } from '../machine/keyspace.ts'
import type { FoundValue, OpResult } from '../machine/result.ts'

/** Stands for the lifetime that a key has: log time begins after it. */
const KEPT_MS = 1

/** One write that a transaction comes to: at most one for each key. */
export interface EngineWrite {
  /** The key to write or remove. */
  readonly key: Uint8Array
  /** The value; `undefined`: the key is removed. */
  readonly value: Uint8Array | undefined
  /** The lifetime, in milliseconds; 0: unlimited, `'keep'`: the one that the key has. */
  readonly ttlMs: number | 'keep'
}

/** What a transaction comes to. */
export interface AppliedTransaction {
  /** Whether the comparisons held. */
  readonly succeeded: boolean
  /** What the operations gave; values that the transaction wrote itself have `revision` as their version. */
  readonly results: readonly OpResult[]
  /** What is left to write. */
  readonly writes: readonly EngineWrite[]
}

/**
 * Runs a transaction on values that were read.
 *
 * @param found - what its keys hold, with `ttlMs` 0 where it is unlimited
 * @param revision - stands for the version of what it writes; greater than all versions in `found`
 * @throws QuorateError `INVALID_ARGUMENT` where it increments what is no integer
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

/** The name of a key in what {@link applyTransaction} is given: one character for each byte. */
export function foundKey(key: Uint8Array): string {
  return rawKey(key)
}
