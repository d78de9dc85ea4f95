// When a host may bootstrap, join, drop and refetch the shards of sets.
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { AbortOptions, CallOptions, NodeId, Replica, ShardId } from '@quorate/core'
import { BEFORE_DROP, replayNotice } from '@quorate/runtime/internal'
import type { SetShard, ShardKind } from '../api/sets.ts'
import { consensusOfKind } from '../identity/algorithms.ts'
import { createStoreReplica } from '../hosts/store-groups.ts'
import {
  groupOfShard,
  indexInSet,
  registrationOf,
  setOf,
  setShards,
  shardName,
  shardNumber,
} from '../map/shards.ts'
import { encodeRequest } from '../protocol/admin.ts'
import type { GroupView, PlacementRequest } from '../protocol/admin.ts'
import type { KindHost, PlacedSet, ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import { describeSet } from '../sets/local-sets.ts'
import { LocalReplicas } from './local-replicas.ts'
import type { ReplicaState } from './local-replicas.ts'

const REFETCH: CallOptions = { timeoutMs: 5_000 }

/** This host's replicas of sets. They have their own queue, so that they never delay the store's shards. */
export class SetReplicas extends LocalReplicas {
  /** The groups from before this start that have not been dropped. */
  readonly #stored = new Set(this.context.store.host.stored())
  /** The shards that are known to have no data here, by set. */
  readonly #clean = new Map<number, Set<ShardId>>()
  /** The shards whose replica has stopped, or does not open, because its data is corrupt. */
  readonly #corrupt = new Set<ShardId>()
  readonly #refetching = new Map<ShardId, Promise<void>>()

  /** Retries unfinished work. */
  poll(): void {
    const { placement } = this.follower
    if (placement.sets === undefined) return
    if (this.hasWork) this.reconcile()
    for (const id of this.#clean.keys())
      if (!setOf(placement, shardNumber(id, 0))) this.#clean.delete(id)
    for (const shard of this.#corrupt) {
      this.refetch(shard, REFETCH).catch((error: unknown) =>
        this.context.store.host.logger.debug(
          { shard: shardName(placement, shard), error },
          'a corrupt replica is not replaced yet',
        ),
      )
    }
  }

  /** Whether this host has deleted all data of a set. */
  isClean({ id, shards }: PlacedSet): boolean {
    return this.#clean.get(id)?.size === shards.length
  }

  /** Call it when a request finds no replica. If the replica is still to be loaded, it goes first, and the result says so. */
  hurry(shard: ShardId): string | undefined {
    const { sets, store } = this.context
    const set = setOf(this.follower.placement, shard)
    if (set === undefined || !sets.kinds.has(set.kind)) return undefined
    const group = groupOfShard(set, shard)
    if (this.context.waitsForMap && !sets.isConfirmed) return undefined
    if (!this.#stored.has(group) || !this.prioritize(shard)) return undefined
    return replayNotice(store.host.id, group, 'loading the data')
  }

  /** Closes a replica, and opens it again with its data. */
  async reopen(shard: ShardId): Promise<void> {
    await this.inTurn(() => this.#closeOne(shard))
    this.reconcile()
    await this.idle
  }

  /** Replaces a damaged replica with a copy from the others. */
  refetch(shard: ShardId, options: CallOptions): Promise<void> {
    const running =
      this.#refetching.get(shard) ??
      this.#refetch(shard, options).finally(() => this.#refetching.delete(shard))
    this.#refetching.set(shard, running)
    return running
  }

  /** Closes the replicas of a kind, or of all kinds. */
  close(kind?: string, options?: AbortOptions): Promise<void> {
    return this.inTurn(async () => {
      const closing = [...this.context.sets.open]
        .filter(([, local]) => local.kind === (kind ?? local.kind))
        .map(([shard]) => this.#closeOne(shard, options))
      await Promise.allSettled(closing)
      await Promise.all(closing)
    })
  }

  protected shards(placement: ShardMap): readonly ShardId[] {
    return setShards(placement).map(([shard]) => shard)
  }

  protected observed(shard: ShardId): ReplicaState | undefined {
    const { sets } = this.context
    if (sets.open.has(shard)) return sets.running(shard) === undefined ? 'stopped' : 'running'
    return !this.wants(shard) && this.#mayHaveData(shard) ? 'drop-failed' : undefined
  }

  protected async start(shard: ShardId): Promise<ReplicaState> {
    const { store, sets, disk, waitsForMap } = this.context
    const { host } = store
    const { placement } = this.follower
    const set = setOf(placement, shard) as PlacedSet
    const kind = sets.kinds.get(set.kind)
    if (kind === undefined || host.status !== 'open') return 'open-failed'
    const named = setShardOf(set, shard)
    const { group } = named
    const own = registrationOf(placement, set.kind, host.id)
    // A stale map could recreate a shard that has moved, and an unrecorded disk could vote without a trace.
    const isRecorded = sets.isConfirmed && own?.disk === disk
    const exists =
      this.#stored.has(group) ||
      host.replica(group) !== undefined ||
      (isRecorded && host.stores(group))
    if (!isRecorded && (!exists || waitsForMap)) return 'awaiting-map'
    if (!exists) await kind.drop?.(named)
    this.#clean.get(set.id)?.delete(shard)
    await this.#open(
      shard,
      kind,
      named,
      isRecorded ? bootstrapVoters(set, named.shard, own) : undefined,
    )
    return 'running'
  }

  /**
   * Deletes a replica that has moved away, or whose set is deleted. Unlike `StoreReplicas`, this needs only one quorum
   * read since the host started, and does not store the map first.
   *
   * A newer move may be bringing the shard back, but its `prepare` request makes this host read the map and finish its
   * queued drops before it becomes a learner. After a restart with an older map, `start` creates no replica until a quorum
   * has confirmed the map.
   */
  protected async drop(shard: ShardId): Promise<ReplicaState> {
    const { sets } = this.context
    const { placement } = this.follower
    const set = setOf(placement, shard)
    if (set === undefined) return 'absent'
    // Only the kind can delete its files, so the data waits for it unless it was forgotten.
    const awaitsKind =
      !sets.kinds.has(set.kind) &&
      registrationOf(placement, set.kind, this.context.store.host.id) !== undefined
    if (!sets.isConfirmed || awaitsKind) return this.stateOf(shard)
    await this.#delete(set, shard)
    return 'absent'
  }

  /** An adopted group counts only once the map has moved it away: its kind may have listed the wrong hosts. */
  #mayHaveData(shard: ShardId): boolean {
    const { id } = this.context.store.host
    const set = setOf(this.follower.placement, shard)
    if (set === undefined || this.#clean.get(set.id)?.has(shard)) return false
    const former = set.deletedFrom ?? set.shards[indexInSet(shard)]?.left
    return (
      former?.includes(id) === true ||
      (set.isAdopted !== true && this.#stored.has(groupOfShard(set, shard)))
    )
  }

  async #open(
    shard: ShardId,
    kind: ShardKind,
    named: SetShard,
    voters: readonly NodeId[] | undefined,
  ): Promise<void> {
    const { store, sets, consensus: ofCluster } = this.context
    const onFailed = (error: unknown): void => {
      if (isCorruption(error)) this.#corrupt.add(shard)
    }
    const own = { group: named.group, members: voters && { voters }, isNew: voters !== undefined }
    let created: Replica | undefined
    try {
      const opened = await kind.open({
        ...named,
        createReplica: async (options) => {
          const { consensus: given = ofCluster } = options
          const consensus = consensusOfKind(
            kind.name,
            given,
            ofCluster,
            this.context.usedAlgorithms(),
          )
          created = await createStoreReplica(store.host, { ...options, ...own, consensus })
          return created
        },
      })
      this.#corrupt.delete(shard)
      opened.replica.on('failed', onFailed)
      // It may have stopped while it replayed its log. Each call then has the reason.
      if (opened.replica.status !== 'open') opened.replica.readBarrier('local').catch(onFailed)
      sets.open.set(shard, { kind: kind.name, opened })
    } catch (error) {
      await created?.close().catch(() => {})
      onFailed(error)
      throw error
    }
  }

  async #closeOne(shard: ShardId, options?: AbortOptions): Promise<void> {
    const { sets } = this.context
    const opened = sets.open.get(shard)?.opened
    const hasStopped = sets.running(shard) === undefined
    sets.open.delete(shard)
    this.#corrupt.delete(shard)
    const [closed] = await Promise.allSettled([opened?.replica.close(options)])
    const [released] = await Promise.allSettled([opened?.close?.()])
    // The error of a stopped replica has been reported.
    for (const outcome of [closed, released])
      if (outcome.status === 'rejected' && !hasStopped) throw outcome.reason
  }

  async #delete(set: PlacedSet, shard: ShardId): Promise<void> {
    const { store, sets } = this.context
    const named = setShardOf(set, shard)
    const kind = sets.kinds.get(set.kind) ?? sets.formerKinds.get(set.kind)
    await this.#closeOne(shard, BEFORE_DROP)
    this.#stored.delete(named.group)
    await store.host.dropReplica(named.group)
    await kind?.drop?.(named)
    this.#clean.set(set.id, (this.#clean.get(set.id) ?? new Set<ShardId>()).add(shard))
  }

  async #refetch(shard: ShardId, options: CallOptions): Promise<void> {
    const { store, sets } = this.context
    const name = shardName(this.follower.placement, shard)
    if (!this.wants(shard))
      throw new QuorateError('CONFLICT', `host ${store.host.id} has no replica of ${name}`)
    const replica = sets.running(shard)?.replica
    if (replica === undefined) await this.#discard(shard, name, options)
    else {
      if (replica.consensus().role === 'leader')
        await replica.transferLeadership(undefined, options)
      await replica.refill(options)
    }
    store.host.logger.warn(
      { store: store.name, shard: name },
      'a damaged replica is fetched again from the others',
    )
  }

  /** Deletes a replica that does not run. It returns like one on a new disk, without a vote until it has caught up. */
  async #discard(shard: ShardId, name: string, options: CallOptions): Promise<void> {
    const { store, sets } = this.context
    const ask = (request: PlacementRequest): Promise<Uint8Array> =>
      store.router.admin(sets.route(shard), encodeRequest(request), options, `refetching ${name}`)
    const { membership, settled } = JSON.parse(
      decodeUtf8(await ask({ op: 'group', shard })),
    ) as GroupView
    if (!settled)
      throw new QuorateError('UNAVAILABLE', `the members of ${name} are changing: retry`)
    // A quorum confirms a change to the same members, and this replica is not part of that quorum.
    const { voters, learners, version } = membership
    await ask({ op: 'membership', shard, voters, learners, version })
    await this.follower.changeSets({ type: 'set-discard', shard, host: store.host.id }, options)
    await this.inTurn(async () => {
      const set = setOf(this.follower.placement, shard)
      if (set && !this.follower.isClosed && sets.running(shard) === undefined)
        await this.#delete(set, shard)
    })
    this.reconcile()
    await this.idle
  }
}

function setShardOf(set: PlacedSet, shard: ShardId): SetShard {
  return { set: describeSet(set), shard: indexInSet(shard), group: groupOfShard(set, shard) }
}

/** The first voters of a shard, if this disk has been one of them ever since; otherwise it must join without a vote. */
function bootstrapVoters(
  set: PlacedSet,
  shard: ShardId,
  { id, since }: KindHost,
): readonly NodeId[] | undefined {
  const { epoch, voters, firstVoters: recorded, left } = set.shards[shard] as ShardPlacement
  const first = epoch === 1 ? voters : recorded
  if (set.isAdopted === true || set.id < since || left?.includes(id) === true) return undefined
  return first?.includes(id) === true ? first : undefined
}

function isCorruption(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined
  return [error, cause].some((each) => isQuorateError(each, 'STORAGE_CORRUPT'))
}
