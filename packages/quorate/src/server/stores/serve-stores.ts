// Serves the custom stores of a host on its client port, with the same certificates and users as its keys.
import type { IncomingMessage } from 'node:http'
import { serveStores } from '@quorate/cluster'
import type {
  Cluster,
  HostedStore,
  StoreAction,
  StoreAdminAction,
  StoreRecordAction,
} from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import type { Closeable, Connection } from '@quorate/core'
import { webSocketListener } from '@quorate/transport-ws'
import type { WebSocketListenerOptions } from '@quorate/transport-ws'
import { STORES_PATH, storesAddress } from '../../client/addresses.ts'
import { isExpiry } from '../permissions/expired.ts'
import { ConnectionAccess } from '../permissions/connection-access.ts'
import type { AccessContext } from '../permissions/connection-access.ts'
import { auditedRecords, storeNeeds } from './store-needs.ts'

/** The identity of a page that has failed to sign in. It cannot see status 401, so its handshake is refused instead. */
const refusedPage = (refusal: string): string => JSON.stringify({ refusal, user: '', address: '' })

interface StoresContext extends Omit<AccessContext, 'clock' | 'random'> {
  /** The server of clients, and whom it accepts. */
  readonly clients: WebSocketListenerOptions
  /** The advertised address for keys on the same port. */
  readonly advertise: string | undefined
  readonly pages: Pick<WebSocketListenerOptions, 'origins' | 'hosts'>
}

/** Also serves an empty list, so that clients learn what is missing. What it opens is added to `open`. */
export async function serveCustomStores(
  cluster: Cluster,
  stores: Iterable<HostedStore<unknown, unknown>>,
  context: StoresContext,
  open: Pick<Closeable, 'close'>[],
): Promise<void> {
  const { clients, pages } = context
  const { id, clock, random } = cluster.host
  const access = new ConnectionAccess({
    ...context,
    clock,
    random: random.fork(`store-sign-ins/${id}`),
  })
  open.push(access)
  const authenticate = async (request: IncomingMessage): Promise<string | undefined> => {
    if (request.headers.origin === undefined) return clients.authenticate?.(request)
    try {
      const identity = await clients.authenticate?.(request)
      return identity ?? refusedPage('the credentials are missing, wrong, expired or revoked')
    } catch (error) {
      if (isExpiry(error)) return refusedPage(error.message)
      throw error
    }
  }
  const allow = (
    action: StoreAction | StoreAdminAction | StoreRecordAction,
    connection: Connection,
  ): Promise<true> | true => {
    if (connection.identity?.startsWith('{"refusal":') === true) {
      const { refusal } = JSON.parse(connection.identity) as { refusal: string }
      throw new QuorateError('UNAUTHORIZED', refusal)
    }
    const ofTimers = action.operation === 'cancel-timer' ? action.store : undefined
    const audited = 'keys' in action ? auditedRecords(action) : ofTimers
    const name = 'failures' in action ? `${action.failures}-failures` : action.operation
    const checking = access.check(connection, `store-${name}`, storeNeeds(action), audited)
    return checking?.then(() => true) ?? true
  }
  const listener = access.watch(
    webSocketListener({ ...clients, ...pages, authenticate, path: STORES_PATH }),
  )
  const advertise = context.advertise && storesAddress(context.advertise)
  open.push(
    await serveStores({
      cluster,
      stores: [...stores],
      listener,
      advertise,
      // Permissions apply to whole stores, so the check of the request covers its calls.
      authorizeCalls: false,
      allow,
      allowAdmin: allow,
      allowRecords: allow,
    }),
  )
}
