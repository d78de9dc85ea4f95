// The client port: keys, topics and custom stores over WebSocket, the requests of joining hosts, and optionally HTTP.
import { FollowedServer, named } from '@quorate/cluster/internal'
import { systemClock } from '@quorate/core'
import type { KvServer } from '@quorate/kv'
import { serveKv } from '@quorate/kv'
import { webSocketListener } from '@quorate/transport-ws'
import { STORES_PATH } from '../client/addresses.ts'
import { urlHost } from '../net/address.ts'
import { listen } from '../net/ports.ts'
import { refuseOtherUpgrades } from '../net/upgrade-paths.ts'
import { accessRule, clientTls, loopbackUntilUsers } from '../server/auth/access.ts'
import { connectionUsers } from '../server/auth/connections.ts'
import type { SignIn } from '../server/auth/sign-in.ts'
import { STREAM_URL } from '../server/http/event-stream.ts'
import { createJoinHttp } from '../server/http/hosts-http.ts'
import type { HostMetrics } from '../server/monitor/metrics.ts'
import { serveCustomStores } from '../server/stores/serve-stores.ts'
import { TOPICS_PATH } from '../server/topics/names.ts'
import { serveTopics } from '../server/topics/serve-topics.ts'
import { clientEndpoint } from './endpoint.ts'
import { networkRefusal } from './first-admin.ts'
import { hostHttp } from './http-server.ts'
import type { HostParts } from './host-parts.ts'
import type { StartOptions } from './start-options.ts'
import { chosenStorage } from './storage-pairing.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** Where the CLI looks for keys on every host. */
export const COMMAND_PATH = '/client'
/** What HTTP requests get to finish even with a shorter `drainTimeoutMs`. */
const GRACE_MS = 1_000

/** An open client port. */
export interface ClientPort {
  readonly server: KvServer
  /** Where clients connect; `undefined` with a listener of the caller. */
  readonly address?: string
  readonly port?: number
  /** Present if the port serves the HTTP API. */
  readonly http?: FollowedServer | undefined
}

/**
 * Opens the port, if the options ask for one. It closes with the host.
 *
 * @param measured - present if the host serves HTTP
 * @throws QuorateError `PORT_IN_USE`, `UNAVAILABLE`, `INVALID_OPTIONS`
 */
export async function openClientPort(
  parts: HostParts,
  options: StartOptions,
  signIn: SignIn,
  measured: HostMetrics | undefined,
): Promise<ClientPort | undefined> {
  const { host, kv, topics, stores, credentials, directory, failure, open } = parts
  const { connectionsPerAddressMax, signInTtlMs, clientPath, wording = PROGRAM_WORDING } = options
  if (typeof options.clients === 'object') {
    const server = await serveKv({ kv, listener: options.clients, signInTtlMs })
    open.push(failure.closeEarly(server))
    return { server }
  }
  const { port, bind, name, names, isAdvertised, clientAuth } = clientEndpoint(options)
  if (port === undefined) return undefined

  const { tls } = credentials.current
  const refusal = networkRefusal(options)
  const access =
    refusal === undefined ? accessRule(tls, clientAuth) : loopbackUntilUsers(kv.access, refusal)
  const guards = { signIn, access, tls: tls && clientTls(tls, clientAuth) }
  const full =
    measured &&
    hostHttp(parts, {
      ...guards,
      measured,
      names,
      storage: chosenStorage(options),
      replaceAfterMs: options.kv?.managed?.replaceAfterMs,
    })
  const http = full ?? createJoinHttp({ ...guards, directory, users: kv.access })
  credentials.onChange((next) => {
    if (next.tls && 'setSecureContext' in http)
      http.setSecureContext(clientTls(next.tls, clientAuth))
  })
  const path = clientPath ?? '/'
  http.on('upgrade', (request: { url?: string }) => {
    if (request.url === COMMAND_PATH) request.url = path
  })
  refuseOtherUpgrades(http, [path, topics && TOPICS_PATH, STORES_PATH])
  const isEndless = (url: string): boolean => STREAM_URL.test(url)
  // Sockets run in real time, whatever the host's clock.
  const followed = new FollowedServer(http, {
    clock: systemClock(),
    logger: host.logger,
    isEndless,
  })
  open.push(named('the client port', { close: () => followed.close(full ? GRACE_MS : 0) }))
  if (full !== undefined) options.beforeListening?.(kv, full)
  const remedy = `stop the program that uses it, or choose ${wording.otherClientPort}`
  const bound = await listen(http, port, bind, remedy)
  const address = `${tls ? 'wss' : 'ws'}://${urlHost(name)}:${bound}${clientPath ?? ''}`

  const users = connectionUsers(signIn, access)
  const { authenticate, authenticateForStatus, userOf, callerOf } = users
  const clients = { server: http, authenticate, userOf, connectionsPerAddressMax }
  const listener = webSocketListener({ ...clients, path, authenticate: authenticateForStatus })
  const advertise = isAdvertised ? address : undefined
  const server = await serveKv({ kv, listener, callerOf, advertise, signInTtlMs })
  const first = open.push(server) - 1
  const context = { host, kv, clients, callerOf, advertise, signInTtlMs: signIn.ttlMs }
  if (topics !== undefined) await serveTopics(topics, context, open)
  const pages = { origins: options.storeOrigins, hosts: names }
  if (kv.cluster !== undefined)
    await serveCustomStores(kv.cluster, stores.hosted.values(), { ...context, pages }, open)
  // The clients of a failed host must move to another host.
  open.push(...open.splice(first).map((service) => failure.closeEarly(service)))
  return { server, address, port: bound, http: full && followed }
}
