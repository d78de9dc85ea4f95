// The part of `connectStore` that Node and browsers share: addresses and credentials.
import { connectStore } from '@quorate/cluster'
import type { RemoteStore, StoreDefinition } from '@quorate/cluster'
import { QuorateError, checkOptionNames, encodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, ClientDialer, Logger, OptionNames } from '@quorate/core'
import type { WebSocketDialerOptions } from '@quorate/transport-ws'
import { storesAddress } from './addresses.ts'

/** Options of `connectStore`. `signal` and `timeoutMs` apply to connecting. */
export interface ConnectStoreOptions extends CallOptions {
  /** An access token, from `quorate token create`. */
  readonly token?: string | undefined
  /** The user to sign in as, instead of `token`. */
  readonly user?: string | undefined
  /** The password of `user`. */
  readonly password?: string | undefined
  /** `ca`, `cert` and `key` for `wss://` addresses. Not in a browser. */
  readonly tls?: WebSocketDialerOptions['tls']
  /** Makes the connections, with its own credentials. Default: a `webSocketDialer` with the options above. */
  readonly dialer?: ClientDialer | undefined
  /** Where failed connections are logged. Default: nowhere. */
  readonly logger?: Logger | undefined
}

const OPTIONS: OptionNames<ConnectStoreOptions> = {
  token: true,
  user: true,
  password: true,
  tls: true,
  dialer: true,
  logger: true,
  signal: true,
  timeoutMs: true,
}

/** @param dialerOf - makes the default dialer for an `Authorization` header */
export async function connectWith<Commands, Queries>(
  definition: StoreDefinition<Commands, Queries>,
  given: string | readonly string[],
  options: ConnectStoreOptions,
  dialerOf: (authorization: string | undefined) => ClientDialer,
): Promise<RemoteStore<Commands, Queries>> {
  checkOptionNames('connectStore', options, OPTIONS)
  const { tls, dialer, logger, signal, timeoutMs } = options
  const authorization = authorizationOf(options)
  if (dialer !== undefined && (authorization ?? tls) !== undefined)
    throw invalid('pass credentials and certificates to your dialer, or omit dialer')
  const addresses = [given]
    .flat()
    .map((one) => (typeof one === 'string' ? storesAddress(one) : one))
  const other = addresses.find((one) => typeof one === 'string' && !/^wss?:\/\//.test(one))
  if (dialer === undefined && other !== undefined)
    throw invalid(`an address must begin with ws:// or wss://, got ${JSON.stringify(other)}`)
  const parts = { dialer: dialer ?? dialerOf(authorization), logger, signal, timeoutMs }
  return connectStore(definition, addresses, parts).catch((cause: unknown) => {
    if (!isQuorateError(cause, 'UNAUTHORIZED')) throw cause
    const message = `${cause.message}; pass a valid token, user and password, or client certificate`
    throw new QuorateError('UNAUTHORIZED', message, { cause })
  })
}

function authorizationOf({ token, user, password }: ConnectStoreOptions): string | undefined {
  if (user === undefined && password === undefined) {
    if (token === undefined) return undefined
    if (typeof token === 'string' && /^[!-~]+$/.test(token.trim())) return `Bearer ${token.trim()}`
    throw invalid('token must be a string that "quorate token create" has printed')
  }
  if (token !== undefined || typeof user !== 'string' || typeof password !== 'string')
    throw invalid('pass either token, or both user and password')
  return `Basic ${btoa(String.fromCharCode(...encodeUtf8(`${user}:${password}`)))}`
}

function invalid(rule: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `connectStore: ${rule}`)
}
