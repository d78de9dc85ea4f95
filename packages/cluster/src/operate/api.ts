// The public types of `operate`. Those of Node are described by the members that are used, so that no Node types are needed.
import type { AbortOptions, Closeable, QuorateError } from '@quorate/core'
import type { PrometheusMetrics } from '@quorate/runtime'
import type { Cluster } from '../api/cluster.ts'
import type { BackupSchedule } from '../backup/api.ts'
import type { KvIdentity } from '../identity/host-identity.ts'

/** Options of {@link operate}. */
export interface OperateOptions {
  /** The result of `createCluster` or `createKv`, or `kv.cluster`. */
  readonly cluster: Cluster | { readonly identity: KvIdentity } | undefined
  /** @hidden */
  readonly stores?: readonly Pick<Closeable, 'close'>[] | undefined
  /**
   * The registry to serve at `/metrics`, or `false` to serve none.
   *
   * @defaultValue the `prometheusMetrics()` that `createHost` has received as `metrics`
   */
  readonly metrics?: PrometheusMetrics | false | undefined
  /**
   * Takes a backup in each period, on one host of the cluster. Pass it on every host.
   *
   * A new cluster takes no backup while it is empty. Its first follows one period after its first data, or
   * 30 minutes if that is sooner. Failures are logged, and retried.
   *
   * @defaultValue no backups
   */
  readonly backup?: BackupSchedule | undefined
  /**
   * How long the host keeps serving after `/readyz` has begun to fail, in milliseconds.
   *
   * Set it above the time that your load balancer needs to notice. At most 3,600,000.
   *
   * @defaultValue `0`
   */
  readonly shutdownDelayMs?: number | undefined
  /**
   * How long the shutdown waits for HTTP requests, and then for calls in flight, in milliseconds.
   *
   * At most 3,600,000.
   *
   * @defaultValue `1000`
   */
  readonly drainTimeoutMs?: number | undefined
  /**
   * How long the shutdown waits for each added part to close, in milliseconds.
   *
   * It then closes the next part, and finally rejects with `TIMEOUT`. At most 3,600,000, or `Infinity`.
   *
   * @defaultValue `10_000` with `process`, and otherwise `Infinity`
   */
  readonly partTimeoutMs?: number | undefined
  /**
   * Whether to log unhandled promise rejections, instead of letting them end the process.
   *
   * If a command forgets an `await`, one call can otherwise end the leader, and its retry the next
   * leader. It applies to all rejections of the process, until the host has closed.
   *
   * @defaultValue `true` with `process`
   */
  readonly logUnhandledRejections?: boolean | undefined
  /**
   * Node's `process`. Pass it unless your program handles signals itself.
   *
   * `SIGTERM` and `SIGINT` then shut the host down, and the process exits with 0. After a failure,
   * it exits with 1. A second signal ends the process at once. Unhandled rejections are logged, and
   * the wait for each added part is limited.
   *
   * @defaultValue no signal is handled, and the process keeps running
   */
  readonly process?: OperatedProcess | undefined
}

/** The members of Node's `process` that {@link operate} uses. */
export interface OperatedProcess {
  /** Adds a signal handler. */
  on(signal: 'SIGTERM' | 'SIGINT', listener: () => void): unknown
  /** Removes a signal handler. */
  off(signal: 'SIGTERM' | 'SIGINT', listener: () => void): unknown
  /** Ends the process. */
  exit(code: number): void
}

/** The members of a `node:http`, `node:https` or `node:http2` server that {@link Operations.add} uses. */
export interface OperatedServer {
  /** Whether the server accepts connections. */
  readonly listening: boolean
  /** Stops accepting connections, and calls back once the open ones have ended. */
  close(callback: () => void): unknown
  /** Reports each request, so that the shutdown need not wait for WebSockets. */
  prependListener?(
    event: 'request',
    listener: (
      request: unknown,
      response: { once(event: 'close', listener: () => void): unknown },
    ) => void,
  ): unknown
  /** Counts the listeners of an event. */
  listenerCount?(event: 'checkContinue' | 'request'): number
  /** Ends the connections that have no request. */
  closeIdleConnections?(): void
  /** Ends all connections. */
  closeAllConnections?(): void
}

/** The member of a `Bun.serve` or `Deno.serve` server that {@link fetchServer} uses. */
export type OperatedFetchServer =
  | {
      /** Stops Bun's server, and resolves once its requests have finished. */
      stop(closeActiveConnections?: boolean): unknown
    }
  | {
      /** Stops Deno's server, and resolves once its requests have finished. */
      shutdown(): unknown
    }

