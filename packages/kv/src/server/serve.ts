// Serves a key-value store to remote clients: the options, defaults and lifecycle of the key server.
import { ConnectionServer } from '@quorate/cluster/internal'
import type {
  AbortOptions,
  ClientListener,
  Closeable,
  Connection,
  Lifecycle,
  Unsubscribe,
} from '@quorate/core'
import { checkInteger, checkOptionNames, warnOfWildcard } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import type { KvCaller } from '../access/access.ts'
import { storeOf } from '../create-kv.ts'
import type { HostedKv } from '../create-kv.ts'
import type { Store } from '../replica/store.ts'
import { KvSession } from './kv-session.ts'
import type { KvCall } from './kv-session.ts'

const OPTIONS: OptionNames<ServeKvOptions> = {
  kv: true,
  listener: true,
  advertise: true,
  inFlightMax: true,
  inFlightBytesMax: true,
  connectionsMax: true,
  callerOf: true,
  signInTtlMs: true,
}
const SIGN_IN_TTL_MS = 43_200_000

/** Options of {@link serveKv}. */
export interface ServeKvOptions {
  /** The store to serve, from {@link createKv}. */
  readonly kv: HostedKv
  /** Listener for client connections. The server starts and closes the listener. */
  readonly listener: ClientListener
  /**
   * Client address that this host advertises.
   *
   * Without it, clients must know the address already, or use other hosts.
   *
   * @defaultValue none
   */
  readonly advertise?: string | undefined
  /**
   * Maximum number of requests in flight per connection; further requests are rejected.
   *
   * @defaultValue 16,384
   */
  readonly inFlightMax?: number | undefined
  /**
   * Maximum size of concurrent requests on one connection.
   *
   * @defaultValue 67,108,864 (64 MiB)
   */
  readonly inFlightBytesMax?: number | undefined
  /**
   * Maximum number of connections.
   *
   * @defaultValue 10,000
   */
  readonly connectionsMax?: number | undefined
  /**
   * Maps an accepted connection to its user, by the connection's `identity`.
   *
   * Return `undefined` for a client that has not signed in, which is rejected while the store has
   * users.
   *
   * @defaultValue the user whose name is the identity
   */
  readonly callerOf?: ((connection: Connection) => KvCaller | undefined) | undefined
  /**
   * Maximum age of a connection while the store has users, in milliseconds.
   *
   * The server closes a connection within the last tenth of this time, and the client reconnects
   * automatically with its credentials.
   *
   * @defaultValue 43,200,000 (12 hours)
   */
  readonly signInTtlMs?: number | undefined
}

/** A running server for remote clients, as {@link serveKv} returns it. */
export interface KvServer extends Closeable {
  /** How many clients are connected. */
  readonly connections: number
  /** Number of client requests in flight. */
  readonly inFlight: number
}

/**
 * Serves a store to remote clients.
 *
 * Resolves once the listener accepts connections.
 *
 * @example
 * ```ts
 * import { serveKv, type HostedKv } from '@quorate/kv'
 * import { webSocketListener } from '@quorate/transport-ws'
 *
 * declare const kv: HostedKv
 *
 * const listener = webSocketListener({ port: 7401 })
 * const server = await serveKv({ kv, listener })
 * ```
 *
 * @throws `INVALID_OPTIONS` if an option is unknown, or `signInTtlMs` is not a positive integer.
 * @throws The errors of the listener, such as `PORT_IN_USE`.
 */
export async function serveKv(options: ServeKvOptions): Promise<KvServer> {
  checkOptionNames('serveKv', options, OPTIONS)
  const { signInTtlMs = SIGN_IN_TTL_MS } = options
  checkInteger('signInTtlMs of serveKv', signInTtlMs, 1)
  const server = new Server(storeOf(options.kv), options)
  await server.start(options.advertise)
  return server
}

class Server implements KvServer {
  readonly #store: Store
  readonly #server: ConnectionServer<KvCall, KvSession>
  #lifecycle: Lifecycle = 'opening'
  #closing: Promise<void> | undefined
  #stopWatchingUsers: Unsubscribe = () => {}

  constructor(store: Store, options: ServeKvOptions) {
    const { host } = store
    const random = host.random.fork(`sign-ins/${host.id}`)
    const callerOf = options.callerOf ?? callerByIdentity
    const limits = {
      connectionsMax: options.connectionsMax ?? 10_000,
      inFlightMax: options.inFlightMax ?? 16_384,
      inFlightBytesMax: options.inFlightBytesMax ?? 67_108_864,
    }
    const context = {
      store,
      inFlightMax: limits.inFlightMax,
      // A client connects to all hosts at about the same time. Without jitter, all its sign-ins
      // would expire together, and leave it without a connection.
      signInMs: () => (options.signInTtlMs ?? SIGN_IN_TTL_MS) * (1 - random.fraction() / 10),
    }
    this.#store = store
    this.#server = new ConnectionServer<KvCall, KvSession>({
      host,
      limits,
      listener: options.listener,
      open: (client) => new KvSession(context, client, callerOf(client.connection)),
    })
  }

  get status(): Lifecycle {
    return this.#lifecycle
  }

  get connections(): number {
    return this.#server.connections
  }

  get inFlight(): number {
    return this.#server.inFlight
  }

  async start(advertise: string | undefined): Promise<void> {
    const { access } = this.#store
    await this.#server.start()
    warnOfWildcard(this.#store.host.logger, 'advertise of serveKv', advertise)
    this.#store.announce(advertise)
    this.#stopWatchingUsers = access.onChange(() => {
      for (const session of this.#server.sessions()) {
        if (!access.isValid(session.caller)) session.signOut()
      }
    })
    this.#lifecycle = 'open'
  }

  close(options?: AbortOptions): Promise<void> {
    this.#closing ??= this.#close(options)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(options?: AbortOptions): Promise<void> {
    this.#lifecycle = 'closing'
    this.#store.announce(undefined)
    this.#stopWatchingUsers()
    await this.#server.close(options)
    this.#lifecycle = 'closed'
  }
}

/** The user that the listener has authenticated. */
function callerByIdentity({ identity }: Connection): KvCaller | undefined {
  if (identity === undefined || identity === '') return undefined
  return { user: identity, address: '' }
}
