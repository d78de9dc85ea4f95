// Keys to a fixed number of shards, shards to members by an explicit table: the placement for a
// replicated store, because moves can be planned, counted and proved minimal.
import { QuorateError } from '@quorate/core'
import type { Key, NodeId, Partitioner, ShardId } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { NONE } from './assignment.ts'
import type { KeyHash } from '../hashes/hash.ts'
import { derived, earlierChange } from '../stored-formats/table-history.ts'
import { checkKey } from '../key.ts'
import { changeMembers, indexById, readMembers } from '../members.ts'
import type { Member, MemberOptions, MembershipChange } from '../members.ts'
import { murmur3 } from '../hashes/murmur3.ts'
import { balance, checkJson, fingerprintOf, sharesById } from '../placement.ts'
import type { BalanceStats, Explanation, Placement, PlacementJson } from '../placement.ts'
import { solveTable } from './replica-table.ts'
import type { Rows } from './replica-table.ts'
import { extendRow } from './shard-candidates.ts'
import { explainShard, zoneViolations } from './shard-report.ts'
import type { ZoneViolation } from './shard-report.ts'
import { equalArcs } from './table-parts.ts'
import type { ShardRule, TableParts } from './table-parts.ts'
import { readRules, REPLICAS_MAX, zoneMap } from '../zones.ts'
import type { ZoneMap, ZoneRule } from '../zones.ts'
import { checkPlacementOptions } from '../options.ts'

/** The most shards that a table can have. */
export const SHARDS_MAX = 65_536

/** The most members that a table can have. */
export const TABLE_MEMBERS_MAX = 1024

/** Options of {@link shardTable}. */
export interface ShardTableOptions {
  /**
   * Members to place keys on.
   *
   * A string is a member ID with weight 1 and no zone.
   *
   * @defaultValue none, for a table that only maps keys to shards
   */
  readonly members?: readonly (NodeId | MemberOptions)[] | undefined
  /**
   * Number of shards, from 1 to 65,536.
   *
   * `with()` keeps the number. An existing store changes it by resharding.
   *
   * @defaultValue `256`
   */
  readonly shards?: number | undefined
  /**
   * Replication factor, from 1 to 64.
   *
   * @defaultValue `3`
   */
  readonly replicas?: number | undefined
  /**
   * Rule for spreading replicas over zones: one rule for all zone levels, or one per level.
   *
   * With too few zones, `'soft'` lets replicas share a zone, and `'hard'` places fewer replicas.
   *
   * @defaultValue `'soft'`
   */
  readonly zones?: ZoneRule | readonly ZoneRule[] | undefined
  /**
   * Whether only the hash tag of a key is hashed, such as `user` in `{user}/name`.
   *
   * @defaultValue `true`
   */
  readonly hashTags?: boolean | undefined
  /**
   * 32-bit hash function for keys.
   *
   * @defaultValue {@link murmur3}
   */
  readonly hash?: KeyHash | undefined
  /**
   * Initial version of the placement.
   *
   * @defaultValue `1`
   */
  readonly version?: number | undefined
  /** @hidden */
  readonly strictOptions?: true | undefined
}

/** JSON form of a {@link ShardTable}. */
export interface ShardTableJson extends PlacementJson {
  /** Always `'table'`. */
  readonly kind: 'table'
  /** Number of shards. */
  readonly shards: number
  /** Replication factor. */
  readonly replicas: number
  /** Rule for spreading replicas over zones, as given in the options. */
  readonly zones: ZoneRule | readonly ZoneRule[]
  /** The replicas of each shard as indexes into `members`, starting with the preferred leader. */
  readonly owners: readonly (readonly number[])[]
}

