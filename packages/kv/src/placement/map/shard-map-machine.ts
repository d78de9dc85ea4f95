// The map of a store as replicated state: the replicas of each shard, the current moves, and the
// hosts. Every change has the version that it was planned for, so it is applied once.
import { QuorateError, compareIds, crc32c, decodeUtf8, encodeUtf8, isId } from '@quorate/core'
import type { StoredUsers } from '../../users/requests.ts'
import type { UserRecords } from '../../users/users.ts'
import { isRangeJson } from '../../machine/key-range.ts'
import { inNextEpoch } from './first-voters.ts'
import { rangeChanged, isBusy, isRangeChange, isWholeChange } from './range-changes.ts'
import { isMapChange, mapChanged } from './map-group.ts'
import type { HostState, ShardMap, ShardPlacement } from '../../protocol/shard-map.ts'
import type { Command, NodeId, ShardId, StateMachine } from '@quorate/core'
import type { ShardMapChange, UsersCommand, ShardMapResult } from '../../protocol/map-changes.ts'

/** Changes nothing, in every release: the id of a move is an index of the log. */
export const NO_CHANGE: ShardMapChange = { type: 'cancel', shard: 0, move: 0 }

/** The state machine of a placement. */
export interface ShardMapMachine extends StateMachine {
  /** The placement now; a new object after each change. */
  readonly placement: ShardMap
  /** The users of the store, which no answer with the placement contains. */
  readonly users: KeptUsers
  /** The bytes of the placement. */
  query(payload: Uint8Array): Uint8Array
  /** The result of a recent command; see {@link encodeChange}. */
  outcome(operation: string): ShardMapResult | undefined
  /** Calls `listener` after the placement may have changed, until the returned function is called. */
  onChange(listener: () => void): () => void
}

/** The users as the map's group keeps them. */
export interface KeptUsers extends StoredUsers {
  /** The idempotency keys of the last changes. */
  readonly orders: readonly string[]
}

/** Makes the state machine of a placement, from the one that a new store has. */
export function shardMapMachine(initial: ShardMap, users: KeptUsers = NO_USERS): ShardMapMachine {
  return new Machine(initial, users)
}

/**
 * The bytes of a change.
 *
 * @param operation - the idempotency key: a change that repeats one gets the same answer and
 * does nothing, as long as it is among the last 128
 */
export function encodeChange(command: ShardMapChange, operation?: string): Uint8Array {
  return encodeUtf8(JSON.stringify(operation === undefined ? command : { ...command, operation }))
}

/** The placement after a change, or in words why it does not apply. */
export function changed(
  placement: ShardMap,
  command: ShardMapChange,
  index: number,
): ShardMap | string {
  const version = placement.version + 1
  if (command.type === 'users') return 'users are no part of the placement'
  if (command.type === 'pause') return { ...placement, version, paused: command.paused }
  if (command.type === 'host') return withHost({ ...placement, version }, command)
  if (command.type === 'replicas') return withReplicas({ ...placement, version }, command.replicas)
  if (isMapChange(command)) return mapChanged(placement, command, index)
  if (isRangeChange(command)) return rangeChanged(placement, command, index)
  const { shard } = command
  const held = placement.shards[shard]
  if (held === undefined) return `there is no shard ${shard}`
  const put = (next: ShardPlacement): ShardMap => ({
    ...placement,
    version,
    shards: placement.shards.with(shard, next),
  })
  if (command.type === 'plan') {
    if (isBusy(held)) return `shard ${shard} is being moved already`
    if (held.voters.length === 0) return `shard ${shard} is no more`
    if (held.epoch !== command.epoch) return `shard ${shard} has epoch ${held.epoch}`
    const to = [...new Set(command.to)].sort(compareIds)
    if (to.length === 0 || to.some((id) => placement.hosts[id] === undefined)) {
      return `shard ${shard} cannot move to hosts that are not there`
    }
    const { reason, dead } = command
    return put({ ...held, move: { id: index, to, reason, dead } })
  }
  if (held.move?.id !== command.move) return `move ${command.move} is not under way`
  const { move, ...rest } = held
  if (command.type === 'cancel') return put(rest)
  const gone = [...(held.left ?? []), ...held.voters.filter((id) => !move.to.includes(id))]
  const left = gone.length === 0 ? {} : { left: [...new Set(gone)].sort(compareIds) }
  return put({ ...inNextEpoch(rest), voters: move.to, ...left })
}

function withReplicas(placement: ShardMap, replicas: number): ShardMap | string {
  const { length } = Object.values(placement.hosts).filter((state) => state !== 'draining')
  if (replicas <= length) return { ...placement, replicationFactor: replicas }
  return `replication factor ${replicas} exceeds the number of hosts in service (${length}); add hosts first`
}

