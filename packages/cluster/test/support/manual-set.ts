// A cluster with one set on a manual clock, for tests of how shards move. Each shard stores the last value written.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Replica, StateMachine } from '@quorate/core'
import { raft } from '@quorate/raft'
import { ManualHosts } from '@quorate/test-support/cluster/manual-hosts'
import { pass } from '@quorate/test-support/time/outcome'
import type { ClusterAdmin } from '../../src/api/admin.ts'
import type { KindHandle, OpenShard, OpeningShard } from '../../src/api/sets.ts'
import { createCluster } from '../../src/compose/create-cluster.ts'
import type { ClusterOptions, StandaloneCluster } from '../../src/compose/create-cluster.ts'
import { encodeChange } from '../../src/map/map-machine.ts'
import { shardNumber } from '../../src/map/shards.ts'
import { decodeChangeResult } from '../../src/protocol/map-changes.ts'
import type { PlacementChange } from '../../src/protocol/map-changes.ts'
import type { ShardMap } from '../../src/protocol/shard-map.ts'

/** The groups of the shard map and of the set's first shard. */
export const MAP = 'cluster-map'
export const SHARD = 'shard-0'

interface SetSetup extends Partial<ClusterOptions> {
  /** The host whose admin client the test uses. */
  readonly via: string
  /** The first voters of every shard. Their number is the replication factor. */
  readonly voters: readonly string[]
  readonly shards?: number
  readonly optionsOf?: (host: string) => Partial<ClusterOptions>
}

/** A state machine that stores the last command. */
export function lastValue(): StateMachine {
  let value: Uint8Array = new Uint8Array(0)
  return {
    apply: (commands) => commands.map(({ payload }) => (value = payload.slice())),
    query: () => value,
    snapshot: () => [value],
    async restore(chunks) {
      for await (const chunk of chunks) value = chunk.slice()
    },
  }
}

/** An empty request reads the value, and any other request replaces it. */
async function openShard({ createReplica }: OpeningShard): Promise<OpenShard> {
  const replica = await createReplica({ stateMachine: lastValue() })
  return {
    replica,
    answer: (request, timeoutMs) =>
      request.length === 0
        ? replica.query(request, { timeoutMs })
        : replica.propose(request, { timeoutMs }),
  }
}

/** Manual hosts that run one set. Methods without a group or shard act on its first shard. */
export class ManualSet extends ManualHosts {
  readonly clusters = new Map<string, StandaloneCluster>()
  readonly #kinds = new Map<string, KindHandle>()
  #setup!: SetSetup
  #set = 0

  get admin(): ClusterAdmin {
    return this.clusters.get(this.#setup.via)!.admin
  }

  /** Starts all hosts and creates the set. By default, all hosts are initial members. */
  async start(setup: SetSetup): Promise<this> {
    await this.startHosts(setup)
    await this.createSet()
    return this
  }

  /** Starts all hosts without waiting for a quorum, and keeps the setup for later starts. */
  async startHosts(setup: SetSetup): Promise<void> {
    this.#setup = setup
    for (const id of this.ids) await this.open(id)
  }

  /** Starts the cluster on one host. `own` overrides the options of the setup. */
  async open(id: string, own: Partial<ClusterOptions> = {}): Promise<StandaloneCluster> {
    const { via: _via, shards: _shards, voters, optionsOf, ...options } = this.#setup
    const consensus = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25 })
    const shared = { consensus, members: this.ids, replicas: voters.length, ...options }
    const host = await this.host(id)
    const cluster = await this.run(createCluster({ host, ...shared, ...optionsOf?.(id), ...own }))
    this.clusters.set(id, cluster)
    this.#kinds.set(id, cluster.register({ name: 'values', open: openShard }))
    return cluster
  }

  /** Creates the set once all initial members run, and waits for a leader. */
  async createSet(): Promise<void> {
    const { voters, shards = 1, members = this.ids } = this.#setup
    await this.until(
      async () => (await this.placement()).kinds?.[0]?.hosts.length === members.length,
    )
    const set = { kind: 'values', name: 'values', group: 'shard-{shard}' }
    await this.#change({
      type: 'set-create',
      set,
      voters: Array.from({ length: shards }, () => voters),
    })
    this.#set = (await this.placement()).sets![0]!.id
    await this.until(() =>
      voters.every((id) => this.hosts.get(id)?.replica(SHARD)?.consensus().leader),
    )
  }

  replica(host: string, group: string): Replica {
    return this.hosts.get(host)?.replica(group) as Replica
  }

  /** The shard map, with the shards of the set as its `shards`. */
  async placement(): Promise<ShardMap> {
    const map = await this.run(this.admin.placement())
    return { ...map, shards: map.sets?.[0]?.shards ?? [] }
  }

  /** Commits the plan for the shard's first move. */
  move(to: readonly string[]): Promise<void> {
    return this.#change({
      type: 'plan',
      shard: shardNumber(this.#set, 0),
      epoch: 1,
      to,
      reason: 'a test',
    })
  }

  /** Makes a host the leader of a group. */
  async lead(host: string, group: string): Promise<void> {
    const leader = await this.#leader(group)
    if (leader.id !== host) await this.run(leader.transferLeadership(host))
  }

  async write(value: string): Promise<void> {
    await this.run((await this.#leader(SHARD)).propose(encodeUtf8(value)))
  }

  async read(): Promise<string> {
    return decodeUtf8(await this.run((await this.#leader(SHARD)).query(new Uint8Array(0))))
  }

  /** Writes through a host, which has to find the leader. Resolves with the value that was applied. */
  writeVia(host: string, value: string): Promise<string> {
    return this.#call(host, value)
  }

  /** Reads through a host, which has to find the leader. */
  readVia(host: string): Promise<string> {
    return this.#call(host, '')
  }

  async #call(host: string, request: string): Promise<string> {
    const call = this.#kinds
      .get(host)!
      .call(this.#set, 0, encodeUtf8(request), { write: request !== '' })
    return decodeUtf8(await this.run(call))
  }

  async #change(change: PlacementChange): Promise<void> {
    const leader = await this.#leader(MAP)
    const result = decodeChangeResult(await this.run(leader.propose(encodeChange(change))))
    if (!result.ok) throw new Error(result.message)
  }

  async #leader(group: string): Promise<Replica> {
    const find = (): Replica | undefined =>
      [...this.hosts.values()]
        .map((host) => host.replica(group))
        .find((replica) => replica?.consensus().role === 'leader')
    await this.until(find)
    return find()!
  }

  /** Advances the clock until a condition holds. */
  async until(holds: () => unknown): Promise<void> {
    for (let turn = 0; !(await holds()); turn++) {
      if (turn === 400) throw new Error(`not true after 10 simulated seconds: ${String(holds)}`)
      await pass(this.clock, 25)
    }
  }
}
