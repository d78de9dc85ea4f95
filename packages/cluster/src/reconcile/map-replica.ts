// Starts and drops this host's replica of the shard map, as the map itself requires.
import { QuorateError } from '@quorate/core'
import { isMapHost } from '../map/map-group.ts'
import { isVoting } from '../sets/status.ts'
import type { LocalMap, ReconcilerContext } from './context.ts'
import { isStillClosing } from './local-replicas.ts'
import type { MapFollower } from './map-follower.ts'

/** This host's membership in the map's group. */
export class MapReplica {
  readonly #context: ReconcilerContext
  readonly #follower: MapFollower
  /** Separate from the queue of the shards, whose jobs wait for a quorum of the map. */
  #queue: Promise<void> = Promise.resolve()
  #failure: 'open-failed' | 'drop-failed' | undefined

  constructor(context: ReconcilerContext, follower: MapFollower) {
    this.#context = context
    this.#follower = follower
  }

  /** Resolves once the changes queued so far have ended. */
  get idle(): Promise<void> {
    return this.#queue
  }

  /** Whether this host should serve the map and cannot. */
  get hasFailed(): boolean {
    const map = this.#context.map()
    return this.#isWanted && (map ? map.replica.status !== 'open' : this.#failure === 'open-failed')
  }

  /** Whether a failure may have left data of a replica that belongs elsewhere. */
  get isOrphaned(): boolean {
    return this.#failure !== undefined && !this.#isWanted
  }

  /** Whether the replica receives changes. A removed replica may not notice that it does not. */
  get isFollowing(): boolean {
    const replica = this.#context.map()?.replica
    if (replica === undefined) return false
    const { leader, membership } = replica.consensus()
    const { voters, learners } = membership
    return leader !== undefined && (voters.includes(replica.id) || learners.includes(replica.id))
  }

  /** Whether the replica works and is a voter. */
  get votes(): boolean {
    return isVoting(this.#context.map()?.replica)
  }

  get #isWanted(): boolean {
    return isMapHost(this.#follower.placement, this.#context.store.host.id)
  }

  /**
   * The open replica.
   *
   * @throws QuorateError `NOT_LEADER` if this host has none
   */
  require(): LocalMap {
    const { store } = this.#context
    const map = this.#context.map()
    if (map !== undefined) return map
    const leader = this.#follower.mapRoute.members.find((id) => store.host.reachable(id))
    throw new QuorateError('NOT_LEADER', `host ${store.host.id} does not hold the map`, {
      details: leader === undefined || leader === store.host.id ? {} : { leader },
    })
  }

  /** Starts the replica, or closes and drops it. */
  hold(hold: boolean): void {
    if (hold === (this.#context.map() !== undefined)) return
    this.#enqueue(hold, () => this.#context.holdMap(hold))
  }

  /** Drops the stored data of a replica that a confirmed map places elsewhere. */
  dropOrphan(): Promise<void> {
    this.#enqueue(false, () => this.#context.dropMap())
    return this.#queue
  }

  #enqueue(hold: boolean, change: () => Promise<void>): void {
    this.#queue = this.#queue.then(async () => {
      // A newer map may require the replica again.
      if (this.#follower.isClosed || (!hold && this.#isWanted)) return
      try {
        await change()
        this.#failure = undefined
      } catch (error) {
        const failure =
          hold && !isStillClosing(this.#failure, error) ? 'open-failed' : 'drop-failed'
        const level = failure === this.#failure ? 'debug' : 'warn'
        this.#failure = failure
        const { logger } = this.#context.store.host
        logger[level]({ error }, 'the replica of the shard map is not reconciled yet')
      }
    })
  }
}
