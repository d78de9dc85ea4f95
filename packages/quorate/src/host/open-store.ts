// A store in one call: the host, the store on it and its clients' side, opened in this order and
// closed in the opposite one, also where a later one fails to open.
import type { AbortOptions, Closeable, Lifecycle } from '@quorate/core'
import { closeAll } from '@quorate/core'
import type { Kv, KvServer } from '@quorate/kv'
import { createKv, serveKv } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import { createHost } from '@quorate/runtime'
import type { HostFile } from '../membership/host-table.ts'
import { presentHosts, writeHostFile } from '../membership/host-table.ts'
import { joinPlacement } from '../membership/join.ts'
import { warnOfOpenHosts } from '../server/auth/access.ts'
import { boundTo } from '../net/address.ts'
import type { HostDirectory } from '../membership/host-directory.ts'
import { hostDirectory, placedHosts, setRecordedPeer } from '../membership/host-directory.ts'
import { recoveryFileOf } from '../server/auth/sign-in.ts'
import { checkStoreOptions, idOf } from './checks.ts'
import { servePort } from './clients.ts'
import type { Layout } from './layout.ts'
import { checkStored, layoutOf, recordPath } from './layout.ts'
import type { StoreOptions } from './options.ts'
import { planStore } from './plan.ts'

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
  const layout = options.partitioner === undefined ? await layoutOf(options) : undefined
  const plan = planStore(options, layout)
  const open: Pick<Closeable, 'close'>[] = []
  try {
    const host = await createHost(plan.host)
    open.push(host)
    const file = layout && recordOf(layout)
    const path = recordPath(options)
    // A host that has others may hold any of the shards. Without a record, its peers do not name them all.
    const isAlone = path !== undefined || options.peers === undefined
    if (layout?.isKnown === false && isAlone) checkStored(host, plan.kv.name, layout)
    if (file !== undefined && path !== undefined) await writeHostFile(path, file)
    const kv = await createKv({ host, ...plan.kv })
    open.push(kv)
    const { peers, secret, transport } = options
    if (peers !== undefined && secret === undefined && transport === undefined) {
      warnOfOpenHosts(kv.access, host.logger)
    }
    const directory = file && peers && (await admitHosts(host, kv, file, path, peers))
    if (directory !== undefined) open.push(directory)
    const { server, clientAddress } = await serveClients(options, host.cluster, kv, directory, open)
    if (options.join !== undefined) await takePart(host, kv, layout?.isKnown === true)
    return new OpenStore({ host, kv, server, clientAddress, open })
  } catch (error) {
    // The first failure is the one to report; what closing adds has the same cause.
    await closeAll(open).catch(() => undefined)
    throw error
  }
}

/** The ports are for hosts of the command that do not know their own address: here `peers` has it. */
function recordOf({ plan, hosts }: Layout): HostFile {
  return { plan, hosts, peerPort: 0, clientPort: 0 }
}

/** Keeps the addresses of all hosts, and passes those of new ones to the transport. */
function admitHosts(
  host: Host,
  kv: Kv,
  file: HostFile,
  path: string | undefined,
  peers: Readonly<Record<string, string>>,
): Promise<HostDirectory> {
  for (const { id, peer } of presentHosts(file.hosts)) {
    if (id === host.id) continue
    // A wrong address in the options is an error of this start.
    if (peers[id] === peer) host.setPeer(id, peer)
    else setRecordedPeer(host, id, peer)
  }
  return hostDirectory({
    host,
    file,
    path,
    placed: () => placedHosts(kv.admin),
  })
}

async function serveClients(
  options: StoreOptions,
  cluster: string,
  kv: Kv,
  directory: HostDirectory | undefined,
  open: Pick<Closeable, 'close'>[],
): Promise<Pick<Store, 'server' | 'clientAddress'>> {
  const { clients, data, peers } = options
  if (clients === undefined) return { server: undefined, clientAddress: undefined }
  if (typeof clients === 'object') {
    const server = await serveKv({ kv, listener: clients })
    open.push(server)
    return { server, clientAddress: undefined }
  }
  const id = idOf(options)
  const own = peers?.[id]
  const bind = own === undefined ? '127.0.0.1' : boundTo(own).host
  const recoveryFile = data === undefined ? undefined : recoveryFileOf(data, id)
  const isShared = own !== undefined
  const port = { port: clients, bind, cluster, recoveryFile, directory, isShared }
  const { server, address } = await servePort(kv, port, open)
  return { server, clientAddress: address }
}

/** A new host waits until it may get replicas; a known one usually may, and the others may be starting too. */
async function takePart(host: Host, kv: Kv, isKnown: boolean): Promise<void> {
  const joining = joinPlacement(kv, host.id)
  if (!isKnown) return joining
  joining.catch((error: unknown) => {
    if (host.status === 'open') host.logger.warn({ error }, 'this host may not get replicas yet')
  })
}

class OpenStore implements Store {
  readonly host: Host
  readonly kv: Kv
  readonly server: KvServer | undefined
  readonly clientAddress: string | undefined
  readonly #open: readonly Pick<Closeable, 'close'>[]
  #closing: Promise<void> | undefined

  constructor(
    parts: Pick<Store, 'host' | 'kv' | 'server' | 'clientAddress'> & {
      readonly open: readonly Pick<Closeable, 'close'>[]
    },
  ) {
    this.host = parts.host
    this.kv = parts.kv
    this.server = parts.server
    this.clientAddress = parts.clientAddress
    this.#open = parts.open
  }

  get status(): Lifecycle {
    return this.host.status
  }

  close(options?: AbortOptions): Promise<void> {
    return (this.#closing ??= closeAll(this.#open, options))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
