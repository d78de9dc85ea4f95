// The replicated state of two-phase commit in one shard: prepared parts with their locks, and the decisions of a primary.
import type { ShardId } from '@quorate/core'
import type { RawKey } from '../key.ts'
import { conflicts, footprintBytes } from './footprint.ts'
import type { Footprint } from './footprint.ts'
import type { KeyRange } from './key-range.ts'
import type { Outcome } from './phase.ts'
import type { Stored } from './stored.ts'

/** The writes of a branch; `undefined` deletes a key. */
export type StagedWrites = readonly (readonly [RawKey, Omit<Stored, 'version'> | undefined])[]

/** The part of a transaction that a shard has promised to commit or abort; immutable. */
export interface PreparedPart {
  readonly session: number
  readonly primary: ShardId
  readonly since: number
  readonly graceMs: number
  /** The log time at which the first locked key expires. */
  readonly expiresMs: number
  readonly locks: Footprint
  readonly success: StagedWrites
  readonly failure: StagedWrites
}

/** The outcome of a transaction at its primary; immutable. */
export interface Decision {
  readonly outcome: Outcome
  readonly since: number
  /** The shards that may still need it. */
  readonly participants: readonly ShardId[]
}

/** What a snapshot holds of a table. All maps are by transaction id, oldest first. */
export interface TransactionState {
  /** A transaction whose `since` is lower cannot commit: its abort may have been forgotten. */
  floor: number
  /** Counts the prepares and decides that a backup must not overlap. */
  steps: number
  readonly prepared: Map<string, PreparedPart>
  readonly decisions: Map<string, Decision>
  /** The revisions at which hosts committed parts, for callers that were only slow. */
  readonly recovered: Map<string, number>
}

/** The transactions of one shard. */
export class TransactionTable implements TransactionState {
  floor: number
  steps: number
  readonly prepared: Map<string, PreparedPart> = new Map()
  readonly decisions: Map<string, Decision>
  readonly recovered: Map<string, number>
  /** Whether a phase or a lease renewal was ever applied. Until then, snapshots omit the table. */
  isUsed: boolean
  /** Bytes of locks and staged writes. */
  bytes = 0

  constructor(state?: TransactionState) {
    this.isUsed = state !== undefined
    this.floor = state?.floor ?? 0
    this.steps = state?.steps ?? 0
    this.decisions = new Map(state?.decisions)
    this.recovered = new Map(state?.recovered)
    for (const [id, part] of state?.prepared ?? []) this.add(id, part)
  }

  add(id: string, part: PreparedPart): void {
    this.prepared.set(id, part)
    this.bytes += partBytes(part)
  }

  remove(id: string, part: PreparedPart): void {
    this.prepared.delete(id)
    this.bytes -= partBytes(part)
  }

  /** Whether a request conflicts with a lock at a log time. `onBlocked` gets every transaction that holds one. */
  blocks(footprint: Footprint, timeMs: number, onBlocked?: (id: string) => void): boolean {
    let isBlocked = false
    for (const [id, { locks, expiresMs }] of this.prepared) {
      // A key that the transaction has read must not be seen to expire before the commit.
      if (!conflicts(locks, footprint, expiresMs <= timeMs)) continue
      if (onBlocked === undefined) return true
      onBlocked(id)
      isBlocked = true
    }
    return isBlocked
  }

  /** Whether the shard must keep a range. A shard is deleted after its last range, and its decisions with it. */
  pins(range: KeyRange, isLast: boolean): boolean {
    if (this.blocks({ keys: new Map(), ranges: [[range, true]] }, 0)) return true
    return isLast && [...this.decisions.values()].some(({ outcome }) => outcome !== 'abort')
  }

  get hasStagedWrites(): boolean {
    return [...this.prepared.values()].some(hasWrites)
  }

  /** A copy that later commands do not change; `undefined` if the table was never used. */
  capture(): TransactionState | undefined {
    return this.isUsed ? new TransactionTable(this) : undefined
  }
}

export function hasWrites({ success, failure }: PreparedPart): boolean {
  return success.length + failure.length > 0
}

function partBytes({ locks, success, failure }: PreparedPart): number {
  let bytes = footprintBytes(locks)
  for (const [, stored] of [...success, ...failure]) bytes += stored?.value.length ?? 0
  return bytes
}
