// What the cluster layer needs from the store that owns the shard map: its channel to other hosts, and its own shards.
import { decodeUtf8 } from '@quorate/core'
import type { GroupId, NodeId, Partitioner, Replica, ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { encodeRequest } from '../protocol/admin.ts'
import type { PlacementRequest } from '../protocol/admin.ts'
import { errorOf } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'
import type { AdminMessage, LeaderRouter } from '../routing/peer-channel.ts'
import type { GroupRoute } from '../rpc/call-spec.ts'
import type { HostFeatures } from './features.ts'

/** A key-value store, or the store without shards that `createCluster` makes. */
export interface PlacedStore {
  readonly host: Host
  readonly name: string
  /** The service by which other hosts reach it. */
  readonly service: string
  readonly partitioner: Pick<Partitioner, 'shards' | 'replicas'>
  readonly routes: {
    readonly version: number
    readonly ranged: boolean
    route(shard: ShardId): GroupRoute
  }
  readonly router: LeaderRouter
  readonly features: HostFeatures
  /** Sends a request to a host. */
  ask(to: NodeId, request: AdminMessage): Promise<Reply>
  suspects(): ReadonlySet<NodeId>
  /** The hosts that have been unreachable for at least `ms`. */
  awayFor(ms: number): ReadonlySet<NodeId>
  timeMs(): number
  isTimeAgreed(): boolean
  /** How far this host's clock is ahead, if known. A store with keys reports that itself. */
  readonly clockOffsetMs?: number | undefined
  group(shard: ShardId): GroupId
  /** The running replica of one of its own shards. */
  replica(
    shard: ShardId,
  ):
    | { readonly replica: Replica; readonly machine?: { info(): { readonly bytes: number } } }
    | undefined
  hasFailed(shard: ShardId): boolean
  /** Takes a replica out of service, before its data is deleted. */
  remove(shard: ShardId): void
  dropped(shard: ShardId): void
}

/** Sends a request to one host, and parses its response. */
export async function askJson<T>(
  store: Pick<PlacedStore, 'ask'>,
  to: NodeId,
  request: PlacementRequest,
  timeoutMs: number,
): Promise<T> {
  const reply = await store.ask(to, { kind: 'admin', timeoutMs, payload: encodeRequest(request) })
  if (!reply.ok) throw errorOf(reply.error)
  return JSON.parse(decodeUtf8(reply.body)) as T
}
