// A store in one call: checks the options, starts the host, and serves programs elsewhere.
import type { HostedBlobs } from '@quorate/blobs'
import type { StoreClient, StoreDefinition } from '@quorate/cluster'
import type { AbortOptions, CallOptions, Closeable, QuorateError } from '@quorate/core'
import type { Kv, KvServer } from '@quorate/kv'
import { serveKv } from '@quorate/kv'
import type { Log } from '@quorate/log'
import type { Host } from '@quorate/runtime'
import { endpointOf, httpOrigin } from '../net/address.ts'
import { warnOfOpenHosts } from '../server/auth/access.ts'
import { recoveryFileOf } from '../server/auth/sign-in.ts'
import type { HostMetrics } from '../server/monitor/metrics.ts'
import { fanOutMetrics, hostMetrics } from '../server/monitor/metrics.ts'
import { markShuttingDown, untilReady } from '../server/monitor/readiness.ts'
import { checkStoreOptions } from './checks.ts'
import type { ClientPort } from './clients.ts'
import { servePort } from './clients.ts'
import { needsConversion, withConversionCode } from './conversion.ts'
import { finishCalls } from './finish-calls.ts'
import { hostHttp } from './http-server.ts'
import type { StoreOptions } from './options.ts'
import { openShared } from './shared-stores.ts'
import type { HostParts } from './start-host.ts'
import { startHost } from './start-host.ts'
import { chosenStorage } from './storage-pairing.ts'

const HTTP_PORT = 7_401

/**
 * An embedded store. {@link openStore} returns a {@link RunningStore}, which adds `ready` and `failed`.
 *
 * `close` rejects new calls, and waits up to `host.drainTimeoutMs` for the calls in flight.
 *
 * @example
 * ```ts
 * const store = await openStore({ data: './data', http: true })
 * await store.kv.put('greeting', 'hello')
 * console.log(store.httpAddress) // http://127.0.0.1:7401
 * await store.close()
 * ```
 */
export interface Store extends Closeable {
  /** The key-value API: reads, writes, transactions, watches, locks and administration. */
  readonly kv: Kv
  /** The host of this process, for health, events and additional consensus groups. */
  readonly host: Host
  /** The server for remote clients; `undefined` if the host accepts no clients. */
  readonly server: KvServer | undefined
  /** The address for `connect`, such as `ws://127.0.0.1:7401`; `undefined` without a client port. */
  readonly clientAddress: string | undefined
  /**
   * URL of the console and the HTTP API, such as `http://127.0.0.1:7401`; `undefined` without the
   * option `http`.
   */
  readonly httpAddress?: string | undefined
  /** The blob store, for files of any size; `undefined` without the option `blobs`. */
  readonly blobs?: HostedBlobs | undefined
  /** Partitioned logs with consumer groups; `undefined` without the option `topics`. */
  readonly topics?: Log | undefined
  /**
   * Returns the commands and queries of a custom store.
   *
   * @example
   * ```ts
   * import { defineStore, openStore } from 'quorate'
   *
   * const likes = defineStore({
   *   name: 'likes',
   *   initial: {} as Record<string, number>,
   *   commands: {
   *     add: (state, post: string) => (state[post] = (state[post] ?? 0) + 1),
   *   },
   * })
   * const store = await openStore({ data: './data', stores: [likes] })
   * console.log(await store.use(likes).key('post-1').add('post-1'))
   * ```
   *
   * @typeParam Commands The commands of the store, by name.
   * @typeParam Queries The queries of the store, by name.
   * @throws `INVALID_ARGUMENT` if the option `stores` does not list the store.
   */
  use<Commands, Queries>(
    definition: StoreDefinition<Commands, Queries>,
  ): StoreClient<Commands, Queries>
}

/** A {@link Store} that reports when its host is ready, and when it has failed. */
export interface RunningStore extends Store {
  /**
   * Waits until this host has all of its data in service, so that a rolling restart may continue.
   *
   * The rule is that of `/readyz?strict` and `kv.cluster.hasCaughtUp()`. It needs a quorum, so start
   * all hosts of a stopped cluster before you wait. There is no default timeout.
   *
   * @example
   * ```ts
   * const store = await openStore({ data: './data' })
   * await store.ready({ timeoutMs: 60_000 })
   * ```
   *
   * @throws `TIMEOUT` after `timeoutMs`, with the reasons in its message.
   * @throws `ABORTED` if `signal` is aborted.
   * @throws `CLOSED` if the store is closed.
   * @throws The error of {@link RunningStore.failed} if the store has failed.
   */
  ready(options?: CallOptions): Promise<void>
  /**
   * Resolves with the cause if the store stops permanently, such as `STORAGE_FAILED`.
   *
   * Every call but `kv.status` then rejects with that error, `/livez` returns 503, and `status` is
   * `'closing'`. Writes in flight can end with `OUTCOME_UNKNOWN`. End the process, or close the store
   * and open it again. The promise never rejects, and stays pending after an ordinary `close`.
   *
   * @example
   * ```ts
   * const store = await openStore({ data: './data' })
   * void store.failed.then(() => process.exit(1)) // for a supervisor to restart
   * ```
   */
  readonly failed: Promise<QuorateError>
}

/** {@link StoreOptions} with the types of `blobs` and `topics` inferred, for {@link OpenedStore}. */
export type OpenOptions<Blobs, Topics> = StoreOptions &
  Partial<Record<'blobs', Blobs> & Record<'topics', Topics>>

