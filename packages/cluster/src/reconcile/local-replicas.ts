// Starts and drops this host's shard replicas to match the map. Each shard has one state, which
// decides the next action.
//
// The map places a shard here if it lists this host as a voter or as the target of a move. While a
// replica moves from c to d, both hosts therefore keep one:
//
//   shard map            host c                      host d
//   abc                  running                     absent
//   abc, moving to abd   running                     starts empty; the shard's leader fills it
//   abd                  drops its replica and data  running
//
// If the move is cancelled, the map returns to abc, and d drops its replica by the same rule.
//
// No replica is dropped before a quorum has confirmed the map. If d restarts after the move with
// the old map abc, it would otherwise delete a voter's log, with writes that it has acknowledged.
// `store-replicas.ts` and `set-replicas.ts` decide when a start or a drop is safe.
import { isQuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { isHolder, isSetShard, placementOf, shardName } from '../map/shards.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { ReconcilerContext } from './context.ts'
import type { MapFollower } from './map-follower.ts'

/** The state of one shard on this host. */
export type ReplicaState =
  /** No replica is open. For the store's own shards, `StoreReplicas` sweeps up data from before a restart. */
  | 'absent'
  /** Must not start until a quorum confirms the map: a stale map could recreate a shard that has moved. */
  | 'awaiting-map'
  /** The replica did not open, for example because its log is damaged. */
  | 'open-failed'
  | 'running'
  /** The replica has stopped permanently, and waits to be replaced. */
  | 'stopped'
  /** The data is not deleted yet: a drop has failed, or a set's shard has moved away while its replica was not open. */
  | 'drop-failed'

type Action = 'start' | 'drop' | 'none'

/** The next action in each state, by where the map places the shard. */
const ACTIONS: Readonly<
  Record<ReplicaState, { readonly here: Action; readonly elsewhere: Action }>
> = {
  absent: { here: 'start', elsewhere: 'none' },
  'awaiting-map': { here: 'start', elsewhere: 'none' },
  'open-failed': { here: 'start', elsewhere: 'drop' },
  running: { here: 'none', elsewhere: 'drop' },
  stopped: { here: 'none', elsewhere: 'drop' },
  'drop-failed': { here: 'start', elsewhere: 'drop' },
}

/**
 * Whether a replica could not start only because its predecessor is still closing, as during a disk pause. That must not
 * count as a failed replica: a host with one gets no further replicas until it restarts, although this disk may recover.
 */
export function isStillClosing(state: ReplicaState | undefined, error: unknown): boolean {
  return state === 'drop-failed' && isQuorateError(error, 'CONFLICT')
}

/** The shard replicas of one host. */
export abstract class LocalReplicas {
  protected readonly context: ReconcilerContext
  protected readonly follower: MapFollower
  /** The result of each shard's last action, unless that has succeeded. */
  readonly #states = new Map<ShardId, ReplicaState>()
  /** The shards that calls are waiting for. */
  readonly #awaited = new Set<ShardId>()
  /** The shards whose last action has thrown. */
  readonly #thrown = new Set<ShardId>()
  #queue: Promise<void> = Promise.resolve()
  #isPassQueued = false

  constructor(context: ReconcilerContext, follower: MapFollower) {
    this.context = context
    this.follower = follower
  }

  /** Resolves once the changes queued so far have ended. */
  get idle(): Promise<void> {
    return this.#queue
  }

  /** Whether a shard waits for a quorum of the map. */
  get awaitsMap(): boolean {
    return [...this.#states.keys()].some(
      (shard) => this.wants(shard) && this.stateOf(shard) === 'awaiting-map',
    )
  }

  /** The shards that this host should serve and cannot. */
  failed(): readonly ShardId[] {
    return this.wanted().filter((shard) => {
      const state = this.stateOf(shard)
      return state === 'stopped' || state === 'open-failed'
    })
  }

  /** Lets a shard start before the others, since loading all snapshots can take long. Returns whether it is still to start. */
  protected prioritize(shard: ShardId): boolean {
    const isPending = this.#actionOf(shard) === 'start' && !this.#thrown.has(shard)
    if (isPending) this.#awaited.add(shard)
    return isPending
  }

  /** Queues a job, which must not reject. Replicas change one at a time. */
  enqueue(job: () => Promise<void>): void {
    this.#queue = this.#queue.then(job)
  }

  /** Queues a job, and returns its outcome. */
  inTurn(job: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(job)
    this.#queue = done.catch(() => {})
    return done
  }

  /**
   * Queues a pass over all shards, unless one is waiting: that pass will see the newest map.
   * Otherwise a replica that takes long to fail to open would make passes pile up, and delay other
   * shards' moves.
   */
  reconcile(): void {
    if (this.#isPassQueued) return
    this.#isPassQueued = true
    this.enqueue(() => {
      this.#isPassQueued = false
      return this.#pass()
    })
  }

  /** Whether a pass would do anything. */
  protected get hasWork(): boolean {
    return this.shards(this.follower.placement).some((shard) => this.#actionOf(shard) !== 'none')
  }

  /** Whether a pass drops a shard once the map places it elsewhere. */
  protected isLeftToPass(shard: ShardId): boolean {
    return ACTIONS[this.stateOf(shard)].elsewhere === 'drop'
  }

  protected stateOf(shard: ShardId): ReplicaState {
    return this.observed(shard) ?? this.#states.get(shard) ?? 'absent'
  }

  #actionOf(shard: ShardId): Action {
    return ACTIONS[this.stateOf(shard)][this.wants(shard) ? 'here' : 'elsewhere']
  }

  protected wants(shard: ShardId, placement: ShardMap = this.follower.placement): boolean {
    return isHolder(placementOf(placement, shard), this.context.store.host.id)
  }

  protected wanted(placement: ShardMap = this.follower.placement): readonly ShardId[] {
    return this.shards(placement).filter((shard) => this.wants(shard, placement))
  }

  /** Yields all shards, and between them those that calls have asked for meanwhile. */
  *#awaitedFirst(): Generator<ShardId> {
    for (const next of this.shards(this.follower.placement)) {
      yield* this.#awaited
      this.#awaited.clear()
      yield next
    }
  }

  async #pass(): Promise<void> {
    const { logger } = this.context.store.host
    for (const shard of this.#awaitedFirst()) {
      if (this.follower.isClosed) return
      const action = this.#actionOf(shard)
      if (action === 'none') continue
      try {
        const next = await (action === 'start' ? this.start(shard) : this.drop(shard))
        this.#thrown.delete(shard)
        if (['absent', 'running', 'stopped'].includes(next)) this.#states.delete(shard)
        else this.#states.set(shard, next)
      } catch (error) {
        this.#thrown.add(shard)
        const isOpenFailure = action === 'start' && !isStillClosing(this.stateOf(shard), error)
        this.#states.set(shard, isOpenFailure ? 'open-failed' : 'drop-failed')
        const named = isSetShard(shard) ? shardName(this.follower.placement, shard) : shard
        logger.warn({ shard: named, error }, 'a replica does not match the shard map yet')
      }
    }
  }

  /** All shards of this type in the map, wherever they are placed. */
  protected abstract shards(placement: ShardMap): readonly ShardId[]
  /** The state that overrides the result of the last action: replicas also stop by themselves, and open without a map. */
  protected abstract observed(shard: ShardId): ReplicaState | undefined
  /** Starts a replica if that is safe; resolves with the shard's next state. */
  protected abstract start(shard: ShardId): Promise<ReplicaState>
  /** Drops a replica if a quorum has confirmed that it belongs elsewhere; resolves with the shard's next state. */
  protected abstract drop(shard: ShardId): Promise<ReplicaState>
}
