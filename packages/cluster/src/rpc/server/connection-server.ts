// The server of every store (ADR 97): runs a listener, admits its connections, and gives each a session of the store.
import { QuorateError } from '@quorate/core'
import type {
  AbortOptions,
  ClientListener,
  Connection,
  FairPool,
  ListenerContext,
  PoolShare,
} from '@quorate/core'
import { fairPool, responseBudget } from '@quorate/core/internal'
import { ServedClient } from './served-client.ts'
import type { ClientContext } from './served-client.ts'
import type { ServedCall, ServerLimits, Session } from './session.ts'

interface ServerOptions<Call extends ServedCall, StoreSession> {
  /** The host object itself, which identifies the response budget. */
  readonly host: Omit<ListenerContext, 'responses'>
  readonly listener: ClientListener
  readonly limits: ServerLimits
  /** Creates the session of a new client. Until this returns, only `client.connection` may be used. */
  readonly open: (client: ServedClient<Call>) => StoreSession
}

/** The clients of one listener. */
export class ConnectionServer<
  Call extends ServedCall,
  StoreSession extends Session<Call> = Session<Call>,
> {
  readonly #options: ServerOptions<Call, StoreSession>
  readonly #context: ClientContext<Call>
  readonly #slots: FairPool
  readonly #clients = new Map<ServedClient<Call>, PoolShare>()

  constructor(options: ServerOptions<Call, StoreSession>) {
    const { host, limits, open } = options
    const { clock, logger } = host
    this.#options = options
    this.#slots = fairPool(limits.connectionsMax ?? Infinity, clock)
    this.#context = {
      clock,
      logger,
      limits,
      open,
      requests: limits.requestPool && fairPool(limits.requestPool.bytesMax, clock),
      responses: responseBudget(host),
      refusals: {
        connection: overloaded('this client has too many requests in flight'),
        server: overloaded('the host has too many pending requests'),
      },
      onClose: (client) => {
        this.#clients.get(client)?.close()
        this.#clients.delete(client)
      },
    }
  }

  get connections(): number {
    return this.#clients.size
  }

  /** The requests in flight of all open connections. */
  get inFlight(): number {
    let sum = 0
    for (const client of this.#clients.keys()) sum += client.inFlight
    return sum
  }

  /** The sessions of the open connections. */
  sessions(): StoreSession[] {
    return Array.from(this.#clients.keys(), ({ session }) => session as StoreSession)
  }

  /** Resolves once the listener accepts connections. */
  start(): Promise<void> {
    const { clock, limits, logger, metrics } = this.#options.host
    const context = { clock, limits, logger, metrics, responses: this.#context.responses }
    return this.#options.listener.start(context, (connection) => this.#accept(connection))
  }

  /** Ends all connections, and closes the listener. */
  close(options?: AbortOptions): Promise<void> {
    for (const client of this.#clients.keys()) client.end('the store is no longer served')
    return this.#options.listener.close(options)
  }

  #accept(connection: Connection): ServedClient<Call> {
    const client = new ServedClient(this.#context, connection)
    const refuse = (): void => client.end(`there are ${this.#slots.capacity} connections already`)
    const slot = this.#slots.open(client.session.user, refuse)
    this.#clients.set(client, slot)
    if (!slot.request(1)) refuse()
    return client
  }
}

function overloaded(message: string): QuorateError {
  return new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
}
