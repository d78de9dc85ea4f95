// Multi-probe consistent hashing (Appleton and O'Reilly, arXiv:1505.00062): one point per member,
// several probes per key, the nearest point wins. Even shares at the memory of one point each.
import { checkInteger } from '@quorate/core/internal'
import { BasePlacement, readHead } from './base-placement.ts'
import type { PlacementHead, PlacementOptions } from './base-placement.ts'
import { mix32 } from '../hashes/hash.ts'
import type { KeyHash } from '../hashes/hash.ts'
import { checkEven } from './jump.ts'
import { changeMembers } from '../members.ts'
import type { Member, MembershipChange } from '../members.ts'
import { murmur3 } from '../hashes/murmur3.ts'
import { checkJson } from '../placement.ts'
import type { Placement, PlacementJson } from '../placement.ts'
import { arcLengths, mergePoints, noPoints, pointAt } from '../ring/points.ts'
import type { Points } from '../ring/points.ts'
import type { ZoneRule } from '../zones.ts'
import { checkPlacementOptions } from '../options.ts'

const CIRCLE = 4_294_967_296
const POSITION_TRIES = 16
const GOLDEN = 0x9e3779b9

/** Options of {@link multiProbe}. */
export interface MultiProbeOptions extends PlacementOptions {
  /**
   * Number of probes per key, from 1 to 256.
   *
   * With 21 probes, the peak load stays within about 5 % of the mean.
   *
   * @defaultValue `21`
   */
  readonly probes?: number | undefined
}

/** JSON form of a {@link MultiProbe} placement. */
export interface MultiProbeJson extends PlacementJson {
  /** Always `'multi-probe'`. */
  readonly kind: 'multi-probe'
  /** Rule for spreading replicas over zones, as given in the options. */
  readonly zones: ZoneRule | readonly ZoneRule[]
  /** Number of probes per key. */
  readonly probes: number
}

/** A placement that uses multi-probe consistent hashing. */
export interface MultiProbe extends Placement {
  /** Always `'multi-probe'`. */
  readonly kind: 'multi-probe'
  /**
   * Returns a new placement with a membership change applied.
   *
   * @throws `INVALID_MEMBERSHIP` if the change names an unknown member, or leaves an invalid or
   *   duplicate member.
   */
  with(change: MembershipChange): MultiProbe
  /** Returns the JSON form for {@link multiProbeFrom}. */
  toJSON(): MultiProbeJson
}

/**
 * Creates a multi-probe placement, which balances keys with only one ring point per member.
 *
 * Each key probes several positions, and belongs to the point that follows a probe most closely.
 *
 * @throws `INVALID_MEMBERSHIP` if a member is invalid, is repeated or has a weight other than 1.
 * @throws `INVALID_OPTIONS` if an option is out of range.
 * @throws `LIMIT_EXCEEDED` if there are more than 65,535 members.
 *
 * @example
 * ```ts
 * import { multiProbe } from '@quorate/ring'
 *
 * const placement = multiProbe({ members: ['a', 'b', 'c'] })
 * console.log(placement.locate('user/42')) // → c
 * ```
 */
export function multiProbe(options: MultiProbeOptions): MultiProbe {
  checkPlacementOptions('multiProbe', options, ['hash', 'probes'])
  const head = readHead(options)
  checkEven(head.members)
  return new Probing(head, checkInteger('probes', options.probes ?? 21, 1, 256))
}

// With one point each, a member whose point falls on another's would own nothing, so the later of
// the two by id uses its next choice.
function onePointEach(members: readonly Member[], hash: KeyHash): Points {
  const taken = new Set<number>()
  const keys = members.map((member, i) => {
    let position = 0
    for (let attempt = 0; attempt < POSITION_TRIES; attempt++) {
      position = hash.hash(`${attempt}:${member.id}`)
      if (!taken.has(position)) break
    }
    while (taken.has(position)) position = (position + 1) % CIRCLE
    taken.add(position)
    return position * 65_536 + i
  })
  return mergePoints(noPoints(), new Int32Array(0), Float64Array.from(keys).sort())
}

class Probing extends BasePlacement implements MultiProbe {
  readonly kind = 'multi-probe'
  readonly supports = {
    weights: false,
    zones: true,
    minimalMovement: true,
    anyRemoval: true,
    historyIndependent: true,
  }
  readonly #probes: number
  readonly #points: Points

  constructor(head: PlacementHead, probes: number) {
    super(head)
    this.#probes = probes
    this.#points = onePointEach(head.members, head.hash)
  }

  protected owner(hash: number): number {
    const points = this.#points
    let best = 0
    let nearest = CIRCLE
    for (let i = 0; i < this.#probes; i++) {
      // Equally spaced probes would cost less, but they are not independent, and shares suffer.
      const probe = mix32(hash + i * GOLDEN)
      const at = pointAt(points, probe)
      const distance = (points.position[at === points.count ? 0 : at]! - probe) >>> 0
      if (distance < nearest) {
        nearest = distance
        best = at
      }
    }
    return points.owner[best]!
  }

  // A probe lands within distance d of the point after it with a chance that grows linearly
  // between the lengths of the arcs; the chance that all probes are further is its power, and
  // its integral over each stretch is exact.
  protected shares(): Float64Array {
    const arcs = arcLengths(this.#points, this.members.length)
    const order = Array.from(arcs, (_, i) => i).sort((a, b) => arcs[a]! - arcs[b]!)
    const share = new Float64Array(arcs.length)
    let sum = 0
    let further = 1
    let before = 0
    order.forEach((member, rank) => {
      const open = arcs.length - rank
      const next = further - ((arcs[member]! - before) * open) / CIRCLE
      const power = (value: number): number => Math.max(0, value) ** this.#probes
      sum += (power(further) - power(next)) / open
      share[member] = sum
      further = next
      before = arcs[member]!
    })
    return share
  }

  with(change: MembershipChange): MultiProbe {
    const members = checkEven(changeMembers(this.members, change))
    return new Probing({ ...this.head, members, version: this.version + 1 }, this.#probes)
  }

  toJSON(): MultiProbeJson {
    return { ...this.headJson(this.kind), zones: this.head.zones, probes: this.#probes }
  }
}

/**
 * Restores a multi-probe placement from its JSON form.
 *
 * @param options The original `hash`, if it was not the default.
 * @throws `MALFORMED` if the JSON has another kind, format or hash.
 *
 * @example
 * ```ts
 * import { multiProbe, multiProbeFrom } from '@quorate/ring'
 *
 * const saved = JSON.stringify(multiProbe({ members: ['a', 'b', 'c'] }))
 * const placement = multiProbeFrom(JSON.parse(saved))
 * ```
 */
export function multiProbeFrom(
  json: MultiProbeJson,
  options: Pick<PlacementOptions, 'hash'> = {},
): MultiProbe {
  const hash = options.hash ?? murmur3
  checkJson(json, 'multi-probe', hash.name)
  const { members, zones, version, probes } = json
  return multiProbe({ members, zones, version, probes, hash })
}