function withHost(
  placement: ShardMap,
  { id, state }: ShardMapChange & { readonly type: 'host' },
): ShardMap | string {
  if (state === 'gone') {
    const used = placement.shards.findIndex(
      ({ voters, move }) => voters.includes(id) || move?.to.includes(id) === true,
    )
    if (used >= 0) return `host ${id} still holds shard ${used}`
    const { map } = placement
    if (map?.hosts.includes(id) === true || map?.move?.to.includes(id) === true) {
      return `host ${id} still holds the map`
    }
  }
  const entries = Object.entries(placement.hosts).filter(([host]) => host !== id)
  if (state !== 'gone') entries.push([id, state])
  entries.sort(([a], [b]) => compareIds(a, b))
  return { ...placement, hosts: hostTable(entries) }
}

/** The states of hosts by name, without a prototype, so that no name means something else. */
export function hostTable(
  entries: readonly (readonly [NodeId, HostState])[],
): Readonly<Record<NodeId, HostState>> {
  const table = Object.create(null) as Record<NodeId, HostState>
  for (const [id, state] of entries) table[id] = state
  return table
}

class Machine implements ShardMapMachine {
  #placement: ShardMap
  #users: KeptUsers
  /** The results of the last commands, in order. */
  #operations = new Map<string, ShardMapResult>()
  readonly #listeners = new Set<() => void>()

  constructor(initial: ShardMap, users: KeptUsers) {
    this.#users = users
    this.#placement = initial
  }

  get placement(): ShardMap {
    return this.#placement
  }

  get users(): KeptUsers {
    return this.#users
  }