/** The members of an HTTP request that {@link Operations} reads. */
export interface ProbeRequest {
  /** The method. Only `GET` and `HEAD` get a response. */
  readonly method?: string | undefined
  /** The path and query, or a whole URL. */
  readonly url?: string | undefined
}

/** The members of a `node:http` response that {@link Operations.handle} uses. */
export interface ProbeResponseWriter {
  /** Sends the status and the headers. */
  writeHead(status: number, headers: Record<string, string>): unknown
  /** Sends the body. */
  end(body: string): unknown
}

/** A response to `/livez`, `/readyz` or `/metrics`. */
export interface ProbeResponse {
  /** The HTTP status: 200, 503, or 400 for an invalid query. */
  readonly status: number
  /** The content type. */
  readonly type: string
  /** JSON, or the text format of Prometheus. */
  readonly body: string
}

/**
 * The probes, metrics and shutdown of a host, as {@link operate} returns them.
 *
 * The handlers serve `/livez`, `/readyz`, `/readyz?joined`, `/readyz?strict` and `/metrics`. They do
 * not authenticate, and leave out the addresses of peers.
 */
export interface Operations extends AsyncDisposable {
  /**
   * Serves the probes and metrics in `node:http`, and returns whether it has responded.
   *
   * @example
   * ```ts
   * import { createServer, type RequestListener } from 'node:http'
   * import type { Operations } from '@quorate/cluster'
   *
   * declare const ops: Operations, app: RequestListener
   *
   * createServer((request, response) => ops.handle(request, response) || app(request, response))
   * ```
   */
  readonly handle: (request: ProbeRequest, response: ProbeResponseWriter) => boolean
  /**
   * Serves the probes and metrics in Hono, Deno or Bun; returns `undefined` for other requests.
   *
   * In Hono, write `app.use(async (c, next) => ops.fetch(c.req.raw) ?? next())`.
   *
   * @example
   * ```ts
   * import type { Operations } from '@quorate/cluster'
   *
   * declare const ops: Operations
   *
   * console.log(ops.fetch(new Request('http://localhost/readyz?strict'))?.status)
   * ```
   */
  readonly fetch: (request: ProbeRequest) => Response | undefined
  /**
   * Returns the response for a path and query, for any other server; `undefined` for other paths.
   *
   * @example
   * ```ts
   * import type { Operations } from '@quorate/cluster'
   *
   * declare const ops: Operations
   *
   * const isReady = ops.respond('/readyz')?.status === 200
   * ```
   */
  readonly respond: (url: string) => ProbeResponse | undefined
  /**
   * Includes a server in the shutdown, and returns it.
   *
   * A server of Node or Fastify, or a {@link fetchServer}, finishes its requests while the stores still accept calls.
   * Add it before it listens, or the shutdown also waits for its WebSockets. Any other part, such as
   * the result of `serveStores`, is closed once the calls in flight have finished, last added first.
   * A part that takes over five seconds is logged by its `name` or class.
   *
   * @throws `CLOSED` if the shutdown has begun.
   *
   * @example
   * ```ts
   * import { createServer, type RequestListener } from 'node:http'
   * import type { Operations } from '@quorate/cluster'
   *
   * declare const ops: Operations, app: RequestListener
   *
   * ops.add(createServer(app)).listen(8080)
   * ```
   */
  add<Server extends OperatedServer | Pick<Closeable, 'close'>>(server: Server): Server
  /**
   * Resolves with the cause if the host stops permanently, such as `STORAGE_FAILED`.
   *
   * Calls then reject with that error, and `/livez` returns 503. Close the host, and end the
   * process. The promise never rejects, and stays pending after an ordinary `close`.
   */
  readonly failed: Promise<QuorateError>
  /**
   * Shuts the host down. Idempotent.
   *
   * `/readyz` fails at once. After `shutdownDelayMs`, requests and calls in flight finish, leadership
   * is handed over, and the stores, the cluster and the host close. An aborted `signal` ends the waiting,
   * but leaves each added part five seconds to close.
   *
   * @example
   * ```ts
   * import type { Operations } from '@quorate/cluster'
   *
   * declare const ops: Operations
   *
   * await ops.close({ signal: AbortSignal.timeout(25_000) })
   * ```
   */
  close(options?: AbortOptions): Promise<void>
}
