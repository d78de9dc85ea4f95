// A store in one call: checks the options, starts the host, and serves programs elsewhere.
import type { HostedBlobs } from '@quorate/blobs'
import type { StoreClient, StoreDefinition } from '@quorate/cluster'
import type { AbortOptions, Closeable } from '@quorate/core'
import type { Kv, KvServer } from '@quorate/kv'
import { serveKv } from '@quorate/kv'
import type { Log } from '@quorate/log'
import type { Host } from '@quorate/runtime'
import { endpointOf, httpOrigin } from '../net/address.ts'
import { warnOfOpenHosts } from '../server/auth/access.ts'
import { recoveryFileOf } from '../server/auth/sign-in.ts'
import type { HostMetrics } from '../server/monitor/metrics.ts'
import { fanOutMetrics, hostMetrics } from '../server/monitor/metrics.ts'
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
 * An open store, and what it is composed of. `close` refuses new calls, and waits up to `host.drainTimeoutMs` for those
 * that have begun.
 */
export interface Store extends Closeable {
  /** Its operations: `put`, `get`, `scan`, `transact`, `watch` … */
  readonly kv: Kv
  /** This process's share of the cluster: health, events, other groups. */
  readonly host: Host
  /** The side that serves programs elsewhere; `undefined` without the option `clients`. */
  readonly server: KvServer | undefined
  /** Where programs elsewhere connect, such as `ws://127.0.0.1:7002`; `undefined` unless `clients` is a port. */
  readonly clientAddress: string | undefined
  /** The URL of the dashboard and the HTTP API, such as `http://127.0.0.1:7401`; `undefined` without the option `http`. */
  readonly httpAddress?: string | undefined
  /** Files of any size; `undefined` without the option `blobs`. */
  readonly blobs?: HostedBlobs | undefined
  /** Partitioned logs with consumer groups; `undefined` without the option `topics`. */
  readonly topics?: Log | undefined
  /**
   * The commands and queries of a custom store.
   *
   * @typeParam Commands - the commands of the store, by name
   * @typeParam Queries - the queries of the store, by name
   * @throws QuorateError `INVALID_ARGUMENT` unless the option `stores` lists the store
   */
  use<Commands, Queries>(
    definition: StoreDefinition<Commands, Queries>,
  ): StoreClient<Commands, Queries>
}

/** {@link StoreOptions}, with the values of `blobs` and `topics` that decide whether the store has them. */
export type OpenOptions<Blobs, Topics> = StoreOptions &
  Partial<Record<'blobs', Blobs> & Record<'topics', Topics>>

/** A store that is known to have the parts that its options turn on. */
export type OpenedStore<Blobs, Topics = undefined> = Store &
  ([Topics] extends [true | object] ? Readonly<Record<'topics', Log>> : unknown) &
  ([Blobs] extends [true | object] ? Readonly<Record<'blobs', HostedBlobs>> : unknown)

/**
 * Opens a store: on this host alone, or as one host of a cluster where `peers` names the others.
 * Resolves when this host takes part; the first call waits until a majority of a shard's hosts does.
 * Calls in one process with the same `data` and equal options share a store, until each has closed it.
 *
 * @throws QuorateError `INVALID_OPTIONS` where an option is missing, unknown or contradicts another or the
 * store in `data`, `UNAVAILABLE` where no host answers one that joins, and what `createHost`, `createKv` and
 * `serveKv` throw, such as `STORAGE_LOCKED` or `PORT_IN_USE`
 *
 * @example
 * ```ts
 * const store = await openStore({ data: './data' })
 * const greetings = store.kv.at('greetings/', textCodec())
 * await greetings.put('en', 'hello', { ttlMs: 60_000 })
 * console.log((await greetings.get('en'))?.value)
 * await store.close()
 * ```
 */
export function openStore<const Blobs = undefined, const Topics = undefined>(
  options: OpenOptions<Blobs, Topics>,
): Promise<OpenedStore<Blobs, Topics>>
/** Opens a store whose options are known only at run time. */
export function openStore(options: StoreOptions): Promise<Store>
export async function openStore(options: StoreOptions): Promise<Store> {
  checkStoreOptions(options)
  return openShared(options, () => startStore(options)).catch(async (error: unknown) => {
    throw needsConversion(error) ? await withConversionCode(error, options) : error
  })
}

async function startStore(options: StoreOptions): Promise<Store> {
  const measured = options.http ? hostMetrics() : undefined
  measured?.setCertificates(undefined)
  const started = await startHost(withMetrics(options, measured), async (parts) => ({
    blobs: parts.blobs,
    topics: parts.topics,
    stores: parts.stores,
    ...(await serveClients(options, parts, measured)),
  }))
  const { host, kv, blobs, topics, server, clientAddress } = started
  const { peers, secret, transport } = options
  if (peers !== undefined && secret === undefined && transport === undefined)
    warnOfOpenHosts(kv.access, host.logger)
  let closing: Promise<void> | undefined
  const close = (how?: AbortOptions): Promise<void> =>
    (closing ??= finishCalls(started, how, options.host?.drainTimeoutMs).then(() =>
      started.close(how),
    ))
  return {
    host,
    kv,
    server,
    clientAddress,
    httpAddress: measured && clientAddress && httpOrigin(clientAddress),
    blobs,
    topics,
    use: (definition) => started.stores.use(definition),
    get status() {
      return closing !== undefined && host.status === 'open' ? 'closing' : host.status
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
    open.push(server)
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
