// Keeps what the shard map records about this host current: its kinds and services, and the deleted sets that it has dropped.
import type { CallOptions } from '@quorate/core'
import { registrationOf } from '../map/shards.ts'
import type { ReconcilerContext } from './context.ts'
import type { MapFollower } from './map-follower.ts'
import type { SetReplicas } from './set-replicas.ts'

const CHANGE: CallOptions = { timeoutMs: 3_000 }

/** The records of one host in the map. */
export class SetRecords {
  readonly #context: ReconcilerContext
  readonly #follower: MapFollower
  readonly #replicas: SetReplicas
  #isUpdating = false

  constructor(context: ReconcilerContext, follower: MapFollower, replicas: SetReplicas) {
    this.#context = context
    this.#follower = follower
    this.#replicas = replicas
  }

  /** Makes the missing records in the background. */
  update(): void {
    const { sets, store } = this.#context
    const isUsed = sets.kinds.size + sets.services.size > 0 || sets.placement.kinds !== undefined
    if (!isUsed || this.#isUpdating || this.#follower.isClosed) return
    this.#isUpdating = true
    this.#update()
      .finally(() => (this.#isUpdating = false))
      .catch((error: unknown) =>
        store.host.logger.debug({ error }, 'the sets of this host are not recorded yet'),
      )
  }

  /** Records that this host runs a kind or service on its current disk, once the host is in the map. */
  async register(kind: string, options: CallOptions): Promise<void> {
    const { sets, store, disk } = this.#context
    const { placement } = this.#follower
    const host = store.host.id
    if (placement.hosts[host] === undefined || registrationOf(placement, kind, host)?.disk === disk)
      return
    await this.#follower.changeSets(
      { type: 'set-register', kind, isService: sets.services.has(kind), host, disk },
      options,
    )
  }

  async #update(): Promise<void> {
    const { sets, store } = this.#context
    const host = store.host.id
    if (!sets.isConfirmed) await this.#follower.fetch(CHANGE)
    for (const registered of [sets.kinds, sets.services]) {
      for (const kind of registered.keys()) await this.register(kind, CHANGE)
    }
    for (const set of this.#follower.placement.sets ?? []) {
      if (set.deletedFrom?.includes(host) !== true || !this.#replicas.isClean(set)) continue
      await this.#follower.changeSets({ type: 'set-dropped', set: set.id, host }, CHANGE)
    }
  }
}
