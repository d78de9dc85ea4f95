// Opens a store on etcd: checks the options, and makes sure that a member answers.
import { QuorateError, encodeUtf8, flatPrefix } from '@quorate/core'
import type { CallOptions, Key, KeyPart } from '@quorate/core'
import { isBytes, rejectUnknownOptions, shownAddress } from '@quorate/core/internal'
import { engineStore } from '@quorate/kv/engine'
import type { EngineStore } from '@quorate/kv/engine'
import { Client } from './client.ts'
import { EtcdEngine } from './engine.ts'
import { Keys } from './keys.ts'

/** TLS settings, with certificates and keys as PEM strings or bytes. */
export interface EtcdTls {
  /**
   * CA certificate that verifies the etcd members.
   *
   * @defaultValue The CAs that Node trusts.
   */
  readonly ca?: string | Uint8Array | undefined
  /** Client certificate, if the members require one. */
  readonly cert?: string | Uint8Array | undefined
  /** Private key of `cert`. */
  readonly key?: string | Uint8Array | undefined
  /** Server name to verify, if it differs from the host names in `addresses`. */
  readonly servername?: string | undefined
}

/** Options of {@link connect}. */
export interface EtcdOptions<Prefix = string | Uint8Array> extends CallOptions {
  /**
   * Client URLs of the etcd members, such as `https://10.0.0.1:2379`.
   *
   * One reachable member is enough; list all members for failover.
   */
  readonly addresses: readonly string[]
  /**
   * Prefix added to every key in etcd, such as `my-service/`.
   *
   * @defaultValue No prefix.
   */
  readonly prefix?: Prefix | undefined
  /** TLS settings for `https:` addresses. */
  readonly tls?: EtcdTls | undefined
  /** User name, if etcd authentication is enabled. */
  readonly user?: string | undefined
  /** The user's password. */
  readonly password?: string | undefined
  /**
   * Maximum number of concurrent calls.
   *
   * Further calls fail with `LIMIT_EXCEEDED`.
   *
   * @defaultValue 65,536
   */
  readonly callsMax?: number | undefined
  /** @hidden */
  readonly strictHelpers?: true | undefined
}

/**
 * A store on etcd: the operations and locks of a `KvClient`.
 *
 * `backup` is refused with `NOT_SUPPORTED`.
 */
export interface EtcdStore extends EngineStore {}

const OPTIONS: Readonly<Record<keyof EtcdOptions, true>> = {
  addresses: true,
  prefix: true,
  tls: true,
  user: true,
  password: true,
  callsMax: true,
  strictHelpers: true,
  signal: true,
  timeoutMs: true,
}
const TLS: Readonly<Record<keyof EtcdTls, true>> = {
  ca: true,
  cert: true,
  key: true,
  servername: true,
}

/**
 * Connects to an etcd cluster through the `@quorate/kv` API.
 *
 * @returns The store, once a member that has a leader responds.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid, or `password` is set without
 *   `user`.
 * @throws `TIMEOUT` if no member responds within `timeoutMs`, 10 seconds by default.
 * @throws `UNAUTHORIZED` if authentication fails.
 * @throws `ABORTED` if the signal aborts.
 * @example
 * ```ts
 * import { connect } from '@quorate/kv-etcd'
 *
 * const kv = await connect({
 *   addresses: ['http://127.0.0.1:2379'],
 *   prefix: 'my-service/',
 * })
 * await kv.put('greeting', 'hello')
 * await kv.close()
 * ```
 */
export async function connect(options: EtcdOptions<Key | readonly KeyPart[]>): Promise<EtcdStore> {
  rejectUnknownOptions(options, Object.keys(OPTIONS), 'connect')
  const { prefix = '', tls = {}, user, password, callsMax, signal, timeoutMs } = options
  rejectUnknownOptions(tls, Object.keys(TLS), 'tls')
  if (password !== undefined && user === undefined) {
    throw new QuorateError('INVALID_OPTIONS', 'a password needs a user: pass both, or neither')
  }
  const addresses = checkedAddresses(options.addresses)
  const client = new Client({ addresses, tls: givenOnly(tls), user, password })
  const engine = new EtcdEngine(client, new Keys(checkedPrefix(flatPrefix(prefix))))
  const store = engineStore(engine, {
    name: 'etcd',
    backupBy: 'etcdctl snapshot save',
    callsMax,
  })
  try {
    await engine.revision(new Uint8Array(0), { signal, timeoutMs, what: 'connecting to etcd' })
    return store
  } catch (error) {
    await store.close()
    throw error
  }
}

function checkedAddresses(addresses: readonly string[]): readonly string[] {
  if (!Array.isArray(addresses) || addresses.length === 0) {
    const message = "connect needs addresses of etcd's members, as in ['http://127.0.0.1:2379']"
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  return addresses.map((address: unknown) => {
    const url = typeof address === 'string' && URL.canParse(address) ? new URL(address) : undefined
    const isPlain = url?.pathname === '/' && url.search === '' && url.username === ''
    if (isPlain && (url?.protocol === 'http:' || url?.protocol === 'https:')) return url.origin
    const message = `an address of etcd is like http://127.0.0.1:2379, not ${JSON.stringify(shownAddress(address as string))}`
    throw new QuorateError('INVALID_OPTIONS', message)
  })
}

function checkedPrefix(prefix: unknown): Uint8Array {
  if (isBytes(prefix)) return new Uint8Array(prefix)
  if (typeof prefix === 'string' && prefix.isWellFormed()) return encodeUtf8(prefix)
  throw new QuorateError('INVALID_OPTIONS', 'a prefix is well-formed text or a Uint8Array')
}

/** TLS takes an option that is `undefined` for a value. */
function givenOnly(tls: EtcdTls): Record<string, string | Buffer> {
  return Object.fromEntries(
    Object.entries(tls as Readonly<Record<string, string | Uint8Array | undefined>>).flatMap(
      ([name, value]) => {
        if (value === undefined) return []
        return [[name, typeof value === 'string' ? value : Buffer.from(value)]]
      },
    ),
  )
}
