// Starts and drops this host's shard replicas to match the map. Each shard has one state, which decides the next action.
// No replica is dropped before a quorum has confirmed the map.
import type { NodeId, ShardId } from '@quorate/core'
import type { ShardMap } from '../../protocol/shard-map.ts'
import { firstVoters } from '../map/first-voters.ts'
import { isMapHost } from '../map/map-group.ts'
import type { LocalMap, ReconcilerContext } from './context.ts'
import { FETCH_TIMEOUT_MS } from './map-follower.ts'
import type { MapFollower } from './map-follower.ts'
import type { MapReplica } from './map-replica.ts'
import type { UserKeeper } from './user-keeper.ts'

/** The state of one shard on this host. */
type ShardState =
  /** No replica is open. Data from before a restart is left to the sweep. */
  | 'absent'
  /** Must not start until a quorum confirms the map: a stale map could recreate a shard that has moved. */
  | 'awaiting-map'
  /** The replica did not open, for example because its log is damaged. */
  | 'open-failed'
  | 'running'
  /** The replica has stopped permanently, and waits to be replaced. */
  | 'stopped'
  /** The replica is closed, but its data could not be deleted. */
  | 'drop-failed'

type Action = 'start' | 'drop' | 'none'

/** The next action in each state, by where the map places the shard. */
const ACTIONS: Readonly<Record<ShardState, { readonly here: Action; readonly elsewhere: Action }>> =
  {
    absent: { here: 'start', elsewhere: 'none' },
    'awaiting-map': { here: 'start', elsewhere: 'none' },
    'open-failed': { here: 'start', elsewhere: 'drop' },
    running: { here: 'none', elsewhere: 'drop' },
    stopped: { here: 'none', elsewhere: 'drop' },
    'drop-failed': { here: 'start', elsewhere: 'drop' },
  }

/** The shard replicas of one host. */
export class LocalReplicas {
  readonly #context: ReconcilerContext
  readonly #follower: MapFollower
  readonly #mapReplica: MapReplica
  readonly #users: UserKeeper
  /** The result of each shard's last action; see `#stateOf`. */
  readonly #states = new Map<ShardId, ShardState>()
  #queue: Promise<void> = Promise.resolve()
  #isPassQueued = false
  #sweep: 'due' | 'queued' | 'done' = 'due'

  constructor(
    context: ReconcilerContext,
    follower: MapFollower,
    mapReplica: MapReplica,
    users: UserKeeper,
  ) {
    this.#context = context
    this.#follower = follower
    this.#mapReplica = mapReplica
    this.#users = users
  }

  /** Resolves once the changes queued so far have ended. */
  get idle(): Promise<void> {
    return this.#queue
  }

  /** Whether a shard waits for a quorum of the map. */
  get awaitsMap(): boolean {
    return this.#wanted().some((shard) => this.#stateOf(shard) === 'awaiting-map')
  }

