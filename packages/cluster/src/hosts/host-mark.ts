// Durable markers of one host, each stored as a single-member group. A host can test for a marker without reading it.
import { crc32c, decodeUtf8, encodeUtf8, isId, isQuorateError } from '@quorate/core'
import type { ConsensusFactory, NodeId, Replica, StateMachine } from '@quorate/core'
import { createStoreReplica } from './store-groups.ts'
import type { PlacedStore } from './placed-store.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

const TIMEOUT_MS = 10_000
const READ_TIMEOUT_MS = 3_000

type MarkKind = 'left' | 'users' | 'disk'

/** The cluster membership when a marker was created. */
export interface StoredMembership {
  /** The voters of the shard map. */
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

  /** The name of a marker's group, which differs between hosts. */
  static groupOf(store: string, kind: MarkKind, host: NodeId, token: string): string {
    return `${store}-${kind}-${checksumOf(host + token)}`
  }

  /** @param token - distinguishes markers of the same kind */
  constructor(store: PlacedStore, consensus: ConsensusFactory, kind: MarkKind, token = '') {
    this.#store = store
    this.#consensus = consensus.alone ?? consensus
    this.#kind = kind
    this.#token = token
  }

  /** Whether the marker is stored on this host. */
  get exists(): boolean {
    return this.#store.host.stores(this.#group)
  }

  /** Whether a marker of the same kind has a different token. */
  get hasOtherToken(): boolean {
    const { name, host } = this.#store
    const sameKind = new RegExp(`^${name}-${this.#kind}-[0-9a-f]{8}$`)
    return host.stored().some((group) => group !== this.#group && sameKind.test(group))
  }

  /** Creates the marker, and stores the current membership in it. */
  async create({ map, hosts }: ShardMap): Promise<void> {
    const membership: StoredMembership = { map: map?.hosts ?? [], hosts: Object.keys(hosts) }
    await this.#withReplica(async (replica) => {
      // The replica becomes leader once its own vote is durable.
      await replica.readBarrier('quorum', { timeoutMs: TIMEOUT_MS })
      await replica.propose(encodeUtf8(JSON.stringify(membership)), { timeoutMs: TIMEOUT_MS })
    })
  }

  async remove(): Promise<void> {
    await this.#store.host.dropReplica(this.#group)
  }

  /**
   * Reads the stored membership; `undefined` if it is corrupt. A single-member group has no peer to repair an entry from,
   * so it never elects a leader again.
   */
  async read(): Promise<StoredMembership | undefined> {
    return this.#withReplica(async (replica, machine) => {
      try {
        await replica.readBarrier('quorum', { timeoutMs: READ_TIMEOUT_MS })
        return machine.membership
      } catch (error) {
        if (isQuorateError(error, 'TIMEOUT')) return undefined
        throw error
      }
    })
  }

  get #group(): string {
    const { name, host } = this.#store
    return HostMark.groupOf(name, this.#kind, host.id, this.#token)
  }

  async #withReplica<T>(
    work: (replica: Replica, machine: MarkerMachine) => Promise<T>,
  ): Promise<T> {
    const { host } = this.#store
    const stateMachine = new MarkerMachine()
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

/** Stores the most recently written membership. */
class MarkerMachine implements StateMachine {
  #bytes: Uint8Array = encodeUtf8('{}')

  get membership(): StoredMembership {
    const { map = [], hosts = [] } = JSON.parse(
      decodeUtf8(this.#bytes),
    ) as Partial<StoredMembership>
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
