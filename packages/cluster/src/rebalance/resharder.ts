// Runs the steps of reshards on the leader of the map, for keys and records alike (ADR 112).
//
// A step hands its old shards over to its new ones (`handover.ts`), records that in the map, and clears the old shards.
// Until the old shards are retired, each new leader repeats all recorded steps. That normally changes nothing, but it
// completes a step that a crash has interrupted, or that a forced recovery has partly undone.
import { defined } from '@quorate/core'
import type { Counter, Epoch, NodeId, ShardId } from '@quorate/core'
import { placementOf } from '../map/shards.ts'
import type { ShardStage } from '../protocol/record-handover.ts'
import { isInLayout, isRunning, reshardsOf, shardsIn, subjectOf } from '../protocol/reshard.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { RebalancerContext } from './context.ts'
import type { GroupClient } from './group-client.ts'
import { forEvery, handOver } from './handover.ts'
import type { ShardCopy, ShardHandovers } from './handover.ts'
import { LostReshards } from './lost-reshards.ts'
import type { RateLimiter } from './rate-limiter.ts'
import { RecordHandovers } from './record-handovers.ts'
import { checkReshardSpace } from './reshard-space.ts'
import type { SpaceContext } from './reshard-space.ts'
import { stepState } from './step-state.ts'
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
  readonly #lost: LostReshards
  /** By store. The reshards of one store run in order. */
  readonly #running = new Map<string | undefined, Promise<void>>()
  readonly #failures = new Map<string | undefined, unknown>()
  #progress = new Map<number, Progress>()

  constructor(context: ResharderContext) {
    const { store, reconciler, groups } = context
    this.#context = context
    this.#records = new RecordHandovers(store.host, reconciler.sets, groups.callOptions)
    this.#lost = new LostReshards({
      ...context,
      hasKeys: context.keys !== undefined && !store.routes.ranged,
      isSealed: async (name, shard) => isSealed(await this.#stageOf({ store: name }, shard)),
    })
  }

  /** This host has become the leader. */
  reset(): void {
    this.#progress = new Map()
    this.#failures.clear()
    this.#lost.reset()
  }

  /** Continues in the background. */
  resume(): void {
    const { logger } = this.#context.store.host
    this.#lost.resume()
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
    this.#lost.addObstacles(obstacles)
    for (const [store, error] of this.#failures)
      if (reshardsOf(this.#map, store).length > 0)
        obstacles.set(`reshard of ${subjectOf(store)}`, obstacleOf(error))
  }

  async idle(): Promise<void> {
    await Promise.all([...this.#running.values(), this.#lost.idle()])
  }

  /** @throws QuorateError `NO_SPACE` unless the hosts have room for some steps, by default for all */
  checkSpace(
    map: ShardMap,
    reshard: Reshard,
    steps: readonly [number, number] = [0, reshard.steps],
  ): Promise<void> {
    const { groups, fits } = this.#context
    const bytesOf = async (shard: ShardId): Promise<number> => (await groups.view(shard)).bytes
    const checkQuota: SpaceContext['checkQuota'] = (growths) =>
      this.#shardsOf(reshard).checkQuota(growths, reshard)
    return checkReshardSpace({ bytesOf, fits, checkQuota }, map, reshard, steps)
  }

  get #map(): ShardMap {
    return this.#context.map.machine.placement
  }

  async #run(store: string | undefined): Promise<void> {
    const { epoch } = this.#context.map.replica.consensus()
    const reshards = reshardsOf(this.#map, store).filter(({ isRetired }) => isRetired !== true)
    // No shard serves the keys of a step that has begun to seal, so it waits neither for `resume` nor for earlier steps.
    // If it fails, a forced recovery may have left an earlier step to complete first.
    const completeSealed = (): Promise<boolean> =>
      this.#context.groups.attempt(async () => {
        const last = reshardsOf(this.#map, store).at(-1) as Reshard
        if (isRunning(last) && (await this.#hasSealed(last)))
          await this.#step(last, last.floors.length, epoch)
      })
    await completeSealed()
    try {
      for (const reshard of reshards) if (!(await this.#complete(reshard, epoch))) break
    } catch (error) {
      await completeSealed()
      throw error
    }
    this.#failures.delete(store)
  }

  async #hasSealed(reshard: Reshard): Promise<boolean> {
    const old = shardsIn(reshard.from, reshard, reshard.floors.length)
    const stages = await forEvery(old, (shard) => this.#stageOf(reshard, shard))
    return stages.some(isSealed)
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
    const stageOf = (shard: ShardId): Promise<ShardStage> => this.#stageOf(reshard, shard)
    const { phase, isUndone, ...parts } = await stepState(stageOf, reshard, number)
    if (isUndone) this.#reportLoss(reshard, number)
    const copy = shards.copy({
      reshard,
      ...parts,
      hasSealed: phase !== 'serving',
      async limitRate(bytes, isUrgent) {
        groups.requireMapLeader(epoch)
        if (isUrgent || phase !== 'serving') limiter.owe(bytes)
        else await limiter.wait(bytes, signal)
        copied.add(bytes)
      },
    })
    if (phase === 'serving') await this.#makeRoom(copy, reshard, number)
    let floor = phase === 'opened' ? await this.#sealAgain(reshard, number) : 0
    if (parts.targets.length > 0) floor = await handOver(copy, floor)
    if (number >= reshard.floors.length)
      await groups.changeMap({ type: 'reshard-step', id: reshard.id, step: number, floor })
    await forEvery(parts.sources, (shard) => shards.clear(shard))
  }

  /** Repeats the seals that a forced recovery may have undone, and resolves with the highest revision of the old shards. */
  async #sealAgain(reshard: Reshard, step: number): Promise<number> {
    const old = shardsIn(reshard.from, reshard, step).filter((shard) => this.#exists(shard))
    const revisions = await forEvery(old, (shard) => this.#shardsOf(reshard).seal(reshard, shard))
    return Math.max(reshard.floors[step] ?? 0, ...revisions)
  }

  /** The fence comes first, because it frees what an earlier attempt has copied. */
  async #makeRoom(copy: ShardCopy, reshard: Reshard, step: number): Promise<void> {
    await copy.fence()
    await this.checkSpace(this.#map, reshard, [step, step + 1])
  }

  async #stageOf(reshard: Pick<Reshard, 'store'>, shard: ShardId): Promise<ShardStage> {
    if (!this.#exists(shard)) return 'cleared'
    const isAdded = reshardsOf(this.#map, reshard.store).some(({ to }) => isInLayout(to, shard))
    return this.#shardsOf(reshard).stageOf(shard, isAdded)
  }

  #exists(shard: ShardId): boolean {
    return (placementOf(this.#map, shard)?.voters.length ?? 0) > 0
  }

  #shardsOf({ store }: Pick<Reshard, 'store'>): ShardHandovers {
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
      'a forced recovery has undone a part of a reshard; the step is repeated, but these shards may have lost writes and deletions: check their data, or restore a backup'
    this.#context.store.host.logger.error(fields, message)
  }
}

function isSealed(stage: ShardStage): boolean {
  return stage === 'sealed' || stage === 'cleared'
}