/** An immutable mapping from keys to a fixed number of shards, and from shards to members. */
export interface ShardTable extends Placement, Partitioner {
  /** Always `'table'`. */
  readonly kind: 'table'
  /** Rule for spreading replicas over zones, as given in the options. */
  readonly zones: ZoneRule | readonly ZoneRule[]
  /** Shards whose replicas share a zone or are missing; normally empty. */
  readonly violations: readonly ZoneViolation[]
  /**
   * Returns the preferred leader of a shard, or `undefined` if there are no members.
   *
   * @throws `INVALID_ARGUMENT` if the shard does not exist.
   *
   * @example
   * ```ts
   * import { shardTable } from '@quorate/ring'
   *
   * const table = shardTable({ members: ['a', 'b', 'c'], shards: 12 })
   * console.log(table.leader(table.shardOf('user/42'))) // → a
   * ```
   */
  leader(shard: ShardId): NodeId | undefined
  /**
   * Returns the shards that a member holds, and the shards that it should lead.
   *
   * @example
   * ```ts
   * import { shardTable } from '@quorate/ring'
   *
   * const table = shardTable({ members: ['a', 'b', 'c'], shards: 12 })
   * const { holds, leads } = table.shardsOf('a')
   * console.log(holds.length, leads.length) // → 12 4
   * ```
   */
  shardsOf(id: NodeId): HeldShards
  /**
   * Returns a new table with a membership change applied, rebalanced with the fewest moves.
   *
   * About as many keys change their owner as the new shares require: a quarter for a fourth member.
   *
   * @throws `INVALID_MEMBERSHIP` if the change names an unknown member, or leaves an invalid or
   *   duplicate member.
   * @throws `LIMIT_EXCEEDED` if there are more than 1,024 members.
   *
   * @example
   * ```ts
   * import { shardTable } from '@quorate/ring'
   *
   * const table = shardTable({ members: ['a', 'b', 'c'], shards: 12 })
   * console.log(table.with({ add: ['d'] }).shardsOf('d').holds.length) // → 9
   * ```
   */
  with(change: MembershipChange): ShardTable
  /** Returns the JSON form for {@link shardTableFrom}. */
  toJSON(): ShardTableJson
}

/** The shards that one member holds. */
export interface HeldShards {
  /** Shards with a replica on the member, in ascending order. */
  readonly holds: readonly ShardId[]
  /** Shards whose preferred leader is the member, in ascending order. */
  readonly leads: readonly ShardId[]
}

/**
 * Creates a shard table, which maps keys to shards and places each shard on `replicas` members.
 *
 * The replicas of a shard are in different zones if possible. Each member is within one replica of
 * its weighted share, and leaders are balanced in the same way.
 *
 * @throws `INVALID_MEMBERSHIP` if a member's ID, weight or zone is invalid, or an ID is repeated.
 * @throws `INVALID_OPTIONS` if an option is out of range.
 * @throws `LIMIT_EXCEEDED` if there are more than 1,024 members.
 *
 * @example
 * ```ts
 * import { shardTable } from '@quorate/ring'
 *
 * const table = shardTable({
 *   members: [
 *     { id: 'a', zone: 'east' },
 *     { id: 'b', zone: 'east' },
 *     { id: 'c', zone: 'west' },
 *   ],
 *   shards: 16,
 *   replicas: 2,
 * })
 * console.log(table.owners(table.shardOf('user/42'))) // → [ 'a', 'c' ]
 * ```
 */
export function shardTable(options: ShardTableOptions): ShardTable {
  checkPlacementOptions('a shard table', options, ['shards', 'replicas', 'hashTags', 'hash'])
  const hash = options.hash ?? murmur3
  return tableByRule(options, equalArcs(hash, options.hashTags ?? true))
}

/** Makes a table with a rule of its own for the shards of keys. */
export function tableByRule(options: ShardTableOptions, rule: ShardRule): ShardTable {
  const shards = checkInteger('shards', options.shards ?? 256, 1, SHARDS_MAX)
  return solved(
    {
      version: checkInteger('version', options.version ?? 1, 1, Number.MAX_SAFE_INTEGER),
      members: readTableMembers(options.members),
      shards,
      replicas: checkInteger('replicas', options.replicas ?? 3, 1, REPLICAS_MAX),
      zones: readRules(options.zones),
      rule,
    },
    { width: 0, owners: new Uint16Array(0) },
  )
}

function readTableMembers(given: readonly (NodeId | MemberOptions)[] = []): readonly Member[] {
  const members = readMembers(given)
  if (members.length <= TABLE_MEMBERS_MAX) return members
  throw new QuorateError(
    'LIMIT_EXCEEDED',
    `${members.length} members are more than the ${TABLE_MEMBERS_MAX} of a table`,
  )
}

