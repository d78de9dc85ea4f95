// Maglev hashing (Eisenbud and others, NSDI 2016): one look-up in a table of prime size, nearly
// perfect balance, a little more movement than needed. Weights as Envoy takes them.
import { QuorateError } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { BasePlacement, readHead } from './base-placement.ts'
import type { PlacementHead, PlacementOptions } from './base-placement.ts'
import { changeMembers } from '../members.ts'
import type { Member, MembershipChange } from '../members.ts'
import { murmur3 } from '../hashes/murmur3.ts'
import { checkJson } from '../placement.ts'
import type { Placement, PlacementJson } from '../placement.ts'
import { xxh64Modulo } from '../hashes/xxh64.ts'
import type { ZoneRule } from '../zones.ts'
import { checkPlacementOptions } from '../options.ts'

/** Options of {@link maglev}. */
export interface MaglevOptions extends PlacementOptions {
  /**
   * Number of slots in the lookup table: a prime from the number of members up to 5,000,011.
   *
   * About 100 slots per member are recommended.
   *
   * @defaultValue `65_537`
   */
  readonly tableSize?: number | undefined
}

/** JSON form of a {@link Maglev} placement. */
export interface MaglevJson extends PlacementJson {
  /** Always `'maglev'`. */
  readonly kind: 'maglev'
  /** Rule for spreading replicas over zones, as given in the options. */
  readonly zones: ZoneRule | readonly ZoneRule[]
  /** The number of slots of the lookup table: a prime. */
  readonly tableSize: number
}

/** A placement that uses a Maglev lookup table. */
export interface Maglev extends Placement {
  /** Always `'maglev'`. */
  readonly kind: 'maglev'
  /** The owner of each slot, as an index into `members`. Must not be modified. */
  readonly table: Uint16Array
  /**
   * Returns a new placement with a membership change applied.
   *
   * @throws `INVALID_MEMBERSHIP` if the change names an unknown member, or leaves an invalid or
   *   duplicate member.
   */
  with(change: MembershipChange): Maglev
  /** Returns the JSON form for {@link maglevFrom}. */
  toJSON(): MaglevJson
}

/**
 * Creates a Maglev placement, which locates a key with one table lookup.
 *
 * Shares are nearly even, but a membership change moves slightly more keys than necessary. Members
 * fill the table by the XXH64 of their IDs, as in Envoy. A key belongs to slot
 * `floor(hash * tableSize / 2^32)`.
 *
 * @throws `INVALID_MEMBERSHIP` if a member's ID, weight or zone is invalid, or an ID is repeated.
 * @throws `INVALID_OPTIONS` if an option is out of range, or `tableSize` is not a prime or is less
 *   than the number of members.
 * @throws `LIMIT_EXCEEDED` if there are more than 65,535 members.
 *
 * @example
 * ```ts
 * import { maglev } from '@quorate/ring'
 *
 * const placement = maglev({ members: ['a', 'b', 'c'], tableSize: 307 })
 * console.log(placement.locate('user/42')) // → b
 * ```
 */
export function maglev(options: MaglevOptions): Maglev {
  checkPlacementOptions('maglev', options, ['hash', 'tableSize'])
  const head = readHead(options)
  const size = checkInteger('tableSize', options.tableSize ?? 65_537, 2, 5_000_011)
  if (!isPrime(size)) throw new QuorateError('INVALID_OPTIONS', `tableSize ${size} is not a prime`)
  return new MaglevPlacement(head, size)
}

function isPrime(value: number): boolean {
  for (let factor = 2; factor * factor <= value; factor++) if (value % factor === 0) return false
  return value > 1
}

function fillTable(members: readonly Member[], size: number): Uint16Array {
  const table = new Uint16Array(size)
  if (members.length > size) {
    throw new QuorateError('INVALID_OPTIONS', `tableSize ${size} is less than the members`)
  }
  if (members.length === 0) return table
  const taken = new Uint8Array(size)
  const slot = members.map((member) => xxh64Modulo(member.id, 0, size))
  const skip = members.map((member) => xxh64Modulo(member.id, 1, size - 1) + 1)
  const heaviest = Math.max(...members.map((member) => member.weight))
  const due = members.map(() => 0)
  for (let turn = 1, filled = 0; ; turn++) {
    for (let i = 0; i < members.length; i++) {
      // A lighter member sits out turns until its weight has added up to the heaviest.
      if (turn * members[i]!.weight < due[i]!) continue
      due[i]! += heaviest
      let at = slot[i]!
      while (taken[at] === 1) at = (at + skip[i]!) % size
      table[at] = i
      taken[at] = 1
      slot[i] = (at + skip[i]!) % size
      filled++
      if (filled === size) return table
    }
  }
}

class MaglevPlacement extends BasePlacement implements Maglev {
  readonly kind = 'maglev'
  readonly supports = {
    weights: true,
    zones: true,
    minimalMovement: false,
    anyRemoval: true,
    historyIndependent: true,
  }
  readonly table: Uint16Array

  constructor(head: PlacementHead, size: number) {
    super(head)
    this.table = fillTable(head.members, size)
  }

  protected owner(hash: number): number {
    return this.table[Math.floor(((hash >>> 0) * this.table.length) / 4_294_967_296)]!
  }

  protected shares(): Float64Array {
    const share = new Float64Array(this.members.length)
    if (share.length > 0) for (const member of this.table) share[member]! += 1 / this.table.length
    return share
  }

  with(change: MembershipChange): Maglev {
    const members = changeMembers(this.members, change)
    const head = { ...this.head, members, version: this.version + 1 }
    return new MaglevPlacement(head, this.table.length)
  }

  toJSON(): MaglevJson {
    const { zones } = this.head
    return { ...this.headJson(this.kind), zones, tableSize: this.table.length }
  }
}

/**
 * Restores a Maglev placement from its JSON form.
 *
 * @param options The original `hash`, if it was not the default.
 * @throws `MALFORMED` if the JSON has another kind, format or hash.
 *
 * @example
 * ```ts
 * import { maglev, maglevFrom } from '@quorate/ring'
 *
 * const saved = JSON.stringify(maglev({ members: ['a', 'b', 'c'] }))
 * const placement = maglevFrom(JSON.parse(saved))
 * ```
 */
export function maglevFrom(json: MaglevJson, options: Pick<PlacementOptions, 'hash'> = {}): Maglev {
  const hash = options.hash ?? murmur3
  checkJson(json, 'maglev', hash.name)
  const { members, zones, version, tableSize } = json
  return maglev({ members, zones, version, tableSize, hash })
}
