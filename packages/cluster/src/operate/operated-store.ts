// What every key-value store and cluster has for its operators: a readiness rule, a place in the monitor of its host, and
// the facts that `operate` needs.
import { QuorateError } from '@quorate/core'
import type { Closeable, NodeId, Unsubscribe } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { addQuotaCheck } from '@quorate/runtime/internal'
import type { BackupSchedule } from '../backup/api.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { HostIdentity } from '../identity/host-identity.ts'
import type { LocalSets } from '../sets/local-sets.ts'
import { ReadinessRule } from '../sets/readiness.ts'
import { BackupScheduler } from './backup-schedule.ts'
import type { BackupSubject } from './backup-schedule.ts'
import { HostMonitor } from './host-monitor.ts'
import type { MonitoredStore } from './host-monitor.ts'

/** What an operated store is made of. */
export interface OperatedParts {
  readonly store: PlacedStore
  readonly sets: LocalSets
  readonly identity: HostIdentity
  /** The initial members. */
  readonly members: readonly NodeId[]
}

/** The operated store of a cluster or of a key-value store; `undefined` for any other value, such as a wrapper of one. */
export function operatedStoreOf(handle: unknown): OperatedStore | undefined {
  return byHandle().get(handle as object)
}

function byHandle(): WeakMap<object, OperatedStore> {
  return sharedState('cluster/operated-stores', () => new WeakMap())
}

/** One store on one host, from its construction until {@link stop}. */
export class OperatedStore implements MonitoredStore {
  readonly host: Host
  readonly identity: HostIdentity
  readonly readiness: ReadinessRule
  readonly monitor: HostMonitor
  readonly gauges: Set<() => void> = new Set()
  /** The result of `createCluster` or `createKv`, which sets it. */
  owner!: Pick<Closeable, 'close'> & Pick<BackupSubject, 'backup'>
  /** Reports that the host has started with a definition that conflicts with the stored data. */
  reportConflict!: (error: QuorateError) => void
  /** Resolves with the first such conflict. */
  readonly conflict: Promise<QuorateError> = new Promise((resolve) => {
    this.reportConflict = resolve
  })
  readonly #parts: OperatedParts
  readonly #removeQuotaCheck: Unsubscribe
  #backups: BackupScheduler | undefined
  #isClaimed = false
  #stopReason: QuorateError | undefined

  constructor(parts: OperatedParts) {
    const { store, sets, identity } = parts
    this.#parts = parts
    this.host = store.host
    this.identity = identity
    this.readiness = new ReadinessRule(store, sets, () => identity.status().state === 'joining')
    this.readiness.add(
      () => this.#stopReason && { code: 'NOT_OPEN', message: this.#stopReason.message },
    )
    this.readiness.add(() => {
      if (!identity.isRetiringEarlierDisk()) return undefined
      const message = 'not all peers have recorded that this disk replaces an earlier one'
      return { code: 'JOINING', group: `${store.name}-map`, message }
    })
    // The host stays ready, or a load balancer would cut off the restore and its repeat.
    this.readiness.add(() => {
      const message = identity.restores.notice
      return message === undefined ? undefined : { code: 'RESTORING', group: 'restore', message }
    })
    this.monitor = HostMonitor.add(store.host, this)
    this.#removeQuotaCheck = addQuotaCheck(store.host.clock, () => sets.quota.exceeded())
  }

  /** Makes {@link operatedStoreOf} find this store by `handle`. */
  register(handle: object): void {
    byHandle().set(handle, this)
  }

  /**
   * Reserves the probes and the shutdown for one caller.
   *
   * @throws QuorateError `CONFLICT` for a second caller
   */
  claim(): void {
    const message = `host ${this.host.id} is already operated: call operate once, and with openStore use http: true and store.close()`
    if (this.#isClaimed) throw new QuorateError('CONFLICT', message)
    this.#isClaimed = true
  }

  scheduleBackups(schedule: BackupSchedule): void {
    if (this.#stopReason !== undefined) return
    const { host, identity, owner } = this
    // A key-value store with a fixed placement has no shard map.
    const group = `${this.#parts.store.name}-${identity.isManaged ? 'map' : 0}`
    const backup: BackupSubject['backup'] = (options) => owner.backup(options)
    const { operations } = this.#parts.sets
    this.#backups = new BackupScheduler({ host, identity, group, operations, backup }, schedule)
  }

  stopBackups(): void {
    this.#backups?.close()
  }

  /** A host that has not joined yet, or has left, need not reach the others. */
  hosts(): readonly NodeId[] {
    const { sets, members } = this.#parts
    const hosts = sets.placement.version === 0 ? members : Object.keys(sets.placement.hosts)
    return hosts.includes(this.host.id) ? hosts : []
  }

  /** Whether a quorum of the shard map has shown that this host has left, or has not been added yet. */
  isOutsider(): boolean {
    const { isConfirmed, placement } = this.#parts.sets
    const { id } = this.host
    return isConfirmed && !Object.hasOwn(placement.hosts, id) && !placement.map?.hosts.includes(id)
  }

  isReady(): boolean {
    return this.readiness.evaluate().ready
  }

  /** Makes the store unready, and takes it out of the monitor. */
  stop(reason: QuorateError): void {
    this.#stopReason ??= reason
    this.stopBackups()
    this.#removeQuotaCheck()
    this.monitor.remove(this)
  }
}
