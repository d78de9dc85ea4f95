// stores keys: prints the keys of a custom store with `perKey`, and reads them page by page.
import type { Command } from 'commander'
import { PAGE_KEYS_MAX } from '@quorate/cluster/internal'
import { shownKey } from '../../output/keys.ts'
import { jsonLine, writeLine } from '../../output/report.ts'
import { integer, withClient } from '../options/options.ts'
import type { ClientOptions } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'
import { withStoreClient } from './timers.ts'

export interface KeysFlags extends ClientOptions {
  readonly prefix?: string
  readonly after?: string
  readonly limit?: number
}

export function addKeys(stores: Command): void {
  withRange(withClient(stores.command('keys')))
    .description('print the keys of a store with perKey in order, one per line')
    .argument('<store>')
    .action(printKeys)
}

/** Adds the options of {@link KeysFlags}. */
export function withRange(command: Command, after: string = 'start after this key'): Command {
  return withTuples(command, '--prefix', '--after')
    .option('--prefix <prefix>', 'only keys with this prefix')
    .option('--after <key>', after)
    .option('--limit <count>', 'stop after this many keys', integer(1, Number.MAX_SAFE_INTEGER))
}

function printKeys(store: string, flags: KeysFlags): Promise<void> {
  const { prefix, json, timeout: timeoutMs } = flags
  let { after, limit: left = Infinity } = flags
  return withStoreClient(store, flags, async ({ client }) => {
    do {
      const limit = Math.min(left, PAGE_KEYS_MAX)
      const { keys, next } = await client.keys({ prefix, after, limit, timeoutMs })
      for (const key of keys) await writeLine(json === true ? jsonLine({ key }) : shownKey(key))
      left -= keys.length
      after = next
    } while (after !== undefined && left > 0)
  })
}
