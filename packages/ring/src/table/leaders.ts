// Chooses the leader of each shard, which is the owner that `locate` returns. Leaders are balanced by
// weight, and a change of members keeps as many of them as it can without copying more replicas.
import { countMoved, held, holds, NONE, placeCost, replace } from './assignment.ts'
import type { Assignment } from './assignment.ts'
import { level, settle } from './exchange.ts'
import { leaderQuotas } from './quotas.ts'

/** How often the replicas are rearranged in search of fewer owner changes. */
const ROUNDS_MAX = 16

/** The search ends once the owner changes are within this factor of their lower bound. */
const CLOSE_ENOUGH = 1.05

type PlaceTest = (shard: number, member: number) => boolean

/**
 * Where one member has too many replicas and leaders, and another too few of both, moves both at
 * once. This greedy pass leaves little for the search in {@link keepLeaders}.
 */
export function handOverLeaders(replicas: Assignment, weights: readonly number[]): void {
  const { load, low, rule } = replicas
  const leaders = firstPlaces(replicas)
  const led = countByMember(leaders, replicas.members)
  const quotas = leaderQuotas(weights, replicas.high, replicas.shards)
  for (const keeps of [quotas.high, quotas.low]) {
    leaders.forEach((gone, shard) => {
      if (led[gone]! <= keeps[gone]! || load[gone]! <= low[gone]!) return
      rule.open(replicas.owners, shard, gone)
      let best = -1
      let most = 0
      for (let next = 0; next < replicas.members; next++) {
        const missing = Math.min(quotas.low[next]! - led[next]!, low[next]! - load[next]!)
        if (missing <= most || !rule.allows(next) || holds(replicas, shard, next)) continue
        best = next
        most = missing
      }
      if (best < 0) return
      replace(replicas, shard, gone, best)
      leaders[shard] = best
      led[gone]!--
      led[best]!++
    })
  }
}

/** Moves each shard's leader to the first place of its row. */
export function placeLeaders(replicas: Assignment, leaders: Uint16Array): void {
  for (let shard = 0; shard < replicas.shards; shard++) {
    const first = shard * replicas.width
    const place = replicas.owners.indexOf(leaders[shard]!, first)
    replicas.owners[place] = replicas.owners[first]!
    replicas.owners[first] = leaders[shard]!
  }
}

/** The fewest owner changes of any table whose leaders are as balanced as those of `replicas`. */
export function leastOwnerChanges(replicas: Assignment, weights: readonly number[]): number {
  return leastChanges(leaderAssignment(replicas, weights, firstPlaces(replicas)))
}

/** Balanced leaders for fixed replicas, starting from the first member of each shard that has its data. */
export function anyLeaders(replicas: Assignment, weights: readonly number[]): Uint16Array {
  const owners = eachShard(replicas, (shard) => {
    const row = replicas.owners.subarray(shard * replicas.width, (shard + 1) * replicas.width)
    return row.find((member) => held(replicas, shard, member)) ?? row[0]!
  })
  return balanced({ ...leaderAssignment(replicas, weights, owners), before: owners.slice() }).owners
}

/**
 * The leaders after a change of members. It may rearrange `replicas`, with equally few moves.
 *
 * Only a replica can lead, so the choice of replicas limits the choice of leaders. If a new member
 * should take over a shard from member `a`, but got replicas only of shards that `b` leads, it must
 * take one from `b`, and `b` one from `a`: two changes instead of one.
 *
 * Each round therefore chooses the leaders that would be best if replicas followed them, and then
 * rearranges the replicas to include as many of these leaders as possible. A leader that could not
 * be included is not proposed again.
 *
 * @param price the prices that `settle` returned for `replicas`
 */
