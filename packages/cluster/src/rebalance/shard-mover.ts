// The move protocol: how a shard's replica gets from one host to another. `map-rebalancer.ts` does the same for the map.
//
// A move changes two consensus groups that cannot commit together. The shard's own membership decides who votes. The
// shard map decides which hosts keep a replica on disk. The invariant between them is that the map lists every voter,
// either in the shard's `voters` or in its `move.to`, because a host deletes a replica that the map does not list.
// So the map adds the new host first, and removes the old host last. To move a shard on a, b and c from c to d:
//
//   step                                           shard map           shard's membership
//   1. The rebalancer commits the plan.            abc, moving to abd  voters abc
//   2. d opens an empty replica.
//   3. d is added as a learner, and catches up.                        voters abc, learner d
//   4. If c leads, it transfers leadership.
//   5. One membership change replaces c by d.                          voters abd
//   6. A key-value shard fences old routes.
//   7. The map completes the move.                 abd, next epoch
//   8. c sees that map and deletes its replica.
//
// The mover copies no data: in step 3, the shard's leader sends d its log or a snapshot, as to any follower. Step 6 logs
// the next epoch in the shard, which then refuses requests that were routed with an older epoch. Shards of sets (topics
// and custom stores) skip that step, because their routes have no epoch.
//
// Any host may crash at any point. No record says which step is next: `advance` reads both groups and derives the step,
// and each step can be repeated. Before step 5 the old voters have all the data and d is in no quorum, so the move can be
// cancelled. From step 5 a committed write may be only on a and d, so the move can only be completed. A new leader of the
// map that finds the voters abd repeats step 5, which changes nothing, and continues.
//
// While the map or the shard lacks a quorum, the move waits. Otherwise, if the host that crashes is:
//
// - The shard's leader: its successor commits or discards a pending membership change, and `advance` waits for that.
// - d, before step 5: the move waits for d, and is cancelled after `replaceAfterMs`, or as soon as d is drained.
// - d, after step 5: a and b complete the move. If d stays down, a new move replaces it.
// - c: the move continues, and c takes step 8 when it returns. But a move that was planned because c had failed is
//   cancelled if c returns before step 5.
//
// A deposed leader of the map may still be sending requests. Each membership change names the membership version that was
// read, and each map command names the move's ID, so a request fails once its group has moved on. That leaves one race,
// between step 5 and a cancellation, because they go to different groups. See `#cancel` and `#confirmNotCancelled`.
import type { Counter, Epoch, NodeId, ShardId } from '@quorate/core'
import { isSetShard, placementOf } from '../map/shards.ts'
import type { GroupView } from '../protocol/admin.ts'
import type { ShardMove, ShardPlacement } from '../protocol/shard-map.ts'
import { LAG_ENTRIES_MAX, STEP_TIMEOUT_MS } from './context.ts'
import type { RebalancerContext, RebalancerHooks } from './context.ts'
import type { FailureDetector } from './failure-detector.ts'
import type { GroupClient } from './group-client.ts'
import { hasPromoted, targetOf } from './move-target.ts'
import type { RateLimiter } from './rate-limiter.ts'
import { UNCOMMITTED, catchingUp } from './stuck-moves.ts'
import type { Obstacle } from './stuck-moves.ts'
import type { Successors } from './successors.ts'
import { checkVoters, shouldAbandon, waitingFor } from './working-voters.ts'

interface MoverContext extends RebalancerContext {
  readonly groups: GroupClient
  readonly detector: FailureDetector
  readonly successors: Successors
  readonly limiter: RateLimiter
  readonly copied: Counter
  readonly hooks: RebalancerHooks | undefined
}

/** A move, and the state of its group at the start of one attempt. */
interface MoveState {
  readonly shard: ShardId
  readonly move: ShardMove
  readonly group: GroupView
  /** The hosts of `move.to` that are not voters yet. */
  readonly incoming: readonly NodeId[]
}

/** Carries out the moves that the map has planned. */
export class ShardMover {
  /**
   * The ID of the last move of each group whose cancellation this host has proposed. A proposal that has timed out, as on a
   * full disk, can still commit while reads show the move as current. The move must not advance meanwhile.
   */
  readonly cancelled: Map<ShardId, number> = new Map()
  readonly #context: MoverContext

