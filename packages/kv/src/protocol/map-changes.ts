// The commands that change the shard map, and their results.
import { decodeUtf8 } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import type { UserRecords } from '../users/users.ts'
import type { HostState } from './shard-map.ts'

/** A change of the placement. */
export type ShardMapChange =
  | { readonly type: 'host'; readonly id: NodeId; readonly state: HostState | 'gone' }
  | {
      readonly type: 'plan'
      readonly shard: ShardId
      /** The shard's epoch when it was planned. */
      readonly epoch: number
      readonly to: readonly NodeId[]
      readonly reason: string
      readonly dead?: NodeId | undefined
    }
  | { readonly type: 'complete' | 'cancel'; readonly shard: ShardId; readonly move: number }
  | { readonly type: 'pause'; readonly paused: boolean }
  /** Sets the replication factor. Needs the feature `resizing`. */
  | { readonly type: 'replicas'; readonly replicas: number }
  | RangeChange
  | MapChange
  | UsersCommand

/** A change of which keys are in which shard. */
export type RangeChange =
  /** Plans that the keys from `at` on go to a new shard on the same hosts. */
  | { readonly type: 'split'; readonly shard: ShardId; readonly epoch: number; readonly at: string }
  /** Plans that all keys of a shard go to the one before it. */
  | { readonly type: 'merge'; readonly shard: ShardId; readonly epoch: number }
  /** The keys are there now. */
  | { readonly type: 'handed'; readonly shard: ShardId; readonly handover: number }
  /** The source shard has deleted them. */
  | { readonly type: 'forgotten'; readonly shard: ShardId; readonly handover: number }
  /** The source shard keeps the keys of a split, and the new shard is removed. */
  | { readonly type: 'abandoned'; readonly shard: ShardId; readonly handover: number }
  /** A shard without keys is needed no more, not even for its sessions. */
  | { readonly type: 'retire'; readonly shard: ShardId; readonly epoch: number }

/** A change of where the map is. */
export type MapChange =
  | {
      readonly type: 'map-plan'
      readonly to: readonly NodeId[]
      readonly reason: string
      readonly dead?: NodeId | undefined
    }
  /** Plans to remove voters without replacing them. Needs the feature `resizing`. */
  | { readonly type: 'map-shrink'; readonly to: readonly NodeId[]; readonly reason: string }
  | { readonly type: 'map-complete' | 'map-cancel'; readonly move: number }

/** New records of users; only leaders of releases that know it propose it. */
export interface UsersCommand {
  readonly type: 'users'
  /** The version of the users that it was worked out for. */
  readonly base: number
  readonly records: UserRecords
  /** The order that it carries out. */
  readonly order: string
}

/** The result of a change. */
export type ShardMapResult =
  | { readonly ok: true; readonly version: number }
  | { readonly ok: false; readonly message: string }

/** Reads the result of a change. */
export function decodeChangeResult(bytes: Uint8Array): ShardMapResult {
  return JSON.parse(decodeUtf8(bytes)) as ShardMapResult
}
