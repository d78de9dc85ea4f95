// Recovers a managed store of `createKv` from quorum loss, on the storage of a stopped host.
import type {
  ClusterRecoveryResult,
  RecoverClusterOptions,
  StoppedHostOptions,
} from '@quorate/cluster'
import type { RecoveryPlan, StoppedHost, Survivor } from '@quorate/cluster/internal'
import {
  RECOVER_OPTIONS,
  STOPPED_HOST_OPTIONS,
  checkDatabases,
  checkRecoveryInput,
  completePlan,
  encodeReports,
  isRanged,
  layoutConflict,
  otherGroupWarnings,
  planMap,
  reportSets,
  runRecovery,
  withStoppedHost,
} from '@quorate/cluster/internal'
import type { NodeId, Partitioner } from '@quorate/core'
import { QuorateError, systemClock } from '@quorate/core'
import { rejectUnknownOptions, requirePart } from '@quorate/core/internal'
import { layoutOf, withShardCount } from './embedded/layout.ts'
import type { KeyPlan, KvReport } from './recovery/key-plan.ts'
import { planKeys, reportKeys } from './recovery/key-plan.ts'
import { keysOnDisk } from './recovery/keys-on-disk.ts'
import { offlineKv } from './recovery/offline-kv.ts'

/** Options that locate the data of a stopped host of {@link createKv}. */
export interface StoppedKvOptions extends StoppedHostOptions {
  /** The partitioner that the host is started with. */
  readonly partitioner: Partitioner
}

/** Options of {@link recoverKv}. */
export interface RecoverKvOptions extends StoppedKvOptions, RecoverClusterOptions {}

/** The result of the recovery of a key-value store, or the plan of a dry run. */
export interface KvRecoveryResult extends ClusterRecoveryResult {
  /** Whether a shard may lose its part of a transaction while other shards keep theirs. */
  readonly maySplitTransactions: boolean
  /** Whether all users are lost. The store then accepts only a recovery token. */
  readonly usersLost: boolean
}

type KvPlan = RecoveryPlan & Pick<KeyPlan, 'kv' | 'maySplitTransactions'>

/**
 * Makes the surviving hosts of a managed {@link createKv} store the whole cluster, after a permanent
 * loss of quorum.
 *
 * **Writes that only the lost hosts had are lost.** The call works as `recoverCluster` does, and
 * also recovers the keys and users. For a data directory of `openStore`, use `recoverStore`.
 *
 * @example
 * ```ts
 * import { recoverKv } from '@quorate/kv'
 * import { raft } from '@quorate/raft'
 * import { hashRing } from '@quorate/ring'
 * import { fsStorage } from '@quorate/storage-fs'
 *
 * // Review the losses, then repeat the call without dryRun.
 * const { groups } = await recoverKv({
 *   id: 'a',
 *   storage: fsStorage('./data/a'),
 *   consensus: raft(),
 *   partitioner: hashRing({ members: ['a', 'b', 'c'], shards: 16, replicas: 3 }),
 *   lost: ['b', 'c'],
 *   dryRun: true,
 * })
 * console.table(groups)
 * ```
 *
 * @throws `NOT_SUPPORTED` if the store is not managed, or keeps sorted ranges in a `database`.
 * @throws `INVALID_OPTIONS` if the partitioner contradicts the stored data.
 * @throws The errors of `recoverCluster`.
 */
export async function recoverKv(options: RecoverKvOptions): Promise<KvRecoveryResult> {
  const caller = 'recoverKv'
  checkOptions(options, RECOVER_OPTIONS, caller)
  checkRecoveryInput(options, caller)
  return withStoppedHost(options, { caller, hasKeys: true }, async (host) => {
    const local = [await survivorOf(host, options)]
    const { result, plan } = await runRecovery(options, { ...host, local, plan: planKv })
    return {
      ...result,
      maySplitTransactions: plan?.maySplitTransactions ?? false,
      usersLost: plan?.kv.usersLost ?? false,
    }
  })
}

/**
 * Describes the replicas of a stopped host, for a {@link recoverKv} with several survivors.
 *
 * The report has log positions, names and the bounds of sorted ranges, but no values or credentials.
 *
 * @example
 * ```ts
 * import { writeFile } from 'node:fs/promises'
 * import { kvRecoveryReport, type StoppedKvOptions } from '@quorate/kv'
 *
 * declare const stopped: StoppedKvOptions
 *
 * await writeFile(`${stopped.id}.json`, await kvRecoveryReport(stopped))
 * ```
 *
 * @returns A report for the option `reports`.
 * @throws The errors of `recoverKv` that concern the options and the storage.
 */
export async function kvRecoveryReport(options: StoppedKvOptions): Promise<string> {
  const caller = 'kvRecoveryReport'
  checkOptions(options, [...STOPPED_HOST_OPTIONS, 'lost'], caller)
  return withStoppedHost(options, { caller, hasKeys: true }, async (host) =>
    encodeReports([(await survivorOf(host, options)).report]),
  )
}

function checkOptions(options: StoppedKvOptions, names: readonly string[], caller: string): void {
  rejectUnknownOptions(options, [...names, 'partitioner'], caller)
  const such = 'hashRing({ members, shards: 16, replicas: 3 })'
  requirePart(`the partitioner of ${caller}`, options.partitioner, ['shardOf', 'owners'], such)
}

function planKv(reports: readonly KvReport[], lost: readonly NodeId[]): KvPlan {
  const base = planMap(reports, lost)
  const keys = planKeys(base, ({ start, end = '' }) => `${start} .. ${end} (hexadecimal)`.trim())
  const plan = completePlan(base, keys)
  return { ...keys, ...plan, warnings: [...plan.warnings, ...otherGroupWarnings(base)] }
}

async function survivorOf(
  host: StoppedHost,
  { partitioner: given, database }: StoppedKvOptions,
): Promise<Survivor<KvReport, KvPlan>> {
  const { name, groups, head } = host
  const { storage } = groups
  const partitioner = initialPartitioner(host, given)
  const kv = offlineKv(groups, partitioner, name)
  const keys = keysOnDisk(groups, kv, name)
  if (isRanged(partitioner) && keys !== undefined)
    throw unsupported(name, 'keeps sorted ranges in a database')
  const report = {
    ...head,
    ...(await reportKeys(groups, kv, isRanged(partitioner) ? 'ranges' : partitioner.shards)),
    ...(await reportSets(groups, kv.mapGroup, kv.shardGroups)),
  }
  await checkDatabases(groups, { name, map: report.map, keys, databases: database })
  return {
    report,
    storage,
    apply: (plan) => kv.apply({ ...plan.kv, timeMs: Math.floor(systemClock().wallNow()) }),
  }
}

/** The partitioner that the store was created with. After a reshard, the options may name other shards. */
function initialPartitioner(
  { name, layout, isResharded }: StoppedHost,
  given: Partitioner,
): Partitioner {
  if (layout === undefined) return given
  if (!layout.managed) throw unsupported(name, 'is not managed')
  const { shards } = layout
  const initial = (isResharded && shards !== 'ranges' && withShardCount(given, shards)) || given
  const options = layoutOf(layout.consensus, initial, layout.mapHosts)
  const conflict = layoutConflict(options, layout, 'its stored data')
  if (conflict === undefined) return initial
  throw new QuorateError('INVALID_OPTIONS', `store "${name}" has another partitioner: ${conflict}`)
}

function unsupported(name: string, reason: string): QuorateError {
  const message = `store "${name}" ${reason}: restore a backup, or recover each group as in docs/extend/recover-a-group.md`
  return new QuorateError('NOT_SUPPORTED', message)
}
