// The one rule of readiness, behind `/readyz`, `cluster.hasCaughtUp()` and `store.ready()`. A load balancer needs to know
// whether this host can serve at all. A rolling restart needs the strict check: that nothing on this host is unavailable.
import type { GroupId, Unsubscribe } from '@quorate/core'
import type { HealthReason } from '@quorate/runtime'
import type { Cluster } from '../api/cluster.ts'
import { isAvailable, reachesQuorum } from '../hosts/availability.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { hostsWithReplicas } from '../map/shards.ts'
import type { LocalSets } from './local-sets.ts'

/** A full disk still serves reads. */
const HARMLESS: ReadonlySet<Obstacle['code']> = new Set(['DISK_FULL', 'SPACE_LOW'])
const REASONS_MAX = 100

/** Why a host cannot serve some or all requests. */
export interface Obstacle {
  readonly code:
    | HealthReason['code']
    | 'CATCHING_UP'
    | 'CERTIFICATE_EXPIRED'
    | 'DEFINITION_CONFLICT'
    | 'JOINING'
    | 'NO_QUORUM'
    | 'REMOVED'
    | 'RESTORING'
    | 'SHUTTING_DOWN'
    | 'STALLED'
  /** The affected group or service; `undefined` if the whole host is affected. */
  readonly group?: string | undefined
  readonly message: string
}

/** Whether a host should get requests. */
export interface Readiness {
  readonly ready: boolean
  /** What is unavailable, also if the host is ready. */
  readonly reasons: readonly Obstacle[]
}

/** Whether a rolling restart may continue. A restore is no obstacle: the program that waits may be about to repeat it. */
export function isStrictlyReady({ ready, reasons }: Readiness): boolean {
  return ready && reasons.every(({ code }) => code === 'RESTORING')
}

/** Whether a host is ready and has all of its data. A truncated list of reasons does not show that. */
export function hasJoined({ ready, reasons }: Readiness): boolean {
  return ready && reasons.length < REASONS_MAX && reasons.every(({ code }) => code !== 'JOINING')
}

/** The rule of a cluster; `undefined` without a cluster, or for an application's wrapper of one. */
export function readinessRuleOf(cluster: Cluster | undefined): ReadinessRule | undefined {
  return (cluster as { readonly readiness?: ReadinessRule } | undefined)?.readiness
}

/** Judges a host by its health, its replicas and the shard map. Stores and services add what only they know. */
export class ReadinessRule {
  /** Groups that a ready host does not need. */
  readonly optionalGroups: Set<GroupId> = new Set()
  readonly #store: PlacedStore
  readonly #sets: LocalSets
  readonly #hasNewDisk: () => boolean
  readonly #checks = new Set<() => Obstacle | undefined>()

  /** @param hasNewDisk - whether the host started empty, and has not received all of its replicas yet */
  constructor(store: PlacedStore, sets: LocalSets, hasNewDisk: () => boolean) {
    this.#store = store
    this.#sets = sets
    this.#hasNewDisk = hasNewDisk
  }

  /** Includes a check until the returned function is called. */
  add(check: () => Obstacle | undefined): Unsubscribe {
    this.#checks.add(check)
    return () => void this.#checks.delete(check)
  }

