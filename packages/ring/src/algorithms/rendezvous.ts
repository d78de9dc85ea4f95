// Weighted rendezvous hashing (Thaler and Ravishankar 1998; weights after Schindelhauer and
// Schomaker 2005): exact shares and the least movement for any change, at one lot per member.
import { BasePlacement, fairShares, readHead } from './base-placement.ts'
import type { PlacementHead, PlacementOptions } from './base-placement.ts'
import { changeMembers } from '../members.ts'
import type { MembershipChange } from '../members.ts'
import { murmur3 } from '../hashes/murmur3.ts'
import { checkJson } from '../placement.ts'
import type { Placement, PlacementJson } from '../placement.ts'
import { bestRank } from './rank.ts'
import type { ZoneRule } from '../zones.ts'
import { checkPlacementOptions } from '../options.ts'

/** JSON form of a {@link Rendezvous} placement. */
export interface RendezvousJson extends PlacementJson {
  /** Always `'rendezvous'`. */
  readonly kind: 'rendezvous'
  /** Rule for spreading replicas over zones, as given in the options. */
  readonly zones: ZoneRule | readonly ZoneRule[]
}

/** A placement that uses weighted rendezvous hashing. */
export interface Rendezvous extends Placement {
  /** Always `'rendezvous'`. */
  readonly kind: 'rendezvous'
  /**
   * Returns a new placement with a membership change applied.
   *
   * @throws `INVALID_MEMBERSHIP` if the change names an unknown member, or leaves an invalid or
   *   duplicate member.
   */
  with(change: MembershipChange): Rendezvous
  /** Returns the JSON form for {@link rendezvousFrom}. */
  toJSON(): RendezvousJson
}

/**
 * Creates a placement that uses weighted rendezvous (highest random weight) hashing.
 *
 * Lookup time is proportional to the number of members. Above a few dozen members, `hashRing` is
 * faster.
 *
 * @throws `INVALID_MEMBERSHIP` if a member's ID, weight or zone is invalid, or an ID is repeated.
 * @throws `INVALID_OPTIONS` if an option is out of range.
 * @throws `LIMIT_EXCEEDED` if there are more than 65,535 members.
 *
 * @example
 * ```ts
 * import { rendezvous } from '@quorate/ring'
 *
 * const placement = rendezvous({ members: ['a', 'b', { id: 'c', weight: 2 }] })
 * console.log(placement.locate('user/42')) // → a
 * console.log(placement.ownership().get('c')) // → 0.5
 * ```
 */
export function rendezvous(options: PlacementOptions): Rendezvous {
  checkPlacementOptions('rendezvous', options, ['hash'])
  return new WeightedRendezvous(readHead(options))
}

class WeightedRendezvous extends BasePlacement implements Rendezvous {
  readonly kind = 'rendezvous'
  readonly supports = {
    weights: true,
    zones: true,
    minimalMovement: true,
    anyRemoval: true,
    historyIndependent: true,
  }

  protected owner(hash: number): number {
    return bestRank(hash, this.salts)
  }

  protected shares(): readonly number[] {
    return fairShares(this.members)
  }

  with(change: MembershipChange): Rendezvous {
    const members = changeMembers(this.members, change)
    const head: PlacementHead = { ...this.head, members, version: this.version + 1 }
    return new WeightedRendezvous(head)
  }

  toJSON(): RendezvousJson {
    return { ...this.headJson(this.kind), zones: this.head.zones }
  }
}

/**
 * Restores a rendezvous placement from its JSON form.
 *
 * @param options The original `hash`, if it was not the default.
 * @throws `MALFORMED` if the JSON has another kind, format or hash.
 *
 * @example
 * ```ts
 * import { rendezvous, rendezvousFrom } from '@quorate/ring'
 *
 * const saved = JSON.stringify(rendezvous({ members: ['a', 'b', 'c'] }))
 * const placement = rendezvousFrom(JSON.parse(saved))
 * ```
 */
export function rendezvousFrom(
  json: RendezvousJson,
  options: Pick<PlacementOptions, 'hash'> = {},
): Rendezvous {
  const hash = options.hash ?? murmur3
  checkJson(json, 'rendezvous', hash.name)
  return new WeightedRendezvous(readHead({ ...json, hash }))
}
