// Consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, arXiv:1608.01350): no
// member has more than (1 + epsilon) times its share, in slots or in current requests.
import { QuorateError } from '@quorate/core'
import type { Key, NodeId } from '@quorate/core'
import { checkInteger, rejectMisspeltOptions } from '@quorate/core/internal'
import { checkKey } from '../key.ts'
import { indexById } from '../members.ts'
import type { Member, MembershipChange } from '../members.ts'
import { murmur3 } from '../hashes/murmur3.ts'
import { balance, fingerprintOf, sharesById } from '../placement.ts'
import type {
  BalanceStats,
  Candidate,
  Explanation,
  Placement,
  PlacementJson,
  PlacementSupport,
} from '../placement.ts'
import { Picker } from '../preference.ts'
import { zoneMap } from '../zones.ts'
import type { ZoneRule } from '../zones.ts'
import { MOVES_KEYS } from '../options.ts'

const SLOT_LIMIT = 65_536

/** Options of {@link boundedLoads}. */
export interface BoundedLoadsOptions {
  /**
   * Fraction by which a member may exceed its fair share: above 0 and at most 1.
   *
   * @defaultValue `0.25`
   */
  readonly epsilon?: number | undefined
  /**
   * Number of slots that keys are divided into, from 1 to 65,536.
   *
   * @defaultValue `4_096`
   */
  readonly slots?: number | undefined
}

/** JSON form of a {@link BoundedLoads} placement. */
export interface BoundedLoadsJson extends PlacementJson {
  /** Always `'bounded'`. */
  readonly kind: 'bounded'
  /** Fraction by which a member may exceed its fair share. */
  readonly epsilon: number
  /** Number of slots. */
  readonly slots: number
  /** JSON form of the underlying placement. */
  readonly base: PlacementJson
}

/** A placement that limits the number of slots on each member. */
export interface BoundedLoads extends Placement {
  /** Always `'bounded'`. */
  readonly kind: 'bounded'
  /** Returns the maximum number of slots that a member may hold, or 0 for an unknown ID. */
  capacity(id: NodeId): number
  /**
   * Returns a new placement with a membership change applied.
   *
   * @throws `INVALID_MEMBERSHIP` if the change names an unknown member, or leaves an invalid or
   *   duplicate member.
   */
  with(change: MembershipChange): BoundedLoads
  /** Returns the JSON form for {@link boundedLoadsFrom}, including the underlying placement. */
  toJSON(): BoundedLoadsJson
}

/** The most units of `total` that a member may hold. */
export function loadBound(total: number, epsilon: number, weight: number, weights: number): number {
  return Math.ceil(((1 + epsilon) * total * weight) / weights)
}

/** Returns a bound that can be met. */
export function checkEpsilon(epsilon: number): number {
  if (typeof epsilon === 'number' && epsilon > 0 && epsilon <= 1) return epsilon
  throw new QuorateError(
    'INVALID_OPTIONS',
    `epsilon must be above 0 and at most 1, got ${String(epsilon)}`,
  )
}

/**
 * Wraps a placement so that no member exceeds `1 + epsilon` times its fair share, rounded up.
 *
 * Keys are divided into slots. Each slot goes to the first member in its preference list that has
 * spare capacity.
 *
 * @param base The placement that provides the members and preference lists.
 * @throws `INVALID_OPTIONS` if `epsilon` or `slots` is out of range.
 *
 * @example
 * ```ts
 * import { boundedLoads, hashRing } from '@quorate/ring'
 *
 * const ring = hashRing({ members: ['a', 'b', 'c'] })
 * const bounded = boundedLoads(ring, { epsilon: 0.25, slots: 1200 })
 * console.log(bounded.capacity('a')) // → 500
 * ```
 */
export function boundedLoads(base: Placement, options: BoundedLoadsOptions = {}): BoundedLoads {
  rejectMisspeltOptions(options, ['epsilon', 'slots'], 'boundedLoads', MOVES_KEYS)
  const epsilon = checkEpsilon(options.epsilon ?? 0.25)
  return new Bounded(base, epsilon, checkInteger('slots', options.slots ?? 4096, 1, SLOT_LIMIT))
}

/**
 * Restores a bounded-loads placement from its JSON form.
 *
 * @param base The underlying placement, equal to `json.base`.
 * @throws `MALFORMED` if the JSON has another kind or format, or `base` differs from `json.base`.
 *
 * @example
 * ```ts
 * import { boundedLoads, boundedLoadsFrom, hashRing } from '@quorate/ring'
 *
 * const ring = hashRing({ members: ['a', 'b', 'c'] })
 * const json = boundedLoads(ring).toJSON()
 * const restored = boundedLoadsFrom(json, ring)
 * ```
 */
export function boundedLoadsFrom(json: BoundedLoadsJson, base: Placement): BoundedLoads {
  if (
    json.kind !== 'bounded' ||
    json.format !== 1 ||
    JSON.stringify(json.base) !== JSON.stringify(base)
  ) {
    throw new QuorateError('MALFORMED', 'The data is not of bounded loads over this placement')
  }
  return boundedLoads(base, json)
}

function slotKey(slot: number): string {
  return `slot:${slot}`
}

/** The zone rules of a placement, which only its snapshot shows. */
function rulesOf(json: PlacementJson): ZoneRule | readonly ZoneRule[] {
  if (json.kind === 'bounded') return rulesOf((json as BoundedLoadsJson).base)
  return (json as { readonly zones?: ZoneRule | readonly ZoneRule[] }).zones ?? 'soft'
}

