// Plans moves, with reasons: a pure function of the placement and the lost hosts. Repair has
// priority over draining, and draining over balancing; a balanced placement does not change.
import { compareIds } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { isBusy } from '../map/shards.ts'
import type { NumberedShard } from '../map/shards.ts'
import type { ShardWeights } from '../protocol/admin.ts'
import type { ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import { bestMove, firstOfExchange } from './byte-balance.ts'
import type { BalanceStep, Loads } from './byte-balance.ts'
import { overlap, spread, spreadByRank, zonesOf } from './zones.ts'
import type { HostZones } from './zones.ts'

/** A shard move that the planner proposes. */
export interface PlannedMove {
  /** The number of the shard that would move. */
  readonly shard: ShardId
  /** Current shard version. */
  readonly epoch: number
  /** The voters after the move. */
  readonly to: readonly NodeId[]
  /** Human-readable reason for the move. */
  readonly reason: string
  /** Priority class: replacing a failed host, draining a host, or balancing. */
  readonly class: 'repair' | 'drain' | 'balance'
  /** The failed host, if a failure caused the move. */
  readonly dead?: NodeId | undefined
}

/** The input of a plan besides the placement. */
export interface PlanOptions {
  /** Hosts that are considered lost. */
  readonly dead: ReadonlySet<NodeId>
  /** Reachable hosts whose replica of a shard has stopped permanently. Default none. */
  readonly failed?: ReadonlyMap<ShardId, ReadonlySet<NodeId>> | undefined
  /** Hosts where a replica has failed since they started: nothing is moved to them. Default none. */
  readonly unsound?: ReadonlySet<NodeId> | undefined
  /** Hosts whose disk is full or nearly full: nothing is moved to them, but balancing takes from them. Default none. */
  readonly full?: ReadonlySet<NodeId> | undefined
  /** Slow hosts: one gets a replica only if no other host can, and none for balance. Default none. */
  readonly slow?: ReadonlySet<NodeId> | undefined
  /** Hosts that are unreachable or stalled at the moment: nothing is moved to them. Default none. */
  readonly suspects?: ReadonlySet<NodeId> | undefined
  /** Whether the leader of a shard does not reach a host, or the shard does not fit on its disk: the shard is not moved to it. Default: never. */
  readonly isUnreached?: ((id: NodeId, shard: ShardId) => boolean) | undefined
  /** The zones of hosts that have none in the map. Default none. */
  readonly zones?: HostZones | undefined
  /** How many replicas each shard should have, unless the map has a `replicationFactor`. */
  readonly replicas: number
  /** The replication factor of a shard that has its own. */
  readonly replicasOf?: ((shard: ShardId) => number | undefined) | undefined
  /** The sizes of the shards. Default: all count alike. */
  readonly weights?: ShardWeights | undefined
  /** Most concurrent moves to or from one host. */
  readonly movesPerHostMax: number
  /** The search for replacements and for balance ends at this many moves. Default: no limit. */
  readonly wanted?: number | undefined
  /** Shards that get no move, and whose current moves do not count for their hosts. Default none. */
  readonly skipped?: ReadonlySet<ShardId> | undefined
}

/**
 * The moves to begin now. A shard that has lost its majority may never change its members, so its move takes no room
 * from others. It gets what they leave: an operator may have made its last replica the whole group.
 */
export function nextMoves(
  placement: ShardMap,
  options: PlanOptions & { readonly movesMax: number },
): readonly PlannedMove[] {
  const { shards } = placement
  const { dead, failed, movesMax } = options
  const within = (skipped: ReadonlySet<ShardId>): readonly PlannedMove[] => {
    const counted = shards.filter(({ move }, shard) => move !== undefined && !skipped.has(shard))
    const room = movesMax - counted.length
    return room > 0
      ? planMoves(placement, { ...options, skipped, wanted: room }).slice(0, room)
      : []
  }
  const stuck = new Set<ShardId>()
  for (const [shard, { voters, move }] of shards.entries()) {
    const isLost = (id: NodeId): boolean => dead.has(id) || failed?.get(shard)?.has(id) === true
    if (lackMajority(voters, isLost)) stuck.add(shard)
    // The group may already have the voters of its move.
    if (move !== undefined && lackMajority(move.to, isLost)) stuck.add(shard)
  }
  const planned = within(stuck)
  return planned.length > 0 || stuck.size === 0 ? planned : within(new Set())
}

/** Whether so many of these voters are lost that the others are no majority. */
export function lackMajority(voters: readonly NodeId[], isLost: (id: NodeId) => boolean): boolean {
  const lost = voters.filter(isLost)
  return lost.length > 0 && lost.length * 2 >= voters.length
}

/** The same hosts in the same order, except that the slow ones come last. */
export function slowLast(
  hosts: readonly NodeId[],
  slow: ReadonlySet<NodeId> | undefined,
): readonly NodeId[] {
  return slow?.size ? hosts.toSorted((a, b) => Number(slow.has(a)) - Number(slow.has(b))) : hosts
}

/** The next moves, the most urgent first; current moves count as done. */
export function planMoves(placement: ShardMap, options: PlanOptions): readonly PlannedMove[] {
  const replicas = placement.replicationFactor ?? options.replicas
  const zones = zonesOf(placement, options.zones)
  const plan = new Plan(placement, { ...options, replicas, zones })
  const { dead, failed = new Map<ShardId, ReadonlySet<NodeId>>() } = options
  // First, since it copies nothing and removes lost and draining hosts too. Options alone never remove a replica.
  if (placement.replicationFactor !== undefined) plan.shrink()
  plan.replace((id) => dead.has(id), 'dead')
  plan.replace((id, shard) => failed.get(shard)?.has(id) === true, 'failed')
  if (plan.moves.length === 0) {
    plan.replace(
      (id) => placement.hosts[id] !== 'active' && placement.hosts[id] !== 'cordoned',
      'drained',
    )
  }
  // A host that has gone since may be the last to have reported a replica that is no longer there.
  const isWhole = placement.shards.every(
    ({ voters }, shard) => !voters.some((id) => failed.get(shard)?.has(id)),
  )
  if (plan.moves.length > 0) return plan.moves
  plan.grow()
  if (dead.size === 0 && isWhole) plan.balance()
  return plan.moves
}

/**
 * The number of replicas that a shard grows to, given the possible number: the configured one, and
 * below it an odd number, since one more replica would enlarge the quorum without tolerating a
 * further failure.
 */
function grownTo(asked: number, possible: number): number {
  if (possible >= asked) return asked
  return possible % 2 === 0 ? possible - 1 : possible
}

/** Why a host loses its replica of a shard, in words. */
const REASONS = {
  dead: (id: NodeId) => `host ${id} has failed`,
  failed: (id: NodeId) => `the replica on host ${id} has failed`,
  drained: (id: NodeId) => `host ${id} is drained`,
}

/** The next move until the most and the least loaded host differ by at most one replica. */
function stepByCount(loads: Loads): BalanceStep | undefined {
  for (const target of loads.hosts) {
    for (const from of loads.hosts.toReversed()) {
      if (loads.loadOf(from) - loads.loadOf(target) < 2) break
      const [shard] = loads.movable(from, target)
      if (shard !== undefined) return { shard, from, target }
    }
  }
  return undefined
}

type Movable = (from: NodeId, target: NodeId) => readonly NumberedShard[]

class Plan {
  readonly moves: PlannedMove[] = []
  readonly #placement: ShardMap
  readonly #options: PlanOptions
  /** The voters of each shard after all current moves. */
  readonly #voters: (readonly NodeId[])[]
  readonly #load = new Map<NodeId, number>()
  readonly #busy = new Map<NodeId, number>()

  constructor(placement: ShardMap, options: PlanOptions) {
    this.#placement = placement
    this.#options = options
    this.#voters = placement.shards.map(({ voters, move }) => move?.to ?? voters)
    for (const id of Object.keys(placement.hosts)) this.#load.set(id, 0)
    for (const [shard, voters] of this.#voters.entries())
      for (const id of voters) this.#count(this.#load, id, this.#weightOf(shard))
    for (const [shard, { voters, move }] of placement.shards.entries()) {
      if (move !== undefined && !options.skipped?.has(shard)) this.#occupy(voters, move.to)
    }
  }

  /** Replaces the hosts that `leaves` names, the shards with the fewest others first. */
  replace(leaves: (id: NodeId, shard: ShardId) => boolean, why: keyof typeof REASONS): void {
    const affected = [...this.#placement.shards.entries()]
      .filter(([shard]) => this.#voters[shard]?.some((id) => leaves(id, shard)))
      .map(([shard, held]) => ({
        shard,
        held,
        left: held.voters.filter((id) => !leaves(id, shard)).length,
      }))
      .toSorted((a, b) => a.left - b.left || a.shard - b.shard)
    for (const { shard, held } of affected) {
      if (this.#hasEnough) return
      const isPlanned = this.moves.some((move) => move.shard === shard)
      if (isPlanned || isBusy(held) || held.voters.length === 0) continue
      if (this.#options.skipped?.has(shard)) continue
      const from = held.voters.find((id) => leaves(id, shard))
      if (from === undefined) continue
      const others = held.voters.filter((id) => id !== from)
      const kind = why === 'drained' ? 'drain' : 'repair'
      const target = this.#successor(shard, held.voters, others, kind === 'repair')
      const areEnough = others.length >= this.#replicasOf(shard)
      if (target === undefined && !(areEnough && this.#haveMajority(others, shard))) continue
      const to = target === undefined ? others : [...others, target]
      this.#add(shard, held, to, REASONS[why](from), kind, why === 'dead' ? from : undefined)
    }
  }

  /** Removes the replicas beyond the replication factor: first on hosts that are down, then draining, slow, most loaded. */
  shrink(): void {
    const { zones, skipped, slow } = this.#options
    for (const [shard, held] of this.#placement.shards.entries()) {
      const replicas = this.#replicasOf(shard)
      if (held.voters.length <= replicas || isBusy(held) || skipped?.has(shard)) continue
      const isDown = (id: NodeId): boolean => this.#isDown(id, shard)
      const rankOf = (id: NodeId): number =>
        isDown(id) ? 2 : Number(this.#placement.hosts[id] === 'draining')
      const byLoad = held.voters.toSorted((a, b) => this.#loadOf(a) - this.#loadOf(b))
      const to = spreadByRank(zones, slowLast(byLoad, slow), replicas, rankOf)
      if (!lackMajority(to, isDown))
        this.#add(shard, held, to, 'it has too many replicas', 'balance')
    }
  }

  /** Adds replicas up to the replication factor. */
  grow(): void {
    for (const [shard, held] of this.#placement.shards.entries()) {
      if (isBusy(held) || held.voters.length === 0) continue
      if (held.voters.length >= this.#replicasOf(shard) || !this.#haveMajority(held.voters, shard))
        continue
      const others = slowLast(this.#candidatesFor(shard, held.voters), this.#options.slow)
      const size = grownTo(this.#replicasOf(shard), held.voters.length + others.length)
      if (held.voters.length >= size) continue
      const added = spread(this.#options.zones, held.voters, others, size - held.voters.length)
      this.#add(shard, held, [...held.voters, ...added], 'it has too few replicas', 'balance')
    }
  }

  /** Balances the bytes of hosts, or without weights their numbers of replicas, as far as zones allow. */
  balance(): void {
    this.#separate()
    const movable = this.#movable()
    const { weights } = this.#options
    while (!this.#hasEnough) {
      const loads: Loads = {
        hosts: this.#active().toSorted(
          (a, b) => this.#loadOf(a) - this.#loadOf(b) || compareIds(a, b),
        ),
        loadOf: (id) => this.#loadOf(id),
        weightOf: (shard) => this.#weightOf(shard),
        movable: (from, target) => this.#movableBetween(from, target, movable),
      }
      const step = weights === undefined ? stepByCount(loads) : this.#stepByBytes(loads)
      if (step === undefined) return
      const { shard, from, target } = step
      const held = this.#placement.shards[shard] as ShardPlacement
      const to = [...held.voters.filter((id) => id !== from), target]
      const unit = weights === undefined ? 'replicas' : 'bytes'
      const why = `${from} has ${this.#loadOf(from)} ${unit}, ${target} has ${this.#loadOf(target)}`
      this.#add(shard, held, to, why, 'balance')
    }
  }

  #stepByBytes(loads: Loads): BalanceStep | undefined {
    // A single move may be enough once the current ones have ended.
    return bestMove(loads) ?? (this.#busy.size === 0 ? firstOfExchange(loads) : undefined)
  }

  /** Moves a replica out of a zone that it shares, as after a repair while no host of its own zone was there. */
  #separate(): void {
    const { zones } = this.#options
    if (zones === undefined || zones.size === 0) return
    // One host stands for each zone: with fewer zones than replicas, every shard shares one at every check.
    const byZone = new Map(this.#candidates([]).map((id) => [JSON.stringify(zones.get(id)), id]))
    const samples = [...byZone.values()]
    for (const [shard, held] of this.#placement.shards.entries()) {
      if (this.#hasEnough) return
      if (isBusy(held) || this.moves.some((move) => move.shard === shard)) continue
      for (const from of held.voters.toSorted((a, b) => this.#loadOf(b) - this.#loadOf(a))) {
        if (this.#placement.hosts[from] === 'cordoned') continue
        const others = held.voters.filter((id) => id !== from)
        const before = overlap(zones, from, others)
        const isBetter = (id: NodeId): boolean => overlap(zones, id, others) < before
        if (before === 0 || !samples.some(isBetter)) continue
        const target = this.#successor(shard, held.voters, others)
        if (target === undefined || !isBetter(target)) continue
        const why = `${from} shares a zone with another replica`
        this.#add(shard, held, [...others, target], why, 'balance')
        break
      }
    }
  }

  /** Whether a shard is spread over zones at least as well with `target` in place of `from`. */
  #keepsZones({ voters }: ShardPlacement, from: NodeId, target: NodeId): boolean {
    const { zones } = this.#options
    const others = voters.filter((id) => id !== from)
    return overlap(zones, target, others) <= overlap(zones, from, others)
  }

  /** The idle shards that zones allow to move. Unequal zones keep loads uneven, so each host is searched once per zone. */
  #movable(): Movable {
    const movable = new Map<NodeId, [ShardId, ShardPlacement][]>()
    const { weights, zones } = this.#options
    for (const id of this.#load.keys()) movable.set(id, [])
    for (const [shard, held] of this.#placement.shards.entries()) {
      if (weights && (!weights.bytes[shard] || weights.growing.includes(shard))) continue
      if (!isBusy(held)) for (const id of held.voters) movable.get(id)?.push([shard, held])
    }
    const byZone = new Map<string, readonly NumberedShard[]>()
    return (from, target) => {
      const key = JSON.stringify([from, zones?.get(target)])
      const found =
        byZone.get(key) ??
        (movable.get(from) ?? []).filter(([, held]) => this.#keepsZones(held, from, target))
      byZone.set(key, found)
      return found
    }
  }

  *#movableBetween(from: NodeId, target: NodeId, movable: Movable): Iterable<ShardId> {
    if (!this.#isFree(target)) return
    if (this.#options.slow?.has(target)) return
    if (this.#options.full?.has(target)) return
    if (!this.#isFree(from)) return
    for (const [shard, held] of movable(from, target)) {
      const planned = this.moves.some((move) => move.shard === shard)
      if (planned || held.voters.includes(target)) continue
      if (this.#options.isUnreached?.(target, shard)) continue
      yield shard
    }
  }

  #add(
    shard: ShardId,
    held: ShardPlacement,
    to: readonly NodeId[],
    reason: string,
    kind: PlannedMove['class'],
    dead?: NodeId,
  ): void {
    const busy = [...to, ...held.voters].some(
      (id) => to.includes(id) !== held.voters.includes(id) && !this.#isFree(id),
    )
    if (busy) return
    const move = {
      shard,
      epoch: held.epoch,
      to: to.toSorted(compareIds),
      reason,
      class: kind,
      dead,
    }
    this.moves.push(move)
    const weight = this.#weightOf(shard)
    for (const id of held.voters) if (!to.includes(id)) this.#count(this.#load, id, -weight)
    for (const id of to) if (!held.voters.includes(id)) this.#count(this.#load, id, weight)
    this.#occupy(held.voters, to)
  }

  get #hasEnough(): boolean {
    return this.moves.length >= (this.#options.wanted ?? Infinity)
  }

  #replicasOf(shard: ShardId): number {
    return this.#options.replicasOf?.(shard) ?? this.#options.replicas
  }

  #haveMajority(voters: readonly NodeId[], shard: ShardId): boolean {
    return !lackMajority(voters, (id) => this.#isDown(id, shard))
  }

  #isDown(id: NodeId, shard: ShardId): boolean {
    const { dead, suspects, failed } = this.#options
    return [dead, suspects, failed?.get(shard)].some((down) => down?.has(id))
  }

  /**
   * The host for a new replica: it shares the fewest zones with those that stay, and then is the least loaded. An urgent
   * move does not wait for a busy host where the zones allow a free one: the moves of that host may never end.
   */
  #successor(
    shard: ShardId,
    voters: readonly NodeId[],
    staying: readonly NodeId[],
    isUrgent: boolean = false,
  ): NodeId | undefined {
    const candidates = this.#candidatesFor(shard, voters)
    const free = isUrgent ? candidates.filter((id) => this.#isFree(id)) : []
    const ordered = slowLast([...free, ...candidates], this.#options.slow)
    return spread(this.#options.zones, staying, ordered, 1)[0]
  }

  #candidatesFor(shard: ShardId, voters: readonly NodeId[]): readonly NodeId[] {
    return this.#candidates(voters).filter((id) => !this.#options.isUnreached?.(id, shard))
  }

  /** The hosts that could get a replica, the least loaded first. */
  #candidates(besides: readonly NodeId[]): readonly NodeId[] {
    return this.#active()
      .filter((id) => !besides.includes(id) && !this.#options.full?.has(id))
      .toSorted((a, b) => this.#loadOf(a) - this.#loadOf(b) || compareIds(a, b))
  }

  #active(): readonly NodeId[] {
    const { dead, suspects, unsound } = this.#options
    return Object.keys(this.#placement.hosts).filter(
      (id) =>
        this.#placement.hosts[id] === 'active' &&
        ![dead, suspects, unsound].some((avoided) => avoided?.has(id)),
    )
  }

  #occupy(before: readonly NodeId[], after: readonly NodeId[]): void {
    for (const id of before) if (!after.includes(id)) this.#count(this.#busy, id, 1)
    for (const id of after) if (!before.includes(id)) this.#count(this.#busy, id, 1)
  }

  #isFree(id: NodeId): boolean {
    // Moves away from a lost host do not count for it.
    return this.#options.dead.has(id) || (this.#busy.get(id) ?? 0) < this.#options.movesPerHostMax
  }

  #weightOf(shard: ShardId): number {
    return this.#options.weights?.bytes[shard] ?? 1
  }

  #loadOf(id: NodeId): number {
    return this.#load.get(id) ?? 0
  }

  #count(counts: Map<NodeId, number>, id: NodeId, by: number): void {
    counts.set(id, (counts.get(id) ?? 0) + by)
  }
}

/** A leadership transfer that balances the numbers of leaders. */
export interface LeaderTransfer {
  readonly shard: ShardId
  readonly from: NodeId
  readonly to: NodeId
}

/**
 * The next leadership transfer, or `undefined` if the most and the least loaded suitable hosts
 * differ by at most one leader.
 *
 * @param leaders - the leader of each shard, where it is known
 * @param alive - whether a host may take over a shard
 * @param resting - shards that keep their leaders
 */
export function planLeaders(
  placement: ShardMap,
  leaders: readonly (NodeId | undefined)[],
  alive: (id: NodeId, shard: ShardId) => boolean,
  resting: ReadonlySet<ShardId> = new Set(),
): LeaderTransfer | undefined {
  const leads = new Map<NodeId, number>()
  for (const id of leaders) if (id !== undefined) leads.set(id, (leads.get(id) ?? 0) + 1)
  const of = (id: NodeId): number => leads.get(id) ?? 0
  let best: LeaderTransfer | undefined
  let gain = 1
  for (const [shard, held] of placement.shards.entries()) {
    const { voters } = held
    const from = leaders[shard]
    if (from === undefined || isBusy(held)) continue
    if (resting.has(shard)) continue
    for (const to of voters) {
      const wanted = placement.hosts[to] === 'active' && alive(to, shard)
      // A draining host should lead no shard, whatever the balance.
      const leaving = placement.hosts[from] === 'draining' ? placement.shards.length : 0
      const difference = of(from) + leaving - of(to)
      if (to === from || !wanted || difference <= gain) continue
      best = { shard, from, to }
      gain = difference
    }
  }
  return best
}
