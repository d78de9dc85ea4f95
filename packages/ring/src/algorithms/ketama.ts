// The ring of libketama, point for point, to find data that memcached clients stored. Prefer
// hashRing for new systems: here a change of weights moves more than necessary.
import type { NodeId } from '@quorate/core'
import { BasePlacement, readHead } from './base-placement.ts'
import type { PlacementHead, PlacementOptions } from './base-placement.ts'
import { digest, md5, md5Ketama } from '../hashes/md5.ts'
import { changeMembers, invalidMember } from '../members.ts'
import type { Member, MembershipChange } from '../members.ts'
import { checkJson } from '../placement.ts'
import type { Placement, PlacementJson } from '../placement.ts'
import { arcLengths, mergePoints, noPoints, pointAt } from '../ring/points.ts'
import type { Points } from '../ring/points.ts'
import type { ZoneRule } from '../zones.ts'
import { checkPlacementOptions } from '../options.ts'

const CIRCLE = 4_294_967_296

/** JSON form of a {@link Ketama} ring. */
export interface KetamaJson extends PlacementJson {
  /** Always `'ketama'`. */
  readonly kind: 'ketama'
  /** Rule for spreading replicas over zones, as given in the options. */
  readonly zones: ZoneRule | readonly ZoneRule[]
}

/** A hash ring that is compatible with libketama. */
export interface Ketama extends Placement {
  /** Always `'ketama'`. */
  readonly kind: 'ketama'
  /** Returns the ring point that owns a key, or `undefined` if there are no members. */
  point(key: string | Uint8Array): KetamaPoint | undefined
  /**
   * Returns a new placement with a membership change applied.
   *
   * @throws `INVALID_MEMBERSHIP` if the change names an unknown member, or leaves an invalid or
   *   duplicate member.
   */
  with(change: MembershipChange): Ketama
  /** Returns the JSON form for {@link ketamaFrom}. */
  toJSON(): KetamaJson
}

/** A point of a ketama ring. */
export interface KetamaPoint {
  /** The hash of the key. */
  readonly hash: number
  /** The position of the point. */
  readonly position: number
  /** The member that owns the point. */
  readonly owner: NodeId
}

/**
 * Creates a libketama-compatible ring, to find keys that memcached clients have stored.
 *
 * Member IDs are `host:port`, and weights are the memory values of libketama's server file.
 * To match Node's `memcached` client, omit the default port 11211 from the IDs, and keep any other port.
 *
 * @throws `INVALID_MEMBERSHIP` if a member is invalid or repeated, or its weight is too small to
 *   get a point.
 * @throws `INVALID_OPTIONS` if an option is out of range.
 * @throws `LIMIT_EXCEEDED` if there are more than 65,535 members.
 *
 * @example
 * ```ts
 * import { ketama } from '@quorate/ring'
 *
 * const ring = ketama({ members: ['10.0.0.1:11211', '10.0.0.2:11211'] })
 * console.log(ring.locate('user/42')) // → 10.0.0.2:11211
 * ```
 */
export function ketama(options: Omit<PlacementOptions, 'hash'>): Ketama {
  checkPlacementOptions('ketama', options, [])
  return new KetamaRing(readHead({ ...options, hash: md5Ketama }))
}

// The number of points is worked out in single precision there, and so it has to be here.
function keysOf(members: readonly Member[]): Float64Array {
  const total = Math.fround(members.reduce((sum, member) => sum + member.weight, 0))
  const keys: number[] = []
  members.forEach((member, number) => {
    const part = Math.fround(Math.fround(member.weight) / total)
    const groups = Math.floor(Math.fround(part * 40 * members.length))
    if (groups === 0) {
      throw invalidMember(`The weight of ${member.id} gives it no point by ketama`, member.id)
    }
    for (let group = 0; group < groups; group++) {
      md5(`${member.id}-${group}`)
      for (const position of digest) keys.push(position * 65_536 + number)
    }
  })
  return Float64Array.from(keys).sort()
}

class KetamaRing extends BasePlacement implements Ketama {
  readonly kind = 'ketama'
  readonly supports = {
    weights: true,
    zones: true,
    minimalMovement: false,
    anyRemoval: true,
    historyIndependent: true,
  }
  readonly #points: Points

  constructor(head: PlacementHead) {
    super(head)
    this.#points = mergePoints(noPoints(), new Int32Array(0), keysOf(head.members))
  }

  protected owner(hash: number): number {
    return this.#points.owner[pointAt(this.#points, hash >>> 0)]!
  }

  point(key: string | Uint8Array): KetamaPoint | undefined {
    const hash = md5Ketama.hash(key)
    const { count, position, owner } = this.#points
    if (count === 0) return undefined
    const at = pointAt(this.#points, hash) % count
    return { hash, position: position[at]!, owner: this.ids[owner[at]!]! }
  }

  protected shares(): Float64Array {
    return arcLengths(this.#points, this.members.length).map((length) => length / CIRCLE)
  }

  with(change: MembershipChange): Ketama {
    const members = changeMembers(this.members, change)
    return new KetamaRing({ ...this.head, members, version: this.version + 1 })
  }

  toJSON(): KetamaJson {
    return { ...this.headJson(this.kind), zones: this.head.zones }
  }
}

/**
 * Restores a ketama ring from its JSON form.
 *
 * @throws `MALFORMED` if the JSON has another kind, format or hash.
 *
 * @example
 * ```ts
 * import { ketama, ketamaFrom } from '@quorate/ring'
 *
 * const saved = JSON.stringify(ketama({ members: ['10.0.0.1:11211'] }))
 * const ring = ketamaFrom(JSON.parse(saved))
 * ```
 */
export function ketamaFrom(json: KetamaJson): Ketama {
  checkJson(json, 'ketama', md5Ketama.name)
  return ketama({ members: json.members, zones: json.zones, version: json.version })
}
