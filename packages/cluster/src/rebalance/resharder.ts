// Runs the steps of reshards on the leader of the map, for keys and records alike (ADR 112).
//
// A step hands its old shards over to its new ones (`handover.ts`), records that in the map, and clears the old shards.
// Until the old shards are retired, each new leader repeats all recorded steps. That normally changes nothing, but it
// completes a step that a crash has interrupted, or that a forced recovery has partly undone.
import { defined } from '@quorate/core'
import type { Counter, Epoch, NodeId, ShardId } from '@quorate/core'
import { placementOf } from '../map/shards.ts'
import type { ShardStage } from '../protocol/record-handover.ts'
import { isRunning, reshardsOf, shardsIn, subjectOf } from '../protocol/reshard.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { RebalancerContext } from './context.ts'
import type { GroupClient } from './group-client.ts'
import { forEvery, handOver } from './handover.ts'
import type { ReshardStep, ShardCopy, ShardHandovers } from './handover.ts'
import type { RateLimiter } from './rate-limiter.ts'
import { RecordHandovers } from './record-handovers.ts'
import { checkReshardSpace } from './reshard-space.ts'
import { obstacleOf } from './stuck-moves.ts'
import type { Obstacle } from './stuck-moves.ts'

/** Old shards stay this long, so that a client can still learn the outcome of a call whose response was lost. */
const RETIRE_AFTER_MS = 600_000

interface ResharderContext extends Pick<RebalancerContext, 'store' | 'reconciler' | 'map'> {
  readonly groups: GroupClient
  readonly limiter: RateLimiter
  readonly copied: Counter
  readonly signal: AbortSignal
  /** Absent if the cluster has no keys that can be resharded. */
  readonly keys: ShardHandovers | undefined
  fits(host: NodeId, bytes: number): boolean
}

/** What this leader has done of one reshard. */
interface Progress {
  /** The number of steps that it has run or repeated. */
  checked: number
  completedAtMs?: number
}

export class Resharder {
  readonly #context: ResharderContext
  readonly #records: RecordHandovers
  /** By store. The reshards of one store run in order. */
  readonly #running = new Map<string | undefined, Promise<void>>()
  readonly #failures = new Map<string | undefined, unknown>()
  #progress = new Map<number, Progress>()

  constructor(context: ResharderContext) {
    const { store, reconciler, groups } = context
    this.#context = context
    this.#records = new RecordHandovers(store.host, reconciler.sets, groups.callOptions)
  }

  /** This host has become the leader. */
  reset(): void {
    this.#progress = new Map()
    this.#failures.clear()
  }

