// A store in one call: checks the options, starts the host, and serves programs elsewhere.
import type { Closeable } from '@quorate/core'
import type { Kv, KvServer } from '@quorate/kv'
import { serveKv } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import { boundTo } from '../net/address.ts'
import { warnOfOpenHosts } from '../server/auth/access.ts'
import { recoveryFileOf } from '../server/auth/sign-in.ts'
import { checkStoreOptions } from './checks.ts'
import { servePort } from './clients.ts'
import type { StoreOptions } from './options.ts'
import type { HostParts } from './start-host.ts'
import { startHost } from './start-host.ts'

/** An open store, and what it is composed of. */
export interface Store extends Closeable {
  /** Its operations: `put`, `get`, `scan`, `transact`, `watch` … */
  readonly kv: Kv
  /** This process's share of the cluster: health, events, other groups. */
  readonly host: Host
  /** The side that serves programs elsewhere; `undefined` without the option `clients`. */
  readonly server: KvServer | undefined
  /** Where programs elsewhere connect, such as `ws://127.0.0.1:7002`; `undefined` unless `clients` is a port. */
  readonly clientAddress: string | undefined
}

/**
 * Opens a store: on this host alone, or as one host of a cluster where `peers` names the others.
 * Resolves when this host takes part; the first call waits until a majority of a shard's hosts does.
 *
 * @throws QuorateError `INVALID_OPTIONS` where an option is missing, unknown or contradicts another or the
 * store in `data`, `UNAVAILABLE` where no host answers one that joins, and what `createHost`, `createKv` and
 * `serveKv` throw, such as `STORAGE_LOCKED` or `PORT_IN_USE`
 */
export async function openStore(options: StoreOptions): Promise<Store> {
  checkStoreOptions(options)
  const started = await startHost(options, (parts) => serveClients(options, parts))
  const { host, kv, server, clientAddress } = started
  const { peers, secret, transport } = options
  if (peers !== undefined && secret === undefined && transport === undefined)
    warnOfOpenHosts(kv.access, host.logger)
  return {
    host,
    kv,
    server,
    clientAddress,
    get status() {
      return host.status
    },
    close: (how) => started.close(how),
    [Symbol.asyncDispose]: () => started.close(),
  }
}

async function serveClients(
  options: StoreOptions,
  { host: { id, cluster }, kv, directory, open }: HostParts,
): Promise<Pick<Store, 'server' | 'clientAddress'>> {
  const { clients, data, peers } = options
  if (clients === undefined) return { server: undefined, clientAddress: undefined }
  if (typeof clients === 'object') {
    const server = await serveKv({ kv, listener: clients })
    open.push(server)
    return { server, clientAddress: undefined }
  }
  const own = peers?.[id]
  const bind = own === undefined ? '127.0.0.1' : boundTo(own).host
  const recoveryFile = data === undefined ? undefined : recoveryFileOf(data, id)
  const isShared = own !== undefined
  const port = { port: clients, bind, cluster, recoveryFile, directory, isShared }
  const { server, address } = await servePort(kv, port, open)
  return { server, clientAddress: address }
}
