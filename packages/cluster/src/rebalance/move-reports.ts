// Tells operators about moves: how many are in flight, how much they copy, and why they are stuck.
import type { Counter, Gauge } from '@quorate/core'
import type { JobReport } from '../hosts/administration.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { allShards } from '../map/shards.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { RebalancerHooks } from './context.ts'
import type { FailureDetector } from './failure-detector.ts'
import { StuckMoves, catchingUp, idleDrains } from './stuck-moves.ts'
import type { Obstacle } from './stuck-moves.ts'

/** The metrics and the status of moves. */
export class MoveReports {
  readonly copied: Counter
  readonly #pending: Gauge
  readonly #stuck: StuckMoves
  readonly #detector: FailureDetector

  constructor(store: PlacedStore, detector: FailureDetector) {
    const { metrics } = store.host
    const labels = { store: store.name }
    this.#pending = metrics.gauge(
      'kv_moves_pending',
      'replica moves in flight; reported by the shard map leader',
      labels,
    )
    this.copied = metrics.counter(
      'kv_move_copied_bytes_total',
      'bytes that moves, splits and merges have begun to copy',
      labels,
    )
    this.#stuck = new StuckMoves(store)
    this.#detector = detector
  }

  get stuck(): JobReport['stuck'] {
    return this.#stuck.causes
  }

  countMoves(placement: ShardMap): void {
    this.#pending.set(allShards(placement).filter(([, { move }]) => move !== undefined).length)
  }

  /** Reports the obstacles that moves have met in one check. Adds those of work without a move, such as a drain without a target. */
  reportObstacles(
    placement: ShardMap,
    obstacles: Map<string, Obstacle>,
    hooks: RebalancerHooks | undefined,
  ): void {
    const detector = this.#detector
    detector.diskSpace.addObstacles(detector.planOptions(detector.deadHosts()), obstacles)
    for (const id of obstacles.size === 0 ? idleDrains(placement) : []) {
      const cause =
        'no host can take over its replicas: add a host, or lower the replication factor'
      obstacles.set(`drain of host ${id}`, { cause })
    }
    hooks?.addObstacles(placement, obstacles)
    for (const [id, left] of detector.reports.rebuilding)
      if (left > 0 && id in placement.hosts && detector.isReachable(id))
        obstacles.set(`host ${id}`, { ...catchingUp(id), left })
    this.#stuck.update(obstacles)
  }

  /** Only the map's leader reports. A former leader that kept its gauges would keep alerts firing after the moves end. */
  reset(): void {
    this.#stuck.reset()
    this.#pending.set(0)
  }
}