  /** The shards that this host should serve and cannot. */
  failed(): readonly ShardId[] {
    return this.#wanted().filter((shard) => {
      const state = this.#stateOf(shard)
      return state === 'stopped' || state === 'open-failed'
    })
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

  /** Queues a pass over all shards, unless one is waiting: that pass will see the newest map. */
  reconcile(): void {
    if (this.#isPassQueued) return
    this.#isPassQueued = true
    this.enqueue(() => {
      this.#isPassQueued = false
      return this.#pass()
    })
  }

  /** Retries unfinished work. */
  poll(): void {
    const { placement } = this.#follower
    const hasWork = (): boolean =>
      placement.shards.some((_, shard) => this.#actionOf(shard) !== 'none')
    // Other hosts reconcile after the quorum read of each poll.
    if (this.#context.map() !== undefined && hasWork()) this.reconcile()
    if (this.#context.loss.hasGrown(placement)) this.enqueue(() => this.#recordShards())
    if (this.#sweep === 'done' && this.#mapReplica.isOrphaned) this.#sweep = 'due'
    if (this.#sweep !== 'due') return
    this.#sweep = 'queued'
    this.enqueue(async () => {
      try {
        this.#sweep = (await this.#dropOrphans()) ? 'done' : 'due'
      } catch (error) {
        this.#sweep = 'due'
        this.#context.store.host.logger.debug({ error }, 'orphaned replicas are not dropped yet')
      }
    })
  }

  /** The store decides whether a replica runs: replicas also stop by themselves, and open without a map. */
  #stateOf(shard: ShardId): ShardState {
    const { store } = this.#context
    if (store.hasFailed(shard)) return 'stopped'
    if (store.replica(shard) !== undefined) return 'running'
    const last = this.#states.get(shard) ?? 'absent'
    return last === 'running' || last === 'stopped' ? 'absent' : last
  }

  #actionOf(shard: ShardId): Action {
    return ACTIONS[this.#stateOf(shard)][this.#wants(shard) ? 'here' : 'elsewhere']
  }

  #wants(shard: ShardId, placement: ShardMap = this.#follower.placement): boolean {
    const held = placement.shards[shard]
    const { id } = this.#context.store.host
    return held?.voters.includes(id) === true || held?.move?.to.includes(id) === true
  }

  #wanted(placement: ShardMap = this.#follower.placement): readonly ShardId[] {
    return [...placement.shards.keys()].filter((shard) => this.#wants(shard, placement))
  }

  async #pass(): Promise<void> {
    const { logger } = this.#context.store.host
    for (const shard of this.#follower.placement.shards.keys()) {
      if (this.#follower.isClosed) return
      const action = this.#actionOf(shard)
      if (action === 'none') continue
      try {
        this.#states.set(shard, await (action === 'start' ? this.#start(shard) : this.#drop(shard)))
      } catch (error) {
        this.#states.set(shard, action === 'start' ? 'open-failed' : 'drop-failed')
        logger.warn({ shard, error }, 'a replica does not match the shard map yet')
      }
    }
  }

  /** Starts a replica if that is safe; resolves with the shard's next state. */
  async #start(shard: ShardId): Promise<ShardState> {
    const { store, loss, waitsForMap, startReplica } = this.#context
    const isStored = store.host.stores(store.group(shard))
    // The next start may open the replica without a map, and has to know then whether clients are checked.
    if (!isStored) await this.#users.record()
    // A newer map may have come meanwhile.
    if (!this.#wants(shard)) return this.#stateOf(shard)
    const { placement, isConfirmed } = this.#follower
    const founders = this.#founders(shard)
    const wouldCreate = founders !== undefined && !isStored
    if (!isConfirmed && (wouldCreate || waitsForMap)) return 'awaiting-map'
    const members = loss.mayHaveHeld(shard, placement) ? undefined : founders
    await startReplica(shard, members, placement.shards[shard]?.founders !== undefined)
    return 'running'
  }

  /**
   * The founding members of a shard's group, if this host is one of them and has been a member ever
   * since: the others accept it even if it was down when they began.
   */
  #founders(shard: ShardId): readonly NodeId[] | undefined {
    const { initial, store } = this.#context
    const held = this.#follower.placement.shards[shard]
    const { id } = store.host
    // The options may name a host that only a move brings to the shard.
    if (held?.voters.includes(id) !== true) return undefined
    const first = held.founders ?? firstVoters(initial, this.#follower.placement, shard)
    return first.includes(id) && held.left?.includes(id) !== true ? first : undefined
  }

  /** Drops a replica if a quorum confirms that it belongs elsewhere; resolves with the shard's next state. */
  async #drop(shard: ShardId): Promise<ShardState> {
    // An unconfirmed map may be older than the replica.
    if (!this.#follower.isConfirmed) return this.#stateOf(shard)
    const { store } = this.#context
    const map = this.#context.map()
    const confirmed = await this.#follower.fetch({ timeoutMs: FETCH_TIMEOUT_MS }, false)
    if (this.#wants(shard, confirmed) || isBehind(map, confirmed)) return this.#stateOf(shard)
    await map?.replica.takeSnapshot()
    store.remove(shard)
    await this.#context.dropReplica(shard)
    store.dropped(shard)
    return 'absent'
  }

  /** The sweep after a start: drops replicas that moved away while the host was down. Resolves with whether it is complete. */
  async #dropOrphans(): Promise<boolean> {
    const { store, loss } = this.#context
    const map = this.#context.map()
    const confirmed = await this.#follower.fetch({ timeoutMs: FETCH_TIMEOUT_MS })
    if (isBehind(map, confirmed)) return false
    // A full disk refuses the record; the drops below may free space for the next attempt.
    let isComplete = await loss.hasEnded(this.#wanted(confirmed), confirmed).catch(() => false)
    await map?.replica.takeSnapshot()
    if (!isMapHost(confirmed, store.host.id)) await this.#mapReplica.dropOrphan()
    for (const shard of confirmed.shards.keys()) {
      if (this.#follower.isClosed) return false
      const isLeftToPass = ACTIONS[this.#stateOf(shard)].elsewhere === 'drop'
      if (isLeftToPass || !store.host.stores(store.group(shard))) continue
      // A wanted replica may still move away before it is opened.
      if (this.#wants(shard, confirmed)) isComplete = false
      else await this.#context.dropReplica(shard)
    }
    return isComplete
  }

  async #recordShards(): Promise<void> {
    if (this.#follower.isClosed) return
    const { loss, store } = this.#context
    await loss.record(this.#wanted(), this.#follower.placement).catch((error: unknown) => {
      store.host.logger.warn({ error }, 'this host has not recorded which shards it has')
    })
  }
}

/** A host must store the map that removes a replica before dropping it. Otherwise a restart would create the shard again. */
function isBehind(map: LocalMap | undefined, confirmed: ShardMap): boolean {
  return map !== undefined && confirmed.version > map.machine.placement.version
}