function solved(parts: Omit<TableParts, 'rows'>, before: Rows, keepOwners = true): ShardTable {
  const zones = zoneMap(parts.members, parts.zones)
  const rows = solveTable(
    {
      shards: parts.shards,
      replicas: parts.replicas,
      weights: parts.members.map((member) => member.weight),
      salts: saltsOf(parts.members),
      zones,
      before,
    },
    keepOwners,
  )
  return new Table({ ...parts, rows }, zones)
}

/** A number for each member that breaks ties. */
export function saltsOf(members: readonly Member[]): readonly number[] {
  return members.map((member) => murmur3.hash(member.id))
}

/** The rows of one table in the member numbers of another, without removed members. */
export function renumber(rows: Rows, from: readonly Member[], to: readonly Member[]): Rows {
  const index = indexById(to)
  const number = from.map((member) => index.get(member.id) ?? NONE)
  return { width: rows.width, owners: rows.owners.map((owner) => number[owner] ?? NONE) }
}

/** The parts of a table that this package made. */
export function partsOf(table: ShardTable): TableParts {
  if (table instanceof Table) return table.parts
  throw new TypeError('The table was not made by shardTable')
}

/** The table of given parts, as they are. */
export function tableOf(parts: TableParts): ShardTable {
  return new Table(parts, zoneMap(parts.members, parts.zones))
}

class Table implements ShardTable {
  readonly kind = 'table'
  readonly supports = {
    weights: true,
    zones: true,
    minimalMovement: false,
    anyRemoval: true,
    historyIndependent: false,
  }
  readonly parts: TableParts
  readonly #zoneMap: ZoneMap
  readonly #ids: readonly NodeId[]
  #fingerprint: string | undefined
  #violations: readonly ZoneViolation[] | undefined

  constructor(parts: TableParts, zones: ZoneMap) {
    this.parts = parts
    this.#zoneMap = zones
    this.#ids = parts.members.map((member) => member.id)
  }

  get hash(): string {
    return this.parts.rule.name
  }

  get version(): number {
    return this.parts.version
  }

  get members(): readonly Member[] {
    return this.parts.members
  }

  get shards(): number {
    return this.parts.shards
  }

  get replicas(): number {
    return this.parts.replicas
  }

  get zones(): ZoneRule | readonly ZoneRule[] {
    return this.parts.zones
  }

