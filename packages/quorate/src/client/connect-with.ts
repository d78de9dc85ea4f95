// The part of `connect` and `connectStore` that Node and browsers share: addresses and credentials.
import { connectStore } from '@quorate/cluster'
import type { RemoteStore, RemoteStoreOptions, StoreDefinition } from '@quorate/cluster'
import { withHeaderFallback } from '@quorate/cluster/internal'
import { QuorateError, encodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, ClientDialer, ConnectionObserver, Logger } from '@quorate/core'
import { checkOptionNames, shownAddress } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import { connect } from '@quorate/kv'
import type { ConnectOptions, KvClient } from '@quorate/kv'
import type { WebSocketDialerOptions } from '@quorate/transport-ws'
import { STORES_PATH, storesAddress } from './addresses.ts'
import { withProxyPath } from './proxy-path.ts'

/**
 * Options of `connect` and `connectStore`.
 *
 * `signal` and `timeoutMs` apply only while connecting.
 */
export interface ConnectStoreOptions extends CallOptions, ConnectionObserver {
  /** An access token, from `quorate token create`. */
  readonly token?: string | undefined
  /** User name to sign in with, instead of `token`. */
  readonly user?: string | undefined
  /** The password of `user`. */
  readonly password?: string | undefined
  /** TLS options for `wss://` addresses: `ca`, `cert` and `key`. Not available in browsers. */
  readonly tls?: WebSocketDialerOptions['tls']
  /**
   * Custom dialer, which brings its own credentials.
   *
   * @defaultValue a `webSocketDialer` with the given credentials and `tls`
   */
  readonly dialer?: ClientDialer | undefined
  /**
   * Logger for failed connections, and for slow calls of a custom store.
   *
   * @defaultValue no logging
   */
  readonly logger?: Logger | undefined
  /** @hidden */
  readonly strictHelpers?: true | undefined
}

/** Options of `connectStore`. */
export interface StoreClientOptions
  extends
    Omit<ConnectStoreOptions, 'token' | 'strictHelpers'>,
    Pick<RemoteStoreOptions, 'partitioner'> {
  /**
   * An end user's token or one from `quorate token create`, or a function that returns a fresh one.
   *
   * The function runs for each connection, and before an end user's token expires. If it throws, the client retries.
   */
  readonly token?: RemoteStoreOptions['token']
}

const CLUSTER_TOKEN = /^qt\.[!-~]+$/

const OPTIONS: OptionNames<Omit<ConnectStoreOptions, 'strictHelpers'>> = {
  token: true,
  user: true,
  password: true,
  tls: true,
  dialer: true,
  logger: true,
  onConnectionChange: true,
  signal: true,
  timeoutMs: true,
}

/**
 * Makes the default dialer for an `Authorization` header.
 *
 * With `isProbe`, the client is holding back its token, and Node says so in a header. A page uses the URL instead,
 * because a browser drops the connection if a proxy does not echo a subprotocol.
 */
export type DialerOf = (
  authorization: string | undefined,
  options: ConnectStoreOptions,
  isProbe?: boolean,
) => ClientDialer

type Addresses = string | readonly string[]

export async function connectKeysWith(
  given: Addresses,
  options: ConnectStoreOptions,
  dialerOf: DialerOf,
): Promise<KvClient> {
  checkOptionNames('connect', options, { ...OPTIONS, strictHelpers: true })
  const parts = prepare('connect', given, options, dialerOf)
  const dialer = withProxyPath(parts.dialer, parts.addresses, '/client')
  return connect({ ...parts, dialer }).catch(withSignInRemedy)
}

