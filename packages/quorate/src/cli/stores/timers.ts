// stores timers, cancel, retry and dismiss: the timers and tasks of custom stores, for operators.
import type { Command } from 'commander'
import { storeAdmin } from '@quorate/cluster'
import type { StoreAdmin, StoreTimer, StoreTimersPage } from '@quorate/cluster'
import { TIMER_ROWS_MAX, connectByName, listStores } from '@quorate/cluster/internal'
import type { FailureAction } from '@quorate/cluster/internal'
import { QuorateError, isQuorateError } from '@quorate/core'
import { STORES_PATH, storesAddress } from '../../client/addresses.ts'
import { withProxyPath } from '../../client/proxy-path.ts'
import { selectShard } from '../../client/untyped-calls.ts'
import { printNote, printResult, shownText, table } from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { connected, integer, withClient } from '../options/options.ts'
import type { ClientOptions } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'

/** The timers per store that `user remove` shows. */
const USER_ROWS = 10

const ACTIONS = {
  retry: { done: 'retried', description: 'run failed timers, tasks and outcome commands again' },
  dismiss: { done: 'dismissed', description: 'delete failed timers and tasks permanently' },
}

interface FilterFlags extends ClientOptions {
  readonly shard?: number
  readonly key?: string
  readonly prefix?: string
  readonly owner?: string
  readonly function?: string
}

interface ResolveFlags extends FilterFlags {
  readonly all?: true
}

interface ListFlags extends FilterFlags {
  readonly failed?: true
  readonly limit: number
  readonly after?: string
}

interface CancelFlags extends ClientOptions {
  readonly key?: string
  readonly shard?: number
}

/** The first timers of a user in one store. */
interface UserTimers extends StoreTimersPage {
  readonly store: string
}

type Connection = Awaited<ReturnType<typeof connectByName>> & { readonly admin: StoreAdmin }

function withFilters(command: Command): Command {
  return withTuples(withClient(command), '--key')
    .argument('<store>')
    .option('--shard <number>', 'only timers of this shard', integer(0, 8_191))
    .option('--key <key>', 'only timers of this key')
    .option('--prefix <text>', 'only timers whose id has this prefix')
    .option('--owner <user>', 'only timers that run as this user')
    .option('--function <name>', 'only timers of this command, and tasks of this name')
}

export function addTimers(stores: Command): void {
  withFilters(stores.command('timers'))
    .description('print the timers and tasks of a store, by shard and id')
    .option('--failed', 'only failed timers and tasks; --json adds their arguments and results')
    .option('--limit <count>', 'the most timers of a page', integer(1, TIMER_ROWS_MAX), 100)
    .option('--after <cursor>', 'continue after the page that has printed this cursor')
    .action(list)
  withTuples(withClient(stores.command('cancel')), '--key')
    .description('cancel a timer or task, or dismiss its failure')
    .argument('<store>')
    .argument('<id>', 'the id of the timer or task')
    .option('--key <key>', 'its key, which also selects the shard')
    .option('--shard <number>', 'use this shard', integer(0, 8_191))
    .action(cancel)
  for (const action of ['retry', 'dismiss'] as const)
    withFilters(stores.command(action))
      .description(ACTIONS[action].description)
      .argument('[id]', 'the id of one timer or task')
      .option('--all', 'select every failure that passes the filters')
      .action((store: string, id: string | undefined, flags: ResolveFlags) =>
        resolve(action, store, id, flags),
      )
}

/** Runs a job with a connection to a store. */
export async function withStoreClient<Result>(
  store: string,
  options: ClientOptions,
  job: (connection: Connection) => Promise<Result>,
): Promise<Result> {
  const connection = await connected(options, (addresses, dialer) =>
    connectByName(store, addresses.map(storesAddress), {
      dialer: withProxyPath(dialer, addresses, STORES_PATH),
      timeoutMs: options.timeout,
    }),
  )
  try {
    return await job({ ...connection, admin: storeAdmin(connection.client) })
  } finally {
    await connection.client.close()
  }
}

async function list(store: string, flags: ListFlags): Promise<void> {
  const { shard, key, prefix, owner: user, function: name, failed, limit, after, timeout } = flags
  const filter = { shard, key, prefix, user, name, limit, after, timeoutMs: timeout }
  const page = await withStoreClient(store, flags, ({ admin }) =>
    admin.listTimers({ ...filter, state: failed && 'failed' }),
  )
  printResult(flags, page, () => (page.rows.length === 0 ? 'no timers found' : tableOf(page.rows)))
  if (page.next !== undefined && flags.json !== true)
    printNote(`more timers follow: add --after ${page.next}`)
}