  /** Continues in the background. */
  resume(): void {
    const { logger } = this.#context.store.host
    for (const { store, isRetired } of this.#map.reshards ?? []) {
      if (isRetired === true || this.#running.has(store)) continue
      const run = this.#run(store).catch((error: unknown) => {
        this.#failures.set(store, error)
        logger.debug({ subject: subjectOf(store), error }, 'a reshard waits')
      })
      this.#running.set(
        store,
        run.finally(() => this.#running.delete(store)),
      )
    }
  }

  addObstacles(obstacles: Map<string, Obstacle>): void {
    for (const [store, error] of this.#failures)
      if (reshardsOf(this.#map, store).length > 0)
        obstacles.set(`reshard of ${subjectOf(store)}`, obstacleOf(error))
  }

  async idle(): Promise<void> {
    await Promise.all(this.#running.values())
  }

  /** @throws QuorateError `NO_SPACE` unless the hosts have room for some steps, by default for all */
  checkSpace(
    map: ShardMap,
    reshard: Reshard,
    steps: readonly [number, number] = [0, reshard.steps],
  ): Promise<void> {
    const { groups, fits } = this.#context
    const bytesOf = async (shard: ShardId): Promise<number> => (await groups.view(shard)).bytes
    const checkQuota: ShardHandovers['checkQuota'] = (growths) =>
      this.#shardsOf(reshard).checkQuota(growths)
    return checkReshardSpace({ bytesOf, fits, checkQuota }, map, reshard, steps)
  }

  get #map(): ShardMap {
    return this.#context.map.machine.placement
  }

  async #run(store: string | undefined): Promise<void> {
    const { epoch } = this.#context.map.replica.consensus()
    const reshards = reshardsOf(this.#map, store).filter(({ isRetired }) => isRetired !== true)
    const last = reshards.at(-1) as Reshard
    // No shard serves the keys of a step that has begun to seal, so it waits neither for `resume` nor for earlier steps.
    // If it fails, a forced recovery may have left an earlier step to complete first.
    await this.#context.groups.attempt(async () => {
      if (isRunning(last) && (await this.#hasSealed(last)))
        await this.#step(last, last.floors.length, epoch)
    })
    for (const reshard of reshards) if (!(await this.#complete(reshard, epoch))) break
    this.#failures.delete(store)
  }

  async #hasSealed(reshard: Reshard): Promise<boolean> {
    const stages = await this.#stagesOf(
      reshard,
      shardsIn(reshard.from, reshard, reshard.floors.length),
    )
    return stages.some((stage) => stage === 'sealed' || stage === 'cleared')
  }

  /** Resolves with `false` if the reshard is paused. */
  async #complete({ id, steps, store }: Reshard, epoch: Epoch): Promise<boolean> {
    const { groups } = this.#context
    const { clock, logger } = this.#context.store.host
    const progress = this.#progress.get(id) ?? { checked: 0 }
    this.#progress.set(id, progress)
    for (; progress.checked < steps; progress.checked++) {
      const reshard = this.#map.reshards?.find((each) => each.id === id)
      if (reshard === undefined || (this.#map.paused && progress.checked >= reshard.floors.length))
        return false
      await this.#step(reshard, progress.checked, epoch)
      this.#failures.delete(store)
      if (reshard.floors.length === steps - 1 && progress.checked === steps - 1)
        logger.info(
          { subject: subjectOf(store), shards: reshard.to.shards },
          'a reshard is complete',
        )
    }
    progress.completedAtMs ??= clock.now()
    if (clock.now() - progress.completedAtMs >= RETIRE_AFTER_MS)
      await groups.changeMap({ type: 'reshard-retire', id })
    return true
  }

  async #step(reshard: Reshard, number: number, epoch: Epoch): Promise<void> {
    const { groups, limiter, copied, signal } = this.#context
    groups.requireMapLeader(epoch)
    const shards = this.#shardsOf(reshard)
    const [old, added] = [
      shardsIn(reshard.from, reshard, number),
      shardsIn(reshard.to, reshard, number),
    ]
    // Another leader may be running the same step. In this order, its progress cannot look like a lost entry.
    const isGone = (await this.#stagesOf(reshard, old)).includes('cleared')
    const addedStages = await this.#stagesOf(reshard, added)
    const oldStages = await this.#stagesOf(reshard, old)
    const isServed = oldStages.every((stage) => stage === 'serving')
    const step: ReshardStep = {
      reshard,
      sources: old.filter((shard) => this.#exists(shard)),
      targets: added.filter((_, at) => addedStages[at] === 'filling'),
      async limitRate(bytes, isUrgent) {
        groups.requireMapLeader(epoch)
        if (isUrgent || !isServed) limiter.owe(bytes)
        else await limiter.wait(bytes, signal)
        copied.add(bytes)
      },
    }
    const isRecorded = number < reshard.floors.length
    const isOpen = isRecorded || step.targets.length < added.length
    if (
      (isOpen && oldStages.includes('serving')) ||
      ((isRecorded || isGone) && step.targets.length > 0)
    )
      this.#reportLoss(reshard, number)
    const copy = shards.copy(step)
    if (!isOpen && isServed) await this.#makeRoom(copy, reshard, number)
    let floor = isOpen || isGone ? await copy.seal() : 0
    if (isGone) await shards.openIncomplete(step, Math.max(floor, reshard.floors[number] ?? 0))
    else if (step.targets.length > 0) floor = await handOver(copy)
    if (!isRecorded)
      await groups.changeMap({ type: 'reshard-step', id: reshard.id, step: number, floor })
    await forEvery(
      old.filter((_, at) => oldStages[at] !== 'cleared'),
      (shard) => shards.clear(shard),
    )
  }

  /** The fence comes first, because it frees what an earlier attempt has copied. */
  async #makeRoom(copy: ShardCopy, reshard: Reshard, step: number): Promise<void> {
    await copy.fence()
    await this.checkSpace(this.#map, reshard, [step, step + 1])
  }

  #stagesOf(reshard: Reshard, shards: readonly ShardId[]): Promise<ShardStage[]> {
    return forEvery(shards, async (shard) =>
      this.#exists(shard) ? this.#shardsOf(reshard).stageOf(shard) : 'cleared',
    )
  }

  #exists(shard: ShardId): boolean {
    return (placementOf(this.#map, shard)?.voters.length ?? 0) > 0
  }

  #shardsOf({ store }: Reshard): ShardHandovers {
    return store === undefined
      ? defined(this.#context.keys, 'a store with keys can reshard them')
      : this.#records
  }

  #reportLoss({ store, steps, to }: Reshard, step: number): void {
    const each = to.shards / steps
    const fields = {
      alarm: 'reshard-loss',
      subject: subjectOf(store),
      firstShard: step * each,
      shards: each,
    }
    const message =
      'a forced recovery has undone a part of a reshard; the step is repeated, but these shards may have lost writes: check their data, or restore a backup'
    this.#context.store.host.logger.error(fields, message)
  }
}