  /** A host is ready if nothing affects it as a whole, one of its shards is available, and one of its custom shards has a quorum. */
  evaluate(): Readiness {
    const { host, name } = this.#store
    const added = [...this.#checks].flatMap((check) => check() ?? [])
    const leaving = added.findLast(({ code }) => code === 'REMOVED' || code === 'SHUTTING_DOWN')
    if (leaving !== undefined) return { ready: false, reasons: [leaving] }
    // The host's health repeats the conflicts of custom stores, under another code.
    const unavailable = [...this.#unavailable()].filter(
      ({ message }) => !added.some((each) => each.message === message),
    )
    const found = [...unavailable, ...this.#missing(), ...added]
    const isOfStore = new RegExp(`^${name}-(\\d+|map)$`)
    const replicas = host.replicas().filter(({ group }) => isOfStore.test(group))
    const custom = [...this.#sets.open.values()]
      .filter(({ kind }) => kind.startsWith('store-'))
      .map(({ opened }) => opened.replica)
    // A new or drained host forwards all requests.
    if (replicas.length === 0 && custom.length === 0 && host.reachablePeers().length === 0)
      found.push({ code: 'NO_QUORUM', message: 'this host has no replicas and reaches no peer' })
    // The shard map alone serves no data: it counts only on a host without shards.
    const keys = replicas.filter(({ group }) => !group.endsWith('-map'))
    const needed = [keys, custom].find((shards) => shards.length > 0) ?? replicas
    // Only their quorum counts beside keys, or an election in a store with one shard would make all hosts unready.
    const serves =
      (needed.length === 0 || needed.some((replica) => isAvailable(host, replica))) &&
      (custom.length === 0 || custom.some((replica) => reachesQuorum(host, replica)))
    const ofHost = found.filter(({ group }) => group === undefined)
    const reasons = [...ofHost, ...found.filter(({ group }) => group !== undefined)]
    return { ready: serves && ofHost.length === 0, reasons: reasons.slice(0, REASONS_MAX) }
  }

  /** The problems of the host, and of the replicas that it runs. */
  *#unavailable(): Generator<Obstacle> {
    const { host } = this.#store
    const { reasons, progress, missingAddresses } = host.health()
    const holders = hostsWithReplicas(this.#sets.placement)
    const missing = missingAddresses?.filter((id) => holders.includes(id))
    if (missing !== undefined && missing.length > 0) {
      const message = `this host has no address of ${missing.join(', ')}: call admin.join with the option address, or removeHost if that host is lost`
      yield { code: 'JOINING', group: `${this.#store.name}-map`, message }
    }
    if (progress?.verdict === 'stalled')
      yield { code: 'STALLED', group: progress.group, message: progress.reason }
    for (const replica of host.replicas()) {
      const { group } = replica
      if (this.optionalGroups.has(group)) continue
      if (!reachesQuorum(host, replica))
        yield {
          code: 'NO_QUORUM',
          group,
          message: 'this host does not reach a majority of its voters',
        }
      if (replica.consensus().isJoining === true)
        yield { code: 'JOINING', group, message: 'this replica has not been admitted yet' }
    }
    yield* reasons.filter(
      ({ code, group = '' }) =>
        code === 'REPLICA_FAILED' || !(HARMLESS.has(code) || this.optionalGroups.has(group)),
    )
  }

  /** The replicas that this host should run, and may lack. */
  *#missing(): Generator<Obstacle> {
    const [store, sets] = [this.#store, this.#sets]
    const { host } = store
    const map = `${store.name}-map`
    if (this.#hasNewDisk()) {
      // The host can forward requests, once it has compared its custom stores with the shard map.
      const group = sets.isConfirmed || sets.stores.size === 0 ? map : undefined
      yield { code: 'JOINING', group, message: 'this host does not have all of its replicas yet' }
    } else if (
      !sets.isConfirmed &&
      host.replica(map) === undefined &&
      !this.optionalGroups.has(map)
    )
      yield { code: 'CATCHING_UP', group: map, message: 'this host has not read the shard map yet' }
    for (const [shard, { voters }] of sets.placement.shards.entries()) {
      const group = store.group(shard)
      if (voters.includes(host.id) && host.replica(group) === undefined)
        yield { code: 'CATCHING_UP', group, message: 'this replica has not started' }
    }
    if ((sets.isConfirmed || sets.kinds.size === 0) && sets.hasCaughtUp(host.id)) return
    yield {
      code: 'JOINING',
      group: 'sets',
      message:
        'not all replicas of topics and custom stores on this host are in service and migrated: see "quorate status"',
    }
  }
}
