// Keys in order: every shard is a range of keys, which can be split where it grows too large and
// merged where it has become small. Ranges are assigned to members like the shards of any table.
import { QuorateError, flatKey } from '@quorate/core'
import type { Key, KeyPart, NodeId, Partitioner, ShardId } from '@quorate/core'
import { checkInteger, rejectStringForList } from '@quorate/core/internal'
import { NONE } from './assignment.ts'
import { derived, earlierChange } from '../stored-formats/table-history.ts'
import { checkKey } from '../key.ts'
import { changeMembers, readMembers } from '../members.ts'
import type { Member, MemberOptions, MembershipChange } from '../members.ts'
import { fingerprintOf } from '../placement.ts'
import type { PlacementJson } from '../placement.ts'
import { compareBytes, copyOfKey, keyBytes, keyText } from './range-key.ts'
import { solveTable } from './replica-table.ts'
import { extendRow } from './shard-candidates.ts'
import { renumber, saltsOf, SHARDS_MAX, TABLE_MEMBERS_MAX } from './shard-table.ts'
import { readRules, REPLICAS_MAX, zoneMap } from '../zones.ts'
import type { ZoneRule } from '../zones.ts'
import { checkPlacementOptions } from '../options.ts'

/** Options of {@link rangeTable}. */
export interface RangeTableOptions<K = Key> {
  /**
   * Members to place keys on.
   *
   * A string is a member ID with weight 1 and no zone.
   *
   * @defaultValue none, for a table that only maps keys to shards
   */
  readonly members?: readonly (NodeId | MemberOptions)[] | undefined
  /**
   * Start keys of the initial ranges, except the first range, which starts at the empty key.
   *
   * A managed store uses `splits` only at bootstrap, and later splits and merges ranges itself. Any
   * other store must get the same `splits` at every start, or it will not find its keys.
   *
   * @defaultValue `[]`
   */
  readonly splits?: readonly K[] | undefined
  /**
   * Maximum number of ranges, from 1 to 65,536.
   *
   * @defaultValue `1_024`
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
   * Initial version of the placement.
   *
   * @defaultValue `1`
   */
  readonly version?: number | undefined
  /** @hidden */
  readonly strictOptions?: true | undefined
}

/** The keys from `start` (inclusive) to `end` (exclusive), in byte order. */
export interface KeyRange {
  /** Shard ID of the range. Splits and merges keep the ID of the left range. */
  readonly shard: ShardId
  /** The first key; empty for the first range. */
  readonly start: Uint8Array
  /** The first key after the range; `undefined` for the last range. */
  readonly end: Uint8Array | undefined
  /** Members that hold a replica, starting with the preferred leader. */
  readonly owners: readonly NodeId[]
}

/** JSON form of a {@link RangeTable}. */
export interface RangeTableJson extends PlacementJson {
  /** Always `'ranges'`. */
  readonly kind: 'ranges'
  /** Maximum number of ranges. */
  readonly shards: number
  /** Replication factor. */
  readonly replicas: number
  /** Rule for spreading replicas over zones, as given in the options. */
  readonly zones: ZoneRule | readonly ZoneRule[]
  /** Each range in key order: shard ID, hexadecimal start key, and indexes into `members`. */
  readonly ranges: readonly (readonly [ShardId, string, readonly number[]])[]
}

/**
 * An immutable partitioner whose shards are sorted key ranges.
 *
 * `shards` is the upper bound of the shard IDs. Only the IDs of current ranges are valid.
 */
