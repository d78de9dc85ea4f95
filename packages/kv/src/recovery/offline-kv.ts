// Rewrites the shards and the shard map of a stopped host, for recovery from quorum loss.
import type { KvRecoveryState, Reshard, ShardMap } from '@quorate/cluster'
import {
  applyMapPlan,
  beginRecovery,
  finishRecovery,
  isRanged,
  recoveredPlacement,
  recoveryState,
} from '@quorate/cluster/internal'
import type { GroupId, NodeId, Partitioner, ShardId } from '@quorate/core'
import type { OfflineGroups } from '@quorate/runtime'
import type { KvDatabase } from '@quorate/runtime/internal'
import { encodeCommand } from '../machine/command.ts'
import { rangeFromJson } from '../machine/key-range.ts'
import { RECOVERY_HANDOVER } from '../machine/ownership.ts'
import { heldRanges } from './held-ranges.ts'
import type { HeldRange, RangePlan } from './range-plan.ts'
import { revisionFloor } from '../machine/revision-floor.ts'
import { initialShardMap } from '../placement/map/initial-map.ts'
import type { KeptUsers, ShardMapMachine } from '../placement/map/shard-map-machine.ts'
import { shardMapMachine } from '../placement/map/shard-map-machine.ts'

// Each recovery starts these counters above anything that the lost hosts can have issued. Otherwise a key version,
// fencing token or session id would be issued twice, and clients would prefer their outdated routes.
const REVISIONS_PER_GENERATION = 2 ** 40
const EPOCHS_PER_GENERATION = 2 ** 20

/** Keeps authentication on after the users were lost. It has no credentials, so no client can sign in with it. */
const PLACEHOLDER_USERS: KeptUsers['users'] = [['locked', { grants: [], tokens: [] }]]

/** The placement of a store after recovery. */
export interface KvRecoveryPlan {
  /** Counts the recoveries of the cluster, from 1. */
  readonly generation: number
  /** The current time in milliseconds since 1970. Without it, a store that was restored from a backup can reuse versions. */
  readonly timeMs?: number | undefined
  /** The surviving hosts. */
  readonly hosts: readonly NodeId[]
  /** The only voter of the shard map. */
  readonly map: NodeId
  /** The only voter of each shard; empty for a shard that a merge or a reshard has removed. */
  readonly shards: readonly NodeId[]
  /** Required for sorted ranges: the `ranges` of {@link planRangeRecovery}. */
  readonly ranges?: RangePlan['ranges'] | undefined
  /** Required if the shard map has sets: each of their groups, with its only voter. */
  readonly sets?: readonly (readonly [GroupId, NodeId])[] | undefined
  /** The committed reshards that the survivors know of. The surviving shard map may lack some of their steps. */
  readonly reshards?: readonly Reshard[] | undefined
  /** Whether the store had users that the surviving shard map lacks. */
  readonly usersLost: boolean
}

/** A managed store in the storage of a stopped host. */
export interface OfflineKv {
  /** The group of the shard map. */
  readonly mapGroup: GroupId
  /** The group of each shard. */
  readonly shardGroups: readonly GroupId[]
  /** The shard map at the end of this host's log; the initial map if the host has no replica of it. */
  readMap(): Promise<ShardMap>
  /**
   * The sorted ranges that a replica holds at the end of its log.
   *
   * @param database - an open, disposable copy of the host's database, if it has one: the replay writes to it
   */
  readRanges(shard: ShardId, database?: KvDatabase): Promise<readonly HeldRange[]>
  /** Reads the recovery state from the host record. */
  readState(): Promise<KvRecoveryState>
  /** Records the ids of all recoveries, ending with this one. The host then refuses to start until `finish`. */
  begin(recoveries: readonly string[]): Promise<void>
  /**
   * Makes this host the only voter of its groups in the plan, and deletes its other replicas.
   *
   * Safe to retry.
   */
  apply(plan: KvRecoveryPlan): Promise<void>
  /** Lets the host start again. */
  finish(): Promise<void>
}

