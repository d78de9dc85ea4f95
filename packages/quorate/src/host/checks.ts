// The checks of options that need no file and no socket: a mistake is refused before anything is opened,
// with the option that is meant.
import { checkBackupSchedule, checkZone } from '@quorate/cluster/internal'
import { checkId, isId, QuorateError } from '@quorate/core'
import { isLoopback, rejectUnknownOptions, requirePart, shownAddress } from '@quorate/core/internal'
import { endpointOf, isPeerAddress, isWebSocketUrl, isWildcard } from '../net/address.ts'
import type { StoreOptions } from './options.ts'
import { STORE_OPTIONS } from './options.ts'

/** The name of a host without `peers`. */
const ALONE = 'a'

/** The options that `openStore` has itself, by the call whose further options must not repeat them. */
const OWN: Readonly<Record<'host' | 'kv', Readonly<Record<string, string>>>> = {
  host: { id: 'id', transport: 'transport', storage: 'storage or data', rejoin: 'rejoin' },
  kv: { consensus: 'consensus', partitioner: 'partitioner', rejoin: 'rejoin' },
}

/** An option that holds a part: its methods, and how one is made. */
const PARTS = {
  consensus: [['create'], 'raft()'],
  storage: [['open', 'group'], "fsStorage('./data')"],
  transport: [['start', 'send'], 'webSockets({ … })'],
  partitioner: [['shardOf', 'owners'], 'hashRing({ members, shards: 16, replicas: 3 })'],
} as const

/** An error about options. */
export function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', message)
}

/**
 * Checks all options but those of services, and those that the store's own record has to confirm.
 *
 * @throws QuorateError `INVALID_OPTIONS`, or `INVALID_ARGUMENT` for a name that cannot be one
 */
export function checkStoreOptions(options: StoreOptions): void {
  if (!isPlain(options))
    throw invalid(`openStore takes an object: openStore({ data: './data' }), got ${shown(options)}`)
  rejectUnknownOptions(options, Object.keys(STORE_OPTIONS), 'openStore')
  for (const call of ['host', 'kv'] as const) checkFurther(call, options[call])
  checkParts(options)
  exclude(options, 'partitioner', ['shards', 'replicas', 'join', 'redisSlots'])
  if (
    options.shards !== undefined &&
    options.shards !== 'auto' &&
    typeof options.shards !== 'number'
  )
    throw invalid(`shards must be a number or 'auto', got ${shown(options.shards)}`)
  exclude(options, 'transport', ['secret', 'secretFile'])
  exclude(options, 'secret', ['secretFile'])
  const { data, storage, secret, clients } = options
  if ((storage === undefined || data !== undefined) && (typeof data !== 'string' || data === ''))
    throw invalid(
      `openStore needs a data directory or a storage: data: './data', or storage: memoryStorage() of quorate/storage-memory; got ${shown(data)}`,
    )
  if (data !== undefined && storage?.supports?.durable === false)
    throw invalid(
      'a storage beside data must be durable, or data would outlive its log: remove data',
    )
  if (secret !== undefined && typeof secret !== 'string' && !(secret instanceof Uint8Array))
    throw invalid(`secret must be a string or bytes, got ${typeof secret}`)
  for (const name of ['rejoin', 'insecure', 'logUnhandledRejections'] as const) {
    if (options[name] !== undefined && typeof options[name] !== 'boolean')
      throw invalid(`${name} must be true or false, got ${shown(options[name])}`)
  }
  if (typeof clients === 'number' ? !isPort(clients) : !isListener(clients))
    throw invalid(
      `clients must be a port from 0 to 65535, or a listener such as webSocketListener({ port: 7002 }), got ${shown(clients)}`,
    )
  for (const name of ['blobs', 'topics', 'http'] as const) {
    const value: unknown = options[name]
    if (value !== undefined && typeof value !== 'boolean' && !isPlain(value))
      throw invalid(`${name} must be true, false or an object of options, got ${shown(value)}`)
  }
  checkBackupSchedule(options.backup)
  checkZone(options.zone)
  checkZone(options.leaderZone, 'leaderZone')
  checkPeers(options)
}

/**
 * The name of this host.
 *
 * @throws QuorateError `INVALID_OPTIONS` if there is none, or `peers` does not have it
 */
export function idOf({ id, peers, transport }: StoreOptions): string {
  if (peers === undefined) {
    if (id === undefined && transport !== undefined)
      throw invalid("a store with a transport of its own needs this host's name: id: 'a'")
    return checkId(id ?? ALONE, 'the id of openStore')
  }
  const all = Object.keys(peers).join(', ')
  if (id === undefined) throw invalid(`set id to one of the hosts in peers: ${all}`)
  if (Object.hasOwn(peers, id)) return id
  throw invalid(
    `peers must name every host, including this host, and ${JSON.stringify(id)} is not among ${all}: add it with the URL where the others reach it`,
  )
}