export interface RangeTable extends Partitioner {
  /** Always `'ranges'`. */
  readonly kind: 'ranges'
  /** Hash of the content, excluding the version, as 16 hexadecimal digits. */
  readonly fingerprint: string
  /** The members, sorted by ID. */
  readonly members: readonly Member[]
  /** The ranges in the order of their keys. */
  readonly ranges: readonly KeyRange[]
  /** Returns the range that contains a key. */
  rangeOf(key: Key): KeyRange
  /**
   * Returns the ranges that overlap an interval of keys.
   *
   * @param start First key, inclusive.
   * @param end End key, exclusive. Omit it to include all later ranges.
   *
   * @example
   * ```ts
   * import { rangeTable } from '@quorate/ring'
   *
   * const table = rangeTable({ members: ['a', 'b', 'c'], splits: ['h', 'p'] })
   * console.log(table.rangesBetween('apple', 'kiwi').length) // → 2
   * ```
   */
  rangesBetween(start: Key, end?: Key): readonly KeyRange[]
  /**
   * Returns a new table in which the range that contains `key` is split at `key`.
   *
   * Both halves keep their members, so no replica moves. The left half keeps the shard ID, and the
   * right half gets the lowest free ID.
   *
   * @throws `INVALID_ARGUMENT` if a range already starts at `key`.
   * @throws `LIMIT_EXCEEDED` if the table already has `shards` ranges.
   *
   * @example
   * ```ts
   * import { rangeTable } from '@quorate/ring'
   *
   * const table = rangeTable({ members: ['a', 'b', 'c'] }).split('m')
   * console.log(table.shardOf('apple'), table.shardOf('pear')) // → 0 1
   * ```
   */
  split(key: Key): RangeTable
  /**
   * Returns a new table in which the range that contains `key` is merged with the next range.
   *
   * @throws `INVALID_ARGUMENT` if `key` is in the last range.
   * @throws `CONFLICT` if the ranges are on different members. Use {@link RangeTable.place} first.
   *
   * @example
   * ```ts
   * import { rangeTable } from '@quorate/ring'
   *
   * const table = rangeTable({ members: ['a', 'b', 'c'], splits: ['m'] })
   * console.log(table.merge('apple').ranges.length) // → 1
   * ```
   */
  merge(key: Key): RangeTable
  /**
   * Returns a new table in which the range that contains `key` is on the given members.
   *
   * @param owners Member IDs, starting with the preferred leader.
   * @throws `INVALID_ARGUMENT` unless `owners` names one distinct member for each replica of the
   *   range.
   *
   * @example
   * ```ts
   * import { rangeTable } from '@quorate/ring'
   *
   * const table = rangeTable({ members: ['a', 'b', 'c'], replicas: 2 })
   * const moved = table.place('apple', ['c', 'a'])
   * console.log(moved.rangeOf('apple').owners) // → [ 'c', 'a' ]
   * ```
   */
  place(key: Key, owners: readonly NodeId[]): RangeTable
  /**
   * Returns a rebalanced table with a membership change applied.
   *
   * @param change The change, or `{}` to rebalance only.
   * @throws `INVALID_MEMBERSHIP` if the change names an unknown member, or leaves an invalid or
   *   duplicate member.
   * @throws `LIMIT_EXCEEDED` if there are more than 1,024 members.
   */
  with(change: MembershipChange): RangeTable
  /** Returns the JSON form for {@link rangeTableFrom}. */
  toJSON(): RangeTableJson
}

interface Entry {
  readonly shard: ShardId
  readonly start: Uint8Array
  readonly row: Uint16Array
}

interface Parts {
  readonly version: number
  readonly members: readonly Member[]
  readonly shards: number
  readonly replicas: number
  readonly zones: ZoneRule | readonly ZoneRule[]
  readonly entries: readonly Entry[]
}

/**
 * Creates a partitioner of sorted key ranges, which can be split and merged.
 *
 * @throws `INVALID_MEMBERSHIP` if a member's ID, weight or zone is invalid, or an ID is repeated.
 * @throws `INVALID_OPTIONS` if an option is out of range, or a split key is empty or repeated.
 * @throws `LIMIT_EXCEEDED` if there are more than `shards` ranges or more than 1,024 members.
 *
 * @example
 * ```ts
 * import { rangeTable } from '@quorate/ring'
 *
 * const table = rangeTable({ members: ['a', 'b', 'c'], splits: ['h', 'p'] })
 * console.log(table.shardOf('apple'), table.shardOf('kiwi')) // → 0 1
 * ```
 */
export function rangeTable(options: RangeTableOptions<Key | readonly KeyPart[]>): RangeTable {
  checkPlacementOptions('rangeTable', options, ['splits', 'shards', 'replicas'])
  const shards = checkInteger('shards', options.shards ?? 1024, 1, SHARDS_MAX)
  rejectStringForList('splits', options.splits)
  const starts = [new Uint8Array(0), ...(options.splits ?? []).map(flatKey).map(copyOfKey)].sort(
    compareBytes,
  )
  starts.forEach((start, i) => {
    if (i === 0 || compareBytes(starts[i - 1]!, start) !== 0) return
    throw new QuorateError('INVALID_OPTIONS', `Two ranges begin at ${keyText(start)}`)
  })
  if (starts.length > shards) {
    throw new QuorateError('LIMIT_EXCEEDED', `${starts.length} ranges are more than ${shards}`)
  }
  return placed({
    version: checkInteger('version', options.version ?? 1, 1, Number.MAX_SAFE_INTEGER),
    members: readTableMembers(options.members),
    shards,
    replicas: checkInteger('replicas', options.replicas ?? 3, 1, REPLICAS_MAX),
    zones: readRules(options.zones),
    entries: starts.map((start, shard) => ({ shard, start, row: new Uint16Array(0) })),
  })
}

