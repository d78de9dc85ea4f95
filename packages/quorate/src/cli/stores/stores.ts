// stores: lists, calls and watches custom stores, without their definitions.
import type { Command } from 'commander'
import { listStores } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import { STORES_PATH, storesAddress } from '../../client/addresses.ts'
import { parseSelection } from '../../json/index-selection.ts'
import { withProxyPath } from '../../client/proxy-path.ts'
import {
  callNamed,
  checkCall,
  selectKey,
  selectShard,
  watchNamed,
} from '../../client/untyped-calls.ts'
import type { NamedCall } from '../../client/untyped-calls.ts'
import { rejectRoundedIds, roundedNumbers, roundingWarning } from '../../json/record-json.ts'
import { shownKey } from '../../output/keys.ts'
import { jsonLine, printNote, printResult, table, writeLine } from '../../output/report.ts'
import { FunctionFailure } from '../../process/exit-codes.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import { connected, integer, refuseUnknown, withClient } from '../options/options.ts'
import type { ClientOptions } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'
import { addExportAndImport } from './export-import.ts'
import { addKeys, withRange } from './keys.ts'
import type { KeysFlags } from './keys.ts'
import { addRecords } from './records.ts'
import { addTimers, withStoreClient } from './timers.ts'

interface CallFlags extends ClientOptions {
  readonly key?: string
  readonly shard?: number
  readonly all?: true
  readonly count?: number
}

type Given = [store: string, name: string, args: readonly string[], flags: CallFlags]
type Job = (
  client: Parameters<typeof callNamed>[0],
  call: NamedCall,
  flags: CallFlags,
) => Promise<void>

export function addStores(program: Command): void {
  const stores = withClient(
    program
      .command('stores')
      .description('call custom stores, and manage their records and timers'),
  )
    .allowExcessArguments()
    .action((options: ClientOptions, command: Command) => {
      refuseUnknown(command)
      return list(options)
    })
  withClient(
    stores.command('list').description('print the stores with their commands and queries'),
  ).action(list)
  withCall(stores.command('call'))
    .description('run a command or query, and print its result as JSON; exit code 1 if it throws')
    .action((...given: Given) => withStore(given, undefined, call))
  withCall(stores.command('watch'))
    .description('print the result of a query whenever it changes, until ctrl-C')
    .option('--count <count>', 'exit after this many results', integer(1, Number.MAX_SAFE_INTEGER))
    .action((...given: Given) => withStore(given, 'watch', watch))
  withRange(withFunction(stores.command('each')), 'start after this key, or this cursor of --index')
    .description('run a query on the records of a store with perKey, and print keys and results')
    .option('--index <name>', 'select and order the records by this index')
    .option('--where <json>', 'values for the first fields of the index, such as {"status":"open"}')
    .option('--range <json>', 'bounds for its next field, such as {"createdAt":{"gte":0}}')
    .option('--reverse', 'read in descending order')
    .action(each)
  addKeys(stores)
  addRecords(stores)
  addExportAndImport(stores)
  addTimers(stores)
}

function withFunction(command: Command): Command {
  return withClient(command)
    .argument('<store>')
    .argument('<function>')
    .argument('[arguments...]', 'JSON values; any other text is a string')
}

function withCall(command: Command): Command {
  return withTuples(withFunction(command), '--key')
    .option('--key <key>', 'use this key, in its shard')
    .option('--shard <number>', 'use this shard', integer(0, 8_191))
    .option('--all', 'run a query on every shard')
}

async function list(options: ClientOptions): Promise<void> {
  const stores = await connected(options, (addresses, dialer) =>
    listStores(addresses.map(storesAddress), {
      dialer: withProxyPath(dialer, addresses, STORES_PATH),
      timeoutMs: options.timeout,
    }),
  )
  printResult(options, stores, () => {
    if (stores.length === 0) return 'there are no custom stores: start the hosts with --stores'
    const rows = stores.map(({ name, version, shards, commands, queries }) => [
      name,
      `${version}`,
      `${shards}`,
      commands.join(', '),
      queries.join(', '),
    ])
    return table([['store', 'version', 'shards', 'commands', 'queries'], ...rows])
  })
}

const call: Job = async (client, named, flags) => {
  const value = await callNamed(client, named, { timeoutMs: flags.timeout }).catch(
    (error: Error) => {
      throw isQuorateError(error) ? error : new FunctionFailure(error)
    },
  )
  printResult(flags, { value }, () => (value === undefined ? '' : jsonLine(value)))
}

const watch: Job = async (client, named, { timeout, json, count }) => {
  const interrupted = untilInterrupted()
  let seen = 0
  try {
    for await (const value of watchNamed(client, named, {
      timeoutMs: timeout,
      signal: interrupted.signal,
    })) {
      await writeLine(jsonLine(json === true ? { value } : (value ?? null)))
      if (++seen === count) break
    }
  } finally {
    interrupted.forget()
  }
}

interface EachFlags extends KeysFlags {
  readonly index?: string
  readonly where?: string
  readonly range?: string
  readonly reverse?: true
}

function each(store: string, name: string, given: string[], flags: EachFlags): Promise<void> {
  const { prefix, after, limit, json, reverse, timeout: timeoutMs } = flags
  const selection = parseSelection('--', (option) => flags[option])
  const options = { ...selection, prefix, after, reverse, limit, timeoutMs }
  const isIndexed = flags.index !== undefined
  return withStoreClient(store, flags, async ({ client, description }) => {
    const args = given.map(parseArgument)
    checkCall(description, { name, args, shard: 0, key: undefined }, 'each')
    const results = client.each(options)[name]?.(...args)
    let seen = 0
    try {
      for await (const [key, value] of results ?? []) {
        const cursor = isIndexed ? results?.cursor : undefined
        await writeLine(
          json === true ? jsonLine({ key, value, cursor }) : `${shownKey(key)}\t${jsonLine(value)}`,
        )
        if (++seen === limit && cursor !== undefined && json !== true)
          printNote(`to continue, add --after ${cursor}`)
      }
    } catch (error) {
      const { key, cursor } = error as { key?: string; cursor?: string }
      if (key === undefined) throw error
      const remedy = isIndexed ? `add --after ${cursor}` : 'pass it as --after'
      printNote(`the query has failed for the key ${shownKey(key)}; ${remedy} to continue`)
      throw isQuorateError(error) ? error : new FunctionFailure(error as Error)
    }
  })
}

async function withStore(
  [store, name, args, flags]: Given,
  readOnly: string | undefined,
  job: Job,
): Promise<void> {
  const { key, all, timeout: timeoutMs } = flags
  await withStoreClient(store, flags, async ({ client, description }) => {
    const sentKey = selectKey(description, '--key', key)
    const shard = selectShard(description, {
      '--key': key === undefined ? undefined : await client.locate(key, { timeoutMs }),
      '--shard': flags.shard,
      '--all': all && 'all',
    })
    const named = { name, args: args.map(parseArgument), shard, key: sentKey }
    checkCall(description, named, readOnly)
    await job(client, named, flags)
  })
}

/** A long numeric ID stays a string, because a number would lose digits. */
function parseArgument(text: string): unknown {
  if (/^-?\d+$/.test(text) && !Number.isSafeInteger(Number(text))) return text
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return text
  }
  rejectRoundedIds(text)
  for (const number of roundedNumbers(text)) printNote(roundingWarning(number))
  return value
}