function checkPeers(options: StoreOptions): void {
  const { peers, join, joinToken, secret = options.secretFile, tls, transport } = options
  if (peers === undefined) {
    if (join !== undefined)
      throw invalid(
        "a joining host needs its own peer address: id: 'd', peers: { d: 'ws://10.0.0.4:7001' }",
      )
    if (secret !== undefined) throw invalid('secret authenticates other hosts, so it needs peers')
    return void idOf(options)
  }
  if (!isPlain(peers) || Object.keys(peers).length === 0)
    throw invalid(
      `peers must be an object of names and addresses, { a: 'ws://10.0.0.1:7001', … }, got ${shown(peers)}`,
    )
  const hosts = new Map<string, string>()
  for (const [name, address] of Object.entries(peers)) {
    if (!isId(name)) checkId(name, 'a name in peers')
    if (!(transport === undefined ? isWebSocketUrl : isPeerAddress)(address))
      throw invalid(
        `the address of ${name} in peers must be the URL where the others reach it, such as ws://10.0.0.1:7001, got ${shown(address)}`,
      )
    if (transport === undefined && tls === undefined && !address.startsWith('ws:'))
      throw invalid(
        `the address of ${name} in peers needs certificates: set tls, or pass transport: webSockets({ listen, peers, tls }), got ${shown(address)}`,
      )
    if (isWildcard(endpointOf(address)?.host ?? ''))
      throw invalid(
        `the address of ${name} in peers must be where the others reach it, not ${new URL(address).hostname}: to bind every address, set bind: '0.0.0.0'`,
      )
    const host = isWebSocketUrl(address) ? new URL(address).host : address
    const other = hosts.get(host)
    if (other !== undefined) throw invalid(`peers has the same address for ${other} and ${name}`)
    hosts.set(host, name)
  }
  const own = endpointOf(peers[idOf(options)] ?? '')?.host ?? 'localhost'
  const isUnprotected = transport !== undefined && transport.supports?.authenticated !== true
  if (tls !== undefined && isUnprotected && !isLoopback(own) && options.insecure !== true)
    throw invalid(
      `tls does not protect the given transport on ${own}: set tls on the transport too, or pass insecure: true`,
    )
  const isToken = typeof joinToken === 'string' && /^\s*\S+\s*$/.test(joinToken)
  if (joinToken !== undefined && !isToken)
    throw invalid('joinToken must be an admin token, as quorate token create prints it')
  const places = typeof join === 'string' ? [join] : join
  if (places === undefined) return
  if (!Array.isArray(places) || places.length === 0 || !places.every(isWebSocketUrl))
    throw invalid(
      `join must be the client address of a running host, such as 'ws://10.0.0.1:7002', got ${shown(join)}`,
    )
  if (transport?.supports?.dynamicPeers === false)
    throw invalid(
      'join needs a transport that supports dynamicPeers: with fixed peers, back up the existing store, empty its data directories, start all hosts with the same peers, and restore',
    )
  // Its next start would find groups and no address, and found a second store.
  if (options.data === undefined && 'directory' in (options.storage ?? {}))
    throw invalid(
      'a host that joins needs data, which keeps the addresses of the others too: pass data beside storage',
    )
}

function checkFurther(call: 'host' | 'kv', further: unknown): void {
  if (further === undefined) return
  const of = call === 'host' ? 'createHost' : 'createKv'
  if (!isPlain(further))
    throw invalid(`${call} is an object of further options of ${of}, got ${shown(further)}`)
  if (call === 'kv' && Object.hasOwn(further, 'host'))
    throw invalid('openStore makes the host: pass its options as host, beside kv')
  for (const [name, own] of Object.entries(OWN[call])) {
    if (!Object.hasOwn(further, name)) continue
    throw invalid(`openStore has an option for that: pass ${own} beside ${call}, not in it`)
  }
}

function checkParts(options: StoreOptions): void {
  for (const [name, [methods, such]] of Object.entries(PARTS)) {
    const part = options[name as keyof typeof PARTS]
    if (part === undefined) continue
    try {
      requirePart(`${name} of openStore`, part, methods, such)
    } catch (error) {
      throw invalid((error as Error).message)
    }
  }
}

function exclude(
  options: StoreOptions,
  part: keyof StoreOptions,
  others: readonly (keyof StoreOptions)[],
): void {
  if (options[part] === undefined) return
  const given = others.find((name) => options[name] !== undefined)
  if (given === undefined) return
  const remedy: Partial<Record<keyof StoreOptions, string>> = {
    ...(part === 'secret' && { secretFile: 'remove one of them' }),
    join: 'a store with a partitioner of its own grows by host.setPeer and kv.admin.join',
  }
  throw invalid(
    `openStore takes ${part} or ${given}, not both: ${remedy[given] ?? `set it on the ${part}`}`,
  )
}

/** Whether a value can hold options. */
export function isPlain(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return !Array.isArray(value) && !(value instanceof Map)
}

function isPort(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= 65_535
}

function isListener(value: unknown): boolean {
  if (value === undefined) return true
  return typeof value === 'object' && value !== null && 'start' in value && 'close' in value
}

/** A value as an error shows it. */
export function shown(value: unknown): string {
  if (typeof value === 'function') return `the function ${value.name}`
  if (typeof value === 'object' && value !== null)
    return Array.isArray(value) ? 'an array' : `an object (${value.constructor?.name ?? 'Object'})`
  return typeof value === 'string'
    ? JSON.stringify(shownAddress(value).slice(0, 64))
    : String(value)
}
