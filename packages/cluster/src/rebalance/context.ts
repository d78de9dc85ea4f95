// The rebalancer's options, what it needs from its host, and how a store adds work of its own.
import type { CallOptions, Counter, NodeId, Replica, ShardId } from '@quorate/core'
import type { JobReport } from '../hosts/administration.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { MapMachine } from '../map/map-machine.ts'
import type { HostZones } from '../plan/zones.ts'
import type { GroupView, ShardWeights } from '../protocol/admin.ts'
import type { ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import type { Reconciler } from '../reconcile/reconciler.ts'
import type { ShardHandovers } from './handover.ts'
import type { RateLimiter } from './rate-limiter.ts'
import type { Obstacle } from './stuck-moves.ts'

/** The timeout of each request of the rebalancer. */
export const STEP_TIMEOUT_MS = 5_000
/** The default of `replaceAfterMs`. */
export const REPLACE_AFTER_MS = 300_000
/** The default of `lagEntriesMax`. */
export const LAG_ENTRIES_MAX = 64

/** Options of the rebalancer, which moves replicas between hosts. */
export interface RebalanceOptions {
  /**
   * Interval between placement checks, in milliseconds.
   *
   * @defaultValue `1_000`
   */
  readonly intervalMs?: number | undefined
  /**
   * Time after which an unreachable host is suspect, in milliseconds.
   *
   * A suspect host appears in status and metrics, and receives no new replicas.
   *
   * @defaultValue `500`
   */
  readonly suspectAfterMs?: number | undefined
  /**
   * Time after which the replicas of an unreachable host are replaced, in milliseconds.
   *
   * After the same time:
   *
   * - A replica that has stopped permanently on a reachable host is replaced.
   * - A split is abandoned if the new shard has no leader while the old shard has a leader.
   * - A move is abandoned if the shard's leader has no connection to the target host.
   *
   * @defaultValue `300_000` (5 min)
   */
  readonly replaceAfterMs?: number | undefined
  /**
   * Maximum number of concurrent moves, counted separately for keys and for each shard kind.
   *
   * @defaultValue `4`
   */
  readonly movesMax?: number | undefined
  /**
   * Maximum number of concurrent moves to or from one host.
   *
   * @defaultValue `2`
   */
  readonly movesPerHostMax?: number | undefined
  /**
   * Maximum lag at which a new replica is promoted to voter, in log entries.
   *
   * @defaultValue `64`
   */
  readonly lagEntriesMax?: number | undefined
  /**
   * Whether leadership is spread evenly. `leaderZone` applies either way.
   *
   * @defaultValue `true`
   */
  readonly balanceLeaders?: boolean | undefined
  /**
   * The zone whose hosts should lead all groups, so that calls do not wait for a distant leader.
   *
   * Pass the same value on every host. Other zones lead while this zone is down, and in groups that
   * have no replica in it. While hosts prefer different zones, leaders stay where they are.
   *
   * @defaultValue No preference.
   */
  readonly leaderZone?: string | undefined
  /**
   * Maximum average copy rate of all moves, splits and merges together, in bytes per second.
   *
   * A shard's size counts when its new replica starts to catch up. Bytes that are copied while no
   * shard serves their keys count too, but are not delayed.
   *
   * @defaultValue No limit.
   */
  readonly moveBytesPerSecond?: number | undefined
}

/** What a rebalancer works with. */
export interface RebalancerContext {
  readonly store: PlacedStore
  /** This host's view of the map. */
  readonly reconciler: Reconciler
  /** This host's replica of the map's group. */
  readonly map: { readonly replica: Replica; readonly machine: MapMachine }
  /** How many replicas each shard should have, unless the map has a `replicationFactor`. */
  readonly replicas: number
  /** How many hosts should hold the map. */
  readonly mapHostsAsked: number
  /** The zones of hosts. Default none. */
  readonly zones?: HostZones | undefined
  readonly options: RebalanceOptions
  /** Adds the store's own work to the checks. */
  readonly extend?: ((tools: RebalancerTools) => RebalancerHooks) | undefined
}

/** What the rebalancer lends to a store. */
export interface RebalancerTools {
  readonly reconciler: Reconciler
  readonly limiter: RateLimiter
  readonly copied: Counter
  /** Aborted when the rebalancer closes. */
  readonly signal: AbortSignal
  /** The options of one step. */
  readonly step: CallOptions
  /** Whether so much more data fits on the disk of a host. */
  fits(host: NodeId, bytes: number): boolean
  group(shard: ShardId, options: CallOptions): Promise<GroupView>
  change(command: { readonly type: string }): Promise<void>
}

/** A store's own work on the leader of the map, such as splits. */
export interface RebalancerHooks {
  /** Moves the keys of the store's own shards in a reshard. */
  readonly handovers?: ShardHandovers
  /** This host has become the leader. */
  reset(): void
  /** Continues background work, at the start of a check. */
  resume(placement: ShardMap): void
  /** Plans new work, at the end of a check. */
  plan(placement: ShardMap): Promise<void>
  /** Keeps the weights current in place of `plan`, while moves are paused. */
  measure?(placement: ShardMap): Promise<void>
  /** The sizes of its own shards; `undefined` if they count alike. */
  weights?(): ShardWeights | undefined
  addObstacles(placement: ShardMap, obstacles: Map<string, Obstacle>): void
  /** Fences old routes to one of the store's own shards: step 6 in `shard-mover.ts`. It must be safe to repeat. */
  beforeComplete(shard: ShardId, held: ShardPlacement): Promise<void>
  copied?(): JobReport['copied']
  /** Waits for its background work. */
  idle(): Promise<void>
}
