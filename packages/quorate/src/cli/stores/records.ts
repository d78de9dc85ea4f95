// stores get, put and delete: one stored record of a custom store, without the store's functions.
import { Readable } from 'node:stream'
import type { Command } from 'commander'
import type { RecordWrite } from '@quorate/cluster'
import { importedRecord, sizeRefusalOf } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import { openSource } from '../../import/files/open-source.ts'
import { shownKey } from '../../output/keys.ts'
import { printNote, printResult, writeEscapedLine } from '../../output/report.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { withClient } from '../options/options.ts'
import type { ClientOptions } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'
import { recordLine, recordsInFile } from './record-file.ts'
import type { PlacedRecord } from './record-file.ts'
import { refusalOf } from './record-transfer.ts'
import { withStoreClient } from './timers.ts'

interface WriteFlags extends ClientOptions {
  readonly overwrite?: true
  readonly ifMatch?: string
}

export function addRecords(stores: Command): void {
  const withKey = (name: string): Command =>
    withTuples(withClient(stores.command(name)), 'key')
      .argument('<store>')
      .argument('<key>')
  withKey('get')
    .description('print the stored record of a key as JSON; exit code 3 if there is none')
    .action(get)
  withKey('put')
    .description('create or replace a record; exit code 4 if it has changed since "stores get"')
    .argument('<record>', 'the output of "stores get", or {"state":…}; "-" reads standard input')
    .option('--overwrite', 'let a record without an etag replace an existing record')
    .action(put)
  withKey('delete')
    .description('delete a record and its timers; exit code 3 if there was none')
    .option('--if-match <etag>', 'only if the record still has this etag of "stores get"')
    .action(remove)
}

async function get(store: string, key: string, flags: ClientOptions): Promise<void> {
  const document = await withStoreClient(store, flags, ({ admin }) =>
    admin.getRecord(key, { timeoutMs: flags.timeout }),
  )
  if (document === undefined) throw notFound(store, key)
  await writeEscapedLine(recordLine(JSON.stringify(document), process.stdout.isTTY))
}

async function put(store: string, key: string, given: string, flags: WriteFlags): Promise<void> {
  if (given !== '-' && !given.trimStart().startsWith('{')) {
    const message =
      'the record must be JSON, such as {"state":{"count":1}}, or "-" for standard input'
    throw new CommandEnd('usage', message)
  }
  const source =
    given === '-'
      ? await openSource(given)
      : { name: 'the record', bytes: Readable.from([Buffer.from(given)]) }
  let record: PlacedRecord | undefined
  for await (const read of recordsInFile(source, { onNote: printNote }, key)) {
    if (record !== undefined)
      throw new CommandEnd(
        'usage',
        `${read.where}: put takes one record; use "stores import" for more`,
      )
    if (read.key !== key) {
      const message = `the record belongs to the key ${shownKey(read.key)}; to copy it, remove "key" and "etag"`
      throw new CommandEnd('usage', message)
    }
    record = { ...read, where: `store ${store}` }
  }
  if (record === undefined) throw new CommandEnd('usage', `${source.name} has no record`)
  const outcome = await write(store, record, flags.overwrite === true, flags)
  printResult(flags, { key, outcome }, () => outcome)
}

async function remove(store: string, key: string, flags: WriteFlags): Promise<void> {
  const record = importedRecord({ key, state: null, etag: flags.ifMatch })
  const outcome = await write(store, { ...record, where: `store ${store}` }, true, flags)
  if (outcome === 'unchanged') throw notFound(store, key)
  printResult(flags, { key, outcome }, () => outcome)
}

async function write(
  store: string,
  record: PlacedRecord,
  overwrite: boolean,
  flags: ClientOptions,
): Promise<string> {
  const refusal = sizeRefusalOf(record.json)
  if (refusal !== undefined) throw refusalOf(record, refusal)
  return withStoreClient(store, flags, ({ admin }) =>
    admin.putRecord(JSON.parse(record.json) as RecordWrite, {
      overwrite,
      timeoutMs: flags.timeout,
    }),
  ).catch((error: unknown) => {
    if (!isQuorateError(error) || typeof error.details?.['refusal'] !== 'string') throw error
    throw refusalOf(record, { code: error.code, message: error.details['refusal'] })
  })
}

function notFound(store: string, key: string): CommandEnd {
  return new CommandEnd('notFound', `store ${store} has no record with the key ${shownKey(key)}`)
}
