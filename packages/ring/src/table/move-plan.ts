// From one table of shards to the next as single moves, in batches that hosts can bear, with a
// certificate that the moves are the fewest possible.
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { countMoved, NONE } from './assignment.ts'
import { level, lowerBound, settle } from './exchange.ts'
import { leastOwnerChanges } from './leaders.ts'
import type { Member } from '../members.ts'
import { replicaAssignment, solveTable } from './replica-table.ts'
import type { TableProblem } from './replica-table.ts'
import { partsOf, renumber, saltsOf } from './shard-table.ts'
import type { ShardTable } from './shard-table.ts'
import type { TableParts } from './table-parts.ts'
import type { ZoneViolation } from './shard-report.ts'
import { ZoneCounts, zoneMap } from '../zones.ts'
import type { ZoneMap } from '../zones.ts'

/** One replica that moves. */
export interface Move {
  /** The number of the shard that moves. */
  readonly shard: ShardId
  /** Source member, or `undefined` if a replica is only added. */
  readonly from: NodeId | undefined
  /** Target member, or `undefined` if a replica is only removed. */
  readonly to: NodeId | undefined
}

/** A change of a shard's preferred leader. */
export interface LeaderMove {
  /** The number of the shard whose leader changes. */
  readonly shard: ShardId
  /** Old leader, or `undefined` if there was none. */
  readonly from: NodeId | undefined
  /** New leader, or `undefined` if there is none. */
  readonly to: NodeId | undefined
}

/**
 * A proof of how few replicas a membership change must move.
 *
 * To check the proof, add each member's price to the cost of placing a replica on that member.
 * Choose the cheapest valid members for each shard independently, then subtract each member's price
 * times its quota. For any prices, no table can move fewer replicas than the result, `lowerBound`.
 * A plan that reaches the bound is minimal.
 */
export interface MoveCertificate {
  /** Number of replicas that are copied to another member. */
  readonly moved: number
  /** Minimum number of copies for any table with the same members and rules. */
  readonly lowerBound: number
  /** `moved` minus `lowerBound`; 0 if the new table is the result of `with` on the old table. */
  readonly needless: number
  /** The price of each member that proves the bound. */
  readonly prices: ReadonlyMap<NodeId, number>
}

/** The number of shards that change their owner, and the number that balance requires. */
export interface OwnerChanges {
  /** Number of shards whose preferred leader changes. */
  readonly changed: number
  /**
   * Number of changes that any table needs to give each member its share of leaders.
   *
   * The bound ignores zones and the cost of copying replicas, so it cannot always be reached.
   */
  readonly lowerBound: number
}

/** The limit on simultaneous moves. */
export interface BatchLimit {
  /** Maximum moves per member in a batch, with incoming and outgoing moves counted separately. */
  readonly perMember: number
  /**
   * Maximum number of moves in a batch.
   *
   * @defaultValue No limit.
   */
  readonly total?: number | undefined
}

/** The changes from one table to the next. */
export interface MovePlan {
  /** Version of the old table. */
  readonly from: number
  /** Version of the new table. */
  readonly to: number
  /** The moves, by shard. */
  readonly moves: readonly Move[]
  /** Changes of preferred leaders, which copy no data. */
  readonly leaders: readonly LeaderMove[]
  /** How many shards change their owner, which is the member that `locate` returns. */
  readonly ownerChanges: OwnerChanges
  /** Proof of the minimum number of moves. */
  readonly certificate: MoveCertificate
  /** Placement rules that the new table violates. */
  readonly violations: readonly ZoneViolation[]
  /**
   * Splits the moves into batches, with at most one move per shard in each batch.
   *
   * After every move, a shard's replicas are on distinct members, and their number is at least the
   * smaller of the old and the new number.
   *
   * @throws `INVALID_ARGUMENT` if a limit is not a positive integer.
   *
   * @example
   * ```ts
   * import { diff, shardTable } from '@quorate/ring'
   *
   * const before = shardTable({ members: ['a', 'b', 'c'], shards: 16 })
   * const plan = diff(before, before.with({ add: ['d'] }))
   * for (const batch of plan.batches({ perMember: 2 })) console.log(batch)
   * ```
   */
  batches(limit: BatchLimit): readonly (readonly Move[])[]
}

/** Plans the moves from one table to another. */
export function planMoves(before: ShardTable, after: ShardTable): MovePlan {
  const a = partsOf(before)
  const b = partsOf(after)
  if (a.shards !== b.shards || a.rule.name !== b.rule.name) {
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `Tables of ${a.shards} shards by ${a.rule.name} and ${b.shards} by ${b.rule.name} do not compare`,
    )
  }
  const zones = zoneMap(b.members, b.zones)
  const moves: Move[] = []
  const leaders: LeaderMove[] = []
  const zonesOfId = new Map(b.members.map((member, index) => [member.id, index]))
  for (let shard = 0; shard < a.shards; shard++) {
    const old = rowOf(a, shard)
    const next = rowOf(b, shard)
    moves.push(...movesOf(shard, old, next, zones, zonesOfId))
    if (old[0] !== next[0]) leaders.push({ shard, from: old[0], to: next[0] })
  }
  const problem = problemOf(a, b, zones)
  const placed = replicaAssignment({ ...problem, replicas: b.rows.width }, b.rows.owners)
  const least = placed.width === 0 ? leaders.length : leastOwnerChanges(placed, problem.weights)
  return {
    from: a.version,
    to: b.version,
    moves,
    leaders,
    ownerChanges: { changed: leaders.length, lowerBound: least },
    certificate: certify(problem, b, countMoved(placed)),
    violations: after.violations,
    batches: (limit) => inBatches(moves, limit),
  }
}

