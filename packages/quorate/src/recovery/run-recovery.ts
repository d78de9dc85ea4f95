// Brings a store back from a surviving minority: checks the operator's input, then rewrites the stopped survivors.
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { NodeId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'
import { replaceFile } from '../membership/small-file.ts'
import { endpointOf } from '../net/address.ts'
import type { RecoveredGroup, RecoveryPlan } from './plan.ts'
import { planRecovery } from './plan.ts'
import type { SurvivorReport } from './report.ts'
import { decodeReports, digestOf, encodeReports } from './report.ts'
import type { Survivor, SurvivorOptions } from './survivor.ts'
import { withSurvivors } from './survivor.ts'

const PROBE_TIMEOUT_MS = 2_000
const SURVIVOR_OPTIONS = ['data', 'lost', 'name', 'consensus', 'storage']
const FLAGS = ['dryRun', 'allowEmpty', 'probe'] as const

/** Options of {@link recoverStore}. */
export interface RecoverOptions extends SurvivorOptions {
  /**
   * The {@link recoveryReport} of every survivor, including those in `data`.
   *
   * @defaultValue all survivors are in `data`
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
   * Refuses if the peer port of a lost host, or of a host in `data`, accepts connections.
   *
   * @defaultValue `true`
   */
  readonly probe?: boolean | undefined
}

/** The result of a recovery, or the plan of a dry run. */
export interface RecoveryResult {
  /**
   * Whether the data was changed.
   *
   * - `planned`: the call was a dry run.
   * - `recovered`: the recovery was applied.
   * - `unchanged`: every group has a quorum among the survivors, or this recovery was applied
   *   before.
   */
  readonly outcome: 'planned' | 'recovered' | 'unchanged'
  /** The hosts of the recovered cluster. */
  readonly survivors: readonly NodeId[]
  /** The survivors that are not in `data`. The same recovery must run on them too. */
  readonly elsewhere: readonly NodeId[]
  /** The new host and the data loss of each group. */
  readonly groups: readonly RecoveredGroup[]
  /** Whether a shard may lose its part of a transaction while other shards keep theirs. */
  readonly maySplitTransactions: boolean
  /** Whether all users are lost. The store then accepts only a recovery token. */
  readonly usersLost: boolean
  /** What else to check after the recovery, such as the data of a reshard. Absent if there is nothing. */
  readonly warnings?: readonly string[] | undefined
}

/** Implements `recoveryReport`. */
export async function reportSurvivors(options: SurvivorOptions): Promise<string> {
  checkOptions(options, SURVIVOR_OPTIONS, 'recoveryReport')
  return withSurvivors(options, (survivors) => encodeReports(survivors.map(({ report }) => report)))
}

/** Implements `recoverStore`. */
export async function runRecovery(options: RecoverOptions): Promise<RecoveryResult> {
  checkOptions(options, [...SURVIVOR_OPTIONS, 'reports', ...FLAGS], 'recoverStore')
  const { data, lost = [], dryRun = false, allowEmpty = false, probe = true } = options
  const given = options.reports?.flatMap((text, at) => decodeReports(text, `report ${at + 1}`))
  // Rewritten replicas would give another plan, so an interrupted run resumes from the reports that it started with.
  const journal = join(data, 'recovery.json')
  return withSurvivors(options, async (local) => {
    const resumes = local.some(({ report }) => report.isRecovering) && existsSync(journal)
    const saved = resumes ? decodeReports(await readFile(journal, 'utf8'), journal) : undefined
    const reports = saved ?? (given?.length ? given : local.map(({ report }) => report))
    const plan = planRecovery(reports, lost)
    const id = plan.recoveries.at(-1) as string
    const pending = local.filter(
      ({ report }) => report.isRecovering || !report.recoveries.includes(id),
    )
    const { hosts: survivors, usersLost } = plan.kv
    const elsewhere = survivors.filter((host) => !local.some(({ report }) => report.host === host))
    const { groups, maySplitTransactions, warnings } = plan
    const result = {
      survivors,
      elsewhere,
      groups,
      maySplitTransactions,
      usersLost,
      ...(warnings.length > 0 && { warnings }),
    }
    if (!resumes) for (const { report } of pending) checkCurrent(report, reports)
    if (!plan.isNeeded || pending.length === 0) return { outcome: 'unchanged', ...result }
    if (probe) await checkStopped(pending, lost)
    if (dryRun) return { outcome: 'planned', ...result }
    if (!allowEmpty) checkNoneEmpty(plan)
    await replaceFile(journal, encodeReports(reports))
    await apply(plan, pending)
    await rm(journal)
    return { outcome: 'recovered', ...result }
  })
}

async function apply(plan: RecoveryPlan, survivors: readonly Survivor[]): Promise<void> {
  for (const { kv } of survivors) await kv.begin(plan.recoveries)
  for (const { kv, log } of survivors) {
    await kv.apply({ ...plan.kv, timeMs: Date.now() })
    if (plan.log !== undefined) await log.apply(plan.log)
    await kv.finish()
  }
}

function checkCurrent(current: SurvivorReport, reports: readonly SurvivorReport[]): void {
  // A survivor that was started too early has been rejected since, which changes no replica.
  const { isRejected } = current
  if (reports.some((report) => digestOf({ ...report, isRejected }) === digestOf(current))) return
  throw new QuorateError(
    'CONFLICT',
    `the report of host ${current.host} is missing or outdated; stop all survivors, create new reports and recover all survivors with those`,
  )
}

function checkNoneEmpty({ groups }: RecoveryPlan): void {
  const empty = groups.filter(({ loss }) => loss === 'total').map(({ name }) => name)
  if (empty.length === 0) return
  throw new QuorateError(
    'CONFLICT',
    `no replica survives of ${empty.join(', ')}; restore a backup, or start them empty with --allow-empty (allowEmpty)`,
  )
}

/** Survivors are probed too, because they may run without a directory lock. */
async function checkStopped(
  survivors: readonly Survivor[],
  lost: readonly NodeId[],
): Promise<void> {
  const probed = survivors.flatMap(({ addresses, report }) =>
    addresses.filter(({ id, peer }) => peer !== '' && (lost.includes(id) || id === report.host)),
  )
  const answers = await Promise.all(probed.map(({ peer }) => acceptsConnections(peer)))
  const running = probed[answers.indexOf(true)]
  if (running === undefined) return
  throw new QuorateError(
    'CONFLICT',
    `host ${running.id} is still running at ${running.peer}; stop it, or pass --no-probe (probe: false) if another program has that address`,
  )
}

async function acceptsConnections(address: string): Promise<boolean> {
  const endpoint = endpointOf(address)
  if (endpoint === undefined) return false
  const socket = connect(endpoint)
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

function checkOptions(options: RecoverOptions, names: readonly string[], caller: string): void {
  rejectUnknownOptions(options, names, caller)
  const demand = (name: keyof RecoverOptions, holds: boolean, kind: string): void => {
    if (!holds) throw new QuorateError('INVALID_OPTIONS', `${caller}: ${name} must be ${kind}`)
  }
  demand('data', typeof options.data === 'string' && options.data !== '', 'a path')
  demand(
    'storage',
    ['undefined', 'function'].includes(typeof options.storage),
    'a function that makes the storage of a host',
  )
  for (const name of ['lost', 'reports'] as const) {
    const list = options[name] ?? []
    demand(
      name,
      Array.isArray(list) && list.every((item) => typeof item === 'string'),
      'an array of strings',
    )
  }
  for (const name of FLAGS)
    demand(name, typeof (options[name] ?? false) === 'boolean', 'true or false')
}
