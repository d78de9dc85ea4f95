// The hosts and partition leaders that a remote client knows. Every host forwards requests, so a route is only a shortcut.
import type { GroupRoute, RequestSpec } from '@quorate/cluster/internal'
import { Pool, RoutedCalls } from '@quorate/cluster/internal'
import type { ClientDialer, Clock, ConnectionObserver, Logger, Random } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { shownAddress } from '@quorate/core/internal'
import { pack, unpack } from '../wire/message.ts'
import type { Address, Endpoint, NamedEndpoint, Replies } from '../wire/requests.ts'
import { ATTEMPT_MS, keyOf, POLL_MS, readHint } from '../wire/requests.ts'
import type { LogRequest, LogWelcome } from './codec.ts'
import { logCodec } from './codec.ts'

/** A host responds within this time unless it has stalled. */
const RESPONSE_MS = ATTEMPT_MS + POLL_MS + 1_000
/** How often a busy client lists the hosts. */
const DISCOVER_EVERY_MS = 5_000
const ROUTES_MAX = 16_384

const isEncrypted = (address: string): boolean => address.startsWith('wss:')

interface RemoteOptions extends ConnectionObserver {
  readonly addresses: readonly string[]
  readonly dialer: ClientDialer
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Hosts are named by their instance. `hinted` becomes the leader once it is connected. */
type Route = GroupRoute & { hinted?: string | undefined }

export class RemoteHosts {
  readonly pool: Pool<LogRequest, LogWelcome>
  readonly #options: RemoteOptions
  readonly #calls: RoutedCalls<LogRequest>
  /** By host id. */
  readonly #endpoints = new Map<string, Endpoint & { readonly address: string }>()
  readonly #routes = new Map<string, Route>()
  #discoverAtMs = -Infinity

  constructor(options: RemoteOptions) {
    this.#options = options
    this.pool = new Pool({
      ...options,
      codec: logCodec,
      discovery: { bytes: pack({ op: 'hosts' }), timeoutMs: RESPONSE_MS },
      onDiscovery: (body) => this.#onDiscovery(body),
      onMessage: (message) => this.#onHint(message),
      verify: (welcome, address) => this.#verify(welcome, address),
    })
    const refresh = (): void => {
      this.pool.refresh()
      for (const { instance } of this.#endpoints.values()) this.pool.dial(instance)
    }
    this.#calls = new RoutedCalls({
      ...options,
      exchange: this.pool,
      isTransferring: (host) => this.pool.isTransferring(host),
      callsMax: Infinity,
      refresh,
    })
  }

  /** Sends a request, with retries until the signal is aborted. */
  run<T>(
    bytes: Uint8Array,
    partition: Address | undefined,
    rules: Pick<RequestSpec<T, never>, 'what' | 'write' | 'read'>,
    signal: AbortSignal,
    isPoll: boolean,
  ): Promise<T> {
    const nowMs = this.#options.clock.now()
    if (nowMs >= this.#discoverAtMs) {
      this.#discoverAtMs = nowMs + DISCOVER_EVERY_MS
      this.pool.refresh()
    }
    const route = this.#route(partition)
    const preferred = [route.hinted, route.leader, this.#route().leader]
    route.leader = this.pool.nearest(preferred.filter((host) => host !== undefined))
    if (route.leader === route.hinted) route.hinted = undefined
    const heldMs = isPoll ? POLL_MS : 0
    const request = (timeoutMs: number): LogRequest => ({ bytes, timeoutMs, heldMs })
    const read: typeof rules.read = (body) => {
      const result = rules.read(body)
      if ('value' in result || result.error.code !== 'OUTCOME_UNKNOWN') return result
      // A host that names a new leader is not at fault, and gets the retry too.
      const isInformed = result.error.original?.details['leader'] !== undefined
      return isInformed ? { error: { ...result.error, leader: route.leader } } : result
    }
    const spec = {
      route,
      request,
      anyReplica: false,
      polls: true,
      attemptMs: RESPONSE_MS,
      ...rules,
      read,
    }
    return this.#calls.run(spec, { signal, timeoutMs: Infinity })
  }

  close(): Promise<void> {
    this.#calls.close(new QuorateError('CLOSED', 'the log is closed'))
    return this.pool.close()
  }

  /** The route to a partition, or to the list of topics. */
  #route(partition?: Address): Route {
    const key = partition === undefined ? '' : keyOf(partition)
    const known = this.#routes.get(key)
    if (known !== undefined) return known
    const { pool } = this
    const route: Route = {
      shard: 0,
      epoch: 0,
      leader: undefined,
      // Retries begin with the second member. Without a connection, the pool reports why.
      get members() {
        const hosts = pool.responsive().map(({ host }) => host as string)
        hosts.sort((a, b) => Number(b === route.failed) - Number(a === route.failed))
        return hosts.length > 0 ? hosts : ['']
      },
    }
    if (this.#routes.size >= ROUTES_MAX) this.#routes.clear()
    this.#routes.set(key, route)
    return route
  }

  #onHint(message: Uint8Array): void {
    const hint = readHint(message)
    if (hint === undefined) return
    this.#route(hint).hinted = hint.instance
    this.#learn([hint])
    this.pool.dial(hint.instance)
  }

  #onDiscovery(body: Uint8Array): void {
    const { members, endpoints } = unpack<Partial<Replies['hosts']>>(body).head
    // The response is an error, such as that of a host that cannot list the topics yet.
    if (members === undefined || endpoints === undefined) return
    for (const id of this.#endpoints.keys()) if (!members.includes(id)) this.#endpoints.delete(id)
    this.#learn(endpoints)
  }

  #learn(endpoints: readonly NamedEndpoint[]): void {
    for (const { id, instance, diskId, address } of endpoints) {
      // Credentials that were meant for TLS must not be sent without it.
      if (
        address !== undefined &&
        (isEncrypted(address) || !this.#options.addresses.some(isEncrypted))
      )
        this.#endpoints.set(id, { instance, diskId, address })
    }
    const addresses = new Map(
      [...this.#endpoints.values()].map((one) => [one.instance, one.address]),
    )
    this.pool.learn(addresses, addresses.keys())
    this.pool.prune()
  }

  /** From this machine, an advertised address may lead to another cluster. */
  #verify({ host, diskId }: LogWelcome, address: string): void {
    if (this.#options.addresses.includes(address)) return
    for (const known of this.#endpoints.values())
      if (known.instance === host || (diskId !== undefined && known.diskId === diskId)) return
    throw new QuorateError(
      'UNAVAILABLE',
      `${shownAddress(address)} is not a known host of this log`,
    )
  }
}
