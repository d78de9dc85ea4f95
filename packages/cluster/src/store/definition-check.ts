// Checks that the definition of a custom store agrees with the store's existing data. The shard map
// records three properties that must match the definition: whether the store uses `initial` or
// `perKey`, its number of shards, and its partitioner. The definition's version is compared with
// the version of the state in each local replica.
//
// A conflict with the shard map stops a host from starting only if a quorum has confirmed that the
// host's copy of the map is current. An unconfirmed copy may still list a store that was deleted,
// and a host that refused to start would never learn of the deletion.
//
// A conflict that arises after the start makes the readiness and health checks fail, but does not
// stop the host. For example, a deployment may change the definition of a store that has never been
// called. The first call on an updated host then creates the store with the new definition. The
// resulting conflict must not stop all the hosts that still run the old definition.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { Unsubscribe } from '@quorate/core'
import { addHealthCheck, includingProvisional } from '@quorate/runtime/internal'
import type { Cluster } from '../api/cluster.ts'
import { operatedStoreOf } from '../operate/operated-store.ts'
import type { ShardSet } from '../api/sets.ts'
import { fingerprint } from '../routing/fingerprint.ts'
import { tableOf } from '../routing/layouts.ts'
import type { Layouts } from '../routing/layouts.ts'
import { readinessRuleOf } from '../sets/readiness.ts'
import type { Obstacle } from '../sets/readiness.ts'
import type { StoreSpec } from './spec.ts'
import type { StoreShard } from './store-shard.ts'
import { markedForm, protocolOf } from './form-protocol.ts'

interface CheckContext {
  readonly cluster: Cluster
  readonly spec: StoreSpec
  /** The fingerprint of the definition's partitioner, as the shard map would store it. */
  readonly hashing: number
  /**
   * Returns the store's shard set, which is the store's entry in this host's copy of the shard map.
   * Returns `undefined` if the map has no such entry.
   */
  stored(): ShardSet | undefined
  layouts(): Layouts | undefined
  readonly onConflict: ((error: QuorateError) => void) | undefined
}

/** The parts of a definition that are recorded in the store's entry in the shard map. */
type StoreSettings = { readonly hashing: number; readonly perKey?: true }

/** Checks the definition of one custom store on one host. */
export class DefinitionCheck {
  readonly #context: CheckContext
  #subscriptions: readonly (Unsubscribe | undefined)[] = []
  /** Whether the definition has ever agreed with a shard map that a quorum had confirmed. */
  #hasPassed = false
  #hasReported = false
  #hasSameHash: boolean | undefined
  #refusal: QuorateError | undefined

  constructor(context: CheckContext) {
    this.#context = context
  }

  /** The settings to record when the store's entry in the shard map is created. */
  get settings(): StoreSettings {
    const { hashing, spec } = this.#context
    return { hashing, ...protocolOf(spec).mark }
  }

  /** Checks the definition at each change of the shard map, until {@link DefinitionCheck.close}. */
  start(): void {
    const { cluster } = this.#context
    const check = (): Obstacle | undefined => {
      const conflict = this.#conflictWith(this.#context.stored())
      return conflict && { code: 'DEFINITION_CONFLICT', message: conflict.message }
    }
    this.#subscriptions = [
      cluster.onChange(() => this.#compare()),
      readinessRuleOf(cluster)?.add(check),
      this.#showInHealth(check),
    ]
    this.#compare()
  }