function rowOf(parts: TableParts, shard: number): readonly NodeId[] {
  const { rows, members } = parts
  const row = rows.owners.subarray(shard * rows.width, (shard + 1) * rows.width)
  return Array.from(row, (owner) => members[owner]!.id)
}

// Where several replicas of a shard move, each arrival is paired with the departure that leaves
// it the fewest zones to share, so that no state between is worse than it has to be.
function movesOf(
  shard: ShardId,
  old: readonly NodeId[],
  next: readonly NodeId[],
  zones: ZoneMap,
  index: ReadonlyMap<NodeId, number>,
): readonly Move[] {
  const gone = old.filter((id) => !next.includes(id))
  const come = next.filter((id) => !old.includes(id))
  if (gone.length <= 1 && come.length <= 1) {
    return gone.length + come.length === 0 ? [] : [{ shard, from: gone[0], to: come[0] }]
  }
  const moves: Move[] = []
  const counts = new ZoneCounts(zones)
  const count = (id: NodeId, by: 1 | -1): void => {
    const member = index.get(id)
    if (member !== undefined) counts.add(member, by)
  }
  for (const id of old) count(id, 1)
  while (come.length > 0 || gone.length > 0) {
    const [from, to] = bestPair(gone, come, (out, into) => {
      if (out !== undefined) count(out, -1)
      const cost = into === undefined ? 0 : counts.cost(index.get(into)!)
      if (out !== undefined) count(out, 1)
      return cost
    })
    if (from !== undefined) count(gone.splice(gone.indexOf(from), 1)[0]!, -1)
    if (to !== undefined) count(come.splice(come.indexOf(to), 1)[0]!, 1)
    moves.push({ shard, from, to })
  }
  return moves
}

function bestPair(
  gone: readonly NodeId[],
  come: readonly NodeId[],
  cost: (out: NodeId | undefined, into: NodeId | undefined) => number,
): readonly [NodeId | undefined, NodeId | undefined] {
  let best: readonly [NodeId | undefined, NodeId | undefined] = [gone[0], come[0]]
  let least = Infinity
  for (const out of gone.length > 0 ? gone : [undefined]) {
    for (const into of come.length > 0 ? come : [undefined]) {
      const value = cost(out, into)
      if (value >= least) continue
      least = value
      best = [out, into]
    }
  }
  return best
}

function problemOf(a: TableParts, b: TableParts, zones: ZoneMap): TableProblem {
  return {
    shards: b.shards,
    replicas: b.replicas,
    weights: b.members.map((member) => member.weight),
    salts: saltsOf(b.members),
    zones,
    before: renumber(a.rows, a.members, b.members),
  }
}

function certify(problem: TableProblem, b: TableParts, moved: number): MoveCertificate {
  const start = isBest(b, problem.zones) ? b.rows.owners.slice() : solveTable(problem).owners
  const best = replicaAssignment(problem, start)
  level(best)
  const price = settle(best)
  const bound = best.width === 0 ? 0 : lowerBound(best, price)
  return { moved, lowerBound: bound, needless: moved - bound, prices: byId(b.members, price) }
}

function byId(members: readonly Member[], price: Int32Array): ReadonlyMap<NodeId, number> {
  return new Map(members.map((member, index) => [member.id, price[index]!]))
}

// Whether every shard is spread over zones as well as it can be.
function isBest(parts: TableParts, zones: ZoneMap): boolean {
  const { rows, shards, replicas } = parts
  const costs = zones.root.costs.slice(0, replicas)
  if (rows.width !== costs.length) return false
  const least = costs.reduce((sum, cost) => sum + cost, 0)
  for (let shard = 0; shard < shards; shard++) {
    const counts = new ZoneCounts(zones)
    let cost = 0
    for (const owner of rows.owners.subarray(shard * rows.width, (shard + 1) * rows.width)) {
      cost += counts.cost(owner)
      counts.add(owner, 1)
    }
    if (cost !== least) return false
  }
  return !rows.owners.includes(NONE)
}

function inBatches(moves: readonly Move[], limit: BatchLimit): readonly (readonly Move[])[] {
  const most = Number.MAX_SAFE_INTEGER
  const perMember = checkInteger('perMember', limit.perMember, 1, most, 'INVALID_ARGUMENT')
  const total = checkInteger('total', limit.total ?? most, 1, most, 'INVALID_ARGUMENT')
  const batches: Move[][] = []
  let rest = moves
  while (rest.length > 0) {
    const batch: Move[] = []
    const busy = new Map<string, number>()
    const shards = new Set<ShardId>()
    rest = rest.filter((move) => {
      const sides = [`<${move.from ?? ''}`, `>${move.to ?? ''}`].filter((side) => side.length > 1)
      const full = sides.some((side) => (busy.get(side) ?? 0) >= perMember)
      // A later move of a shard must wait for the earlier, even if that one waits itself.
      const waits = shards.has(move.shard) || full || batch.length >= total
      shards.add(move.shard)
      if (waits) return true
      for (const side of sides) busy.set(side, (busy.get(side) ?? 0) + 1)
      batch.push(move)
      return false
    })
    batches.push(batch)
  }
  return batches
}