  constructor(context: MoverContext) {
    this.#context = context
  }

  /**
   * Takes the next steps of a move, or returns why the move must wait.
   *
   * @param named - the shard's voters according to the map
   */
  async advance(
    shard: ShardId,
    named: readonly NodeId[],
    planned: ShardMove,
    dead: ReadonlySet<NodeId>,
  ): Promise<Obstacle | void> {
    const { groups, detector, map } = this.#context
    const { epoch } = map.replica.consensus()
    const group = await groups.view(shard)
    if (!group.settled) return UNCOMMITTED
    // The map is read after the group. In the other order, this move could end and a later move could change the members
    // between the two reads. The version in `group` would then be valid, and would let this move undo the later move.
    await groups.mapReadBarrier()
    if (this.#placementDuring(shard, planned) === undefined) return
    groups.requireMapLeader(epoch)

    const { voters, learners } = group.membership
    const failed = detector.failedReplicas().get(shard)
    const isLost = (id: NodeId): boolean => dead.has(id) || failed?.has(id) === true
    const moving = { named, to: planned.to, voters }
    const move = { ...planned, to: targetOf(moving, isLost) }
    const incoming = move.to.filter((id) => !voters.includes(id))
    const state = { shard, move, group, incoming }
    if (!hasPromoted(moving) && this.#shouldCancel(state, named, isLost))
      return this.#cancel(state, epoch)

    const obstacle = await this.#prepareReplicas(state)
    if (obstacle !== undefined) return obstacle
    if (incoming.some((id) => !learners.includes(id))) return this.#addLearners(state)
    return this.#lagObstacle(state) ?? this.#replaceVoters(state)
  }

  /** Removes the learners of a shard without a move. A delayed request of step 3 can add a learner after a cancellation. */
  async removeStrayLearners(shard: ShardId, { membership, settled }: GroupView): Promise<void> {
    const { voters, learners, version } = membership
    if (!settled || learners.length === 0) return
    await this.#context.groups.changeMembers(shard, voters, [], version)
  }

  /** Step 2. It is repeated on every attempt, because the new host may have restarted or may still be restoring a snapshot. */
  async #prepareReplicas({ shard, group, incoming }: MoveState): Promise<Obstacle | undefined> {
    const { detector, reconciler } = this.#context
    const { learners } = group.membership
    const stalled = incoming.find(
      (id) => !learners.includes(id) && detector.reports.stalled.has(id),
    )
    if (stalled !== undefined) return waitingFor(stalled, 'stalled')
    const noSpace = detector.diskSpace.reserve(shard, incoming, learners)
    if (noSpace !== undefined) return noSpace
    const prepare = (id: NodeId): Promise<unknown> =>
      reconciler.ask(
        id,
        { op: 'prepare', shard, mayVoteNext: learners.includes(id) },
        STEP_TIMEOUT_MS,
      )
    await Promise.all(incoming.map(prepare))
    return undefined
  }

  /** Step 3. The shard's leader starts to copy as soon as it has a learner, so the rate limit applies here. */
  async #addLearners({ shard, group, incoming }: MoveState): Promise<void> {
    const { groups, limiter, copied } = this.#context
    const { voters, learners, version } = group.membership
    const added = incoming.filter((id) => !learners.includes(id))
    const bytes = group.bytes * added.length
    if (!limiter.take(bytes)) return
    copied.add(bytes)
    await groups.changeMembers(shard, voters, [...learners, ...added], version)
  }

