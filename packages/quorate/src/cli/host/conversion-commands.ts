// The shell commands that convert a data directory to another algorithm, storage or partitioner. They repeat the
// refused command line, so that its ports, peers, services and configuration file still apply.
import { basename, join } from 'node:path'
import type { QuorateError } from '@quorate/core'
import type { NodeOptions } from '../../config/host-options.ts'
import {
  canSwapByHost,
  conversionPaths,
  isAlgorithmOnly,
  storedParts,
} from '../../host/conversion.ts'
import { namesToSetAside, setAsidePath } from '../../host/storage-swap.ts'
import { currentShards } from '../../membership/host-table.ts'
import { urlHost } from '../../net/address.ts'
import { freePort } from '../../net/ports.ts'

/** Flags by name. `true` is a switch, `false` removes the switch, and `undefined` changes nothing. */
type Flags = Readonly<Record<string, string | number | boolean | undefined>>

interface Conversion {
  readonly data: string
  /** The changes to the refused command that start the existing store, and the new one. */
  readonly source: Flags
  readonly target?: Flags
  /** The flags of `backup` and `restore`. */
  readonly client: Flags
  /** Variables that override switches in a configuration file, which no flag can undo. */
  readonly variables?: { readonly source: string; readonly target: string }
  readonly note: string
  /** Whether another host may take the backup. */
  readonly hasPeers?: boolean | undefined
}

/** Adds the commands to an error, which `printError` prints one per line. */
export function withCommands(error: Error, conversion: Conversion): Error {
  const { data, source, target, client, variables, note, hasPeers } = conversion
  const { directory, backup } = conversionPaths(data)
  const given = process.argv.slice(2)
  const start = `${variables?.target ?? ''}${commandLine(given, { ...target, data: directory })} &`
  const commands = [
    `${variables?.source ?? ''}${commandLine(given, source)} &`,
    commandLine(['backup', backup], client),
    'kill $! && wait $!',
    // Pasted lines continue after a failed backup, and must not leave an empty store on the port.
    hasPeers === true ? start : `test -s ${quoted(backup)} && { ${start} }`,
    commandLine(['restore', backup], client),
  ]
  const message = `${error.message}. ${note}To convert the store into ${directory}, stop its clients and run these commands; with users, add an admin's --token-file to backup, and with an admin password also sign in to restore and add --users '*'`
  return Object.assign(error, { message, commands })
}

/** Adds the commands to a refusal of `serve` or `node`, unless only a program can open the store. */
export async function withHostCommands(
  error: QuorateError,
  flags: NodeOptions,
  isGiven: (name: string) => boolean,
): Promise<Error> {
  const { data, id, bind, advertise = bind, tlsCert, tlsKey, tlsCa } = flags
  const stored = await storedParts(data, id)
  const { plan, hasPeers, onDisk = [], storage } = stored
  if (plan === undefined || storage === 'custom') return error
  const expected = Object.fromEntries(Object.entries(flags).filter(([name]) => isGiven(name)))
  if (isAlgorithmOnly(stored, expected, flags.storage)) return error
  const isVolatile = flags.storage === 'memory'
  const diskFlags = Object.fromEntries(
    onDisk.filter((name) => !isGiven(name)).map((name) => [name, 'disk']),
  )
  if (canSwapByHost(error, stored, expected))
    return withSwapCommands(error, flags, isVolatile ? {} : diskFlags)
  // A store that is restored into memory would end with its process.
  if (isVolatile) return error
  const { cluster, consensus, replicas, redisSlots = false } = plan
  const shards = currentShards(plan)
  const changed = Object.entries({ cluster, consensus, shards, replicas }).filter(
    ([name, value]) => value !== flags[name as keyof NodeOptions],
  )
  const port = flags.clientPort || (await freePort(bind))
  const both = { rejoin: false, 'client-port': flags.clientPort ? undefined : port }
  const addsSlots = flags.redisSlots === true && !redisSlots
  return withCommands(error, {
    data,
    hasPeers,
    source: {
      ...both,
      ...Object.fromEntries(changed.filter(([name]) => isGiven(name))),
      ...(storage !== flags.storage && { storage }),
      ...(addsSlots && { 'redis-slots': false }),
    },
    target: {
      ...both,
      // Omitted flags stood for the stored values.
      ...Object.fromEntries(changed.filter(([name]) => !isGiven(name))),
      ...(redisSlots && flags.shards !== 'auto' && { 'redis-slots': true }),
      ...diskFlags,
      'no-bootstrap': false,
    },
    client: {
      connect: `${tlsCert === undefined ? 'ws' : 'wss'}://${urlHost(advertise)}:${port}/client`,
      'tls-cert': tlsCert,
      'tls-key': tlsKey,
      'tls-ca': tlsCa,
    },
    variables: {
      source: addsSlots ? 'QUORATE_REDIS_SLOTS=false ' : '',
      target: flags.bootstrap === false ? 'QUORATE_BOOTSTRAP=true ' : '',
    },
    note:
      hasPeers !== true
        ? ''
        : 'Each host prints its own commands: complete each step on all hosts before the next, but back up and restore on one only. ',
  })
}

function withSwapCommands(error: Error, { data, id }: NodeOptions, changes: Flags): Error {
  const old = setAsidePath(data, id)
  const paths = namesToSetAside(data, id).map((name) => join(data, name))
  const commands = [
    // mkdir fails if the data of an earlier swap is still there.
    `mkdir ${quoted(old)} && mv ${[...paths, old].map(quoted).join(' ')}`,
    commandLine(process.argv.slice(2), changes),
  ]
  const message = `${error.message}. To swap the storage without an outage, run these commands on one host at a time. Wait until its /readyz?strict returns 200 before you delete ${old} or stop the next host`
  return Object.assign(error, { message, commands })
}

function commandLine(given: readonly string[], flags: Flags): string {
  let words = given
  for (const [name, value] of Object.entries(flags)) {
    if (value === undefined) continue
    const flag = `--${name}`
    const isSwitch = typeof value === 'boolean'
    words = words.filter(
      (word, at, all) => word.split('=')[0] !== flag && (isSwitch || all[at - 1] !== flag),
    )
    if (value !== false) words = [...words, flag, ...(isSwitch ? [] : [String(value)])]
  }
  return [...program(), ...words].map(quoted).join(' ')
}

/** Under npx or an npm script, `quorate` is not on the user's path. */
function program(): readonly string[] {
  const path = process.argv[1] ?? 'quorate'
  const isOnPath = basename(path) === 'quorate' && !path.includes('node_modules')
  return isOnPath ? ['quorate'] : ['node', path]
}

function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`
}