class Bounded implements BoundedLoads {
  readonly kind = 'bounded'
  readonly supports: PlacementSupport
  readonly hash: string = murmur3.name
  readonly #base: Placement
  readonly #epsilon: number
  readonly #ids: readonly NodeId[]
  readonly #owner: Uint16Array
  readonly #bound: readonly number[]
  readonly #index: ReadonlyMap<NodeId, number>
  #picker: Picker | undefined
  #fingerprint: string | undefined

  constructor(base: Placement, epsilon: number, slots: number) {
    this.supports = { ...base.supports, minimalMovement: false }
    this.#base = base
    this.#epsilon = epsilon
    this.#ids = base.members.map((member) => member.id)
    const weights = base.members.reduce((sum, member) => sum + member.weight, 0)
    this.#bound = base.members.map((member) => loadBound(slots, epsilon, member.weight, weights))
    this.#owner = new Uint16Array(slots)
    const load = this.#ids.map(() => 0)
    this.#index = indexById(base.members)
    for (let slot = 0; slot < slots && load.length > 0; slot++) {
      const member = this.#firstWithRoom(slotKey(slot), load)
      this.#owner[slot] = member
      load[member]!++
    }
  }

  // The order is computed in growing parts: nearly always one of the first members has room.
  #firstWithRoom(key: Key, load: readonly number[]): number {
    for (let n = 4; ; n *= 4) {
      const order = this.#base.preferenceList(key, n)
      for (const id of order) {
        const member = this.#index.get(id)!
        if (load[member]! < this.#bound[member]!) return member
      }
      if (order.length < n || n >= load.length) break
    }
    // Hard zones can shorten the order; then any member with room is chosen.
    return load.findIndex((held, member) => held < this.#bound[member]!)
  }

  get version(): number {
    return this.#base.version
  }

  get members(): readonly Member[] {
    return this.#base.members
  }

  get fingerprint(): string {
    return (this.#fingerprint ??= fingerprintOf({ ...this.toJSON(), base: this.#base.fingerprint }))
  }

  #slot(hash: number): number {
    return Math.floor((hash * this.#owner.length) / 4_294_967_296)
  }

  capacity(id: NodeId): number {
    return this.#bound[this.#ids.indexOf(id)] ?? 0
  }

  locate(key: Key): NodeId | undefined {
    return this.#ids[this.#owner[this.#slot(murmur3.hash(key))]!]
  }

  preferenceList(key: Key, n: number): readonly NodeId[] {
    checkInteger('n', n, 1, Number.MAX_SAFE_INTEGER, 'INVALID_ARGUMENT')
    const first = this.locate(key)
    if (first === undefined) return []
    const slot = slotKey(this.#slot(murmur3.hash(key)))
    const order = this.#base.preferenceList(slot, n)
    if (order[0] === first) return order
    if (this.supports.zones && this.members[0]!.zone.length > 0) return this.#spread(slot, first, n)
    return [first, ...order.filter((id) => id !== first)].slice(0, n)
  }

  // The order of the base is spread around its own first member, and the owner may share a zone with any of them.
  #spread(slot: string, first: NodeId, n: number): readonly NodeId[] {
    const { members } = this
    this.#picker ??= new Picker(zoneMap(members, rulesOf(this.#base.toJSON())), members.length)
    this.#picker.start(n)
    for (const id of [first, ...this.#base.preferenceList(slot, members.length)]) {
      if (this.#picker.offer(this.#index.get(id)!)) break
    }
    return this.#picker.picked.map((member) => this.#ids[member]!)
  }

  with(change: MembershipChange): BoundedLoads {
    return new Bounded(this.#base.with(change), this.#epsilon, this.#owner.length)
  }

  #shares(): readonly number[] {
    const share = this.#ids.map(() => 0)
    for (const member of this.#owner) if (share.length > 0) share[member]! += 1 / this.#owner.length
    return share
  }

  ownership(): ReadonlyMap<NodeId, number> {
    return sharesById(this.members, this.#shares())
  }

  stats(): BalanceStats {
    return balance(this.members, this.#shares(), 0)
  }

  explain(key: Key, n = 3): Explanation {
    checkKey(key)
    const hash = murmur3.hash(key)
    const shard = this.#slot(hash)
    const owner = this.locate(key)
    const list = this.preferenceList(key, n)
    const wanted = this.#base.preferenceList(slotKey(shard), Math.max(1, this.#ids.length))
    // Hard zones can leave the owner out of that order.
    const considered = owner === undefined || wanted.includes(owner) ? wanted : [owner, ...wanted]
    const candidates = considered.map((id): Candidate => {
      const taken = list.includes(id)
      if (id === owner) return { id, taken, because: `has room for slot ${shard}` }
      const full = owner !== undefined && wanted.indexOf(id) < wanted.indexOf(owner)
      return { id, taken, because: full ? 'was full when the slot was placed' : 'next in order' }
    })
    return { hash, hashed: [0, key.length], shard, point: undefined, owner, candidates }
  }

  toJSON(): BoundedLoadsJson {
    const { kind, hash, version, members } = this
    const head = { kind, format: 1, hash, version, members } as const
    const base = this.#base.toJSON()
    return { ...head, epsilon: this.#epsilon, slots: this.#owner.length, base }
  }
}