function cancel(store: string, id: string, flags: CancelFlags): Promise<void> {
  const { key, timeout: timeoutMs } = flags
  return withStoreClient(store, flags, async ({ client, description, admin }) => {
    if (description.perKey === true && key === undefined)
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `the timers of "${store}" belong to keys: add --key`,
      )
    const shard = selectShard(description, {
      '--key': key === undefined ? undefined : await client.locate(key, { timeoutMs }),
      '--shard': flags.shard,
    }) as number
    const where = { shard, key: description.perKey && key }
    const { rows } = await admin.listTimers({ ...where, prefix: id, limit: 1, timeoutMs })
    const timer = { kind: rows[0]?.kind ?? 'timer', ...where, id }
    const owner = where.key === undefined ? `shard ${shard}` : `key ${shownText(where.key)}`
    if (!(await admin.cancelTimer(id, { ...where, timeoutMs }))) {
      const message = `${owner} has no timer ${JSON.stringify(id)}; see "quorate stores timers ${store}"`
      throw new CommandEnd('notFound', message)
    }
    printResult(flags, timer, () => `cancelled ${timer.kind} ${shownText(id)} of ${owner}`)
  })
}

async function resolve(
  action: FailureAction,
  store: string,
  id: string | undefined,
  flags: ResolveFlags,
): Promise<void> {
  const { shard, key, prefix, owner: user, function: name, all, timeout } = flags
  if (id === undefined && all !== true)
    throw new CommandEnd('usage', `pass the id of a failure, or --all to ${action} many`)
  const filter = { shard, key, prefix, user, name, id, all, timeoutMs: timeout }
  const total = await withStoreClient(store, flags, ({ admin }) =>
    admin[`${action}Failures`](filter),
  ).catch((error: unknown) => {
    if (!isQuorateError(error) || error.details?.['isAmbiguous'] !== true) throw error
    throw new CommandEnd('usage', 'several failures have this id: add --key, --shard or --all')
  })
  const { count, skipped } = total
  const reason = `${skipped} cannot be retried: a command has handled the failure, or it occurred before all hosts were upgraded`
  if (all !== true && count === 0) {
    const missing = `no failure has the id ${JSON.stringify(id)}; see "quorate stores timers ${store} --failed"`
    throw new CommandEnd('notFound', skipped > 0 ? reason : missing)
  }
  printResult(flags, total, () => [
    `${ACTIONS[action].done} ${count} ${count === 1 ? 'failure' : 'failures'}`,
    skipped > 0 ? reason : [],
    name !== undefined && count + skipped === 0
      ? `no failure matched the function ${JSON.stringify(name)}; see "quorate stores timers ${store} --failed"`
      : [],
  ])
}

/** The waiting timers of a removed user. A failure only prints a note, because the removal has succeeded. */
export async function timersOfUser(
  user: string,
  options: ClientOptions,
): Promise<readonly UserTimers[]> {
  const { timeout: timeoutMs } = options
  const unchecked = (where: string, { message }: Error): [] => {
    printNote(`could not check ${where} for timers that still run as ${user}: ${message}`)
    return []
  }
  const stores = await connected(options, (addresses, dialer) =>
    listStores(addresses.map(storesAddress), {
      dialer: withProxyPath(dialer, addresses, STORES_PATH),
      timeoutMs,
    }),
  ).catch((error: Error) =>
    isQuorateError(error, 'NOT_SUPPORTED') ? [] : unchecked('custom stores', error),
  )
  const found: UserTimers[] = []
  for (const { name: store } of stores) {
    const page = await withStoreClient(store, options, ({ admin }) =>
      admin.listTimers({ user, state: 'waiting', limit: USER_ROWS, timeoutMs }),
    ).catch((error: Error) => ({ rows: unchecked(`store "${store}"`, error) }))
    if (page.rows.length > 0) found.push({ store, ...page })
  }
  return found
}

/** The report of {@link timersOfUser}. */
export function userTimerLines(user: string, found: readonly UserTimers[]): Lines {
  return found.map(({ store, rows, next }) => [
    `these timers of store "${store}" still run as ${user}:`,
    tableOf(rows).map((line) => `  ${line}`),
    next === undefined ? [] : `  and more: see "quorate stores timers ${store} --owner ${user}"`,
    `  "quorate stores cancel ${store} ID" with --key or --shard cancels a timer`,
  ])
}

function tableOf(rows: readonly StoreTimer[]): readonly string[] {
  const cells = rows.map((row) => {
    const { kind, shard, key, id, name, state, attempt = 0, atMs, user = '', error = '' } = row
    // A delay can lead beyond the last date that JavaScript has.
    const time = (new Date(atMs).toJSON() as string | null) ?? 'never'
    const progress = attempt === 0 ? state : `${state} (attempt ${attempt})`
    const shownKey = key === undefined ? '' : shownText(key)
    const problem = row.cause === undefined ? error : `${error} (cause: ${row.cause})`
    return [kind, `${shard}`, shownKey, shownText(id), name, progress, time, user, problem]
  })
  return table([
    ['kind', 'shard', 'key', 'id', 'function', 'state', 'time', 'user', 'error'],
    ...cells,
  ])
}
