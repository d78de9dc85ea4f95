// The dependencies that all request handlers of one replica share.
import type { ClusterTime, RestoreRegister } from '@quorate/cluster/internal'
import type { Clock, NodeId, Replica } from '@quorate/core'
import type { ReplicaMachine } from '../../machine/shard-machine.ts'
import type { KvReply, KvRequest } from '../../protocol/wire.ts'
import type { Quota } from '../quota.ts'

/** What a shard's replica needs from its store. */
export interface ShardReplicaContext {
  readonly replica: Replica
  readonly machine: ReplicaMachine
  readonly clock: Clock
  /** The time that most hosts agree on. */
  readonly time: ClusterTime
  /** Sends a request to another host. */
  send(to: NodeId, request: KvRequest, respond: (reply: KvReply) => void): void
  /** Whether the group may commit commands that do not reach this replica. */
  isCutOff(): boolean
  /** The maximum command size; a page of this size fits into a frame. Default: no limit. */
  readonly commandBytesMax?: number | undefined
  /** Admits commands that add data. Default: all are admitted. */
  readonly quota?: Quota | undefined
  /** Says which keys a restore has closed. Default: none. */
  readonly restores?: RestoreRegister | undefined
  /** Whether to sample requested keys. */
  readonly sampled: boolean
  /** The shard map version for responses. */
  mapVersion(): number
  /** Reports that a request waits for the locks of a prepared transaction. */
  readonly onBlocked?: ((id: string) => void) | undefined
}
