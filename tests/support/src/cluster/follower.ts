// A reconciler on a fake host, whose shard map leader responds as the test configures.
import {
  QuorateError,
  decodeUtf8,
  noMetrics,
  silentLogger,
} from '../../../../packages/core/src/index.ts'
import { onTestFinished } from 'vitest'
import { noShard } from '../../../../packages/cluster/src/compose/bare-store.ts'
import type { PlacedStore } from '../../../../packages/cluster/src/hosts/placed-store.ts'
import {
  MapMachine,
  encodeChange,
  hostTable,
} from '../../../../packages/cluster/src/map/map-machine.ts'
import { encodeAnswerJson, encodeRequest } from '../../../../packages/cluster/src/protocol/admin.ts'
import type { AnyRequest } from '../../../../packages/cluster/src/protocol/admin.ts'
import type { PlacementChange } from '../../../../packages/cluster/src/protocol/map-changes.ts'
import type {
  ShardMap,
  ShardPlacement,
} from '../../../../packages/cluster/src/protocol/shard-map.ts'
import type {
  ReconcilerContext,
  ReconcilerHooks,
} from '../../../../packages/cluster/src/reconcile/context.ts'
import { Reconciler } from '../../../../packages/cluster/src/reconcile/reconciler.ts'
import type { ReconcilerTools } from '../../../../packages/cluster/src/reconcile/reconciler.ts'
import { LocalSets } from '../../../../packages/cluster/src/sets/local-sets.ts'
import { ManualClock } from '../time/manual-clock.ts'
import { pass, settled } from '../time/outcome.ts'

export const voters = ['a', 'b', 'c']
export const mapOf = (version: number, shard: Partial<ShardPlacement> = {}): ShardMap => ({
  version,
  shards: [{ epoch: 1, voters, ...shard }],
  hosts: hostTable(['a', 'b', 'c', 'd'].map((id) => [id, 'active'] as const)),
  paused: false,
  map: { hosts: voters },
})
export const MOVED = { epoch: 2, voters: ['b', 'c', 'd'], left: ['a'] }
export const parsed = (bytes: Uint8Array): unknown => JSON.parse(decodeUtf8(bytes))

/** Replaces parts of the reconciler's context. A store can supply its own state machine and hooks. */
export interface FollowerOptions extends Partial<ReconcilerContext> {
  readonly isStored?: boolean
  readonly machine?: MapMachine
  readonly hooks?: (tools: ReconcilerTools) => ReconcilerHooks
}

const noHooks = (): ReconcilerHooks => ({ installed() {}, propose: noShard, answer: noShard })

/** Host a, an initial member of the shard map and its only shard, or host d, which has no replicas. */
export class Follower {
  readonly clock = new ManualClock()
  readonly machine: MapMachine
  readonly reconciler: Reconciler
  readonly events: string[] = []
  /** The map that a quorum read returns; `undefined` without a quorum. */
  confirmed: ShardMap | undefined = mapOf(1)
  fetches = 0
  leader: string | undefined = 'b'
  isOpen = false
  isStored = false
  opens = true
  hasQuorum = true
  #index = 0

  constructor(id: 'a' | 'd', own: FollowerOptions = {}) {
    this.machine = own.machine ?? new MapMachine(mapOf(1))
    const { clock, machine } = this
    this.isStored = own.isStored === true
    const store = {
      suspects: () => new Set(),
      host: {
        id,
        clock,
        logger: silentLogger,
        metrics: noMetrics,
        reachablePeers: () => [],
        stored: () => [],
        spareDiskBytes: () => Infinity,
        reachable: (other: string) => other !== 'a',
        stores: () => this.isStored,
        health: () => ({ reasons: [] }),
      },
      routes: { version: 1, all: [] },
      router: {
        admin: async () => {
          // The limit breaks a busy loop.
          if (++this.fetches > 200 || this.confirmed === undefined)
            throw new QuorateError('TIMEOUT', 'no quorum')
          return encodeAnswerJson(this.confirmed)
        },
      },
      ask: () => Promise.reject(new Error('no response')),
      replica: (shard: number) =>
        shard === 0 && this.isOpen ? { replica: {}, machine: { epoch: Infinity } } : undefined,
      hasFailed: () => false,
      group: () => 'kv-0',
      remove: () => (this.isOpen = false),
      dropped() {},
    }
    const replica = {
      id,
      status: 'open',
      consensus: () => ({ leader: this.leader, membership: { voters, learners: [] } }),
      takeSnapshot: async () => {},
      readBarrier: async (mode: string) => {
        if (mode === 'quorum' && !this.hasQuorum) throw new QuorateError('NO_QUORUM', 'cut off')
      },
    }
    this.reconciler = new Reconciler(
      {
        store,
        mapHosts: voters,
        known: [],
        isFresh: id === 'a',
        waitsForMap: false,
        loss: {
          confirmed() {},
          mayHaveHeld: () => false,
          hasGrown: () => false,
          hasEnded: async () => true,
        },
        initial: machine.placement,
        sets: new LocalSets(store as unknown as PlacedStore),
        intervalMs: 100,
        map: () => (id === 'a' ? { replica, machine } : undefined),
        holdMap: async (hold: boolean) => void this.events.push(`hold the map: ${hold}`),
        dropMap: async () => {},
        startReplica: async (_: number, members?: readonly string[]) => {
          if (!this.opens) throw new Error('a damaged log')
          this.events.push(members === undefined ? 'join' : 'bootstrap')
          this.isOpen = this.isStored = true
        },
        dropReplica: async () => {
          this.events.push('drop')
          this.isStored = false
        },
        ...own,
      } as unknown as ReconcilerContext,
      own.hooks ?? noHooks,
    )
    onTestFinished(() => this.reconciler.close())
  }

  async start(): Promise<this> {
    await this.reconciler.start()
    await settled()
    return this
  }

  /** Applies the move of the shard from a to d to the local map replica. */
  applyMove(): void {
    const changes: readonly PlacementChange[] = [
      { type: 'plan', shard: 0, epoch: 1, to: MOVED.voters, reason: '' },
      { type: 'complete', shard: 0, move: 1 },
    ]
    void this.machine.apply(
      changes.map((change) => ({ index: ++this.#index, payload: encodeChange(change) })),
    )
  }

  /** Advances by `times` poll intervals, and returns the replica events since the last call. */
  async poll(times = 1): Promise<readonly string[]> {
    await pass(this.clock, times * 100, 100)
    return this.events.splice(0)
  }

  async answer<Request extends AnyRequest>(request: Request): Promise<unknown> {
    return parsed(await this.reconciler.answer(encodeRequest(request), 1_000))
  }
}