  close(): void {
    for (const unsubscribe of this.#subscriptions) unsubscribe?.()
    this.#subscriptions = []
  }

  /**
   * Reports that the store cannot use its database. The error is handled like a definition conflict
   * at startup, so calls fail and the host is asked to stop.
   */
  refuse(cause: unknown): void {
    this.#refusal = isQuorateError(cause)
      ? cause
      : new QuorateError('STORAGE_FAILED', String(cause), { cause })
    if (this.#subscriptions.length > 0) this.#report(this.#refusal, true)
  }

  fits(set: ShardSet): boolean {
    return this.#conflictWith(set) === undefined
  }

  /**
   * @throws QuorateError `INVALID_OPTIONS` if the definition conflicts with `set`, the store's
   *   entry in the shard map
   */
  beforeCall(set: ShardSet): void {
    const conflict = this.#conflictWith(set)
    if (conflict !== undefined) throw conflict
  }

  /**
   * Called before a shard opens. Throws if the definition conflicts with `set` and has never agreed
   * with a confirmed shard map. In that case the host may be about to refuse to start, so it must
   * not open the shard. Opening could migrate the shard's state, which would prevent a rollback of
   * the deployment.
   */
  beforeOpen(set: ShardSet): void {
    if (!this.#hasPassed) this.beforeCall(set)
  }

  /**
   * Checks that the state of a local replica is not newer than the definition. The host's strict
   * readiness check (`/readyz?strict`) fails until the replica has caught up with its leader. That
   * readiness check fails permanently if the state has already been migrated to a later version
   * than the definition's.
   *
   * A host with an outdated definition keeps running, unless it is the cluster's only host. If it
   * has merely restarted with the old code during a deployment, it can forward calls to the hosts
   * with the new code. If the operator is rolling back host by host, the failing readiness check
   * stops the rollback before it reaches the remaining hosts.
   */
  watchReplica({ replica, program }: StoreShard): Unsubscribe {
    const { cluster, spec } = this.#context
    const { group } = replica
    let obstacle: Obstacle | undefined = {
      code: 'CATCHING_UP',
      group,
      message: 'this replica has not caught up with its leader yet',
    }
    let needsRead = true
    const compare = (): void => {
      const { version } = program.machine
      obstacle = undefined
      if (version <= spec.program.version) return
      const message = `store "${spec.name}" cannot be rolled back to version ${spec.program.version}: its state has version ${version}. Deploy that version or a later one`
      obstacle = { code: 'DEFINITION_CONFLICT', group, message }
      const isAlone = cluster.view().hosts.length === 1
      this.#report(new QuorateError('STORAGE_VERSION_MISMATCH', message), isAlone)
    }
    const check = (): Obstacle | undefined => {
      if (needsRead && replica.consensus().leader !== undefined) {
        needsRead = false
        replica.readBarrier('quorum').then(compare, () => (needsRead = true))
      }
      return obstacle
    }
    const subscriptions = [
      replica.on('leadership', includingProvisional(check)),
      readinessRuleOf(cluster)?.add(check),
      this.#showInHealth(check),
    ]
    check()
    return () => {
      for (const unsubscribe of subscriptions) unsubscribe?.()
    }
  }

  /**
   * Reports a conflict in `health()`. The report reuses the reason code `NOT_OPEN`, because a new
   * reason code could break applications that handle every code exhaustively.
   */
  #showInHealth(check: () => Obstacle | undefined): Unsubscribe {
    return addHealthCheck(this.#context.cluster.host.clock, () => {
      const obstacle = check()
      return obstacle?.code === 'DEFINITION_CONFLICT'
        ? { ...obstacle, code: 'NOT_OPEN' }
        : undefined
    })
  }

  #compare(): void {
    if (!this.#context.cluster.view().isConfirmed) return
    const conflict = this.#conflictWith(this.#context.stored())
    if (conflict === undefined) this.#hasPassed = true
    else this.#report(conflict, !this.#hasPassed)
  }

  #report(error: QuorateError, refusesStart: boolean): void {
    const { cluster, spec, onConflict } = this.#context
    if (this.#hasReported) return
    this.#hasReported = true
    if (refusesStart && onConflict !== undefined) onConflict(error)
    else {
      cluster.host.logger.error({ store: spec.name, code: error.code }, error.message)
      if (refusesStart) operatedStoreOf(cluster)?.reportConflict(error)
    }
  }

  /**
   * Whether the definition fits a store that has been resharded, or `undefined` if the store was
   * never resharded. After a reshard, the shard map determines the number of shards, so only the
   * hash function is compared.
   */
  #fitsReshards(): boolean | undefined {
    const { hash } = this.#context.layouts() ?? {}
    const { partitioner } = this.#context.spec
    if (hash === undefined) return undefined
    return (this.#hasSameHash ??=
      fingerprint(partitioner) === fingerprint(tableOf(hash, partitioner.shards)))
  }

  #conflictWith(set: ShardSet | undefined): QuorateError | undefined {
    if (set === undefined || this.#refusal !== undefined) return this.#refusal
    const { name, partitioner, program } = this.#context.spec
    const { hashing, ...mark } = set.settings as StoreSettings
    const [stored, given] = [markedForm(mark), program.form]
    if (stored !== given) {
      const message = `store "${name}" was created with ${stored}, but its definition has ${given}: keep ${stored}, or copy the data into a store with another name`
      return new QuorateError('INVALID_OPTIONS', message)
    }
    const hasSameCount = set.shards === partitioner.shards
    const fitsReshards = this.#fitsReshards()
    if (fitsReshards ?? (hasSameCount && hashing === this.#context.hashing)) return undefined
    const remedy =
      mark.perKey && !hasSameCount && fitsReshards === undefined
        ? `, and change the number with "quorate reshard" (admin.reshard)`
        : ''
    const difference =
      hasSameCount || fitsReshards === false ? 'maps keys differently' : `has ${partitioner.shards}`
    return new QuorateError(
      'INVALID_OPTIONS',
      `store "${name}" was created with another partitioner, of ${set.shards} shards, but its definition ${difference}: use the original partitioner or number of shards${remedy}`,
    )
  }
}
