// put, get, del, scan and count: the operations of a store, from a shell.
import type { Command } from 'commander'
import { kvLimits } from '@quorate/kv'
import { entryAsJson } from '../../json/entry-json.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { shownKey } from '../../output/keys.ts'
import {
  bytesAsJson,
  jsonLine,
  printResult,
  printValue,
  shown,
  writeLine,
} from '../../output/report.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer, withClient, withConnection } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'

interface PutOptions extends ClientOptions {
  readonly ifVersion?: number
  readonly ttl?: number
}

export function addClientCommands(program: Command): void {
  addPut(program)
  addGet(program)
  addDelete(program)
  addScan(program)
  addCount(program)
}

function addPut(program: Command): void {
  withClient(withTuples(program.command('put'), 'key').description('set a value'))
    .argument('<key>')
    .argument('<value>', 'the value; "-" reads it from standard input')
    .option(
      '--if-version <version>',
      'only if the key has this version; 0: only if it does not exist',
      integer(0, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--ttl <ms>',
      'the TTL of the key (default: no expiry)',
      integer(1, Number.MAX_SAFE_INTEGER),
    )
    .action(async (key: string, given: string, options: PutOptions) => {
      const value = given === '-' ? await readInput() : given
      await withConnection(options, async (client) => {
        const call = { timeoutMs: options.timeout, ttlMs: options.ttl }
        if (options.ifVersion === undefined) {
          const { version } = await client.put(key, value, call)
          return printResult(options, { key, version }, () => `version ${version}`)
        }
        const result = await client.compareAndSet(key, { version: options.ifVersion }, value, call)
        if (!result.swapped) {
          const current = result.current?.version ?? 0
          throw new CommandEnd(
            'conflict',
            `${shownKey(key)} has version ${current}, not ${options.ifVersion}`,
          )
        }
        printResult(options, { key, version: result.version }, () => `version ${result.version}`)
      })
    })
}

function addGet(program: Command): void {
  withClient(
    withTuples(program.command('get'), 'key').description(
      'print a value; exit code 3 if there is none',
    ),
  )
    .argument('<key>')
    .option('--stale', 'read from the nearest replica, without a quorum')
    .action(async (key: string, options: ClientOptions & { stale?: true }) => {
      const consistency = options.stale === true ? 'local' : 'linearizable'
      const entry = await withConnection(options, (client) =>
        client.get(key, {
          timeoutMs: options.timeout,
          consistency,
          lifetimes: options.json === true,
        }),
      )
      if (entry === undefined) {
        if (options.json === true) printResult(options, { key, found: false }, () => '')
        throw new CommandEnd('notFound')
      }
      if (options.json === true)
        return printResult(options, { found: true, ...entryAsJson(entry) }, () => '')
      // A pipe gets the bytes as they are. A terminal would interpret some of them as commands.
      printValue(entry.value)
    })
}

function addDelete(program: Command): void {
  withClient(
    withTuples(program.command('del'), 'key').description(
      'delete a key; exit code 3 if there was none',
    ),
  )
    .argument('<key>')
    .action(async (key: string, options: ClientOptions) => {
      const existed = await withConnection(options, (client) =>
        client.delete(key, { timeoutMs: options.timeout }),
      )
      printResult(options, { key, existed }, () => (existed ? 'removed' : ''))
      if (!existed) throw new CommandEnd('notFound')
    })
}

function addScan(program: Command): void {
  withClient(
    withTuples(program.command('scan'), 'prefix', '--after').description(
      'print keys and values in key order',
    ),
  )
    .argument('[prefix]', 'only keys with this prefix', '')
    .option('--after <key>', 'continue after this key')
    .option('--limit <count>', 'print at most this many', integer(1, Number.MAX_SAFE_INTEGER))
    .option('--reverse', 'in descending order')
    .option('--keys', 'keys only')
    .action(
      async (
        prefix: string,
        options: ClientOptions & { after?: string; limit?: number; reverse?: true; keys?: true },
      ) => {
        await withConnection(options, async (client) => {
          const entries = client.scan({
            ...(prefix === '' ? {} : { prefix }),
            after: options.after,
            limit: options.limit,
            reverse: options.reverse,
            keysOnly: options.keys,
            lifetimes: options.json === true && options.keys !== true,
            timeoutMs: options.timeout,
          })
          for await (const entry of entries) {
            const line =
              options.json === true
                ? jsonLine(
                    options.keys === true ? { key: bytesAsJson(entry.key) } : entryAsJson(entry),
                  )
                : options.keys === true
                  ? shownKey(entry.key)
                  : { columns: [shownKey(entry.key), shown(entry.value)] }
            await writeLine(line)
          }
        })
      },
    )
}

function addCount(program: Command): void {
  withClient(withTuples(program.command('count'), 'prefix').description('print the number of keys'))
    .argument('[prefix]', 'only keys with this prefix', '')
    .action(async (prefix: string, options: ClientOptions) => {
      const count = await withConnection(options, (client) =>
        client.count({ prefix, timeoutMs: options.timeout }),
      )
      printResult(options, { count }, () => String(count))
    })
}

/** All of standard input, which is a value. */
async function readInput(): Promise<Uint8Array> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes <= kvLimits.valueBytesMax) continue
    const most = kvLimits.valueBytesMax
    throw new CommandEnd(
      'usage',
      `standard input has more than ${most} bytes, the maximum size of a value`,
    )
  }
  return Buffer.concat(chunks)
}
