// What a host of the command serves: WebSocket clients, topics, HTTP and the dashboard on one port, Redis on another.
import { serveKv } from '@quorate/kv'
import type { RedisOptions } from '@quorate/resp'
import { serveRedis } from '@quorate/resp'
import { webSocketListener } from '@quorate/transport-ws'
import type { NodeOptions } from '../../config/host-options.ts'
import { serveOrders } from '../../dev/supervisor/host-orders.ts'
import { hostHttp } from '../../host/http-server.ts'
import type { HostParts } from '../../host/start-host.ts'
import { isWildcard, urlHost } from '../../net/address.ts'
import { gracefulClose } from '../../net/close-http.ts'
import { connectionGate } from '../../net/connection-gate.ts'
import { listen } from '../../net/ports.ts'
import { accessRule, clientTls } from '../../server/auth/access.ts'
import { connectionUsers } from '../../server/auth/connections.ts'
import { SignIn, recoveryFileOf } from '../../server/auth/sign-in.ts'
import type { HostMetrics } from '../../server/monitor/metrics.ts'
import { redisTls } from '../../server/redis/redis.ts'
import { STORES_PATH } from '../../client/addresses.ts'
import { refuseOtherUpgrades } from '../../net/upgrade-paths.ts'
import { serveCustomStores } from '../../server/stores/serve-stores.ts'
import { TOPICS_PATH } from '../../server/topics/names.ts'
import { serveTopics } from '../../server/topics/serve-topics.ts'
import type { Certificates } from '../../tls/credentials.ts'

/** Where a host is reached by clients. */
export interface ClientAddresses {
  readonly clientAddress: string
  readonly dashboard: string
  readonly redis: string | undefined
}

interface PortsContext {
  readonly clientPort: number
  readonly tls: Certificates | undefined
  readonly redis: RedisOptions | undefined
  readonly measured: HostMetrics
}

/**
 * Opens the ports; they are closed with the host.
 *
 * @throws QuorateError `PORT_IN_USE`, `INVALID_OPTIONS`
 */
export async function openClientPorts(
  parts: HostParts,
  flags: NodeOptions,
  { clientPort, tls, redis: forRedis, measured }: PortsContext,
): Promise<ClientAddresses & { reload(tls: Certificates): void; announceShutdown(): void }> {
  const { host, kv, topics, stores, open } = parts
  const { bind, advertise = bind, clientAuth = 'certificate', data, storage } = flags
  const { signInTtl: signInTtlMs, connectionsPerAddress: connectionsPerAddressMax } = flags
  const access = accessRule(tls, clientAuth)
  const names = [...(flags.httpNames ?? []), advertise]
  const recoveryFile = recoveryFileOf(data, host.id)
  const { cluster } = host
  const signIn = new SignIn({ access: kv.access, cluster, recoveryFile, ttlMs: signInTtlMs })
  const http = hostHttp(parts, { signIn, measured, names, storage, tls, clientAuth })
  open.push(gracefulClose(http))
  refuseOtherUpgrades(http, ['/client', topics && TOPICS_PATH, STORES_PATH])
  if (flags.demoGate !== undefined)
    serveOrders(kv, http.recorder, connectionGate(http, flags.demoGate === 'open'))
  const remedy = 'stop the program that uses it, or choose another one with --client-port'
  const port = await listen(http, clientPort, bind, remedy)
  const users = connectionUsers(signIn, (request) => access.callerOf(request) !== undefined)
  const { authenticate, authenticateForStatus, userOf, callerOf } = users
  const clients = { server: http, authenticate, userOf, connectionsPerAddressMax }
  const listener = webSocketListener({
    ...clients,
    path: '/client',
    authenticate: authenticateForStatus,
  })
  const secure = tls === undefined ? '' : 's'
  const clientAddress = `ws${secure}://${urlHost(advertise)}:${port}/client`
  // An address of this machine alone would lead clients of others astray.
  const advertised = isWildcard(advertise) ? undefined : clientAddress
  open.push(await serveKv({ kv, listener, callerOf, advertise: advertised, signInTtlMs }))
  const pages = { origins: flags.storeOrigins, hosts: names }
  const context = { host, kv, clients, callerOf, advertise: advertised, signInTtlMs: signIn.ttlMs }
  if (topics !== undefined) await serveTopics(topics, context, open)
  if (kv.cluster !== undefined)
    await serveCustomStores(kv.cluster, stores.hosted.values(), { ...context, pages }, open)
  const byPassword: RedisOptions['signIn'] = (...given) => signIn.byPassword(...given)
  const redis = forRedis && (await serveRedis(kv, { ...forRedis, signInTtlMs, signIn: byPassword }))
  if (redis !== undefined) open.push(redis)
  return {
    clientAddress,
    dashboard: `http${secure}://${urlHost(tls === undefined ? bind : advertise)}:${port}`,
    redis: redis && `redis${secure}://${urlHost(advertise)}:${redis.port}`,
    announceShutdown: () => http.announceShutdown(),
    reload(next) {
      if ('setSecureContext' in http) http.setSecureContext(clientTls(next, clientAuth))
      redis?.reload({ tls: redisTls(next, clientAuth) })
    },
  }
}
