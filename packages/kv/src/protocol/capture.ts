// The requests with which a backup captures the state of a shard and reads it.
import type { RangeJson } from '../machine/key-range.ts'

/** A request about a held state. */
export type CaptureRequest =
  /** To a shard's leader: holds its state, with `start` only where a key that is there would be in the shard. */
  | {
      readonly op: 'capture'
      readonly shard: number
      readonly start?: string | undefined
      /** Names the backup for which transactions across shards pause. */
      readonly cut: number
      /** Only waits until no write is staged. */
      readonly drainOnly?: boolean | undefined
      /** Also pauses all other writes, for at most this long. */
      readonly pauseMs?: number | undefined
      /** Whose share of the limit it takes; set by the host that the client has asked. */
      readonly user?: string | undefined
    }
  /** To the host that holds it: the entries of a range, from the beginning of that. */
  | {
      readonly op: 'captured'
      readonly shard: number
      readonly capture: number
      readonly range: RangeJson
      /** From now on, omits the keys that were removed between the capture and this revision. */
      readonly expiredBy?: number | undefined
      /** Keeps the state after the last page of the range. */
      readonly keep?: boolean | undefined
    }

/** A captured state, as the host reports it. */
export interface HeldState {
  /** Names it on that host; 0 where it is not held. */
  readonly capture: number
  readonly host: string
  /** The position in the log. */
  readonly revision: number
  /** The keys in it; absent: none. */
  readonly range?: RangeJson | undefined
  readonly epoch: number
}

/** The response to `capture`. */
export interface CapturedState extends HeldState {
  /** How many prepares and decides the shard had applied. */
  readonly steps: number
  /** No key was written or has expired after this revision. */
  readonly changed: number
}
