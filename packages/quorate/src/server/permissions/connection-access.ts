// Applies the cluster's users to clients of topics and custom stores. A connection ends with its sign-in.
import type { ClientListener, Clock, Connection, Random, Timer } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { KvCaller, KvNeed } from '@quorate/kv'
import { KnownUsers } from './known-users.ts'
import type { UsersContext } from './known-users.ts'

/** What requests are checked with. */
export interface AccessContext extends UsersContext {
  readonly clock: Clock
  readonly random: Random
  /** The user of a connection. */
  readonly callerOf: (connection: Connection) => KvCaller | undefined
  readonly signInTtlMs: number
}

interface SignedIn {
  readonly caller: KvCaller | undefined
  readonly timer: Timer | undefined
}

/** The clients of one listener. */
export class ConnectionAccess {
  readonly #context: AccessContext
  readonly #clients = new Map<Connection, SignedIn>()
  readonly #forget: () => void
  readonly #users: KnownUsers

  constructor(context: AccessContext) {
    this.#context = context
    this.#users = new KnownUsers(context)
    const { access } = context.kv
    this.#forget = access.onChange(() => {
      for (const [connection, { caller }] of this.#clients) {
        if (!access.isValid(caller)) this.#end(connection)
      }
    })
  }

  /** The listener, with connections that end with their sign-in. Clients repeat what was not answered. */
  watch(listener: ClientListener): ClientListener {
    return {
      start: (context, accept) =>
        listener.start(context, (connection) => {
          this.#add(connection)
          const handlers = accept(connection)
          return {
            onFrame: (frame) => handlers.onFrame(frame),
            onPartialFrame: () => handlers.onPartialFrame?.(),
            onClose: (reason) => {
              this.#remove(connection)
              handlers.onClose(reason)
            },
          }
        }),
      get status() {
        return listener.status
      },
      close: (options) => listener.close(options),
      [Symbol.asyncDispose]: () => listener.close(),
    }
  }

  /**
   * Throws unless the user of a connection may do something. It returns a promise only if it must ask other hosts.
   *
   * @param audited - the subject of an operation that the audit log records even if it is allowed
   * @throws QuorateError `UNAUTHORIZED`; `UNAVAILABLE` while this host does not know the users
   */
  check(
    connection: Connection,
    operation: string,
    needs: readonly KvNeed[],
    audited?: string,
  ): Promise<void> | undefined {
    const decide = (): undefined => this.#decide(connection, operation, needs, audited)
    return this.#users.isConfirmed ? decide() : this.#users.confirm().then(decide)
  }

  #decide(
    connection: Connection,
    operation: string,
    needs: readonly KvNeed[],
    audited: string | undefined,
  ): undefined {
    const { access } = this.#context.kv
    if (!access.isOn) return
    const client = this.#clients.get(connection)
    if (client === undefined) throw new QuorateError('UNAVAILABLE', 'the connection has ended')
    const refusal = access.refusal(client.caller, operation, needs)
    if (refusal !== undefined) throw refusal
    if (audited !== undefined) access.allowed(client.caller, operation, audited)
  }

  async close(): Promise<void> {
    this.#forget()
    for (const connection of this.#clients.keys()) this.#remove(connection)
  }

  #add(connection: Connection): void {
    const { callerOf, clock, random, signInTtlMs } = this.#context
    const caller = callerOf(connection)
    const lastsMs = signInTtlMs * (1 - random.fraction() / 10)
    const timer = caller && clock.setTimer(lastsMs, () => this.#end(connection))
    this.#clients.set(connection, { caller, timer })
  }

  #remove(connection: Connection): void {
    this.#clients.get(connection)?.timer?.cancel()
    this.#clients.delete(connection)
  }

  #end(connection: Connection): void {
    this.#remove(connection)
    connection.close('sign in again')
  }
}
