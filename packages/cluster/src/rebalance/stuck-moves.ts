// Reports moves that make no progress: one log line when a move becomes stuck, one when that ends, and a gauge.
import type { Gauge, NodeId } from '@quorate/core'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { allShards, isBusy } from '../map/shards.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

const STUCK_AFTER_MS = 60_000
/** The leader of the map cannot see the progress of a snapshot transfer, and a large one takes minutes. */
const COPY_STUCK_AFTER_MS = 600_000

/** Why a step of a move has changed nothing. */
export interface Obstacle {
  readonly cause: string
  /** Whether data may be flowing meanwhile. */
  readonly isCopying?: boolean
  /** The work that remains, if known. The deadline begins again when it changes. */
  readonly left?: number
}

/** The obstacle while a group has not committed its last membership change. */
export const UNCOMMITTED: Obstacle = { cause: 'its last membership change is not committed' }

/** The obstacle while a new replica receives its data. */
export function catchingUp(host: NodeId): Obstacle {
  return { cause: `the replica on host ${host} has not caught up`, isCopying: true }
}

/** The obstacle for a step that has thrown. */
export function obstacleOf(error: unknown): Obstacle {
  return { cause: error instanceof Error ? error.message : String(error) }
}

/** The moves that wait, as the leader of the map sees them. */
export class StuckMoves {
  readonly #host: PlacedStore['host']
  readonly #store: string
  readonly #gauge: Gauge
  readonly #waiting = new Map<
    string,
    { readonly sinceMs: number; isStuck: boolean; cause: string; left: number | undefined }
  >()

  constructor({ host, name }: Pick<PlacedStore, 'host' | 'name'>) {
    this.#host = host
    this.#store = name
    this.#gauge = host.metrics.gauge(
      'kv_moves_stuck',
      'moves and drains that make no progress; reported by the shard map leader',
      {
        store: name,
      },
    )
  }

  /** The stuck moves, each with its latest obstacle. */
  get causes(): readonly (readonly [string, string])[] {
    return [...this.#waiting]
      .filter(([, { isStuck }]) => isStuck)
      .map(([move, { cause }]) => [move, cause])
  }

  /** Takes all obstacles of one check, by what is being moved, such as `shard 3`. */
  update(obstacles: ReadonlyMap<string, Obstacle>): void {
    const { clock, logger } = this.#host
    const store = this.#store
    for (const [move, { isStuck, left }] of this.#waiting) {
      if (obstacles.has(move) && obstacles.get(move)?.left === left) continue
      this.#waiting.delete(move)
      // At the level of the first line, so that a log that shows the problem shows its end.
      if (isStuck) logger.warn({ store, move }, 'move is no longer stuck')
    }
    for (const [move, { cause, isCopying, left }] of obstacles) {
      const wait = this.#waiting.get(move) ?? { sinceMs: clock.now(), isStuck: false, cause, left }
      wait.cause = cause
      this.#waiting.set(move, wait)
      const limitMs = isCopying === true ? COPY_STUCK_AFTER_MS : STUCK_AFTER_MS
      if (wait.isStuck || clock.now() - wait.sinceMs < limitMs) continue
      wait.isStuck = true
      logger.warn({ store, move, cause }, 'move is stuck')
    }
    this.#gauge.set([...this.#waiting.values()].filter(({ isStuck }) => isStuck).length)
  }

  /** This host does not lead the map: the next leader reports from now on. */
  reset(): void {
    this.#waiting.clear()
    this.#gauge.set(0)
  }
}

/** The draining hosts that still hold replicas although nothing is being moved. */
export function idleDrains(placement: ShardMap): readonly NodeId[] {
  const { hosts, map, paused } = placement
  const shards = allShards(placement).map(([, held]) => held)
  if (paused || map?.move !== undefined || shards.some(isBusy)) return []
  const holders = new Set([...(map?.hosts ?? []), ...shards.flatMap(({ voters }) => voters)])
  return [...holders].filter((id) => hosts[id] === 'draining')
}