function readTableMembers(given: readonly (NodeId | MemberOptions)[] = []): readonly Member[] {
  const members = readMembers(given)
  if (members.length <= TABLE_MEMBERS_MAX) return members
  throw new QuorateError('LIMIT_EXCEEDED', `A table has at most ${TABLE_MEMBERS_MAX} members`)
}

function placed(parts: Parts, keepOwners = true): RangeTable {
  const widthBefore = Math.max(...parts.entries.map((entry) => entry.row.length))
  const before = new Uint16Array(parts.entries.length * widthBefore).fill(NONE)
  parts.entries.forEach((entry, i) => before.set(entry.row, i * widthBefore))
  const { width, owners } = solveTable(
    {
      shards: parts.entries.length,
      replicas: parts.replicas,
      weights: parts.members.map((member) => member.weight),
      salts: saltsOf(parts.members),
      zones: zoneMap(parts.members, parts.zones),
      before: { width: widthBefore, owners: before },
    },
    keepOwners,
  )
  const entries = parts.entries.map((entry, i) => ({
    ...entry,
    row: owners.slice(i * width, (i + 1) * width),
  }))
  return new Ranges({ ...parts, entries })
}

class Ranges implements RangeTable {
  readonly kind = 'ranges'
  readonly #parts: Parts
  readonly #byShard: ReadonlyMap<ShardId, number>
  #ranges: readonly KeyRange[] | undefined
  #fingerprint: string | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#byShard = new Map(parts.entries.map((entry, i) => [entry.shard, i]))
  }

  get version(): number {
    return this.#parts.version
  }

  get members(): readonly Member[] {
    return this.#parts.members
  }

  get shards(): number {
    return this.#parts.shards
  }

  get replicas(): number {
    return this.#parts.replicas
  }

  get fingerprint(): string {
    return (this.#fingerprint ??= fingerprintOf(this.toJSON()))
  }

  get ranges(): readonly KeyRange[] {
    return (this.#ranges ??= this.#parts.entries.map((entry, i) => ({
      shard: entry.shard,
      start: entry.start,
      end: this.#parts.entries[i + 1]?.start,
      owners: this.#names(entry.row),
    })))
  }

  #names(row: ArrayLike<number>): readonly NodeId[] {
    return Array.from(row, (member) => this.members[member]!.id)
  }

  #find(key: Key): number {
    checkKey(key)
    const bytes = keyBytes(key)
    let low = 0
    let high = this.#parts.entries.length
    while (low + 1 < high) {
      const middle = (low + high) >>> 1
      if (compareBytes(this.#parts.entries[middle]!.start, bytes) <= 0) low = middle
      else high = middle
    }
    return low
  }

  shardOf(key: Key): ShardId {
    return this.#parts.entries[this.#find(key)]!.shard
  }

  rangeOf(key: Key): KeyRange {
    return this.ranges[this.#find(key)]!
  }

  rangesBetween(start: Key, end?: Key): readonly KeyRange[] {
    const stop = end === undefined ? undefined : keyBytes(end)
    return this.ranges
      .slice(this.#find(start))
      .filter((range) => stop === undefined || compareBytes(range.start, stop) < 0)
  }

  owners(shard: ShardId, n: number = this.replicas): readonly NodeId[] {
    checkInteger('n', n, 1, Number.MAX_SAFE_INTEGER, 'INVALID_ARGUMENT')
    const at = this.#byShard.get(shard)
    if (at === undefined) {
      throw new QuorateError('INVALID_ARGUMENT', `No range is shard ${String(shard)}`)
    }
    const { row } = this.#parts.entries[at]!
    if (n <= row.length) return this.#names(row.subarray(0, n))
    const zones = zoneMap(this.members, this.#parts.zones)
    return this.#names(extendRow(row, n, shard, saltsOf(this.members), zones))
  }

  #next(entries: readonly Entry[]): RangeTable {
    return new Ranges({ ...this.#parts, entries, version: this.version + 1 })
  }

  split(key: Key): RangeTable {
    const { entries, shards } = this.#parts
    const at = this.#find(key)
    const start = copyOfKey(key)
    if (compareBytes(entries[at]!.start, start) === 0) {
      throw new QuorateError('INVALID_ARGUMENT', `A range begins at ${keyText(start)} already`)
    }
    if (entries.length === shards) {
      throw new QuorateError('LIMIT_EXCEEDED', `There are ${shards} ranges already`)
    }
    let shard = 0
    while (this.#byShard.has(shard)) shard++
    const next = this.#next(entries.toSpliced(at + 1, 0, { ...entries[at]!, shard, start }))
    return derived(this, ['split', start], next)
  }

  merge(key: Key): RangeTable {
    const { entries } = this.#parts
    const at = this.#find(key)
    const [left, right] = [entries[at]!, entries[at + 1]]
    if (right === undefined) {
      throw new QuorateError('INVALID_ARGUMENT', 'The last range has none after it to merge with')
    }
    if (left.row.some((member) => !right.row.includes(member))) {
      throw new QuorateError('CONFLICT', 'The two ranges are not on the same members', {
        details: { left: this.#names(left.row), right: this.#names(right.row) },
      })
    }
    return derived(this, ['merge', left.start], this.#next(entries.toSpliced(at + 1, 1)))
  }

  place(key: Key, owners: readonly NodeId[]): RangeTable {
    const at = this.#find(key)
    rejectStringForList('owners', owners, 'INVALID_ARGUMENT')
    const row = owners.map((id) => this.members.findIndex((member) => member.id === id))
    const { length } = this.#parts.entries[at]!.row
    if (row.includes(-1) || new Set(row).size !== length || row.length !== length) {
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `A range must be placed on ${length} distinct members, got ${owners.join(', ')}`,
      )
    }
    const { entries } = this.#parts
    const next = this.#next(entries.with(at, { ...entries[at]!, row: Uint16Array.from(row) }))
    return derived(this, ['place', entries[at]!.start, [...owners]], next)
  }

  with(change: MembershipChange): RangeTable {
    const members = readTableMembers(changeMembers(this.members, change))
    const entries = this.#parts.entries.map((entry) => {
      const rows = { width: entry.row.length, owners: entry.row }
      return { ...entry, row: renumber(rows, this.members, members).owners }
    })
    const next = placed(
      { ...this.#parts, members, entries, version: this.version + 1 },
      change.keepOwners,
    )
    return derived(this, earlierChange(change), next)
  }

  toJSON(): RangeTableJson {
    const { version, members, shards, replicas, zones, entries } = this.#parts
    const ranges = entries.map(({ shard, start, row }) => [shard, hex(start), [...row]] as const)
    const head = { kind: this.kind, format: 1, hash: 'order', version, members } as const
    return { ...head, shards, replicas, zones, ranges }
  }
}

function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

/**
 * Restores a range table from its JSON form.
 *
 * @throws `MALFORMED` if the format is unknown or the ranges are inconsistent.
 *
 * @example
 * ```ts
 * import { rangeTable, rangeTableFrom } from '@quorate/ring'
 *
 * const saved = JSON.stringify(rangeTable({ members: ['a'], splits: ['m'] }))
 * const table = rangeTableFrom(JSON.parse(saved))
 * ```
 */
export function rangeTableFrom(json: RangeTableJson): RangeTable {
  const members = readTableMembers(json.members)
  const entries = json.ranges.map(([shard, start, row]): Entry => {
    const bytes = (start.match(/../g) ?? []).map((digits) => Number.parseInt(digits, 16))
    return { shard, start: Uint8Array.from(bytes), row: Uint16Array.from(row) }
  })
  const width = Math.min(json.replicas, members.length)
  const sorted = entries.every(
    ({ start }, i) => i === 0 || compareBytes(entries[i - 1]!.start, start) < 0,
  )
  const whole =
    json.kind === 'ranges' &&
    json.format === 1 &&
    entries[0]?.start.length === 0 &&
    sorted &&
    new Set(entries.map((entry) => entry.shard)).size === entries.length &&
    entries.every(({ shard }) => Number.isInteger(shard) && shard >= 0 && shard < json.shards) &&
    entries.every(({ row }) => row.length === entries[0]!.row.length && row.length <= width) &&
    entries.every(({ row }) => new Set(row).size === row.length) &&
    entries.every(({ row }) => row.every((member) => member < members.length))
  if (!whole) throw new QuorateError('MALFORMED', 'The data is not a table of ranges in format 1')
  return new Ranges({
    version: checkInteger('version', json.version, 1, Number.MAX_SAFE_INTEGER),
    members,
    shards: checkInteger('shards', json.shards, 1, SHARDS_MAX),
    replicas: checkInteger('replicas', json.replicas, 1, REPLICAS_MAX),
    zones: readRules(json.zones),
    entries,
  })
}