export function keepLeaders(
  replicas: Assignment,
  weights: readonly number[],
  price: Int32Array,
): Uint16Array {
  const refused = new Set<number>()
  const isReplica: PlaceTest = (shard, member) => holds(replicas, shard, member)
  const couldBeReplica: PlaceTest = (shard, member) =>
    isReplica(shard, member) ||
    (!refused.has(shard * replicas.members + member) && isFree(replicas, price, shard, member))
  let best = bestLeaders(replicas, weights, (shard) => replicas.owners[shard * replicas.width]!)
  let bestReplicas = replicas.owners.slice()
  let leaders = best
  for (let round = 0; round < ROUNDS_MAX && !isCloseEnough(best); round++) {
    const proposal = leaderAssignment(replicas, weights, leaders.owners.slice(), couldBeReplica)
    const wanted = balanced({ ...proposal, prefers: isReplica })
    if (!isBetter(wanted, best)) break
    settle({ ...replicas, prefers: (shard, member) => wanted.owners[shard] === member })
    leaders = bestLeaders(replicas, weights, (shard) => {
      const member = wanted.owners[shard]!
      if (isReplica(shard, member)) return member
      refused.add(shard * replicas.members + member)
      return replicas.owners[shard * replicas.width]!
    })
    if (isBetter(leaders, best)) [best, bestReplicas] = [leaders, replicas.owners.slice()]
  }
  replicas.owners.set(bestReplicas)
  return best.owners
}

/** The balanced leaders with the fewest changes for fixed replicas. Members that have the data are preferred. */
function bestLeaders(
  replicas: Assignment,
  weights: readonly number[],
  start: (shard: number) => number,
): Assignment {
  const leaders = leaderAssignment(replicas, weights, eachShard(replicas, start))
  return balanced({ ...leaders, prefers: (shard, member) => held(replicas, shard, member) })
}

/** Whether the prices allow `member` a place of `shard` in some table with the fewest moves. */
function isFree(replicas: Assignment, price: Int32Array, shard: number, member: number): boolean {
  const cost = placeCost(replicas, shard, member) + price[member]!
  for (let place = 0; place < replicas.width; place++) {
    const gone = replicas.owners[shard * replicas.width + place]!
    if (cost > placeCost(replicas, shard, gone) + price[gone]!) continue
    replicas.rule.open(replicas.owners, shard, gone)
    if (replicas.rule.allows(member)) return true
  }
  return false
}

/** Leaders as an assignment with one place per shard. */
function leaderAssignment(
  replicas: Assignment,
  weights: readonly number[],
  owners: Uint16Array,
  canLead: PlaceTest = (shard, member) => holds(replicas, shard, member),
): Assignment {
  const { shards, members, widthBefore } = replicas
  const { low, high } = leaderQuotas(weights, replicas.load, shards)
  let opened = 0
  return {
    shards,
    members,
    width: 1,
    owners,
    widthBefore: 1,
    before: eachShard(replicas, (shard) => replicas.before[shard * widthBefore] ?? NONE),
    load: countByMember(owners, members),
    low,
    high,
    rule: { open: (_, shard) => void (opened = shard), allows: (next) => canLead(opened, next) },
  }
}

/** Every shard that a member must give up changes its owner, and so does every shard that a member must gain. */
function leastChanges({ shards, members, before, load, low, high }: Assignment): number {
  let kept = 0
  let gained = 0
  countByMember(before, members).forEach((led, member) => {
    kept += Math.min(led, Math.max(high[member]!, load[member]!))
    gained += Math.max(0, Math.min(low[member]!, load[member]!) - led)
  })
  return Math.max(shards - kept, gained)
}

function isCloseEnough(leaders: Assignment): boolean {
  return imbalance(leaders) === 0 && countMoved(leaders) <= leastChanges(leaders) * CLOSE_ENOUGH
}

function isBetter(leaders: Assignment, other: Assignment): boolean {
  return (imbalance(leaders) - imbalance(other) || countMoved(leaders) - countMoved(other)) < 0
}

function imbalance({ load, low, high }: Assignment): number {
  return load.reduce((sum, led, at) => sum + Math.max(0, led - high[at]!, low[at]! - led), 0)
}

function balanced(leaders: Assignment): Assignment {
  level(leaders)
  settle(leaders)
  return leaders
}

function countByMember(owners: Uint16Array, members: number): Int32Array {
  const counts = new Int32Array(members)
  for (const member of owners) if (member !== NONE) counts[member]!++
  return counts
}

function firstPlaces(replicas: Assignment): Uint16Array {
  return eachShard(replicas, (shard) => replicas.owners[shard * replicas.width]!)
}

function eachShard({ shards }: Assignment, memberOf: (shard: number) => number): Uint16Array {
  return new Uint16Array(shards).map((_, shard) => memberOf(shard))
}
