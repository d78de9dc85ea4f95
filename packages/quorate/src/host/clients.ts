// The port for programs elsewhere: the store's operations over WebSocket, and beside them the requests of hosts
// that join, as at the port of `quorate node`.
import type { Server } from 'node:http'
import type { KvServer } from '@quorate/kv'
import { serveKv } from '@quorate/kv'
import { webSocketListener } from '@quorate/transport-ws'
import { urlHost } from '../net/address.ts'
import { gracefulClose } from '../net/close-http.ts'
import { listen } from '../net/ports.ts'
import type { HostDirectory } from '../membership/host-directory.ts'
import { createJoinHttp } from '../server/http/hosts-http.ts'
import { connectionUsers } from '../server/auth/connections.ts'
import { SignIn } from '../server/auth/sign-in.ts'
import { STORES_PATH } from '../client/addresses.ts'
import { refuseOtherUpgrades } from '../net/upgrade-paths.ts'
import { serveCustomStores } from '../server/stores/serve-stores.ts'
import { TOPICS_PATH } from '../server/topics/names.ts'
import { serveTopics } from '../server/topics/serve-topics.ts'
import type { HostParts } from './start-host.ts'

const HEADERS_TIMEOUT_MS = 5_000

/** The port of `quorate node` has its dashboard at `/`, so the command looks for the store here. */
const COMMAND_PATH = '/client'

/** Where clients are served. */
export interface ClientPort {
  /** The port; 0 lets the system choose. */
  readonly port: number
  /** What it is bound to. */
  readonly bind: string
  /** The name or address that clients use. */
  readonly name: string
  /** Makes a server with the whole HTTP API. Default: a server that only admits hosts. */
  readonly httpOf: ((signIn: SignIn) => Server) | undefined
  /** The name of the cluster. */
  readonly cluster: string
  /** The file by which an operator signs in; `undefined` where the host has no directory. */
  readonly recoveryFile: string | undefined
  /** Admits hosts; `undefined` where none can join. */
  readonly directory: HostDirectory | undefined
  /** Whether programs on other machines reach the address too. */
  readonly isShared: boolean
  /** The origins of pages that may call custom stores, and the host names that they may use. */
  readonly pages: Readonly<Record<'origins' | 'hosts', readonly string[] | undefined>>
}

/** What serves them. */
export interface Clients {
  /** The side of the store. */
  readonly server: KvServer
  /** Where programs connect. */
  readonly address: string
}

/**
 * Serves clients at a port; what it opens is added to `open`.
 *
 * @throws QuorateError `PORT_IN_USE`
 */
export async function servePort(
  { host, kv, topics, stores, open, failure }: HostParts,
  { port, bind, name, httpOf, cluster, recoveryFile, directory, isShared, pages }: ClientPort,
): Promise<Clients> {
  const signIn = new SignIn({ access: kv.access, cluster, recoveryFile })
  const http = httpOf?.(signIn) ?? createJoinHttp(directory, kv.access, signIn)
  http.headersTimeout = HEADERS_TIMEOUT_MS
  http.on('upgrade', (request) => {
    if (request.url === COMMAND_PATH) request.url = '/'
  })
  refuseOtherUpgrades(http, ['/', topics && TOPICS_PATH, kv.cluster && STORES_PATH])
  open.push(httpOf === undefined ? gracefulClose(http, 0) : gracefulClose(http))
  const remedy = 'stop the program that uses it, or choose another client port'
  const address = `ws://${urlHost(name)}:${await listen(http, port, bind, remedy)}`
  const { authenticate, authenticateForStatus, userOf, callerOf } = connectionUsers(signIn)
  const clients = { server: http, authenticate, userOf }
  const listener = webSocketListener({ ...clients, authenticate: authenticateForStatus })
  const advertise = isShared ? address : undefined
  const server = await serveKv({ kv, listener, callerOf, advertise })
  const first = open.push(server) - 1
  const context = { host, kv, clients, callerOf, advertise, signInTtlMs: signIn.ttlMs }
  if (topics !== undefined) await serveTopics(topics, context, open)
  if (kv.cluster !== undefined)
    await serveCustomStores(kv.cluster, stores.hosted.values(), { ...context, pages }, open)
  // The clients of a failed host must move to another host.
  open.push(...open.splice(first).map((service) => failure.closeEarly(service)))
  return { server, address }
}
