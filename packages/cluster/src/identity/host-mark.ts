// Facts that release 0.1.0 must still find after a rollback, and that therefore are not in the host record. Each is
// stored as a group with one member.
import { crc32c, decodeUtf8, encodeUtf8, isId, isQuorateError } from '@quorate/core'
import type { ConsensusFactory, NodeId, Replica, StateMachine } from '@quorate/core'
import { createStoreReplica } from '../hosts/store-groups.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

const TIMEOUT_MS = 10_000
const READ_TIMEOUT_MS = 3_000

type MarkKind = 'left' | 'users' | 'disk'

/** What a host knew when it made the record. */
export interface Known {
  /** The hosts of the map. */
  readonly map: readonly NodeId[]
  readonly hosts: readonly NodeId[]
}

/**
 * A marker of one host. `left`: it has left the map's group. `users`: the store has users. `disk`: its keys are in a
 * database.
 */
export class HostMark {
  readonly #store: PlacedStore
  readonly #consensus: ConsensusFactory
  readonly #kind: MarkKind
  readonly #token: string

  /** @param token - tells it from other records of its kind */
  constructor(store: PlacedStore, consensus: ConsensusFactory, kind: MarkKind, token = '') {
    this.#store = store
    this.#consensus = consensus.alone ?? consensus
    this.#kind = kind
    this.#token = token
  }

  /** Whether there is the record. */
  get isThere(): boolean {
    return this.#store.host.stores(this.#group)
  }

  /** Whether there is a record of its kind with another token. */
  get hasOther(): boolean {
    const { name, host } = this.#store
    const ofKind = new RegExp(`^${name}-${this.#kind}-[0-9a-f]{8}$`)
    return (host.stored?.() ?? []).some((group) => group !== this.#group && ofKind.test(group))
  }

  /** Makes the record, with the known hosts. */
  async make({ map, hosts }: ShardMap): Promise<void> {
    const known: Known = { map: map?.hosts ?? [], hosts: Object.keys(hosts) }
    await this.#with(async (replica) => {
      // It leads once its vote for itself is stored.
      await replica.readBarrier('quorum', { timeoutMs: TIMEOUT_MS })
      await replica.propose(encodeUtf8(JSON.stringify(known)), { timeoutMs: TIMEOUT_MS })
    })
  }

  async remove(): Promise<void> {
    await this.#store.host.dropReplica(this.#group)
  }

  /**
   * The hosts that were known when it was made; `undefined` where they cannot be read. A group of one member has no
   * other from which to fetch a damaged entry, and so never has a leader again.
   */
  async known(): Promise<Known | undefined> {
    return this.#with(async (replica, machine) => {
      try {
        await replica.readBarrier('quorum', { timeoutMs: READ_TIMEOUT_MS })
        return machine.known
      } catch (error) {
        if (isQuorateError(error, 'TIMEOUT')) return undefined
        throw error
      }
    })
  }

  /** Each host has a group of its own. */
  get #group(): string {
    const { name, host } = this.#store
    return `${name}-${this.#kind}-${checksumOf(host.id + this.#token)}`
  }

  async #with<T>(work: (replica: Replica, machine: KnownHosts) => Promise<T>): Promise<T> {
    const { host } = this.#store
    const stateMachine = new KnownHosts()
    const members = { voters: [host.id] }
    const consensus = this.#consensus
    const replica = await createStoreReplica(host, {
      group: this.#group,
      consensus,
      stateMachine,
      members,
      isNew: true,
    })
    try {
      return await work(replica, stateMachine)
    } finally {
      await replica.close()
    }
  }
}

function checksumOf(host: NodeId): string {
  return crc32c(encodeUtf8(host)).toString(16).padStart(8, '0')
}

/** The names of hosts that were written down last. */
class KnownHosts implements StateMachine {
  #bytes: Uint8Array = encodeUtf8('{}')

  get known(): Known {
    const { map = [], hosts = [] } = JSON.parse(decodeUtf8(this.#bytes)) as Partial<Known>
    return { map: map.filter(isId), hosts: hosts.filter(isId) }
  }

  apply(commands: Parameters<StateMachine['apply']>[0]): readonly Uint8Array[] {
    for (const { payload } of commands) this.#bytes = payload.slice()
    return commands.map(() => new Uint8Array(0))
  }

  query(): Uint8Array {
    return this.#bytes
  }

  snapshot(): Iterable<Uint8Array> {
    return [this.#bytes]
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const all: number[] = []
    for await (const chunk of chunks) for (const byte of chunk) all.push(byte)
    this.#bytes = Uint8Array.from(all)
  }
}
