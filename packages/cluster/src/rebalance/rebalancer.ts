// Schedules the work of the shard map's leader. Once per interval, a check detects failures (`failure-detector.ts`),
// advances moves (`shard-mover.ts`), plans new moves (`../plan`), reports on them (`move-reports.ts`) and balances leaders
// (`leader-balancer.ts`). Reshards run beside the checks (`resharder.ts`).
//
// Each check starts from the replicated state, so the next leader can continue from any point.
import type { NodeId, ShardId, Timer } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { JobReport } from '../hosts/administration.ts'
import { allShards, isBusy, setShards, shardName } from '../map/shards.ts'
import type { NumberedShard } from '../map/shards.ts'
import { nextMoves } from '../plan/planner.ts'
import type { PlannedMove } from '../plan/planner.ts'
import { nextSetMoves } from '../plan/set-planner.ts'
import { THE_MAP } from '../protocol/admin.ts'
import type { ShardWeights } from '../protocol/admin.ts'
import { isRunning } from '../protocol/reshard.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { LAG_ENTRIES_MAX } from './context.ts'
import type { RebalancerContext, RebalancerHooks } from './context.ts'
import { FailureDetector } from './failure-detector.ts'
import { GroupClient } from './group-client.ts'
import { LeaderBalancer } from './leader-balancer.ts'
import { rebalanceMap } from './map-rebalancer.ts'
import type { MapRebalancerContext } from './map-rebalancer.ts'
import { MoveReports } from './move-reports.ts'
import { rateLimiter } from './rate-limiter.ts'
import { Resharder } from './resharder.ts'
import { ShardMover } from './shard-mover.ts'
import { obstacleOf } from './stuck-moves.ts'
import type { Obstacle } from './stuck-moves.ts'
import { Successors } from './successors.ts'

/** The pause between the extra steps of the moves of sets, and the number of such steps without progress. */
const SET_STEP_MS = 25
const STANDBY_MS = 100
const SET_IDLE_STEPS_MAX = 4

/** Manages the placement while this host leads the map's group. */
export class Rebalancer {
  readonly #context: RebalancerContext
  readonly #groups: GroupClient
  readonly #detector: FailureDetector
  readonly #successors: Successors
  readonly #mover: ShardMover
  readonly #leaders: LeaderBalancer
  readonly #resharder: Resharder
  readonly #reports: MoveReports
  readonly #hooks: RebalancerHooks | undefined
  readonly #stop = new AbortController()
  #timer: Timer | undefined
  #currentCheck: Promise<void> | undefined
  #isLeader = false
  /** Where the round-robin over the shards without a local replica continues. */
  #nextRemoteShard: ShardId = 0

