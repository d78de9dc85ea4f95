// The requests of backup and restore that concern the whole cluster rather than the keys of one shard.
import type { BackupSection } from '@quorate/cluster'
import type { RestoreChange, SectionRequest } from '@quorate/cluster/internal'
import type { GroupId, NodeId, ShardId } from '@quorate/core'
import type { RangeJson } from '../machine/key-range.ts'

/** A request of a backup or restore, to any host. */
export type BackupRequest =
  | SectionRequest
  /** Responds with the {@link Inventory} of all hosts, or of this host only. */
  | { readonly op: 'inventory' | 'host-inventory' }
  /** Records the time of a complete backup. */
  | { readonly op: 'backup-end' }
  /** Does nothing, but needs the permission to write the keys in `data`, each with its length. */
  | { readonly op: 'restore-check'; readonly data: Uint8Array }
  /** Records the cluster IDs of a backup that has been restored. */
  | { readonly op: 'restore-origin'; readonly ids: readonly string[] }
  /** Responds with the restore state of the cluster, after any change. */
  | { readonly op: 'restore-state'; readonly change?: RestoreChange | undefined }
  /** Ends the permissions that a connection kept while it restored users. */
  | { readonly op: 'restore-end' }

/** What a restore asks of each shard's leader. */
export type FenceOrder =
  /**
   * Continues revisions above `above`, and above all that an earlier cluster has issued. That ends all watches, so users
   * who are not admins may do it only once in the life of a shard.
   */
  | { readonly op: 'raise-revision' | 'raise-revision-once'; readonly above: number }
  /** Responds once no write that was admitted before the closing can still take effect. */
  | { readonly op: 'restore-settle'; readonly pass: number }
  /** Makes the shard refuse all writes that are still in flight. Only clients of release 0.8.0 send it. */
  | { readonly op: 'end-sessions' }

/** A {@link FenceOrder} for one shard. */
export type FenceRequest = FenceOrder & { readonly shard: ShardId }

/** The keys that the shard served after a {@link FenceRequest}. */
export interface Fenced {
  readonly range?: RangeJson | undefined
}

/** What a cluster stores besides keys. */
export interface Inventory {
  /** Each section, with a host that runs it. */
  readonly sections: readonly (Pick<BackupSection, 'name' | 'keys' | 'covers'> & {
    readonly host: NodeId
  })[]
  /** The kinds and services that have data according to the shard map. */
  readonly kinds: readonly string[]
  readonly isManaged: boolean
  readonly hasUsers: boolean
  /** Always empty. Hosts and clients of release 0.8.0 require it. */
  readonly outdated: readonly []
  readonly unreachable: readonly NodeId[]
  /** The IDs of the cluster, and of those that it was restored from. Absent up to release 0.8.0. */
  readonly clusterIds?: readonly string[] | undefined
  /** The groups that applications run outside any store. Absent from `host-inventory`. */
  readonly omittedGroups?: readonly GroupId[] | undefined
}
