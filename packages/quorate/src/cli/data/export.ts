// export: keys and values as readable lines of JSON, which import restores.
import type { Command } from 'commander'
import { kindsWithData } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { entryAsJson } from '../../json/entry-json.ts'
import { confirmReplacing, withOverwrite } from '../../output/confirm.ts'
import { createProgress } from '../../output/progress.ts'
import { counted, jsonLine, printNote, printResult } from '../../output/report.ts'
import { writeWhole } from '../../output/whole-file.ts'
import { Announcement } from '../options/announcement.ts'
import type { ClientOptions } from '../options/options.ts'
import { withClient, withConnection } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'

/** The keys are already exported, so the check for other data does not wait long. */
const CHECK_MS = 5_000
/** Lines are written in chunks of this many characters, because each write costs more than a line. */
const CHUNK_LENGTH = 65_536
/** The total is requested only after this many keys, because a short export shows no progress. */
const LONG_KEYS = 10_000

export function addExport(program: Command): void {
  withClient(
    withTuples(withOverwrite(program.command('export')), '--prefix').description(
      'write keys and values to an NDJSON file',
    ),
    60_000,
  )
    .argument('<file>', 'the file; "-" is standard output')
    .option('--prefix <prefix>', 'only keys with this prefix')
    .addHelpText(
      'after',
      `
Import restores keys, values and remaining TTLs from the file. It has no users, topics, blob contents or
custom stores: use "stores export" for the records of a custom store, and backup for a whole cluster.`,
    )
    .action((file: string, options: ClientOptions & { prefix?: string }) => exportTo(file, options))
}

async function exportTo(file: string, options: ClientOptions & { prefix?: string }): Promise<void> {
  const { prefix, timeout: timeoutMs } = options
  await confirmReplacing(options, file)
  const progress = createProgress(options.json !== true)
  using announcement = new Announcement(options, 'export', 'the keys')
  let count = 0
  let total: number | undefined
  const warnings = await withConnection(options, async (client) => {
    const lines = async function* (signal: AbortSignal): AsyncGenerator<string> {
      const range = prefix === undefined ? {} : { prefix }
      let chunk = ''
      for await (const entry of client.scan({ ...range, lifetimes: true, timeoutMs, signal })) {
        if (++count === LONG_KEYS)
          totalOf(client, prefix).then(
            (keys) => (total = keys),
            () => {},
          )
        chunk += `${jsonLine(entryAsJson(entry))}\n`
        if (chunk.length < CHUNK_LENGTH) continue
        // Keys may have been added since the total was read.
        const part = total !== undefined && count <= total ? count / total : undefined
        progress.update(() => `${count.toLocaleString('en')} keys`, part)
        announcement.update('reading', part)
        yield chunk
        chunk = ''
      }
      if (chunk !== '') yield chunk
    }
    await writeWhole(file, lines)
    return omissionsOf(client)
  }).finally(() => progress.end())
  // Standard output has the lines.
  if (file !== '-')
    printResult(
      options,
      { keys: count, file, ...(warnings.length > 0 && { warnings }) },
      () => `${counted(count, 'key')} in ${file}`,
    )
  if (file === '-' || options.json !== true) printNote(warnings.map((one) => `warning: ${one}`))
}

/** A warning for each kind of data that the cluster has beside its keys. */
async function omissionsOf(client: KvClient): Promise<readonly string[]> {
  try {
    const map = await client.admin.placement({ timeoutMs: CHECK_MS })
    const stores = (map.sets ?? []).filter(
      ({ kind, settings, deletedFrom }) =>
        kind.startsWith('store-') && deletedFrom === undefined && 'perKey' in Object(settings),
    )
    const others = kindsWithData(map).filter((kind) => !stores.some((set) => set.kind === kind))
    if (map.users !== undefined) others.push('users')
    return [
      // A resharded store has a set of old shards and a set of new ones.
      ...[...new Set(stores.map(({ name }) => name))].map(
        (name) =>
          `the export leaves out the records of store ${name}: use "quorate stores export ${name} FILE"`,
      ),
      ...(others.length > 0
        ? [`the export leaves out ${others.join(', ')}: use "quorate backup"`]
        : []),
    ]
  } catch (error) {
    if (!isQuorateError(error)) throw error
    // A store without a shard map has only keys.
    if (error.code === 'NOT_SUPPORTED') return []
    return [`the export has only keys, and could not check for other data: ${error.message}`]
  }
}

/** The status has the number of all keys, which saves a second scan. */
async function totalOf(client: KvClient, prefix: string | undefined): Promise<number> {
  if (prefix !== undefined) return client.count({ prefix })
  return (await client.status()).shards.reduce((sum, { keys }) => sum + keys, 0)
}
