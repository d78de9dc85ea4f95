// What the clients of a chaos run record. All times are milliseconds on the clock of one process.
import type { KvAppend, KvInput, Operation, Outcome, Value } from '@quorate/linearizability'

/** The `maxStalenessMs` of reads at the level `bounded`. */
export const STALENESS_MS = 500

/** The consistency of a read. */
export type Level = 'linearizable' | 'lease' | 'follower' | 'session' | 'bounded'

/** A call to make. No two writes have the same value. */
export interface Request {
  readonly input: Exclude<KvInput, KvAppend>
  /** Of a read. */
  readonly level?: Level | undefined
  /** The lifetime that the key is written with, for its reads too. Such a key is written once. */
  readonly ttlMs?: number | undefined
}

/** A call and its end. */
export interface Recorded extends Omit<Operation<KvInput, Value>, 'input'>, Request {
  readonly return: number
  readonly outcome: Outcome
  /** The version that was written or read; 0 for an absent key. */
  readonly version?: number | undefined
  /** The error's code. */
  readonly code?: string | undefined
}

/** One watch of all keys, until it ended. */
export interface RecordedWatch {
  readonly startMs: number
  /** The values that it reported, in order. */
  readonly puts: { readonly key: string; readonly value: string; readonly version: number }[]
  /** Whether it was still open when all calls had ended. */
  complete: boolean
}

/** Everything that the checks look at. */
export interface ChaosHistory {
  readonly operations: Recorded[]
  readonly watches: RecordedWatch[]
}

/** The value that a call has written or may have written. */
export function writtenBy({ input, outcome, output }: Recorded): Value | undefined {
  if (outcome === 'failed') return undefined
  if (input.op === 'put') return input.value
  return input.op === 'cas' && output !== false ? input.to : undefined
}

/** Whether a call is a read that may return an old value. */
export function mayBeStale({ level }: Request): boolean {
  return level === 'session' || level === 'bounded'
}
