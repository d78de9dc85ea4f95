// Checks the options of `openStore` for ports and credentials, before anything is opened.
import { isIP } from 'node:net'
import { checkSignal, rejectUnknownOptions } from '@quorate/core/internal'
import { isOrigin } from '../net/address.ts'
import { invalid, isPlain, shown } from './checks.ts'
import type { StoreOptions, StoreReloadOptions } from './options.ts'

const PEM = ['ca', 'cert', 'key'] as const
const FILES = ['caFile', 'certFile', 'keyFile'] as const
const END_USERS = [
  'port',
  'authenticate',
  'allowIndex',
  'bind',
  'origins',
  'tls',
  'stores',
  'limits',
  'strictErrors',
  'connectionsPerAddressMax',
]

/** Throws `INVALID_OPTIONS` for the first mistake. */
export function checkServiceOptions(options: StoreOptions): void {
  checkHttp(options)
  checkOrigins('storeOrigins', options.storeOrigins)
  checkEndUsers(options)
  checkTls(options)
  checkRedis(options)
  checkSignal(options.signal)
  checkString('secretFile', options.secretFile)
  checkHostName('bind', options.bind)
  checkHostName('advertise', options.advertise)
  checkInteger('connectionsPerAddressMax', options.connectionsPerAddressMax, 1, 10_000)
  checkInteger('signInTtlMs', options.signInTtlMs, 1_000, 2 ** 31 - 1)
  checkInteger('shutdownDelayMs', options.shutdownDelayMs, 0, 3_600_000)
  for (const name of ['tls', 'connectionsPerAddressMax'] as const) {
    if (typeof options.clients === 'object' && options[name] !== undefined)
      throw invalid(`${name} applies to the client port, so clients must be a port, not a listener`)
  }
}

/** Throws `INVALID_OPTIONS` unless these are options of `store.reload`. */
export function checkReloadOptions(options: StoreReloadOptions): void {
  if (!isPlain(options) || (options.tls !== undefined && !isPlain(options.tls)))
    throw invalid('reload takes no argument, or { tls: { ca, cert, key } }')
  rejectUnknownOptions(options, ['tls'], 'reload')
  rejectUnknownOptions(options.tls ?? {}, PEM, 'the option tls of reload')
}

function checkTls({ tls }: StoreOptions): void {
  if (tls === undefined) return
  const forms = 'tls must be { caFile, certFile, keyFile } or { ca, cert, key }'
  if (!isPlain(tls)) throw invalid(`${forms}, got ${typeof tls}`)
  rejectUnknownOptions(tls, [...PEM, ...FILES, 'clientAuth'], 'the option tls')
  const given = [...PEM, ...FILES].filter((name) => tls[name] !== undefined).join(', ')
  if (given !== PEM.join(', ') && given !== FILES.join(', '))
    throw invalid(`${forms}, got { ${given} }`)
  for (const name of FILES) {
    checkString(`tls.${name}`, tls[name])
    // The error for a missing file would show the private key.
    if (tls[name]?.includes('-----BEGIN ')) throw invalid(`tls.${name} must be a path: ${forms}`)
  }
  if (![undefined, 'certificate', 'none'].includes(tls.clientAuth))
    throw invalid(`tls.clientAuth must be 'certificate' or 'none', got ${shown(tls.clientAuth)}`)
}

function checkRedis({ redis, redisSlots = false, shards }: StoreOptions): void {
  if (typeof redisSlots !== 'boolean')
    throw invalid(`redisSlots must be true or false, got ${shown(redisSlots)}`)
  if (redisSlots && shards === 'auto')
    throw invalid(
      'redisSlots needs a number of shards; omit it: Redis clients also work without it',
    )
  if (redis === undefined) return
  if (!isPlain(redis) || redis.port === undefined)
    throw invalid(
      `redis must be an object with a port, such as { port: 6379 }, got ${shown(redis)}`,
    )
  rejectUnknownOptions(redis, ['port', 'password'], 'the option redis')
  checkInteger('redis.port', redis.port, 0, 65_535)
  checkString('redis.password', redis.password)
}

function checkEndUsers({ endUsers }: StoreOptions): void {
  if (endUsers === undefined) return
  if (
    !isPlain(endUsers) ||
    endUsers.port === undefined ||
    typeof endUsers.authenticate !== 'function'
  )
    throw invalid('endUsers must have a port and a function authenticate')
  rejectUnknownOptions(endUsers, END_USERS, 'the option endUsers')
  if (endUsers.allowIndex !== undefined && typeof endUsers.allowIndex !== 'function')
    throw invalid(`endUsers.allowIndex must be a function, got ${shown(endUsers.allowIndex)}`)
  checkInteger('endUsers.port', endUsers.port, 0, 65_535)
  checkInteger('endUsers.connectionsPerAddressMax', endUsers.connectionsPerAddressMax, 1, 10_000)
  checkHostName('endUsers.bind', endUsers.bind)
  checkOrigins('endUsers.origins', endUsers.origins)
  const { tls } = endUsers
  if (tls === undefined) return
  const given = Object.entries(isPlain(tls) ? tls : {}).filter(([, value]) => value !== undefined)
  const names = given
    .map(([name]) => name)
    .toSorted()
    .join()
  // The error for a missing file would show a private key that was given as its path.
  const arePaths = given.every(
    ([, path]) => typeof path === 'string' && !path.includes('-----BEGIN '),
  )
  if (names !== 'cert,key' && !(names === 'certFile,keyFile' && arePaths))
    throw invalid('endUsers.tls must be { certFile, keyFile } with paths, or { cert, key }')
}

function checkOrigins(name: string, origins: unknown = []): void {
  if (Array.isArray(origins) && origins.every(isOrigin)) return
  throw invalid(
    `${name} must be an array of origins without a path, such as ['https://shop.example']`,
  )
}

function checkHttp({ http = false, clients }: StoreOptions): void {
  if (http !== false && typeof clients === 'object')
    throw invalid('http is served on the client port, so clients must be a port, not a listener')
  if (typeof http === 'boolean') return
  rejectUnknownOptions(http, ['bind', 'names'], 'the option http')
  const { bind, names = [] } = http
  if (bind !== undefined && (typeof bind !== 'string' || bind === ''))
    throw invalid(`http.bind must be an address such as '0.0.0.0', got ${shown(bind)}`)
  if (!Array.isArray(names) || names.some((name) => typeof name !== 'string'))
    throw invalid(`http.names must be an array of strings, got ${shown(names)}`)
}

function checkString(name: string, value: unknown): void {
  if (value === undefined || (typeof value === 'string' && value !== '')) return
  throw invalid(`${name} must be a non-empty string, got ${value === '' ? '""' : typeof value}`)
}

function checkHostName(name: string, value: unknown): void {
  if (value === undefined) return
  if (typeof value === 'string' && (isIP(value) !== 0 || /^[\w.-]+$/.test(value))) return
  throw invalid(`${name} must be an IP address or a DNS name, without a port, got ${shown(value)}`)
}

function checkInteger(name: string, value: number | undefined, min: number, max: number): void {
  if (value === undefined || (Number.isInteger(value) && value >= min && value <= max)) return
  throw invalid(`${name} must be an integer from ${min} to ${max}, got ${shown(value)}`)
}
