// Runs the cluster's recovery on a data directory, which adds a journal file and a probe of the hosts' addresses.
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { Journal } from '@quorate/cluster/internal'
import { checkRecoveryInput, encodeReports, runRecovery } from '@quorate/cluster/internal'
import type { NodeId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'
import type { KvRecoveryResult } from '@quorate/kv'
import { replaceFile } from '../membership/small-file.ts'
import { endpointOf } from '../net/address.ts'
import { planRecovery } from './plan.ts'
import type { StoreSurvivor, SurvivorOptions } from './survivor.ts'
import { withSurvivors } from './survivor.ts'

const PROBE_TIMEOUT_MS = 2_000
const SURVIVOR_OPTIONS = ['data', 'lost', 'name', 'consensus', 'storage', 'database']
const RECOVER_OPTIONS = [
  ...SURVIVOR_OPTIONS,
  'reports',
  'dryRun',
  'allowEmpty',
  'generation',
  'probe',
]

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
   * The number of this recovery, counting the cluster's first recovery as 1.
   *
   * It is required to recover again from the loss of the same hosts. The warning of a call without
   * it gives the number. A call whose generation has been applied changes nothing.
   */
  readonly generation?: number | undefined
  /**
   * Refuses if the peer port of a lost host, or of a host in `data`, accepts connections.
   *
   * @defaultValue `true`
   */
  readonly probe?: boolean | undefined
}

/** The result of a recovery, or the plan of a dry run. */
export interface RecoveryResult extends KvRecoveryResult {}

/** Implements `recoveryReport`. */
export async function reportSurvivors(options: SurvivorOptions): Promise<string> {
  checkOptions(options, SURVIVOR_OPTIONS, 'recoveryReport')
  return withSurvivors(options, (survivors) => encodeReports(survivors.map(({ report }) => report)))
}

/** Implements `recoverStore`. */
export async function recoverSurvivors(options: RecoverOptions): Promise<RecoveryResult> {
  checkOptions(options, RECOVER_OPTIONS, 'recoverStore')
  const { data, name = 'kv', lost = [], probe = true } = options
  return withSurvivors(options, async (local) => {
    const { result, plan } = await runRecovery(options, {
      name,
      local,
      journal: journalFile(join(data, 'recovery.json')),
      plan: planRecovery,
      async checkStopped(hosts) {
        const pending = local.filter(({ report }) => hosts.includes(report.host))
        if (probe) await checkStopped(pending, lost)
      },
    })
    const { warnings, ...rest } = result
    const maySplitTransactions = plan?.maySplitTransactions ?? false
    const usersLost = plan?.kv.usersLost ?? false
    return { ...rest, maySplitTransactions, usersLost, ...(warnings && { warnings }) }
  })
}

function journalFile(path: string): Journal {
  return {
    name: path,
    read: async () => (existsSync(path) ? readFile(path, 'utf8') : undefined),
    write: (reports) => replaceFile(path, reports),
    remove: () => rm(path),
  }
}

/** Survivors are probed too, because they may run without a directory lock. */
async function checkStopped(
  survivors: readonly StoreSurvivor[],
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
  demand(
    'database',
    ['undefined', 'function'].includes(typeof options.database),
    'a function that returns the database of a host',
  )
  demand('probe', typeof (options.probe ?? false) === 'boolean', 'true or false')
  checkRecoveryInput(options, caller)
}