/** A {@link RunningStore} whose `blobs` and `topics` are typed as present if the options enable them. */
export type OpenedStore<Blobs, Topics = undefined> = RunningStore &
  ([Topics] extends [true | object] ? Readonly<Record<'topics', Log>> : unknown) &
  ([Blobs] extends [true | object] ? Readonly<Record<'blobs', HostedBlobs>> : unknown)

/**
 * Opens an embedded store, as a single host or as one host of a cluster.
 *
 * Resolves once this host runs. Reads and writes wait until a majority of their shard's hosts is
 * running.
 *
 * Calls in one process with the same `data` and equal options share one store, which stays open
 * until every caller has closed it.
 *
 * @example
 * ```ts
 * import { openStore, textCodec } from 'quorate'
 *
 * const store = await openStore({ data: './data' })
 * const greetings = store.kv.at('greetings/', textCodec())
 * await greetings.put('en', 'hello', { ttlMs: 60_000 })
 * console.log((await greetings.get('en'))?.value) // hello
 * await store.close()
 * ```
 *
 * @param options A single host needs only `data`. A cluster also needs `id` and `peers`; see
 * {@link StoreOptions}.
 * @returns The open store, with the key-value API as `kv`.
 * @throws `INVALID_OPTIONS` if an option is missing or unknown, or contradicts another option or
 * the store in `data`. If only a later quorum shows the conflict, {@link RunningStore.failed} reports it.
 * @throws `STORAGE_LOCKED` if another process has the data directory open.
 * @throws `PORT_IN_USE` if the peer port or the client port is taken.
 * @throws `UNAVAILABLE` if no host in `join` responds.
 * @throws The other errors of `createHost`, `createKv` and `serveKv`.
 */
export function openStore<const Blobs = undefined, const Topics = undefined>(
  options: OpenOptions<Blobs, Topics>,
): Promise<OpenedStore<Blobs, Topics>>
/** Opens a store whose options are known only at run time. */
export function openStore(options: StoreOptions): Promise<RunningStore>
export async function openStore(options: StoreOptions): Promise<RunningStore> {
  checkStoreOptions(options)
  return openShared(options, () => startStore(options)).catch(async (error: unknown) => {
    throw needsConversion(error) ? await withConversionCode(error, options) : error
  })
}

async function startStore(options: StoreOptions): Promise<RunningStore> {
  const measured = options.http ? hostMetrics() : undefined
  measured?.setCertificates(undefined)
  const started = await startHost(withMetrics(options, measured), async (parts) => ({
    blobs: parts.blobs,
    topics: parts.topics,
    stores: parts.stores,
    failure: parts.failure,
    ...(await serveClients(options, parts, measured)),
  }))
  const { host, kv, blobs, topics, server, clientAddress, failure } = started
  const { peers, secret, transport } = options
  if (peers !== undefined && secret === undefined && transport === undefined)
    warnOfOpenHosts(kv.access, host.logger)
  let closing: Promise<void> | undefined
  const shutDown = async (how?: AbortOptions): Promise<void> => {
    const hasFailed = failure.error !== undefined
    markShuttingDown(kv)
    await finishCalls(started, how, options.host?.drainTimeoutMs)
    await started.close(how).catch((error: unknown) => {
      // The cause was reported, and must not keep the application from opening the store again.
      if (!hasFailed) throw error
      host.logger.warn({ error }, 'a failed store did not close cleanly')
    })
  }
  const close = (how?: AbortOptions): Promise<void> => (closing ??= shutDown(how))
  return {
    host,
    kv,
    server,
    clientAddress,
    httpAddress: measured && clientAddress && httpOrigin(clientAddress),
    blobs,
    topics,
    use: (definition) => started.stores.use(definition),
    ready: (within) => untilReady(kv, host.clock, within),
    failed: failure.failed,
    get status() {
      const isEnding = closing !== undefined || failure.error !== undefined
      return isEnding && host.status === 'open' ? 'closing' : host.status
    },
    close,
    [Symbol.asyncDispose]: () => close(),
  }
}

function withMetrics(options: StoreOptions, measured: HostMetrics | undefined): StoreOptions {
  if (measured === undefined) return options
  const own = options.host?.metrics
  const metrics = own === undefined ? measured.metrics : fanOutMetrics(measured.metrics, own)
  return { ...options, host: { ...options.host, metrics } }
}

/** @param measured - present if the store serves HTTP */
async function serveClients(
  options: StoreOptions,
  parts: HostParts,
  measured: HostMetrics | undefined,
): Promise<Pick<Store, 'server' | 'clientAddress'>> {
  const { kv, directory, open } = parts
  const { id, cluster } = parts.host
  const { clients = measured && HTTP_PORT, data, peers } = options
  if (clients === undefined) return { server: undefined, clientAddress: undefined }
  if (typeof clients === 'object') {
    const server = await serveKv({ kv, listener: clients })
    open.push(parts.failure.closeEarly(server))
    return { server, clientAddress: undefined }
  }
  const own = endpointOf(peers?.[id] ?? '')
  const http = typeof options.http === 'object' ? options.http : {}
  const name = own?.host ?? http.bind ?? '127.0.0.1'
  const { bind = name, names = [] } = http
  const storage = chosenStorage(options)
  const httpOf: ClientPort['httpOf'] =
    measured &&
    ((signIn) => hostHttp(parts, { signIn, measured, names: [...names, name], storage }))
  const recoveryFile = data === undefined ? undefined : recoveryFileOf(data, id)
  const isShared = own !== undefined
  const port = { port: clients, bind, name, httpOf, cluster, recoveryFile, directory, isShared }
  const pages = { origins: options.storeOrigins, hosts: [...names, name] }
  const { server, address } = await servePort(parts, { ...port, pages })
  return { server, clientAddress: address }
}
