// The rebalancer's requests: to the leader of any shard, and to this host's replica of the shard map.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { CallOptions, Epoch, NodeId, Replica, ShardId } from '@quorate/core'
import { NO_CHANGE, encodeChange } from '../map/map-machine.ts'
import { isSetShard, shardName } from '../map/shards.ts'
import { encodeRequest } from '../protocol/admin.ts'
import type { GroupView, PlacementRequest } from '../protocol/admin.ts'
import { decodeChangeResult } from '../protocol/map-changes.ts'
import type { PlacementChange } from '../protocol/map-changes.ts'
import type { GroupRoute } from '../rpc/call-spec.ts'
import { STEP_TIMEOUT_MS } from './context.ts'
import type { RebalancerContext } from './context.ts'

/** Reads and changes consensus groups, for the leader of the map. */
export class GroupClient {
  /** The options of every request. Without their signal, a group that lacks a quorum would delay the host's shutdown. */
  readonly callOptions: CallOptions
  readonly #context: RebalancerContext
  readonly #onView: (shard: ShardId, group: GroupView) => void

  constructor(
    context: RebalancerContext,
    signal: AbortSignal,
    onView: (shard: ShardId, group: GroupView) => void,
  ) {
    this.callOptions = { timeoutMs: STEP_TIMEOUT_MS, signal }
    this.#context = context
    this.#onView = onView
  }

  /** The leader according to the local replica, or else the last known leader. */
  leaderOf(shard: ShardId): NodeId | undefined {
    return this.localReplica(shard)?.consensus().leader ?? this.#routeOf(shard).leader
  }

  noteLeader(shard: ShardId, leader: NodeId): void {
    this.#routeOf(shard).leader = leader
  }

  localReplica(shard: ShardId): Replica | undefined {
    const { store, reconciler } = this.#context
    return (isSetShard(shard) ? reconciler.sets.running(shard) : store.replica(shard))?.replica
  }

  /** Asks a shard's leader for the state of its group. No quorum confirms the response, so that leader may be deposed. */
  async view(shard: ShardId, options?: CallOptions): Promise<GroupView> {
    const bytes = await this.#send(shard, { op: 'group', shard }, options)
    const group = JSON.parse(decodeUtf8(bytes)) as GroupView
    if (this.localReplica(shard) === undefined) this.noteLeader(shard, group.leader)
    this.#onView(shard, group)
    return group
  }

  /** Sets a shard's members if its membership still has `version`. A quorum confirms this even if no member changes. */
  changeMembers(
    shard: ShardId,
    voters: readonly NodeId[],
    learners: readonly NodeId[],
    version: number,
  ): Promise<unknown> {
    return this.#send(shard, { op: 'membership', shard, voters, learners, version })
  }

  transferLeadership(shard: ShardId, to: NodeId): Promise<unknown> {
    return this.#send(shard, { op: 'transfer', shard, to, waitUntilReady: true })
  }

  /** Commits a command to the map; rejects with `CONFLICT` if the map refuses the command. */
  async changeMap(command: PlacementChange | { readonly type: string }): Promise<void> {
    const bytes = await this.#context.map.replica.propose(encodeChange(command), this.callOptions)
    const result = decodeChangeResult(bytes)
    if (!result.ok) throw new QuorateError('CONFLICT', result.message)
  }

  /** Waits until the local map has every change that is committed. */
  mapReadBarrier(): Promise<unknown> {
    return this.#context.map.replica.readBarrier('quorum', this.callOptions)
  }

  /** Commits an entry that leaves the map unchanged. */
  commitMapNoOp(): Promise<unknown> {
    return this.#context.map.replica.propose(encodeChange(NO_CHANGE), this.callOptions)
  }

  /**
   * Throws unless this host has led the map without interruption since an epoch. A read barrier does not prove that,
   * because it also succeeds on a follower. Nor does the role alone: between two terms of this host, another leader may
   * have continued a move or proposed its cancellation.
   */
  requireMapLeader(since: Epoch): void {
    const { role, epoch } = this.#context.map.replica.consensus()
    if (role === 'leader' && epoch === since) return
    throw new QuorateError('NOT_LEADER', 'the map has had another leader meanwhile')
  }

  /** Runs one part of a check, and resolves with whether it succeeded. A group that keeps failing must not block the others. */
  async attempt(part: () => Promise<unknown>): Promise<boolean> {
    try {
      await part()
      return true
    } catch (error) {
      this.#context.store.host.logger.debug({ error }, 'rebalancing failed and will be retried')
      return false
    }
  }

  #routeOf(shard: ShardId): GroupRoute {
    const { store, reconciler } = this.#context
    return (isSetShard(shard) ? reconciler.sets : store.routes).route(shard)
  }

  #send(
    shard: ShardId,
    request: PlacementRequest,
    options: CallOptions = this.callOptions,
  ): Promise<Uint8Array> {
    const { store, map } = this.#context
    const what = `${request.op} of ${shardName(map.machine.placement, shard)}`
    return store.router.admin(this.#routeOf(shard), encodeRequest(request), options, what)
  }
}