  get fingerprint(): string {
    return (this.#fingerprint ??= fingerprintOf(this.toJSON()))
  }

  get violations(): readonly ZoneViolation[] {
    return (this.#violations ??= zoneViolations(this.parts, this.#zoneMap))
  }

  shardOf(key: Key): ShardId {
    checkKey(key)
    const { rule, shards } = this.parts
    return rule.shardOf(key, shards)
  }

  locate(key: Key): NodeId | undefined {
    return this.leader(this.shardOf(key))
  }

  leader(shard: ShardId): NodeId | undefined {
    const { rows, shards } = this.parts
    checkInteger('shard', shard, 0, shards - 1, 'INVALID_ARGUMENT')
    return rows.width === 0 ? undefined : this.#ids[rows.owners[shard * rows.width]!]
  }

  owners(shard: ShardId, n: number = this.parts.replicas): readonly NodeId[] {
    const { rows, shards } = this.parts
    checkInteger('shard', shard, 0, shards - 1, 'INVALID_ARGUMENT')
    checkInteger('n', n, 1, Number.MAX_SAFE_INTEGER, 'INVALID_ARGUMENT')
    const owners: NodeId[] = []
    const first = shard * rows.width
    for (let i = first, end = first + Math.min(n, rows.width); i < end; i++) {
      owners.push(this.#ids[rows.owners[i]!]!)
    }
    return owners.length === n ? owners : this.#more(shard, n)
  }

  #more(shard: ShardId, n: number): readonly NodeId[] {
    const { rows, members } = this.parts
    const row = rows.owners.subarray(shard * rows.width, (shard + 1) * rows.width)
    return extendRow(row, n, shard, saltsOf(members), this.#zoneMap).map((i) => this.#ids[i]!)
  }

  preferenceList(key: Key, n: number): readonly NodeId[] {
    return this.owners(this.shardOf(key), n)
  }

  shardsOf(id: NodeId): HeldShards {
    const { rows, shards } = this.parts
    const member = this.#ids.indexOf(id)
    const holds: ShardId[] = []
    const leads: ShardId[] = []
    for (let shard = 0; member >= 0 && shard < shards; shard++) {
      const place = rows.owners.indexOf(member, shard * rows.width) - shard * rows.width
      if (place < 0 || place >= rows.width) continue
      holds.push(shard)
      if (place === 0) leads.push(shard)
    }
    return { holds, leads }
  }

  with(change: MembershipChange): ShardTable {
    const members = readTableMembers(changeMembers(this.members, change))
    const before = renumber(this.parts.rows, this.members, members)
    const parts = { ...this.parts, members, version: this.version + 1 }
    return derived(this, earlierChange(change), solved(parts, before, change.keepOwners))
  }

  ownership(): ReadonlyMap<NodeId, number> {
    return sharesById(this.members, this.#shares())
  }

  stats(): BalanceStats {
    return balance(this.members, this.#shares(), 0)
  }

  #shares(): Float64Array {
    const share = new Float64Array(this.members.length)
    const { owners } = this.parts.rows
    for (const owner of owners) share[owner]! += 1 / owners.length
    return share
  }

  explain(key: Key, n: number = this.replicas): Explanation {
    checkKey(key)
    return explainShard(this, this.parts, this.#zoneMap, key, n)
  }

  toJSON(): ShardTableJson {
    const { rows, rule, members, version, shards, replicas, zones } = this.parts
    const owners = Array.from({ length: shards }, (_, shard) => [
      ...rows.owners.subarray(shard * rows.width, (shard + 1) * rows.width),
    ])
    const head = { kind: this.kind, format: 1, hash: rule.name, version, members } as const
    return { ...head, shards, replicas, zones, owners }
  }
}

/**
 * Restores a shard table from its JSON form, without recomputing the placement.
 *
 * @param options The original `hash` and `hashTags`, if they were not the defaults.
 * @throws `MALFORMED` if the JSON has another kind, format or hash, or its owners are inconsistent.
 *
 * @example
 * ```ts
 * import { shardTable, shardTableFrom } from '@quorate/ring'
 *
 * const saved = JSON.stringify(shardTable({ members: ['a', 'b', 'c'] }))
 * const table = shardTableFrom(JSON.parse(saved))
 * ```
 */
export function shardTableFrom(
  json: ShardTableJson,
  options: Pick<ShardTableOptions, 'hash' | 'hashTags'> = {},
): ShardTable {
  const rule = equalArcs(options.hash ?? murmur3, options.hashTags ?? true)
  return tableFromJson(json, rule)
}

/** Restores a table whose keys become shards by `rule`. */
export function tableFromJson(json: ShardTableJson, rule: ShardRule): ShardTable {
  checkJson(json, 'table', rule.name)
  const members = readTableMembers(json.members)
  const shards = checkInteger('shards', json.shards, 1, SHARDS_MAX)
  const width = json.owners[0]?.length ?? 0
  const whole =
    json.owners.length === shards &&
    json.owners.every((row) => row.length === width && isRow(row, members.length))
  if (!whole || width > REPLICAS_MAX) {
    throw new QuorateError('MALFORMED', 'The owners of a table must be one row for each shard')
  }
  return tableOf({
    version: checkInteger('version', json.version, 1, Number.MAX_SAFE_INTEGER),
    members,
    shards,
    replicas: checkInteger('replicas', json.replicas, 1, REPLICAS_MAX),
    zones: readRules(json.zones),
    rule,
    rows: { width, owners: Uint16Array.from(json.owners.flat()) },
  })
}

function isRow(row: readonly number[], members: number): boolean {
  const distinct = new Set(row)
  if (distinct.size !== row.length) return false
  return row.every((member) => Number.isInteger(member) && member >= 0 && member < members)
}