  /** A learner must catch up before it votes. Otherwise one more failure would stop writes until the copy has finished. */
  #lagObstacle({ group, incoming }: MoveState): Obstacle | undefined {
    const lagEntriesMax = this.#context.options.lagEntriesMax ?? LAG_ENTRIES_MAX
    const lagging = incoming.find((id) => (group.behind[id] ?? Infinity) > lagEntriesMax)
    if (lagging === undefined) return undefined
    const isCutOff = lagging !== group.leader && group.reached?.includes(lagging) === false
    return isCutOff
      ? { cause: `leader ${group.leader} cannot reach host ${lagging}` }
      : catchingUp(lagging)
  }

  /** Steps 4 to 7. */
  async #replaceVoters({ shard, move, group }: MoveState): Promise<Obstacle | void> {
    const { groups, detector, successors, reconciler, hooks } = this.#context
    const { voters, version } = group.membership
    const change = { shard, voters, to: move.to, appliedIndex: group.appliedIndex ?? 0 }
    const checked = await checkVoters(reconciler, change, (id) => detector.isReachable(id))
    if ('cause' in checked) return checked
    if (!move.to.includes(group.leader)) {
      // Removing a leader makes writes wait for an election. That is accepted only if no remaining voter takes over.
      const to = successors.next(shard, move, checked.ready)
      if (to !== undefined)
        return successors.transfer(to, () => groups.transferLeadership(shard, to))
    }
    if ((await this.#confirmNotCancelled(shard, move)) === undefined) return
    // Sent even if `group` already shows these voters: a deposed leader may have reported them, and this takes a quorum.
    await groups.changeMembers(shard, move.to, [], version)
    // Meanwhile another leader of the map may have completed the move, or cancelled a move that only removes a voter. The
    // fence would then give the shard an epoch that the map never gets, and the shard would refuse every route.
    const held = await this.#confirmNotCancelled(shard, move)
    if (held === undefined) return
    if (!isSetShard(shard)) await hooks?.beforeComplete(shard, held)
    await groups.changeMap({ type: 'complete', shard, move: move.id })
  }

  /**
   * Returns the shard's placement if the move is current and no cancellation proposed so far can still commit.
   *
   * A read barrier is not enough. Suppose that a former leader of the map wrote a cancellation only to its own log, and
   * crashed. No read shows that entry, but with Paxos a later leader can still adopt it, and the new voter would then delete
   * its replica. Committing a new entry decides all earlier proposals: each is either applied or lost permanently.
   */
  async #confirmNotCancelled(shard: ShardId, move: ShardMove): Promise<ShardPlacement | undefined> {
    await this.#context.groups.commitMapNoOp()
    return this.#placementDuring(shard, move)
  }

  /** The shard's placement in the local map, unless the move has ended. */
  #placementDuring(shard: ShardId, move: ShardMove): ShardPlacement | undefined {
    const held = placementOf(this.#context.map.machine.placement, shard)
    return held?.move?.id === move.id ? held : undefined
  }

  #shouldCancel(
    { shard, move, group, incoming }: MoveState,
    named: readonly NodeId[],
    isLost: (id: NodeId) => boolean,
  ): boolean {
    const { detector, map } = this.#context
    const { voters, learners } = group.membership
    const cannotCatchUp = (id: NodeId): boolean =>
      (map.machine.placement.hosts[id] === 'draining' && !detector.isReachable(id)) ||
      detector.unreached.lasts(group.leader, id) ||
      detector.reports.hangs(id, shard) ||
      (!learners.includes(id) && detector.diskSpace.lacks(id, shard))
    const hasCause = shouldAbandon(move, voters, {
      isDown: (id) => isLost(id) || !detector.isWorking(id),
      isOut: (id) => isLost(id) || (!named.includes(id) && cannotCatchUp(id)),
    })
    // A cancellation is retried even if its cause has passed, because the first proposal may still commit. But if another
    // leader of the map has taken step 5 since, it has proved that proposal lost, and the move must be completed.
    const hasOldVoters = incoming.length > 0 || voters.length > move.to.length
    return hasCause || (hasOldVoters && this.cancelled.get(shard) === move.id)
  }

  /**
   * Undoes steps 3 and 1, after which the new host deletes its replica. That host must not be a voter, or become one.
   *
   * Removing the learner changes the membership version, so a request of step 5 that is still in flight fails. The request
   * is sent even if `group` shows no learner: a deposed leader of the shard may have missed steps 3 and 5 altogether. After
   * a crash between the two changes, the move is back at step 2.
   */
  async #cancel({ shard, move, group }: MoveState, epoch: Epoch): Promise<void> {
    const { groups } = this.#context
    const { voters, learners, version } = group.membership
    const kept = learners.filter((id) => !move.to.includes(id))
    await groups.changeMembers(shard, voters, kept, version)
    // While the response was in flight, another leader of the map could have added the learner again and promoted it.
    groups.requireMapLeader(epoch)
    this.cancelled.set(shard, move.id)
    await groups.changeMap({ type: 'cancel', shard, move: move.id })
  }
}