  constructor(context: RebalancerContext) {
    const { options, store, reconciler } = context
    const { clock } = store.host
    const { signal } = this.#stop
    const groups = new GroupClient(context, signal, (shard, group) =>
      this.#detector.noteGroup(shard, group),
    )
    const detector = new FailureDetector(context, groups)
    const successors = new Successors(
      clock,
      (id) => detector.isWorking(id) && !detector.reports.slow.has(id),
    )
    const limiter = rateLimiter(clock, options.moveBytesPerSecond ?? Infinity)
    this.#context = context
    this.#groups = groups
    this.#detector = detector
    this.#successors = successors
    this.#reports = new MoveReports(store, detector)
    const { copied } = this.#reports
    this.#hooks = context.extend?.({
      reconciler,
      limiter,
      copied,
      signal,
      step: groups.callOptions,
      fits: (host, bytes) => this.fits(host, bytes),
      group: (shard, within) => groups.view(shard, within),
      change: (command) => groups.changeMap(command),
    })
    const parts = { ...context, groups, detector, successors }
    this.#mover = new ShardMover({ ...parts, limiter, copied, hooks: this.#hooks })
    this.#leaders = new LeaderBalancer(parts)
    const fits = this.fits.bind(this)
    this.#resharder = new Resharder({
      ...parts,
      limiter,
      copied,
      signal,
      fits,
      keys: this.#hooks?.handovers,
    })
    this.#schedule()
  }

  /** The hosts that this leader of the map has not reached for `replaceAfterMs`. */
  get lostHosts(): ReadonlySet<NodeId> {
    return this.#isLeader ? this.#detector.deadHosts() : new Set()
  }

  get weights(): ShardWeights | undefined {
    return this.#hooks?.weights?.()
  }

  get jobs(): Pick<JobReport, 'copied' | 'stuck'> {
    return { copied: this.#hooks?.copied?.() ?? [], stuck: this.#reports.stuck }
  }

  /** Whether so much more data fits on the disk of a host. */
  fits(host: NodeId, bytes: number): boolean {
    return this.#detector.diskSpace.fits(host, bytes)
  }

  checkSpace(map: ShardMap, reshard: Reshard): Promise<void> {
    return this.#resharder.checkSpace(map, reshard)
  }

  /** Stops the checks and waits for current work, which ends soon. */
  async close(): Promise<void> {
    this.#stop.abort()
    this.#timer?.cancel()
    await this.#currentCheck
    await this.#hooks?.idle()
    await this.#resharder.idle()
    this.#reports.reset()
  }

  /** The current map. It can change during any `await`. */
  get #placement(): ShardMap {
    return this.#context.map.machine.placement
  }

  #schedule(): void {
    if (this.#stop.signal.aborted) return
    const { options, store } = this.#context
    const { intervalMs = 1_000 } = options
    // If the leader fails after a seal, calls wait until its successor continues the step.
    const isOnStandby = !this.#isLeader && this.#placement.reshards?.some(isRunning) === true
    this.#timer = store.host.clock.setTimer(
      isOnStandby ? Math.min(intervalMs, STANDBY_MS) : intervalMs,
      () => {
        this.#currentCheck = this.#check().then(() => this.#schedule())
      },
    )
  }

  async #check(): Promise<void> {
    const { map } = this.#context
    const groups = this.#groups
    const detector = this.#detector
    const wasLeader = this.#isLeader
    this.#isLeader = map.replica.consensus().role === 'leader'
    if (!this.#isLeader) return this.#reports.reset()
    if (!wasLeader) {
      detector.reset()
      this.#hooks?.reset()
      this.#resharder.reset()
    }
    if (!(await groups.attempt(() => groups.mapReadBarrier()))) return
    // The initial map is computed from the options, and is stored once the first entry is applied. Unlike Raft, Paxos
    // commits no entry after an election. Without this no-op, a restart with other options would replace the map.
    if (map.replica.consensus().appliedIndex === 0)
      await groups.attempt(() => groups.commitMapNoOp())

    const dead = detector.deadHosts()
    this.#reports.countMoves(this.#placement)
    this.#hooks?.resume(this.#placement)
    this.#resharder.resume()
    await detector.poll(hasMoves(this.#placement) ? 'all' : 'next')

    const obstacles = new Map<string, Obstacle>()
    await this.#rebalanceMap(dead, obstacles)
    await this.#advanceMoves(allShards(this.#placement), dead, obstacles)
    await this.#planMoves((placement) =>
      nextMoves(placement, { ...detector.planOptions(dead), weights: this.weights }),
    )
    await this.#planSetMoves(dead)
    this.#resharder.addObstacles(obstacles)
    this.#reports.reportObstacles(this.#placement, obstacles, this.#hooks)

    await this.#inspectShards()
    await groups.attempt(() => this.#leaders.balance())
    await groups.attempt(async () => {
      if (this.#placement.paused) await this.#hooks?.measure?.(this.#placement)
      else await this.#hooks?.plan(this.#placement)
    })
    if (this.#placement.sets !== undefined) await groups.attempt(() => this.#advanceSetMoves())
  }

  /** Advances the moves of some shards concurrently, and adds to `obstacles` why moves wait. */
  async #advanceMoves(
    shards: readonly NumberedShard[],
    dead: ReadonlySet<NodeId>,
    obstacles?: Map<string, Obstacle>,
  ): Promise<void> {
    const placement = this.#placement
    await Promise.all(
      shards.map(async ([shard, { move, voters }]) => {
        if (move === undefined) return
        try {
          const obstacle = await this.#mover.advance(shard, voters, move, dead)
          if (obstacle) obstacles?.set(shardName(placement, shard), obstacle)
        } catch (error) {
          obstacles?.set(shardName(placement, shard), obstacleOf(error))
          this.#context.store.host.logger.debug({ shard, error }, 'a move waits')
        }
      }),
    )
  }

  /**
   * Keeps advancing the moves of sets for up to one interval, as long as some complete. Sets can have thousands of small
   * shards that are copied in milliseconds, and would otherwise spend nearly all their time waiting for the next check.
   */
  async #advanceSetMoves(): Promise<void> {
    const { map, store, options } = this.#context
    const { clock } = store.host
    const { signal } = this.#stop
    const untilMs = clock.now() + (options.intervalMs ?? 1_000)
    const { epoch } = map.replica.consensus()
    for (let idle = 0; idle < SET_IDLE_STEPS_MAX && clock.now() < untilMs; idle++) {
      const before = this.#placement
      if (signal.aborted || !setShards(before).some(([, held]) => isBusy(held))) return
      this.#groups.requireMapLeader(epoch)
      const dead = this.#detector.deadHosts()
      await this.#advanceMoves(setShards(before), dead)
      if (this.#placement !== before) {
        idle = 0
        await this.#planSetMoves(dead)
      }
      await sleep(clock, SET_STEP_MS, signal)
    }
  }

  async #planSetMoves(dead: ReadonlySet<NodeId>): Promise<void> {
    const { reports } = this.#detector
    for (const { name } of this.#placement.kinds ?? []) {
      await this.#planMoves((placement) => {
        const unsound = new Set([...reports.unsound, ...reports.lacking(name)])
        return nextSetMoves(placement, name, { ...this.#detector.planOptions(dead), unsound })
      })
    }
  }

  /** Commits a planner's moves to the map, which is step 1 of the move protocol. */
  #planMoves(planner: (placement: ShardMap) => readonly PlannedMove[]): Promise<unknown> {
    return this.#groups.attempt(async () => {
      const planned = await this.#detector.planWithFreshReports((placement) => {
        const moves = planner(placement)
        return moves.length > 0 ? moves : undefined
      })
      // Proposed together, so that hosts install one new map instead of one for each move.
      await Promise.all(
        (planned ?? []).map(({ shard, epoch, to, reason, dead }) =>
          this.#groups.changeMap({ type: 'plan', shard, epoch, to, reason, dead }),
        ),
      )
    })
  }

  /** Plans or advances a move of the map's own group. */
  async #rebalanceMap(dead: ReadonlySet<NodeId>, obstacles: Map<string, Obstacle>): Promise<void> {
    const { reconciler, map, options, store, mapHostsAsked, replicas } = this.#context
    const { replicationFactor } = this.#placement
    const detector = this.#detector
    const context: MapRebalancerContext = {
      reconciler,
      replica: map.replica,
      lagEntriesMax: options.lagEntriesMax ?? LAG_ENTRIES_MAX,
      // The map tolerates as many failures as the shards.
      asked: Math.max(mapHostsAsked, replicationFactor ?? 0),
      replicas: replicationFactor ?? replicas,
      stopped: detector.failedReplicas().get(THE_MAP),
      plan: (planner) =>
        detector.planWithFreshReports((current) => {
          const { failed, suspects, slow, full, zones } = detector.planOptions(dead)
          const { unsound } = detector.reports
          const stopped = failed?.get(THE_MAP)
          return planner(current, { dead, suspects, stopped, unsound, slow, full, zones })
        }),
      works: (id) => detector.isWorking(id),
      hangs: (id) => detector.reports.hangs(id, THE_MAP),
      signal: this.#stop.signal,
      reachable: (id) => detector.isReachable(id),
      successors: this.#successors,
      cancelled: this.#mover.cancelled,
      change: (command) => this.#groups.changeMap(command),
    }
    try {
      const obstacle = await rebalanceMap(context, this.#placement, dead)
      if (obstacle) obstacles.set('shard map', obstacle)
    } catch (error) {
      obstacles.set('shard map', obstacleOf(error))
      store.host.logger.debug({ error }, 'the membership of the shard map could not be changed yet')
    }
  }

  /**
   * Reads the groups of a few shards that are not moving; reading thousands in every check would cost too much. They are:
   *
   * - every shard whose local replica shows a stray learner;
   * - the next shard without a local replica, to learn its leader and its learners;
   * - one shard of each leader that lacked a connection, to see whether the link has healed;
   * - one shard that was too large for a host, to see whether it has shrunk.
   */
  async #inspectShards(): Promise<void> {
    const groups = this.#groups
    const { unreached, diskSpace } = this.#detector
    const stable = allShards(this.#placement)
      .filter(([, held]) => held.voters.length > 0 && !isBusy(held))
      .map(([shard]) => shard)
    const remote = stable.filter((shard) => groups.localReplica(shard) === undefined)
    const next = remote.find((shard) => shard >= this.#nextRemoteShard) ?? remote[0]
    if (next !== undefined) this.#nextRemoteShard = next + 1
    const due = unreached.leaders.map((id) => stable.find((shard) => groups.leaderOf(shard) === id))
    due.push(next, diskSpace.nextToMeasure())
    for (const shard of stable) {
      const local = groups.localReplica(shard)?.consensus()
      if (!due.includes(shard) && !local?.membership.learners.length) continue
      try {
        await this.#mover.removeStrayLearners(shard, await groups.view(shard))
      } catch (error) {
        const { logger } = this.#context.store.host
        logger.debug({ shard, error }, 'a shard could not be checked in this round')
      }
    }
  }
}

function hasMoves(placement: ShardMap): boolean {
  return (
    placement.map?.move !== undefined ||
    allShards(placement).some(([, { move }]) => move !== undefined)
  )
}
