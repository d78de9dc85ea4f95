// Recovers a cluster of `createCluster` from quorum loss, on the storage of a stopped host.
import type { NodeId } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'
import { MapMachine, hostTable } from '../map/map-machine.ts'
import type { MapRecoveryPlan } from './apply.ts'
import { applyMapPlan, recoveredPlacement } from './apply.ts'
import { checkDatabases } from './check-databases.ts'
import { recoveryState } from '../identity/offline.ts'
import type { RecoveryPlan } from './plan.ts'
import { completePlan, planMap } from './plan.ts'
import type { ClusterReport } from './report.ts'
import { encodeReports, reportMap, reportSets } from './report.ts'
import type { ClusterRecoveryResult, Survivor } from './run-recovery.ts'
import { checkRecoveryInput, runRecovery } from './run-recovery.ts'
import type { StoppedHost, StoppedHostOptions } from './stopped-host.ts'
import { STOPPED_HOST_OPTIONS, otherGroupWarnings, withStoppedHost } from './stopped-host.ts'

/** Options of {@link recoverCluster}. */
export interface RecoverClusterOptions extends StoppedHostOptions {
  /** The hosts that are permanently lost. A host that was restarted on an empty disk counts as lost. */
  readonly lost: readonly NodeId[]
  /**
   * The report of every survivor, including this host. Pass the same reports on each.
   *
   * @defaultValue This host is the only survivor.
   */
  readonly reports?: readonly string[] | undefined
  /**
   * Returns the plan without carrying it out.
   *
   * @defaultValue `false`
   */
  readonly dryRun?: boolean | undefined
  /**
   * Accepts that groups with no surviving replica start empty.
   *
   * @defaultValue `false`
   */
  readonly allowEmpty?: boolean | undefined
  /**
   * The number of this recovery, counting the cluster's first recovery as 1.
   *
   * It is required to recover again from the loss of the same hosts. The warning of a call without
   * it gives the number. A call whose generation has been applied changes nothing.
   */
  readonly generation?: number | undefined
}

/** The names of {@link RecoverClusterOptions}. */
export const RECOVER_OPTIONS: readonly string[] = [
  ...STOPPED_HOST_OPTIONS,
  'lost',
  'reports',
  'dryRun',
  'allowEmpty',
  'generation',
]

type ClusterPlan = RecoveryPlan & { readonly placement: MapRecoveryPlan }

/**
 * Makes the surviving hosts of a {@link createCluster} cluster the whole cluster, after a permanent
 * loss of quorum.
 *
 * **Writes that only the lost hosts had are lost.** Stop all hosts first: the call cannot tell
 * whether a lost host still runs. After an interruption, repeat the call; until then the host refuses
 * to start. Then start the survivors as usual, and add empty hosts with `admin.join`.
 *
 * Run it as a separate program, not at start-up. A later call with the same `lost` changes nothing,
 * unless it passes `generation`.
 *
 * With several survivors, call it on each, with the {@link clusterRecoveryReport} of all.
 *
 * @example
 * ```ts
 * import { recoverCluster } from '@quorate/cluster'
 * import { raft } from '@quorate/raft'
 * import { fsStorage } from '@quorate/storage-fs'
 *
 * // Review the losses, then repeat the call without dryRun.
 * const { groups } = await recoverCluster({
 *   id: 'a',
 *   storage: fsStorage('./data/a'),
 *   consensus: raft(),
 *   lost: ['b', 'c'],
 *   dryRun: true,
 * })
 * console.table(groups)
 * ```
 *
 * @throws `STORAGE_LOCKED` if the host is running.
 * @throws `INVALID_OPTIONS` if an option is invalid, the host's `database` is missing, or the storage
 * is empty or holds a key-value store.
 * @throws `STORAGE_ALGORITHM_MISMATCH` if the data needs another `consensus`.
 * @throws `INVALID_ARGUMENT` unless each host is either lost or a survivor.
 * @throws `CONFLICT` if this host's report is outdated, or `allowEmpty` is needed.
 * @throws `CLUSTER_MISMATCH` if the survivors belong to different clusters or have conflicting
 * histories.
 * @throws `STORAGE_CORRUPT` if all surviving replicas of a group are damaged, or the `database`
 * is older or newer than the log.
 * @throws `NOT_SUPPORTED` if the host has topics that the cluster does not place.
 */
export async function recoverCluster(
  options: RecoverClusterOptions,
): Promise<ClusterRecoveryResult> {
  const caller = 'recoverCluster'
  rejectUnknownOptions(options, RECOVER_OPTIONS, caller)
  checkRecoveryInput(options, caller)
  return withStoppedHost(options, { caller, hasKeys: false }, async (host) => {
    const local = [await survivorOf(host, options)]
    return (await runRecovery(options, { ...host, local, plan: planCluster })).result
  })
}

/**
 * Describes the replicas of a stopped host, for a {@link recoverCluster} with several survivors.
 *
 * The report has log positions and the names of hosts and stores, but no stored values.
 *
 * @example
 * ```ts
 * import { writeFile } from 'node:fs/promises'
 * import { clusterRecoveryReport } from '@quorate/cluster'
 * import { raft } from '@quorate/raft'
 * import { fsStorage } from '@quorate/storage-fs'
 *
 * const storage = fsStorage('./data/a')
 * await writeFile('a.json', await clusterRecoveryReport({ id: 'a', storage, consensus: raft() }))
 * ```
 *
 * @returns A report for {@link RecoverClusterOptions.reports}.
 * @throws `STORAGE_LOCKED`, `INVALID_OPTIONS` or `STORAGE_ALGORITHM_MISMATCH`, as `recoverCluster` does.
 */
export async function clusterRecoveryReport(options: StoppedHostOptions): Promise<string> {
  const caller = 'clusterRecoveryReport'
  rejectUnknownOptions(options, [...STOPPED_HOST_OPTIONS, 'lost'], caller)
  return withStoppedHost(options, { caller, hasKeys: false }, async (host) =>
    encodeReports([(await survivorOf(host, options)).report]),
  )
}

function planCluster(reports: readonly ClusterReport[], lost: readonly NodeId[]): ClusterPlan {
  const base = planMap(reports, lost)
  const plan = completePlan(base)
  const warnings = [...plan.warnings, ...otherGroupWarnings(base)]
  return { ...plan, warnings, placement: base.placement }
}

async function survivorOf(
  host: StoppedHost,
  { database }: StoppedHostOptions,
): Promise<Survivor<ClusterReport, ClusterPlan>> {
  const { name, groups, head } = host
  const { storage } = groups
  const { replicas = 3, members = [], mapHosts = [] } = host.layout ?? {}
  const mapGroup = `${name}-map`
  async function replayMap(): Promise<MapMachine> {
    const hosts = hostTable(members.map((id) => [id, 'active']))
    const initial = { version: 1, replicas, shards: [], hosts, paused: false }
    const machine = new MapMachine({ ...initial, map: { hosts: mapHosts } })
    await groups.replay(mapGroup, machine)
    return machine
  }
  const replica = await groups.inspect(mapGroup)
  const map = replica?.lacksEntries === false ? (await replayMap()).placement : undefined
  const reported = replica && reportMap(replica, map)
  await checkDatabases(groups, { name, map: reported, databases: database })
  return {
    storage,
    report: {
      ...head,
      ...(await recoveryState(storage, name)),
      map: reported,
      ...(await reportSets(groups, mapGroup, [])),
    },
    apply: ({ placement }) =>
      applyMapPlan(groups, mapGroup, placement, async () => {
        return new MapMachine(recoveredPlacement((await replayMap()).placement, placement))
      }),
  }
}