export async function connectWith<Commands, Queries>(
  definition: StoreDefinition<Commands, Queries> | string,
  given: Addresses,
  options: StoreClientOptions,
  dialerOf: DialerOf,
  isPage: boolean = false,
): Promise<RemoteStore<Commands, Queries>> {
  checkOptionNames('connectStore', options, { ...OPTIONS, partitioner: true })
  const { token, partitioner, ...rest } = options
  const fixed = { ...rest, token: typeof token === 'function' ? undefined : token }
  const { addresses, ...prepared } = prepare('connectStore', given, fixed, dialerOf)
  const credentials =
    typeof token === 'function' ? renewing(token, fixed, dialerOf) : { token: token?.trim() }
  const parts = { ...prepared, ...credentials, partitioner }
  if (typeof token === 'string' && !CLUSTER_TOKEN.test(token.trim()))
    parts.dialer = withHeaderFallback({
      bare: dialerOf(undefined, fixed, true),
      withHeader: parts.dialer,
      isPage,
    })
  const dialer = withProxyPath(parts.dialer, addresses, STORES_PATH)
  const store = definition as StoreDefinition<Commands, Queries>
  return connectStore(store, addresses.map(storesAddress), { ...parts, dialer }).catch(
    withSignInRemedy,
  )
}

/**
 * The client gets a token before each dial. The client port needs it in a header. Any other token from a function travels
 * only in messages, because proxies log headers and limit their size.
 */
function renewing(
  getToken: Exclude<RemoteStoreOptions['token'], string | undefined>,
  options: ConnectStoreOptions,
  dialerOf: DialerOf,
): Pick<RemoteStoreOptions, 'token' | 'dialer'> {
  if (options.user !== undefined)
    throw invalid('connectStore', 'pass either token, or both user and password')
  let authorization: string | undefined
  return {
    dialer: options.dialer ?? {
      dial: (...given) => dialerOf(authorization, options).dial(...given),
    },
    async token() {
      const token = await getToken()
      const text = String(token).trim()
      authorization = CLUSTER_TOKEN.test(text) ? `Bearer ${text}` : undefined
      return token
    },
  }
}

function prepare(
  caller: string,
  given: Addresses,
  options: ConnectStoreOptions,
  dialerOf: DialerOf,
): Pick<
  ConnectOptions,
  'addresses' | 'dialer' | 'logger' | 'onConnectionChange' | 'signal' | 'timeoutMs'
> {
  const { tls, dialer, logger, onConnectionChange, signal, timeoutMs } = options
  const authorization = authorizationOf(caller, options)
  if (dialer !== undefined && (authorization ?? tls) !== undefined)
    throw invalid(caller, 'pass credentials and certificates to your dialer, or omit dialer')
  const addresses = [given].flat()
  for (const address of addresses) {
    if (typeof address !== 'string')
      throw invalid(
        caller,
        `addresses must be a string such as 'ws://10.0.0.1:7401', or an array of them, got ${typeof address}`,
      )
    if (dialer === undefined && !/^wss?:\/\//.test(address))
      throw invalid(
        caller,
        `an address must begin with ws:// or wss://, got ${JSON.stringify(shownAddress(address))}`,
      )
  }
  return {
    addresses,
    dialer: dialer ?? dialerOf(authorization, options),
    logger,
    onConnectionChange,
    signal,
    timeoutMs,
  }
}

function withSignInRemedy(cause: unknown): never {
  // A refusal with a reason names its own remedy.
  if (!isQuorateError(cause, 'UNAUTHORIZED') || cause.details['reason'] !== undefined) throw cause
  const message = `${cause.message}; pass a valid token, or on the client port a user and password or a client certificate`
  throw new QuorateError('UNAUTHORIZED', message, { cause })
}

function authorizationOf(
  caller: string,
  { token, user, password }: ConnectStoreOptions,
): string | undefined {
  if (user === undefined && password === undefined) {
    if (token === undefined) return undefined
    if (typeof token === 'string' && /^[!-~]+$/.test(token.trim())) return `Bearer ${token.trim()}`
    throw invalid(
      caller,
      'token must be a string that "quorate token create" has printed, or for connectStore a function',
    )
  }
  if (token !== undefined || typeof user !== 'string' || typeof password !== 'string')
    throw invalid(caller, 'pass either token, or both user and password')
  return `Basic ${btoa(String.fromCharCode(...encodeUtf8(`${user}:${password}`)))}`
}

function invalid(caller: string, rule: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `${caller}: ${rule}`)
}
