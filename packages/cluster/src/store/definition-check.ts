// Compares the definition of a custom store with its stored data: form, shards and partitioner in the shard map, and the version in
// each replica.
//
// Only a shard map that a quorum has confirmed can refuse a start. The local copy may still list a store that was deleted, and
// a host that refused to start would never learn of that. A conflict that arises after the start only fails readiness and health: a
// deployment may change a store that was never called, and its first call on one new host must not stop all old hosts.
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
  /** The fingerprint of the definition's partitioner, as it is stored. */
  readonly hashing: number
  /** The store's set in this host's copy of the shard map. */
  stored(): ShardSet | undefined
  layouts(): Layouts | undefined
  readonly onConflict: ((error: QuorateError) => void) | undefined
}

/** What the shard map records of a definition. */
type StoreSettings = { readonly hashing: number; readonly perKey?: true }

/** The check of one custom store on one host. */
export class DefinitionCheck {
  readonly #context: CheckContext
  #subscriptions: readonly (Unsubscribe | undefined)[] = []
  /** Whether a confirmed shard map has agreed with the definition. */
  #hasPassed = false
  #hasReported = false
  #hasSameHash: boolean | undefined
  #refusal: QuorateError | undefined

  constructor(context: CheckContext) {
    this.#context = context
  }

  /** The settings of a new set. */
  get settings(): StoreSettings {
    const { hashing, spec } = this.#context
    return { hashing, ...protocolOf(spec).mark }
  }

  /** Follows the shard map until {@link DefinitionCheck.close}. */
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

  /** Reports a database that the store cannot use in the same way as a definition conflict at startup. */
  refuse(cause: unknown): void {
    this.#refusal = isQuorateError(cause)
      ? cause
      : new QuorateError('STORAGE_FAILED', String(cause), { cause })
    if (this.#subscriptions.length > 0) this.#report(this.#refusal, true)
  }

  fits(set: ShardSet): boolean {
    return this.#conflictWith(set) === undefined
  }

  /** @throws QuorateError `INVALID_OPTIONS` if the definition would send keys to the wrong shards of `set` */
  beforeCall(set: ShardSet): void {
    const conflict = this.#conflictWith(set)
    if (conflict !== undefined) throw conflict
  }

  /**
   * Until the definition has passed the check, refuses to open a shard that conflicts with it. A release that is about to be
   * refused must not migrate a shard, because that would prevent a rollback.
   */
  beforeOpen(set: ShardSet): void {
    if (!this.#hasPassed) this.beforeCall(set)
  }

  /**
   * Fails the strict check until a replica has caught up, and permanently if its state was already migrated beyond the definition.
   *
   * Such a host keeps running, because it may be an old host that has crashed during a deployment. It forwards calls to the new
   * hosts, so a rollback must not go on to replace those.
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

  /** Reports a conflict in `health()` with the existing code `NOT_OPEN`, because programs may handle the codes exhaustively. */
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
   * Whether the definition fits a resharded store; `undefined` if the store was never resharded. The shard map then
   * determines the number of shards, so only the hash function is compared.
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
