// watch: changes as they happen, one line each, until ctrl-C; and the position to continue from.
import type { Command } from 'commander'
import type { KvClient, KvEvent } from '@quorate/kv'
import { CommandEnd } from '../../process/exit-codes.ts'
import { shownKey, shownPrefix } from '../../output/keys.ts'
import {
  bytesAsJson,
  jsonLine,
  printLines,
  printNote,
  shown,
  writeLine,
} from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer, withClient, withConnection } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'

interface WatchCommandOptions extends ClientOptions {
  readonly from?: string
  readonly initial?: boolean
  readonly count?: number
}

export function addWatch(program: Command): void {
  withClient(
    withTuples(program.command('watch'), 'prefix').description(
      'print changes as they happen, until ctrl-C',
    ),
  )
    .argument('[prefix]', 'only keys with this prefix', '')
    .option(
      '--from <revision>',
      'resume after this revision; each line of --json has its revision, and ctrl-C prints the last',
      parseRevision,
    )
    .option('--initial', 'print the existing keys first; ignored with --from')
    .option('--count <count>', 'exit after this many changes', integer(1, Number.MAX_SAFE_INTEGER))
    .addHelpText(
      'after',
      `
Changes of one shard are printed once, in their order, without gaps. Exit code 10, with COMPACTED, means that
the changes after --from are no longer in the history: start a new watch with --initial.
With --json the first line is {"revision": …}: the start of the watch. With --initial, it follows the existing keys.`,
    )
    .action((prefix: string, options: WatchCommandOptions) =>
      withConnection(options, (client) => watch(client, prefix, options)),
    )
}

async function watch(
  client: KvClient,
  prefix: string,
  options: WatchCommandOptions,
): Promise<void> {
  const interrupted = untilInterrupted()
  const json = options.json === true
  let last: string | undefined
  let seen = 0
  try {
    const events = client.watch({
      ...(prefix === '' ? {} : { prefix }),
      after: options.from,
      initial: options.initial,
      signal: interrupted.signal,
      onProgress: (revision) => void (last = revision),
      onStart(revision) {
        last = revision
        if (json) printLines(jsonLine({ revision }))
        else
          printNote(`watching ${prefix === '' ? 'every key' : shownPrefix(prefix)}; ctrl-C ends it`)
      },
    })
    for await (const event of events) {
      last = event.token ?? last
      await writeLine(json ? jsonLine(asJson(event)) : asText(event))
      if (++seen === options.count) break
    }
  } finally {
    interrupted.forget()
  }
  if (!json && last !== undefined) printNote(`continue with --from ${last}`)
}

function asJson({ type, key, value, version, shard, token }: KvEvent): object {
  const changed = value === undefined ? {} : { value: bytesAsJson(value) }
  return { type, key: bytesAsJson(key), ...changed, version, shard, revision: token }
}

function asText({ type, key, value }: KvEvent): Lines {
  return { columns: [type, shownKey(key), ...(value === undefined ? [] : [shown(value)])] }
}

function parseRevision(text: string): string {
  if (/^([0-9a-f]{2})+$/.test(text)) return text
  throw new CommandEnd(
    'usage',
    '--from takes a revision that watch has printed, such as 0103000102',
  )
}
