// Listens for Redis clients, and lets them work with a store.
import { createHash, timingSafeEqual } from 'node:crypto'
import { createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { createServer as createSecureServer } from 'node:tls'
import type { Server as SecureServer, TlsOptions } from 'node:tls'
import { QuorateError, createRandom, noMetrics, silentLogger, systemClock } from '@quorate/core'
import type { AbortOptions, Clock, Closeable, Lifecycle, Logger } from '@quorate/core'
import {
  isLoopback,
  randomSeed,
  readableErrors,
  rejectUnknownOptions,
  requirePart,
  requiresCertificates,
  responseBudget,
  temporaryListenError,
} from '@quorate/core/internal'
import { kvLimits } from '@quorate/kv'
import { serviceAccess } from '@quorate/kv/internal'
import type { Consistency, KvView } from '@quorate/kv'
import { certificateGate, requiresCertificate } from './certificate-gate.ts'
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
import { RedisHosts } from './store/hosts.ts'
import { Lanes } from './store/lanes.ts'
import { Users } from './users.ts'
import type { RedisSignIn } from './users.ts'

/** Options of {@link serveRedis}. */
export interface RedisOptions {
  /**
   * Port for Redis clients, or 0 to choose a free port.
   *
   * @defaultValue 6379
   */
  readonly port?: number | undefined
  /**
   * Listen address.
   *
   * A non-loopback address requires `password`, or `tls` with verified client certificates.
   *
   * @defaultValue `'127.0.0.1'`
   */
  readonly host?: string | undefined
  /**
   * Password of the user `default`, for `AUTH` and `HELLO`.
   *
   * Clients may omit surrounding whitespace.
   *
   * @defaultValue No password.
   */
  readonly password?: string | undefined
  /**
   * Authenticates clients when the store has users, replacing `password`.
   *
   * `AUTH` without a user name selects the user `default`. Without this option, a store with users
   * refuses all clients.
   */
  readonly signIn?: RedisSignIn | undefined
  /**
   * TTL of a user's sign-in, in milliseconds.
   *
   * Unless the client repeats `AUTH`, the server closes the connection at expiry, or when it is
   * idle in the last tenth of the TTL.
   *
   * @defaultValue 43,200,000 (12 hours)
   */
  readonly signInTtlMs?: number | undefined
  /**
   * Options for Node's `tls.createServer`.
   *
   * If set, the server accepts only TLS connections.
   */
  readonly tls?: TlsOptions | undefined
  /**
   * Address advertised to Redis Cluster clients.
   *
   * For a wildcard address, the server reports the address that the client connected to, and other
   * hosts do not advertise this server.
   *
   * @defaultValue `host` and the listening port. An omitted `advertise.port` is also the listening
   *   port.
   */
  readonly advertise?: { readonly host: string; readonly port?: number | undefined } | undefined
  /**
   * Command timeout in milliseconds.
   *
   * A script may run for half of this time. Some clients resend a command after 3 seconds, so the
   * default is shorter.
   *
   * @defaultValue 2,500
   */
  readonly timeoutMs?: number | undefined
  /**
   * Read consistency.
   *
   * @defaultValue `'linearizable'`
   */
  readonly consistency?: Consistency | undefined
  /**
   * Maximum number of client connections.
   *
   * @defaultValue 10,000
   */
  readonly connectionsMax?: number | undefined
  /**
   * Maximum total bytes of pipelined commands buffered for clients that are not reading replies.
   *
   * @defaultValue 256 MiB
   */
  readonly pipelineBytesMax?: number | undefined
  /**
   * Logger for the server.
   *
   * @defaultValue No logging.
   */
  readonly logger?: Logger | undefined
  /**
   * Source of time and timers.
   *
   * @defaultValue The system clock.
   */
  readonly clock?: Clock | undefined
}

/** A running Redis protocol server. */
export interface RedisServer extends Closeable {
  /** Listening port. */
  readonly port: number
  /** Number of connected clients. */
  readonly connections: number
  /**
   * Replaces the TLS certificates for new connections.
   *
   * Existing connections stay open. If the call throws, the previous certificates remain in use.
   * The call does not check that `ca` is complete.
   *
   * @throws `INVALID_OPTIONS` if the server was started without TLS, `cert` or `key` is `''`, or
   *   the key type differs from the certificate's.
   * @throws Node's own error for data that it cannot parse, such as an empty buffer.
   * @example
   * ```ts
   * import { readFileSync } from 'node:fs'
   * import type { RedisServer } from '@quorate/resp'
   *
   * declare const server: RedisServer
   * server.reload({
   *   tls: { cert: readFileSync('host.crt'), key: readFileSync('host.key') },
   * })
   * ```
   */
  reload(options: {
    /** The new certificate, key and CA. */
    readonly tls: TlsOptions
  }): void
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
 * Serves a store over the Redis protocol.
 *
 * @param kv A store from `openStore` or `createKv`, or a client from `connect`.
 * @returns The server, once it accepts connections.
 * @throws `PORT_IN_USE` if the port is taken.
 * @throws `INVALID_OPTIONS` if an option is unknown or out of range, the key does not match the
 *   certificate, or a non-loopback address has neither a password nor client certificates.
 * @example
 * ```ts
 * import { serveRedis } from '@quorate/resp'
 * import type { KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 * const server = await serveRedis(kv, { port: 6380 })
 * console.log(`connect with: redis-cli -p ${server.port}`)
 * ```
 */
export async function serveRedis(kv: KvView, options: RedisOptions = {}): Promise<RedisServer> {
  requirePart(
    'the store of serveRedis',
    kv,
    ['transact', 'getMany', 'scan', 'atomically'],
    'await createKv({ … })',
  )
  rejectUnknownOptions(options, OPTIONS, 'serveRedis')
  checkOptions(options)
  const server = new Listening(kv, options)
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
      !requiresCertificates(tls) &&
      `on ${host} other machines can connect: set a password, or ask for certificates with ca and requestCert`)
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
    const tls = options.tls === undefined ? undefined : { ...options.tls, ...sockets }
    if (tls === undefined) this.#server = createServer(sockets, accept)
    else if (requiresCertificate(tls)) {
      const gate = certificateGate(this.#clock, logger, accept)
      this.#server = createSecureServer({ ...tls, rejectUnauthorized: false }, gate)
    } else this.#server = createSecureServer(tls, accept)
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
        reject(
          temporaryListenError(error, host, port) ??
            new QuorateError(code, message, { cause: error }),
        )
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
