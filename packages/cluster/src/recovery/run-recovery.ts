// The steps of every recovery from quorum loss: check the operator's input, then rewrite the stopped survivors.
import type { HostStorage, NodeId } from '@quorate/core'
import { QuorateError, isQuorateError } from '@quorate/core'
import { beginRecovery, finishRecovery, wasRecoveredWithout } from '../identity/offline.ts'
import type { RecoveredGroup, RecoveryPlan } from './plan.ts'
import type { ClusterReport } from './report.ts'
import { decodeReports, digestOf, encodeReports } from './report.ts'

/** The result of a recovery, or the plan of a dry run. */
export interface ClusterRecoveryResult {
  /**
   * Whether the data was changed.
   *
   * - `planned`: the call was a dry run.
   * - `recovered`: the recovery was applied.
   * - `unchanged`: every group has a quorum among the survivors, or this recovery was applied
   *   before. That includes an earlier recovery with the same `lost`, even if those hosts have been
   *   rebuilt since; `warnings` then says how to recover from a second loss.
   */
  readonly outcome: 'planned' | 'recovered' | 'unchanged'
  /** The hosts of the recovered cluster. */
  readonly survivors: readonly NodeId[]
  /** The survivors that this call did not open. The same recovery must run on them too. */
  readonly elsewhere: readonly NodeId[]
  /** The new host and the data loss of each group. */
  readonly groups: readonly RecoveredGroup[]
  /** What else to check after the recovery, such as the data of a reshard. Absent if there is nothing. */
  readonly warnings?: readonly string[] | undefined
}

/** A stopped host whose storage is open and locked. */
export interface Survivor<Report, Plan> {
  readonly report: Report
  readonly storage: HostStorage
  /** Rewrites its replicas. Must be safe to retry. */
  apply(plan: Plan): Promise<void>
}

/** Keeps the reports of a running recovery. Rewritten replicas would give another plan, so a retry uses these. */
export interface Journal {
  /** Names the journal in errors. */
  readonly name: string
  read(): Promise<string | undefined>
  write(reports: string): Promise<void>
  remove(): Promise<void>
}

/** What the operator decides. */
export interface RecoveryInput {
  readonly lost?: readonly NodeId[] | undefined
  readonly reports?: readonly string[] | undefined
  readonly dryRun?: boolean | undefined
  readonly allowEmpty?: boolean | undefined
  readonly generation?: number | undefined
}

/** What differs between the kinds of hosts. */
export interface RecoveryParts<Report, Plan> {
  /** The name of the cluster or store. */
  readonly name: string
  readonly local: readonly Survivor<Report, Plan>[]
  readonly journal: Journal
  plan(reports: readonly Report[], lost: readonly NodeId[]): Plan
  /** Throws if a host is running. `pending` are the local hosts that the recovery would rewrite. */
  checkStopped?(pending: readonly NodeId[]): Promise<void>
}

/**
 * Plans a recovery and, unless it is a dry run or not needed, applies it to the local survivors. There is no plan for a
 * recovery that was applied before.
 */
export async function runRecovery<Report extends ClusterReport, Plan extends RecoveryPlan>(
  input: RecoveryInput,
  parts: RecoveryParts<Report, Plan>,
): Promise<{ readonly result: ClusterRecoveryResult; readonly plan?: Plan }> {
  const { lost = [], dryRun = false, allowEmpty = false } = input
  const { name, local, journal } = parts
  const given = input.reports?.flatMap((text, at) =>
    decodeReports<Report>(text, `report ${at + 1}`),
  )
  const saved = local.some(({ report }) => report.isRecovering) ? await journal.read() : undefined
  const fresh = given?.length ? given : local.map(({ report }) => report)
  const reports = saved === undefined ? fresh : decodeReports<Report>(saved, journal.name)
  const repeat = await checkRepeat(input, parts, reports)
  let plan: Plan
  try {
    plan = parts.plan(reports, lost)
  } catch (error) {
    // The hosts that have replaced the lost ones may have other names.
    if (repeat !== undefined && isQuorateError(error, 'INVALID_ARGUMENT')) return { result: repeat }
    throw error
  }
  const { recoveries, survivors, groups, warnings } = plan
  const id = recoveries.at(-1) as string
  const pending = local.filter(
    ({ report }) => report.isRecovering || !report.recoveries.includes(id),
  )
  const elsewhere = survivors.filter((host) => !local.some(({ report }) => report.host === host))
  const summary = { survivors, elsewhere, groups, ...(warnings.length > 0 && { warnings }) }
  if (saved === undefined) for (const { report } of pending) checkCurrent(report, reports)
  if (!plan.isNeeded || pending.length === 0)
    return { plan, result: { outcome: 'unchanged', ...summary } }
  if (repeat !== undefined) return { result: repeat }
  await parts.checkStopped?.(pending.map(({ report }) => report.host))
  if (dryRun) return { plan, result: { outcome: 'planned', ...summary } }
  if (!allowEmpty) checkNoneEmpty(plan, lost)
  if (saved === undefined) await journal.write(encodeReports(reports))
  for (const { storage } of pending) await beginRecovery(storage, name, recoveries, lost)
  for (const survivor of pending) {
    await survivor.apply(plan)
    await finishRecovery(survivor.storage, name)
  }
  await journal.remove()
  return { plan, result: { outcome: 'recovered', ...summary } }
}