  outcome(operation: string): ShardMapResult | undefined {
    return this.#operations.get(operation)
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  apply(commands: readonly Command[]): readonly Uint8Array[] {
    const results = commands.map((command) => encodeUtf8(JSON.stringify(this.#applyOne(command))))
    for (const listener of this.#listeners) listener()
    return results
  }

  query(): Uint8Array {
    return encodeShardMap(this.#placement)
  }

  snapshot(): Iterable<Uint8Array> {
    const operations = [...this.#operations]
    const hasUsers = this.#users.version > 0
    const kept = hasUsers ? { userTable: this.#users } : {}
    const bytes = encodeUtf8(JSON.stringify({ ...this.#placement, operations, ...kept }))
    // Not a generator, which would read the state only when its first chunk is asked for.
    return [encodeUtf8(`${checksumOf(bytes, hasUsers)}\n`), bytes]
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const all: number[] = []
    for await (const chunk of chunks) for (const byte of chunk) all.push(byte)
    const bytes = Uint8Array.from(all)
    const body = bytes.subarray(9)
    const checksum = decodeUtf8(bytes.subarray(0, 8))
    if (checksum !== checksumOf(body, false) && checksum !== checksumOf(body, true)) {
      throw new QuorateError('MALFORMED', 'a placement with a bad checksum')
    }
    this.#placement = decodeShardMap(body)
    this.#users = (parse(body) as { readonly userTable?: KeptUsers }).userTable ?? NO_USERS
    this.#operations = new Map(operationsOf(body))
    for (const listener of this.#listeners) listener()
  }

  #applyOne({ index, payload }: Command): ShardMapResult {
    const read = readChange(payload)
    if (read === undefined) return { ok: false, message: 'a change that cannot be read' }
    const { operation, ...command } = read
    const before = operation === undefined ? undefined : this.#operations.get(operation)
    if (before !== undefined) return before
    const result = this.#change(command, index)
    if (operation !== undefined) this.#remember(operation, result)
    return result
  }

  #change(command: ShardMapChange, index: number): ShardMapResult {
    if (command.type === 'users') return this.#changeUsers(command)
    const next = changed(this.#placement, command, index)
    if (typeof next === 'string') return { ok: false, message: next }
    this.#placement = next
    return { ok: true, version: next.version }
  }

  #changeUsers({ base, records, order }: UsersCommand): ShardMapResult {
    const { version, users, orders } = this.#users
    if (base !== version) return { ok: false, message: 'the users have changed meanwhile' }
    const table = new Map(users)
    for (const [name, record] of records) {
      if (record === null) table.delete(name)
      else table.set(name, record)
    }
    const last = [...orders, order].slice(-OPERATIONS_MAX)
    this.#users = { version: version + 1, users: [...table], orders: last }
    const { users: _, usersRemoved: _removed, ...rest } = this.#placement
    const next = { ...rest, version: rest.version + 1 }
    const now = version + 1
    this.#placement = table.size === 0 ? { ...next, usersRemoved: now } : { ...next, users: now }
    return { ok: true, version: next.version }
  }

  #remember(operation: string, result: ShardMapResult): void {
    this.#operations.set(operation, result)
    if (this.#operations.size <= OPERATIONS_MAX) return
    const [oldest] = this.#operations.keys()
    this.#operations.delete(oldest as string)
  }
}

/** Hosts of earlier releases refuse a snapshot with users, which they would not respect, by its checksum. */
function checksumOf(bytes: Uint8Array, hasUsers: boolean): string {
  const sum = crc32c(bytes)
  return (hasUsers ? 0xffff_ffff - sum : sum).toString(16).padStart(8, '0')
}

/** The bytes of a placement. */
function encodeShardMap(placement: ShardMap): Uint8Array {
  return encodeUtf8(JSON.stringify(placement))
}

/**
 * Reads a placement.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeShardMap(bytes: Uint8Array): ShardMap {
  const value = parse(bytes) as Partial<ShardMap> | undefined
  const fits =
    Number.isSafeInteger(value?.version) &&
    Array.isArray(value?.shards) &&
    value.shards.every(
      ({ epoch, voters, range }) =>
        Number.isSafeInteger(epoch) && ids(voters) && (range === undefined || isRangeJson(range)),
    ) &&
    typeof value.hosts === 'object' &&
    (value.map === undefined || ids(value.map.hosts))
  if (!fits) throw new QuorateError('MALFORMED', 'a placement that cannot be read')
  const {
    operations: _,
    userTable: _users,
    ...placement
  } = value as ShardMap & { readonly operations?: unknown; readonly userTable?: unknown }
  return { ...placement, hosts: hostTable(Object.entries(placement.hosts)) }
}

/** The orders that are remembered with a placement. */
function operationsOf(bytes: Uint8Array): readonly (readonly [string, ShardMapResult])[] {
  const { operations = [] } = parse(bytes) as {
    readonly operations?: readonly (readonly [string, ShardMapResult])[]
  }
  return operations
}

/** Reads a change; `undefined` where the bytes are none. */
function readChange(bytes: Uint8Array): OrderedChange | undefined {
  const value = parse(bytes) as OrderedChange | undefined
  if (value?.operation !== undefined && !isId(value.operation)) return undefined
  switch (value?.type) {
    case 'pause':
      return typeof value.paused === 'boolean' ? value : undefined
    case 'host':
      return isId(value.id) && HOST_STATES.includes(value.state) ? value : undefined
    case 'plan':
      return isShard(value.shard) && Number.isSafeInteger(value.epoch) && ids(value.to)
        ? value
        : undefined
    case 'complete':
    case 'cancel':
      return isShard(value.shard) && Number.isSafeInteger(value.move) ? value : undefined
    case 'replicas':
      return Number.isSafeInteger(value.replicas) && value.replicas >= 1 ? value : undefined
    case 'map-plan':
    case 'map-shrink':
      return ids(value.to) ? value : undefined
    case 'map-complete':
    case 'map-cancel':
      return Number.isSafeInteger(value.move) ? value : undefined
    case 'users':
      return Number.isSafeInteger(value.base) && isId(value.order) && areRecords(value.records)
        ? value
        : undefined
    case 'split':
    case 'merge':
    case 'handed':
    case 'forgotten':
    case 'abandoned':
    case 'retire':
      return isWholeChange(value) ? value : undefined
    default:
      return undefined
  }
}

type OrderedChange = ShardMapChange & { readonly operation?: string | undefined }

/**
 * The number of commands whose results are kept, so that one with a lost answer can be repeated.
 */
const OPERATIONS_MAX = 128

const NO_USERS: KeptUsers = { version: 0, users: [], orders: [] }

const HOST_STATES: readonly string[] = ['active', 'cordoned', 'draining', 'gone']

/** Whether something is a list of records by name; their leader has checked what is in them. */
function areRecords(value: unknown): value is UserRecords {
  return (
    Array.isArray(value) &&
    value.every((pair) => Array.isArray(pair) && pair.length === 2 && typeof pair[0] === 'string')
  )
}

/** Whether a value is the number of a shard: a list has more properties than its elements. */
function isShard(value: unknown): value is ShardId {
  return Number.isSafeInteger(value) && Number(value) >= 0
}

function ids(value: unknown): value is readonly NodeId[] {
  return Array.isArray(value) && value.every(isId)
}

function parse(bytes: Uint8Array): unknown {
  try {
    const value: unknown = JSON.parse(decodeUtf8(bytes))
    return typeof value === 'object' && value !== null ? value : undefined
  } catch {
    return undefined
  }
}
