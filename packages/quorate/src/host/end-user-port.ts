// The end-user port. It shares no certificate, user or route with the client port, so that it alone can face the internet.
import { serveEndUsers } from '@quorate/cluster'
import type { AuthenticateEndUser } from '@quorate/cluster'
import { endUserLimits } from '@quorate/cluster/internal'
import { webSocketListener } from '@quorate/transport-ws'
import { isLoopback } from '@quorate/core/internal'
import { STORES_PATH } from '../client/addresses.ts'
import { isWildcard, urlHost } from '../net/address.ts'
import { readinessOf } from '../server/monitor/readiness.ts'
import { KnownUsers } from '../server/permissions/known-users.ts'
import { invalid } from './checks.ts'
import type { EndUsersOptions } from './end-user-options.ts'
import { clientEndpoint } from './endpoint.ts'
import type { HostParts } from './host-parts.ts'
import type { StartOptions } from './start-options.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** A frame holds one call, or a message of subscriptions that exceeds this size by at most one call. */
const FRAME_BYTES = 262_144

/** An open end-user port. It closes with the host. */
export interface EndUserPort {
  readonly address: string
}

/**
 * Checks the option before anything is opened; `undefined` for a host without end users.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function planEndUsers(
  options: StartOptions,
): ((parts: HostParts) => Promise<EndUserPort>) | undefined {
  const { endUsers } = options
  if (endUsers === undefined) return undefined
  const names = exposedStores(endUsers, options)
  const limits = endUserLimits(endUsers.limits)
  // `http.bind` applies only to the client port.
  const endpoint = clientEndpoint({ ...options, http: false })
  const { port, origins, bind = endpoint.bind } = endUsers
  return async (parts) => {
    const { host, kv, stores, credentials, failure, open } = parts
    const tls = credentials.current.endUsersTls
    const listener = webSocketListener({
      port,
      host: bind,
      path: STORES_PATH,
      tls,
      origins,
      isReady: () => readinessOf(kv).evaluate().ready,
      // A page gains nothing by DNS rebinding, because every connection needs a token.
      hosts: ['*'],
      frameBytesMax: FRAME_BYTES + 2 * limits.callBytesMax,
      connectionsPerAddressMax: endUsers.connectionsPerAddressMax ?? (tls ? 1_000 : 10_000),
    })
    const server = await serveEndUsers({
      cluster: kv.cluster,
      stores: names.flatMap((name) => stores.hosted.get(name) ?? []),
      listener,
      limits,
      allowIndex: endUsers.allowIndex,
      authenticate: withoutClusterUsers(endUsers.authenticate, parts),
    })
    open.push(failure.closeEarly(server))
    credentials.onChange((next) => next.endUsersTls && listener.reload(next.endUsersTls))
    if (tls === undefined && !isLoopback(bind))
      host.logger.warn(
        { alarm: 'tls', bind },
        'the end-user port gets tokens unencrypted: give it a certificate, unless a proxy terminates TLS',
      )
    const name = bind === endpoint.bind || isWildcard(bind) ? endpoint.name : bind
    return { address: `${tls ? 'wss' : 'ws'}://${urlHost(name)}:${listener.port}` }
  }
}

/** A store that a later release adds must not become public unnoticed, so several stores need a list. */
function exposedStores(
  { stores: listed }: EndUsersOptions,
  { stores = [], wording = PROGRAM_WORDING }: StartOptions,
): readonly string[] {
  const nameOf = (store: unknown): string =>
    typeof store === 'string' ? store : (Object(store) as { name: string }).name
  const hosted = [stores].flat().map(nameOf)
  if (hosted.length === 0)
    throw invalid(`the end-user port serves only custom stores: set ${wording.option('stores')}`)
  if (listed === undefined && hosted.length === 1) return hosted
  const names = Array.isArray(listed) ? listed.map(nameOf) : []
  if (names.length > 0 && names.every((name) => hosted.includes(name))) return names
  throw invalid(
    `${wording.endUserStores} must list the stores that end users may call, out of ${hosted.join(', ')}`,
  )
}

/**
 * Both kinds of users reach a store as `this.user`. Whoever registered an operator's name with the application would pass
 * the store's checks for that operator, and share the operator's sessions.
 */
function withoutClusterUsers(
  authenticate: AuthenticateEndUser,
  { host, kv }: HostParts,
): AuthenticateEndUser {
  const users = new KnownUsers({ kv, clock: host.clock })
  let lastLogged: string | undefined
  return async (token) => {
    const result = await authenticate(token)
    if (!result) return undefined
    await users.confirm()
    const { user } = result
    if (!kv.access.isOn || !(kv.access.lastKnown ?? kv.access).has(user)) return result
    if (user !== lastLogged)
      host.logger.error(
        { user },
        'an end user with the name of a cluster user was refused: add a prefix in authenticate',
      )
    lastLogged = user
    return undefined
  }
}
