// The public functions of quorum-loss recovery. Their code is loaded at the first call.
import { copyOptions, onDemand } from '../process/on-demand.ts'
import type { RecoverOptions, RecoveryResult } from './run-recovery.ts'
import type { SurvivorOptions } from './survivor.ts'

/**
 * Describes the replicas of the stopped hosts in a data directory.
 *
 * @example
 * ```ts
 * import { writeFile } from 'node:fs/promises'
 * import { recoveryReport } from 'quorate'
 *
 * await writeFile('a.report', await recoveryReport({ data: './data' }))
 * ```
 *
 * @returns A report for {@link RecoverOptions.reports}.
 * @throws `STORAGE_LOCKED` if a host is running.
 * @throws `INVALID_OPTIONS` if `data` holds no host.
 */
export async function recoveryReport(options: SurvivorOptions): Promise<string> {
  const given = copyOptions(options)
  const { reportSurvivors } = await onDemand(import('./run-recovery.ts'))
  return reportSurvivors(given)
}

/**
 * Makes the surviving hosts the whole cluster after a permanent loss of quorum.
 *
 * **Writes that only the lost hosts had are lost.** Stop all hosts first. After an interruption,
 * retry with the same options. Once it has finished, a call with the same `lost` changes nothing,
 * unless it passes `generation`.
 *
 * @example
 * ```ts
 * import { recoverStore } from 'quorate'
 *
 * // Review the losses, then repeat the call without dryRun.
 * const { groups } = await recoverStore({
 *   data: './data',
 *   lost: ['b', 'c'],
 *   dryRun: true,
 * })
 * console.table(groups)
 * ```
 *
 * @throws `STORAGE_LOCKED` if a running host has the data directory open.
 * @throws `CONFLICT` if a host is running, a report is outdated, or `allowEmpty` is needed.
 * @throws `INVALID_ARGUMENT` unless each host is either lost or a survivor.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 * @throws `CLUSTER_MISMATCH` if the survivors belong to different clusters or have conflicting
 * histories.
 * @throws `STORAGE_CORRUPT` if a survivor's data is damaged.
 */
export async function recoverStore(options: RecoverOptions): Promise<RecoveryResult> {
  const given = copyOptions(options)
  const { recoverSurvivors } = await onDemand(import('./run-recovery.ts'))
  return recoverSurvivors(given)
}