/**
 * Gives offline access to a managed store.
 *
 * `recoverKv`, and `recoverStore` of `quorate`, are built on it.
 */
export function offlineKv(
  groups: OfflineGroups,
  partitioner: Partitioner,
  name: string = 'kv',
): OfflineKv {
  const initial = initialShardMap(partitioner, [])
  const mapGroup = `${name}-map`
  const groupOf = (shard: ShardId): GroupId => `${name}-${shard}`
  // Splits and reshards add shards.
  const stored = groups.storage.groups().map(({ id }) => {
    const shard = Number(id.slice(name.length + 1))
    return id === groupOf(shard) ? shard + 1 : 0
  })
  const length = Math.max(initial.shards.length, ...stored)
  async function replayMap(): Promise<ShardMapMachine> {
    const machine = shardMapMachine(initial)
    await groups.replay(mapGroup, machine)
    return machine
  }
  return {
    mapGroup,
    shardGroups: Array.from({ length }, (_, shard) => groupOf(shard)),
    readRanges(shard, database) {
      const first = initial.shards[shard]?.range
      return heldRanges(
        groups,
        name,
        { shard, range: first ? rangeFromJson(first) : 'none' },
        database,
      )
    },
    readMap: async () => (await replayMap()).placement,
    readState: () => recoveryState(groups.storage, name),
    begin: (recoveries) => beginRecovery(groups.storage, name, recoveries),
    finish: () => finishRecovery(groups.storage, name),
    async apply(plan) {
      if (isRanged(partitioner) !== (plan.ranges !== undefined)) {
        throw new TypeError('the plan must have ranges exactly if the store has sorted ranges')
      }
      for (const [shard, host] of plan.shards.entries()) {
        if (host !== groups.host) await groups.storage.drop(groupOf(shard))
        else await groups.force(groupOf(shard), { command: fence(shard, plan) })
      }
      // The shards of a reshard that no survivor has recorded.
      for (let shard = plan.shards.length; shard < length; shard++)
        await groups.storage.drop(groupOf(shard))
      await applyMapPlan(groups, mapGroup, plan, async () =>
        recoveredMap(await replayMap(), Object.keys(initial.hosts), plan),
      )
    },
  }
}

function fence(shard: ShardId, { generation, ranges, timeMs = 0 }: KvRecoveryPlan): Uint8Array {
  const next = generation * EPOCHS_PER_GENERATION
  const revisionMin = revisionFloor(timeMs, (generation - 1) * REVISIONS_PER_GENERATION)
  const range = ranges?.[shard]
  const assigning = ranges && { assigned: { range: range && rangeFromJson(range) } }
  return encodeCommand({
    type: 'fence',
    shard,
    epoch: 0,
    timeMs: 0,
    next,
    revisionMin,
    ...assigning,
  })
}

function recoveredShards(
  old: ShardMap,
  { shards, ranges }: KvRecoveryPlan,
  epoch: number,
  left: readonly NodeId[],
): ShardMap['shards'] {
  // Shard numbers are never reused, so those of lost ranges stay in the map.
  return Array.from({ length: Math.max(shards.length, old.shards.length) }, (_, shard) => {
    const host = shards[shard]
    if (!host) return { epoch, voters: [] }
    const ranged = ranges && { range: ranges[shard], forgetting: RECOVERY_HANDOVER }
    return { epoch, voters: [host], left, ...ranged }
  })
}

function recoveredMap(
  old: ShardMapMachine,
  initialHosts: readonly NodeId[],
  plan: KvRecoveryPlan,
): ShardMapMachine {
  const { generation, usersLost } = plan
  const users = usersLost
    ? { version: old.users.version + 1, users: PLACEHOLDER_USERS, orders: [] }
    : old.users
  const epoch = generation * EPOCHS_PER_GENERATION
  const placement: ShardMap = {
    ...old.placement,
    ...(usersLost && { users: users.version, usersRemoved: undefined }),
    // `left` keeps the initial members from bootstrapping a shard again.
    shards: recoveredShards(old.placement, plan, epoch, initialHosts),
  }
  return shardMapMachine(recoveredPlacement(placement, plan), users)
}
