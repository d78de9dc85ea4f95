// Serves custom stores to the end users of an application, on a listener that may be exposed to the
// internet.
import { QuorateError } from '@quorate/core'
import type { ClientListener, Closeable } from '@quorate/core'
import { checkOptionNames } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import { contextOf, startServer } from '../remote/serve-stores.ts'
import type { ServeStoresOptions } from '../remote/serve-stores.ts'
import type { ServerContext } from '../remote/store-session.ts'
import type { StoreClient } from '../store-client.ts'
import { watchOutcomeCommands } from '../tasks/public-outcomes.ts'
import type { PerKeyClient } from '../typing/clients.ts'
import { Accounts } from './accounts.ts'
import { Authenticator } from './authenticator.ts'
import { IndexPages } from './index-pages.ts'
import { endUserLimits } from './options.ts'
import type { AllowIndex, AuthenticateEndUser, EndUserLimits } from './options.ts'
import { EndUserPolicy } from './policy.ts'
import { TokenGate } from './token-gate.ts'

/** Options of {@link serveEndUsers}. */
export interface ServeEndUsersOptions extends Pick<
  ServeStoresOptions<StoreClient<unknown, unknown> | PerKeyClient<unknown, unknown>>,
  'cluster' | 'stores'
> {
  /**
   * The listener that accepts client connections. Configure the allowed origins and TLS on this
   * listener, as in `webSocketListener({ port, path: '/stores', origins, tls })`.
   */
  readonly listener: ClientListener
  /**
   * Checks a client's token and returns its user.
   *
   * A store tells users apart only by name. If another port also serves these stores, the user
   * names that this function returns must differ from the user names on that port.
   */
  readonly authenticate: AuthenticateEndUser
  /**
   * Decides which ranges of an index a user may read with `each`.
   *
   * @defaultValue End users cannot call `each`.
   */
  readonly allowIndex?: AllowIndex | undefined
  /** The usage limits of each user on this host. */
  readonly limits?: EndUserLimits | undefined
  /** @hidden */
  readonly strictErrors?: true | undefined
}

const OPTIONS: OptionNames<ServeEndUsersOptions> = {
  cluster: true,
  stores: true,
  listener: true,
  authenticate: true,
  allowIndex: true,
  limits: true,
  strictErrors: true,
}

/**
 * Serves the calls and subscriptions of custom stores to the users that `authenticate` accepts.
 *
 * The clients of these users cannot call internal commands, and cannot list keys, timers or hosts.
 * If you use `openStore`, pass its `endUsers` option instead of calling this function.
 *
 * @returns The server. Close the server before the stores.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 * @throws `PORT_IN_USE` if the listener's port is in use.
 *
 * @example
 * ```ts
 * import { serveEndUsers, type Cluster, type EndUser, type HostedStore } from '@quorate/cluster'
 * import { webSocketListener } from '@quorate/transport-ws'
 *
 * declare const cluster: Cluster, chat: HostedStore<unknown, unknown>
 * declare const signedIn: Map<string, EndUser>
 *
 * const server = await serveEndUsers({
 *   cluster,
 *   stores: [chat],
 *   listener: webSocketListener({ port: 8443, path: '/stores' }),
 *   authenticate: (token) => signedIn.get(token),
 * })
 * ```
 */
export async function serveEndUsers(options: ServeEndUsersOptions): Promise<Closeable> {
  checkOptionNames('serveEndUsers', options, OPTIONS)
  const { cluster, stores, listener, authenticate, allowIndex } = options
  if (typeof authenticate !== 'function')
    throw new QuorateError('INVALID_OPTIONS', 'serveEndUsers: authenticate must be a function')
  if (allowIndex !== undefined && typeof allowIndex !== 'function')
    throw new QuorateError('INVALID_OPTIONS', 'serveEndUsers: allowIndex must be a function')
  const limits = endUserLimits(options.limits)
  const shared = contextOf('serveEndUsers', { cluster, stores, listener })
  const { clock, logger } = shared.host
  for (const gateway of shared.gateways.values()) watchOutcomeCommands(gateway, logger)
  const accounts = new Accounts(clock, limits)
  const authenticator = new Authenticator(clock, logger, authenticate)
  const indexPages = new IndexPages(clock, logger, allowIndex)
  const context: ServerContext = {
    ...shared,
    addresses: async () => [],
    policyOf: (client) =>
      new EndUserPolicy({
        clock,
        indexPages,
        user: client.connection.identity as string,
        account: accounts.of(client.connection.identity as string),
        callBytesMax: limits.callBytesMax,
        bytesPerShardMax: limits.bytesPerShardMax,
        drain: (reason) => client.drain(reason),
      }),
  }
  const gated: ClientListener = {
    get status() {
      return listener.status
    },
    start: (host, accept) =>
      listener.start(
        { ...host, asksForToken: true },
        (connection) => new TokenGate({ clock, accounts, authenticator, accept }, connection),
      ),
    close: (how) => listener.close(how),
    [Symbol.asyncDispose]: () => listener.close(),
  }
  return startServer(context, gated, () => authenticator.close())
}
