// Listens for Redis clients, and lets them work with a store.
import { createHash, timingSafeEqual } from 'node:crypto'
import { createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { createServer as createSecureServer } from 'node:tls'
import type { Server as SecureServer, TlsOptions } from 'node:tls'
import {
  QuorateError,
  createRandom,
  noMetrics,
  randomSeed,
  readableErrors,
  rejectUnknownOptions,
  requirePart,
  responseBudget,
  silentLogger,
  systemClock,
} from '@quorate/core'
import type { AbortOptions, Clock, Closeable, Lifecycle, Logger } from '@quorate/core'
import { kvLimits, serviceAccess } from '@quorate/kv'
import type { Consistency, KvStore, KvView } from '@quorate/kv'
import { checkKey } from './certificate-key.ts'
import { Client } from './client.ts'
import { TOO_MANY_CLIENTS, clientPools } from './client-shares.ts'
import { cursors } from './commands/cursors.ts'
import type { ServerState } from './commands/session.ts'
import { commands } from './commands/table.ts'
import type { RequestLimits } from './protocol/requests.ts'
import { findEngine } from './scripts/lua-engine.ts'
import { LuaThreads } from './scripts/lua-threads.ts'
import { ScriptCache } from './scripts/script-cache.ts'
import { RedisHosts, isLoopback } from './store/hosts.ts'
import { Lanes } from './store/lanes.ts'
import { Users } from './users.ts'
import type { RedisSignIn } from './users.ts'

/** Options of {@link serveRedis}. */
export interface RedisOptions {
  /** The port; 0: a free one. Default 6379. */
  readonly port?: number | undefined
  /**
   * The address to listen on. One that other machines can reach needs a password, or `tls` that asks
   * for certificates. Default `127.0.0.1`.
   */
  readonly host?: string | undefined
  /** What clients have to send with `AUTH` or `HELLO`, for the user `default`; white space around it may be omitted. Default: nothing. */
  readonly password?: string | undefined
  /**
   * Signs in clients while the store has users, in place of `password`; `AUTH` with a password alone is for the user
   * `default`. Default: no client can sign in then, and all are refused.
   */
  readonly signIn?: RedisSignIn | undefined
  /**
   * How long a sign-in as a user lasts, in milliseconds. The connection is closed then, or at a pause in the last tenth
   * of that time, unless `AUTH` is repeated. Default 43,200,000 (12 hours).
   */
  readonly signInTtlMs?: number | undefined
  /** Certificates, as Node's `tls.createServer` takes them; clients then connect with TLS alone. */
  readonly tls?: TlsOptions | undefined
  /**
   * Where clients of a cluster are sent. Default, also of the port alone: `host` and `port`, or what they have connected
   * to where `host` stands for all addresses. The other hosts then do not send any here.
   */
  readonly advertise?: { readonly host: string; readonly port?: number | undefined } | undefined
  /**
   * How long a command may take, in milliseconds, before its client gets an error. Default 2,500: some
   * clients stop waiting after 3 seconds, and send the command again. A script may take half of it.
   */
  readonly timeoutMs?: number | undefined
  /** How fresh reads are. Default `linearizable`. */
  readonly consistency?: Consistency | undefined
  /** Most connections. Default 10,000. */
  readonly connectionsMax?: number | undefined
  /** Most bytes of commands that are buffered, in all, for clients that do not read their replies yet. Default 256 MiB. */
  readonly pipelineBytesMax?: number | undefined
  /** Where log lines go. Default: nowhere. */
  readonly logger?: Logger | undefined
  /** Time. Default: the platform's. */
  readonly clock?: Clock | undefined
}

/** A store that is served to Redis clients. */
export interface RedisServer extends Closeable {
  /** The port that it listens on. */
  readonly port: number
  /** How many clients are connected. */
  readonly connections: number
  /**
   * Uses other certificates for connections from now on; those that are open stay. If it throws, the
   * previous ones stay in use. It does not check that `ca` is complete.
   *
   * @throws QuorateError `INVALID_OPTIONS` if `cert` or `key` is `''`, or for a key of another type than
   * the certificate; Node's own error for files that it cannot read, such as an empty buffer
   */
  reload(options: { readonly tls: TlsOptions }): void
}

const OPTIONS: readonly (keyof RedisOptions)[] = [
  'port',
  'host',
  'password',
  'signIn',
  'signInTtlMs',
  'tls',
  'advertise',
  'timeoutMs',
  'consistency',
  'connectionsMax',
  'pipelineBytesMax',
  'logger',
  'clock',
]
const PORT = 6_379
const PORT_MAX = 65_535
const LIMITS: RequestLimits = {
  argumentBytesMax: kvLimits.valueBytesMax,
  argumentsMax: 65_536,
  commandBytesMax: 4_194_304,
}
/** How long clients may take to read their last replies when a server closes. */
const GRACE_MS = 1_000
const KEEP_ALIVE_MS = 300_000

/**
 * Serves a store to Redis clients. Resolves once connections are accepted.
 *
 * @param kv - the store: one of `createKv`, or a client of `connect`
 * @throws QuorateError `PORT_IN_USE`; `INVALID_OPTIONS` for an option that is unknown or out of its range, for a
 * key that is not the certificate's, and for an address of a network without a password
 */
export async function serveRedis(kv: KvStore, options: RedisOptions = {}): Promise<RedisServer> {
  requirePart(
    'the store of serveRedis',
    kv,
    ['transact', 'getMany', 'scan', 'atomically'],
    'await createKv({ … })',
  )
  rejectUnknownOptions(options, OPTIONS, 'serveRedis')
  checkOptions(options)
  const server = new Listening(kv as KvView, options)
  await server.start()
  return server
}

function checkOptions({
  tls,
  host = '127.0.0.1',
  password,
  timeoutMs = 1,
  signInTtlMs = 1,
  connectionsMax = 1,
  pipelineBytesMax = 1,
  port = PORT,
  advertise = { host },
}: RedisOptions): void {
  const problem =
    outside('port', port, 0, PORT_MAX) ||
    outside('timeoutMs', timeoutMs, 1) ||
    outside('signInTtlMs', signInTtlMs, 1) ||
    outside('connectionsMax', connectionsMax, 1) ||
    outside('pipelineBytesMax', pipelineBytesMax, 1) ||
    (typeof advertise.host !== 'string' && 'advertise is { host, port }') ||
    outside('the port of advertise', advertise.port ?? 1, 1, PORT_MAX) ||
    (password === '' && 'the password must not be empty') ||
    (password === undefined &&
      !isLoopback(host) &&
      !(tls?.requestCert === true && tls.rejectUnauthorized !== false) &&
      `on ${host} other machines can connect: set a password, or ask for certificates`)
  if (problem !== false) throw new QuorateError('INVALID_OPTIONS', `serveRedis: ${problem}`)
}

/** What is wrong with a number, if anything. */
function outside(name: string, value: number, min: number, max?: number): string | false {
  if (Number.isSafeInteger(value) && value >= min && value <= (max ?? value)) return false
  return `${name} is a whole number from ${min}${max === undefined ? '' : ` to ${max}`}, not ${value}`
}

function digest(secret: string | Buffer): Buffer {
  return createHash('sha256').update(secret).digest()
}

class Listening implements RedisServer {
  readonly #options: RedisOptions
  readonly #clock: Clock
  readonly #server: Server | SecureServer
  readonly #state: ServerState
  readonly #clients = new Map<Client, Socket>()
  /** All connections, including those without a finished TLS handshake. */
  readonly #sockets = new Set<Socket>()
  #lifecycle: Lifecycle = 'opening'
  #closing: Promise<void> | undefined
  #port = 0

  constructor(kv: KvView, options: RedisOptions) {
    const { password, consistency, timeoutMs = 2_500, signInTtlMs = 43_200_000 } = options
    const logger = readableErrors(options.logger ?? silentLogger)
    this.#options = { ...options, logger }
    this.#clock = options.clock ?? systemClock()
    this.#checkKey(options.tls)
    const sockets = { allowHalfOpen: true, noDelay: true }
    const accept = (socket: Socket): void => this.#accept(socket)
    this.#server =
      options.tls === undefined
        ? createServer(sockets, accept)
        : createSecureServer({ ...options.tls, ...sockets }, accept)
    this.#server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    })
    // A password from a file can end in white space, which some clients read from the same file and nobody types.
    const secrets =
      password === undefined
        ? undefined
        : [password, password.trim() || password].map((one) => digest(one))
    const clients = this.#clients
    const random = createRandom(randomSeed())
    const users = new Users(kv, options.signIn)
    const clock = this.#clock
    const hosted = serviceAccess(kv)
    const responses = hosted?.responses ?? responseBudget({ clock, metrics: noMetrics })
    this.#state = {
      users,
      signInTtlMs,
      lanes: new Lanes({ kv, hosted, responses, users, clock, timeoutMs, consistency, logger }),
      clock,
      pools: clientPools(clock, responses, options.connectionsMax, options.pipelineBytesMax),
      scripts: new ScriptCache(),
      lua: new LuaThreads(findEngine(), this.#clock, timeoutMs),
      cursors: cursors(random),
      random,
      commands,
      hosts: new RedisHosts(kv),
      startedMs: this.#clock.now(),
      get sessions() {
        return new Set(clients.keys())
      },
      totals: { commands: 0, connections: 0 },
      isLocked: secrets !== undefined,
      isRight: (user, given) =>
        user === 'default' &&
        (secrets?.some((secret) => timingSafeEqual(digest(given), secret)) ?? true),
    }
  }

  get status(): Lifecycle {
    return this.#lifecycle
  }

  get port(): number {
    return this.#port
  }

  get connections(): number {
    return this.#clients.size
  }

  reload({ tls }: { readonly tls: TlsOptions }): void {
    this.#checkKey(tls)
    if ('setSecureContext' in this.#server) return this.#server.setSecureContext(tls)
    throw new QuorateError('INVALID_OPTIONS', 'the server was opened without certificates')
  }

  async start(): Promise<void> {
    const { host = '127.0.0.1', port = PORT } = this.#options
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', (error: NodeJS.ErrnoException) => {
        const message = `cannot listen for Redis clients on port ${port} of ${host}: ${error.message}`
        const code = error.code === 'EADDRINUSE' ? 'PORT_IN_USE' : 'INVALID_OPTIONS'
        reject(new QuorateError(code, message, { cause: error }))
      })
      this.#server.listen(port, host, resolve)
    })
    this.#server.removeAllListeners('error')
    this.#server.on('error', (error) => this.#log(error))
    const address = this.#server.address()
    this.#port = typeof address === 'object' && address !== null ? address.port : port
    const { advertise = { host } } = this.#options
    this.#state.hosts.announce({ host: advertise.host, port: advertise.port ?? this.#port })
    this.#lifecycle = 'open'
  }

  close(options?: AbortOptions): Promise<void> {
    this.#closing ??= this.#close(options)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Commands that have begun are answered, so that no client has to guess, or sends them again. */
  async #close({ signal }: AbortOptions = {}): Promise<void> {
    this.#lifecycle = 'closing'
    this.#state.hosts.announce(undefined)
    const closed = new Promise<void>((resolve) => void this.#server.close(() => resolve()))
    for (const client of this.#clients.keys()) client.end()
    const destroy = (): void => {
      for (const socket of [...this.#clients.values(), ...this.#sockets]) socket.destroy()
    }
    const graceMs = this.#state.lanes.context.timeoutMs + GRACE_MS
    const timer = this.#clock.setTimer(graceMs, destroy)
    if (signal?.aborted === true) destroy()
    else signal?.addEventListener('abort', destroy, { once: true })
    await closed
    timer.cancel()
    signal?.removeEventListener('abort', destroy)
    this.#clients.clear()
    this.#state.users.close()
    await this.#state.lua.close()
    this.#lifecycle = 'closed'
  }

  #checkKey(tls: TlsOptions | undefined): void {
    // A callback supplies other certificates, so these may be unused. A reload keeps the callback.
    if (tls && !this.#options.tls?.SNICallback) checkKey(tls)
  }

  #accept(socket: Socket): void {
    const { totals, pools, users } = this.#state
    if (pools.connections.used >= pools.connections.capacity && !users.areNeeded) {
      socket.on('error', () => {})
      socket.end(`-${TOO_MANY_CLIENTS}\r\n`, () => socket.destroy())
      return
    }
    socket.setKeepAlive(true, KEEP_ALIVE_MS)
    const client = new Client(this.#state, socket, ++totals.connections, LIMITS)
    this.#clients.set(client, socket)
    socket.on('close', () => this.#clients.delete(client))
  }

  #log(error: Error): void {
    this.#options.logger?.warn({ error }, 'a connection of a Redis client was not accepted')
  }
}
