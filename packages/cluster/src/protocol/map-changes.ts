// The commands that change the shard map, and their results.
import { decodeUtf8 } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import type { Reshard } from './reshard.ts'
import type { HostState, PlacedSet } from './shard-map.ts'

/** A command that the map of every cluster knows. */
export type PlacementChange =
  | {
      readonly type: 'host'
      readonly id: NodeId
      readonly state: HostState | 'gone'
      /** The zone of a joining host. It is ignored until the map has zones. Logs are replayed by this rule, so it must not change. */
      readonly zone?: string | undefined
    }
  /** Records the zone of a host. */
  | { readonly type: 'zone'; readonly id: NodeId; readonly zone: string }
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
  /** Sets the replication factor. */
  | { readonly type: 'replicas'; readonly replicas: number }
  /** Sets the algorithm of all groups. Every host must have passed the request `consensus-check`. */
  | { readonly type: 'consensus'; readonly algorithm: string }
  | MapChange
  | SetChange
  | ReshardChange

/** Every host must have passed the request `reshard-check` before the first of these. */
export type ReshardChange =
  /** Adds the new shards, with these voters. Those of a custom store form a new set. */
  | ({
      readonly type: 'reshard'
      /** The first of the shards that it replaces. */
      readonly from: ShardId
      readonly voters: readonly (readonly NodeId[])[]
    } & Pick<Reshard, 'store' | 'hash'> &
      Pick<PlacedSet, 'group' | 'settings'>)
  /** Routes the keys of a step to its new shards. */
  | {
      readonly type: 'reshard-step'
      readonly id: number
      readonly step: number
      readonly floor: number
    }
  /** Deletes the old shards. */
  | { readonly type: 'reshard-retire'; readonly id: number }

/** A change of where the map is. */
export type MapChange =
  | {
      readonly type: 'map-plan'
      readonly to: readonly NodeId[]
      readonly reason: string
      readonly dead?: NodeId | undefined
    }
  /** Plans to remove voters without replacing them. */
  | { readonly type: 'map-shrink'; readonly to: readonly NodeId[]; readonly reason: string }
  | { readonly type: 'map-complete' | 'map-cancel'; readonly move: number }

/** The result of a change. */
export type ShardMapResult =
  | { readonly ok: true; readonly version: number }
  | { readonly ok: false; readonly message: string }

/** Reads the result of a change. */
export function decodeChangeResult(bytes: Uint8Array): ShardMapResult {
  return JSON.parse(decodeUtf8(bytes)) as ShardMapResult
}

/** A change of kinds and sets. */
export type SetChange =
  | {
      readonly type: 'set-register'
      readonly kind: string
      readonly isService: boolean
      readonly host: NodeId
      readonly disk: string
    }
  | {
      readonly type: 'set-create'
      readonly set: Omit<PlacedSet, 'id' | 'shards' | 'deletedFrom'>
      readonly voters: readonly (readonly NodeId[])[]
    }
  | {
      readonly type: 'set-update'
      readonly set: number
      readonly settings: unknown
      readonly expected?: unknown
    }
  | {
      readonly type: 'set-configure'
      readonly kind: string
      readonly settings: unknown
      readonly expected?: unknown
    }
  | { readonly type: 'set-delete'; readonly set: number }
  /** A host has deleted its data of a deleted set. */
  | { readonly type: 'set-dropped'; readonly set: number; readonly host: NodeId }
  /** A host is about to delete a damaged replica, and must never bootstrap its group again. */
  | { readonly type: 'set-discard'; readonly shard: ShardId; readonly host: NodeId }
  /** Removes a kind or service, and deletes its sets. */
  | { readonly type: 'set-forget'; readonly kind: string }
