// The members. They are checked once, on input, and sorted by id, so that no result depends on the
// order in the options.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { rejectMisspeltOptions, rejectStringForList } from '@quorate/core/internal'
import { MOVES_KEYS } from './options.ts'

/** The most members that one snapshot can have; the owner of a point is a 16-bit index. */
const MEMBERS_MAX = 65_535

/** The most levels that a zone path can have, for example region, site, room, rack. */
const ZONE_LEVELS_MAX = 4

const WEIGHT_MIN = 1e-6
const WEIGHT_MAX = 1e6
const PRINTABLE = /^[!-~]{1,255}$/

const FIXED_OPTIONS = ['members', 'shards', 'replicas', 'virtualNodes', 'zones']
const MEMBER_OPTIONS = ['id', 'weight', 'zone']
const MEMBER_HINTS = { ...MOVES_KEYS, unrelated: ['height', 'done'] }
const CHANGE_HINTS = {
  synonyms: {
    add: ['join', 'added'],
    remove: ['delete', 'drop', 'leave'],
    reweight: ['weight', 'weights'],
  },
}

/** A member with an optional weight and zone. */
export interface MemberOptions {
  /** Unique member ID: 1 to 255 printable ASCII characters without spaces. */
  readonly id: NodeId
  /**
   * Relative share of the keys, from 0.000001 to 1,000,000.
   *
   * @defaultValue `1`
   */
  readonly weight?: number | undefined
  /**
   * Zone of the member, or a path of up to four zones such as `['eu-west', 'rack-7']`.
   *
   * The outermost zone comes first. All members must have the same number of levels.
   *
   * @defaultValue `[]`
   */
  readonly zone?: string | readonly string[] | undefined
}

/** A validated member of a placement, with defaults applied. */
export interface Member {
  /** Member ID, which determines the keys that the member gets. */
  readonly id: NodeId
  /** Relative share of the keys. */
  readonly weight: number
  /** Zone path, outermost first; empty if zones are not used. */
  readonly zone: readonly string[]
}

/** A change of members, applied in the order `remove`, `reweight`, `add`. */
export interface MembershipChange {
  /** Members to add. An existing ID is allowed only if `remove` also lists it. */
  readonly add?: readonly (NodeId | MemberOptions)[] | undefined
  /** Ids of members to remove. */
  readonly remove?: readonly NodeId[] | undefined
  /** New weights by id. */
  readonly reweight?: Readonly<Record<NodeId, number>> | undefined
  /**
   * Whether a table changes the owners of as few shards as it can.
   *
   * `false` chooses the owners without regard to the previous owners, and its result never changes between releases.
   * Use it to repeat a change whose table was computed that way and not stored. A store detects this by itself.
   *
   * @defaultValue `true`
   */
  readonly keepOwners?: boolean | undefined
}

/** Makes the error for members that cannot be. */
export function invalidMember(message: string, id: unknown): QuorateError {
  return new QuorateError('INVALID_MEMBERSHIP', message, { details: { id } })
}

function readMember(given: NodeId | MemberOptions): Member {
  const options: MemberOptions = typeof given === 'string' ? { id: given } : given
  const { id } = options
  if (typeof id !== 'string' || !PRINTABLE.test(id)) {
    throw invalidMember(
      `A member id must be 1 to 255 printable ASCII characters without spaces, got ${show(id)}`,
      id,
    )
  }
  rejectMisspeltOptions(options, MEMBER_OPTIONS, `member ${id}`, MEMBER_HINTS)
  const zone = typeof options.zone === 'string' ? [options.zone] : [...(options.zone ?? [])]
  if (
    zone.length > ZONE_LEVELS_MAX ||
    zone.some((part) => typeof part !== 'string' || part === '')
  ) {
    throw invalidMember(
      `The zone of ${id} must be at most ${ZONE_LEVELS_MAX} non-empty strings, got ${show(zone)}`,
      id,
    )
  }
  return { id, weight: readWeight(id, options.weight ?? 1), zone }
}

function readWeight(id: NodeId, weight: number): number {
  if (typeof weight === 'number' && weight >= WEIGHT_MIN && weight <= WEIGHT_MAX) return weight
  throw invalidMember(
    `The weight of ${id} must be a number from ${WEIGHT_MIN} to ${WEIGHT_MAX}, got ${typeof weight === 'number' ? weight : show(weight)}`,
    id,
  )
}

function show(value: unknown): string {
  return (JSON.stringify(value) ?? typeof value).slice(0, 80)
}

/**
 * Checks members and puts them in the order of their ids.
 *
 * @throws QuorateError `INVALID_MEMBERSHIP` for a bad id, weight or zone, a duplicate id, or zone
 * paths of different lengths; `LIMIT_EXCEEDED` for more than {@link MEMBERS_MAX}
 */
export function readMembers(given: readonly (NodeId | MemberOptions)[]): readonly Member[] {
  if (!Array.isArray(given))
    throw new TypeError(`members must be an array such as ['a', 'b'], got ${show(given)}`)
  if (given.length > MEMBERS_MAX) {
    throw new QuorateError('LIMIT_EXCEEDED', `${given.length} members are more than ${MEMBERS_MAX}`)
  }
  const members = given.map(readMember).sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0))
  for (let i = 1; i < members.length; i++) {
    const { id, zone } = members[i]!
    if (id === members[i - 1]!.id) throw invalidMember(`Two members have the id ${id}`, id)
    if (zone.length !== members[0]!.zone.length) {
      throw invalidMember(
        `${id} has ${zone.length} zone levels, ${members[0]!.id} has ${members[0]!.zone.length}`,
        id,
      )
    }
  }
  return members
}

/**
 * The members after a change.
 *
 * @throws QuorateError `INVALID_MEMBERSHIP` where the change removes or reweighs a member that is
 * not there, names one twice, or leads to members that cannot be
 */
export function changeMembers(
  members: readonly Member[],
  change: MembershipChange,
): readonly Member[] {
  checkChange(change)
  const byId = new Map(members.map((member) => [member.id, member]))
  for (const id of change.remove ?? []) {
    if (!byId.delete(id)) throw invalidMember(`${id} is not a member and cannot be removed`, id)
  }
  for (const [id, weight] of Object.entries(change.reweight ?? {})) {
    const member = byId.get(id)
    if (member === undefined) throw invalidMember(`${id} is not a member and has no weight`, id)
    byId.set(id, { ...member, weight: readWeight(id, weight) })
  }
  return readMembers([...byId.values(), ...(change.add ?? [])])
}

function checkChange(change: MembershipChange): void {
  if (Array.isArray(change) || typeof change === 'string') {
    const message = `A change must be an object such as { add: ['d'] }, got ${show(change)}`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  rejectMisspeltOptions(change, ['add', 'remove', 'reweight', 'keepOwners'], 'with', CHANGE_HINTS)
  const option = FIXED_OPTIONS.find((name) => name in change)
  if (option !== undefined && !['add', 'remove', 'reweight'].some((name) => name in change)) {
    const message = `with cannot set "${option}"; use add, remove or reweight, or create a new placement`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  rejectStringForList('add', change.add, 'INVALID_MEMBERSHIP')
  rejectStringForList('remove', change.remove, 'INVALID_MEMBERSHIP')
}

/** Indexes into `members` by id. */
export function indexById(members: readonly Member[]): ReadonlyMap<NodeId, number> {
  return new Map(members.map((member, index) => [member.id, index]))
}