/** @throws QuorateError `INVALID_OPTIONS` */
export function checkRecoveryInput(input: RecoveryInput, caller: string): void {
  const demand = (name: string, holds: boolean, kind: string): void => {
    if (!holds) throw new QuorateError('INVALID_OPTIONS', `${caller}: ${name} must be ${kind}`)
  }
  for (const name of ['lost', 'reports'] as const) {
    const list = input[name] ?? []
    const holds = Array.isArray(list) && list.every((item) => typeof item === 'string')
    demand(name, holds, 'an array of strings')
  }
  for (const name of ['dryRun', 'allowEmpty'] as const)
    demand(name, typeof (input[name] ?? false) === 'boolean', 'true or false')
  const { generation = 1 } = input
  demand('generation', Number.isSafeInteger(generation) && generation >= 1, 'a positive integer')
}

/**
 * The result for a call that repeats an earlier recovery, as one that was left in start-up code does. A survivor cannot
 * tell whether the rebuilt hosts are lost again or are serving, so the operator must number the new recovery.
 */
async function checkRepeat(
  { lost = [], generation }: RecoveryInput,
  { name, local }: Pick<RecoveryParts<ClusterReport, never>, 'name' | 'local'>,
  reports: readonly ClusterReport[],
): Promise<ClusterRecoveryResult | undefined> {
  const survivors = local.map(({ report }) => report.host)
  const count = Math.max(...reports.map(({ recoveries }) => recoveries.length))
  const isUnfinished =
    local.some(({ report }) => report.isRecovering) ||
    reports.some(({ recoveries }) => recoveries.length < count)
  if (isUnfinished || generation === count + 1) return undefined
  if (generation !== undefined && generation > count) {
    const message = `generation must be ${count + 1} for the next recovery of this cluster, got ${generation}`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  if (generation === undefined) {
    // Current reports of other machines show that an operator has stopped them for this recovery.
    if (lost.length === 0 || reports.some(({ host }) => !survivors.includes(host))) return undefined
    const found = await Promise.all(
      local.map(({ storage, report }) => wasRecoveredWithout(storage, name, lost, report.peers)),
    )
    if (!found.includes(true)) return undefined
  }
  const warning = `nothing was changed, because this looks like a recovery that was applied before, as one in start-up code is. To give up ${lost.join(', ') || 'the other hosts'} and their writes once more, stop all hosts and recover with --generation ${count + 1} (generation: ${count + 1})`
  return { outcome: 'unchanged', survivors, elsewhere: [], groups: [], warnings: [warning] }
}

function checkCurrent(current: ClusterReport, reports: readonly ClusterReport[]): void {
  // A survivor that was started too early has been rejected since, which changes no replica.
  const { isRejected } = current
  if (reports.some((report) => digestOf({ ...report, isRejected }) === digestOf(current))) return
  throw new QuorateError(
    'CONFLICT',
    `the report of host ${current.host} is missing or outdated; stop all survivors, create new reports and recover all survivors with those`,
  )
}

function checkNoneEmpty({ groups }: RecoveryPlan, lost: readonly NodeId[]): void {
  const empty = groups.filter(({ loss }) => loss === 'total').map(({ name }) => name)
  if (empty.length === 0) return
  // A new replica stores nothing before its first election.
  const ifNew =
    lost.length === 0
      ? '. A store that was closed right after its first start needs no recovery: start it as usual'
      : ''
  throw new QuorateError(
    'CONFLICT',
    `no replica survives of ${empty.join(', ')}; restore a backup, or start them empty with --allow-empty (allowEmpty)${ifNew}`,
  )
}
