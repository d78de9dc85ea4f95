// Serves the watch streams of a store on one host, with the permissions and the fair share of each stream's user.
import type { RestoreRegister } from '@quorate/cluster/internal'
import { StreamServer } from '@quorate/cluster/internal'
import type { StreamSender } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import { fairPool } from '@quorate/core/internal'
import type { FairPool, ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { Access } from '../access/access.ts'
import { demandOf, demandOfWatch } from '../access/demands.ts'
import { rawKeyBytes } from '../key.ts'
import type { StreamOrigin } from '../protocol/stream-origin.ts'
import type { KvRequest, Respond } from '../protocol/wire.ts'
import type { RouteTable } from '../routing/routes.ts'
import { WatchStream } from '../watch/host/watch-stream.ts'
import type { ShardReplica } from './shard-replica.ts'
import { closureOf } from './closed-keys.ts'

/** The limit on the subscriptions of all streams. */
const HOST_BYTES_MAX = 134_217_728

/** The store whose watches are served. */
export interface WatchedStore {
  readonly restores?: RestoreRegister
  readonly host: Pick<Host, 'id' | 'clock' | 'random'>
  readonly access: Access
  readonly routes: Pick<RouteTable, 'version'>
  readonly commandBytesMax: number
  replica(shard: ShardId): ShardReplica | undefined
}

/** The watch streams of clients, of peers and of this host. */
export class WatchStreams {
  /** The memory of all subscriptions, in bytes. */
  readonly memory: FairPool
  /** The origin of this host's own streams. It checks the permissions of its embedded users itself. */
  readonly ownOrigin: StreamOrigin
  readonly #store: WatchedStore
  readonly #server: StreamServer<Pick<StreamOrigin, 'caller'> & StreamSender>
  #connections = 0

  constructor(store: WatchedStore) {
    const { access } = store
    const { id, clock, random } = store.host
    this.#store = store
    this.memory = fairPool(HOST_BYTES_MAX, clock)
    this.ownOrigin = {
      connection: id,
      usersVersion: 0,
      caller: { user: `(host ${id})`, address: '', isOperator: true },
    }
    this.#server = new StreamServer({
      clock,
      random: random.fork(`watch-streams/${id}`),
      mapVersion: () => store.routes.version,
      accept: (stream, { caller }) =>
        new WatchStream({
          stream,
          clock,
          share: this.memory.open(caller?.user, () => stream.close()),
          responseBytesMax: store.commandBytesMax,
          replicaOf: (shard) => store.replica(shard)?.subscriptions,
          mayRead: (raw) => {
            const prefix = rawKeyBytes(raw)
            if (closureOf(store.restores, { kind: 'watch', prefix }) !== undefined) return false
            return !access.isOn || access.check(caller, demandOfWatch(prefix)) === undefined
          },
          usersVersion: () => access.version,
        }),
    })
  }

  /** Calls `respond` once, or throws. */
  handle(request: KvRequest & { readonly kind: 'stream' }, respond: Respond): void {
    const { access } = this.#store
    const { origin, payload } = request
    if (origin === undefined) throw new QuorateError('MALFORMED', 'a stream request has no origin')
    if (access.version < origin.usersVersion)
      throw new QuorateError('UNAVAILABLE', 'this host has not received the latest permissions yet')
    const { caller } = origin
    const refusal = access.check(caller, demandOf(request))
    if (refusal !== undefined) throw refusal
    const owner = JSON.stringify([caller?.user, caller?.credential, caller?.isOperator === true])
    this.#server.handle(payload, { connection: origin.connection, caller, owner }, respond)
  }

  /** Returns the cluster-wide name of a new client connection. */
  connect(): string {
    return `${this.#store.host.id}/${++this.#connections}`
  }

  disconnect(connection: string): void {
    this.#server.disconnect(connection)
  }

  close(): void {
    this.#server.close()
  }
}
