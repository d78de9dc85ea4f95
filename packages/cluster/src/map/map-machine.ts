// The map of a store as replicated state: the replicas of each shard, the current moves, and the
// hosts. Every change has the version that it was planned for, so it is applied once.
import {
  ByteWriter,
  QuorateError,
  compareIds,
  crc32c,
  decodeUtf8,
  encodeUtf8,
  isId,
} from '@quorate/core'
import type { Command, NodeId, ShardId, StateMachine } from '@quorate/core'
import { memoized } from '../memoized.ts'
import type { PlacementChange, ShardMapResult } from '../protocol/map-changes.ts'
import { isAlgorithmName, isRangeJson, isZone } from '../protocol/shard-map.ts'
import type { HostState, ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import { canonicalMap } from './canonical-map.ts'
import { inNextEpoch } from './first-voters.ts'
import { CHECKSUM_MASKS } from '../stored-formats/map-checksums.ts'
import { isMapChange, mapChanged } from './map-group.ts'
import { isReshardChange, isWholeReshardChange, reshardChanged } from './reshard-changes.ts'
import { isSetChange, isWholeSetChange, pruned, setChanged } from './set-changes.ts'
import {
  allShards,
  isBusy,
  isHolder,
  isSetShard,
  placementOf,
  shardName,
  withShard,
} from './shards.ts'

/** Changes nothing, in every release: the id of a move is an index of the log. */
export const NO_CHANGE: PlacementChange = { type: 'cancel', shard: 0, move: 0 }

/**
 * The bytes of a change.
 *
 * @param operation - the idempotency key: a change that repeats one gets the same answer and
 * does nothing, as long as it is among the last 128
 */
export function encodeChange<Change extends { readonly type: string }>(
  command: PlacementChange | Change,
  operation?: string,
): Uint8Array {
  return encodeUtf8(JSON.stringify(operation === undefined ? command : { ...command, operation }))
}

/** The placement after a change, or in words why it does not apply. */
export function placementChanged(
  placement: ShardMap,
  command: PlacementChange,
  index: number,
): ShardMap | string {
  const version = placement.version + 1
  if (command.type === 'pause') return { ...placement, version, paused: command.paused }
  if (command.type === 'host') return withHost({ ...placement, version }, command)
  if (command.type === 'zone') {
    if (placement.hosts[command.id] === undefined) return `there is no host ${command.id}`
    return withZones({ ...placement, version }, { [command.id]: command.zone })
  }
  if (command.type === 'replicas') return withReplicas({ ...placement, version }, command.replicas)
  if (command.type === 'consensus') return { ...placement, version, consensus: command.algorithm }
  if (isMapChange(command)) return mapChanged(placement, command, index)
  if (isSetChange(command)) return setChanged(placement, command, index)
  if (isReshardChange(command)) return reshardChanged(placement, command, index)
  const { shard } = command
  const held = placementOf(placement, shard)
  if (held === undefined) return `there is no shard ${shard}`
  const put = (next: ShardPlacement): ShardMap => withShard({ ...placement, version }, shard, next)
  if (command.type === 'plan') {
    if (isBusy(held)) return `shard ${shard} is being moved already`
    if (held.voters.length === 0) return `shard ${shard} is no more`
    if (held.epoch !== command.epoch) return `shard ${shard} has epoch ${held.epoch}`
    const to = [...new Set(command.to)].sort(compareIds)
    // An adopted group may have voters that have left the cluster. They are replaced one at a time.
    const added = isSetShard(shard) ? to.filter((id) => !held.voters.includes(id)) : to
    if (to.length === 0 || added.some((id) => placement.hosts[id] === undefined)) {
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
  { id, state, zone }: PlacementChange & { readonly type: 'host' },
): ShardMap | string {
  if (state === 'gone') {
    const used = allShards(placement).find(([, held]) => isHolder(held, id))
    if (used !== undefined) return `host ${id} still holds ${shardName(placement, used[0])}`
    const { map } = placement
    if (map?.hosts.includes(id) === true || map?.move?.to.includes(id) === true) {
      return `host ${id} still holds the map`
    }
  }
  const entries = Object.entries(placement.hosts).filter(([host]) => host !== id)
  if (state !== 'gone') entries.push([id, state])
  entries.sort(([a], [b]) => compareIds(a, b))
  const next = pruned({ ...placement, hosts: hostTable(entries) })
  return next.zones === undefined ? next : withZones(next, isZone(zone) ? { [id]: zone } : {})
}

/** Records zones, and forgets those of hosts that have left. */
function withZones(placement: ShardMap, added: ShardMap['zones']): ShardMap {
  const entries = Object.entries({ ...placement.zones, ...added })
  const listed = entries.filter(([id]) => placement.hosts[id] !== undefined)
  return { ...placement, zones: Object.fromEntries(listed) }
}

/** The states of hosts by name, without a prototype, so that no name means something else. */
export function hostTable(
  entries: readonly (readonly [NodeId, HostState])[],
): Readonly<Record<NodeId, HostState>> {
  const table = Object.create(null) as Record<NodeId, HostState>
  for (const [id, state] of entries) table[id] = state
  return table
}

/** The state machine of a shard map. A store adds its own commands through the protected methods. */
export class MapMachine implements StateMachine {
  #placement: ShardMap
  /** The results of the last commands, in order. */
  #operations = new Map<string, ShardMapResult>()
  readonly #listeners = new Set<() => void>()

  constructor(initial: ShardMap) {
    this.#placement = initial
  }

  /** The placement now; a new object after each change. */
  get placement(): ShardMap {
    return this.#placement
  }

  /** The result of a recent command; see {@link encodeChange}. */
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

  query(_payload?: Uint8Array): Uint8Array {
    return encodeShardMap(this.#placement)
  }

  snapshot(): Iterable<Uint8Array> {
    const operations = [...this.#operations]
    const kept = this.saveExtra()
    const bytes = encodeUtf8(
      JSON.stringify({ ...canonicalMap(this.#placement), operations, ...kept }),
    )
    // Not a generator, which would read the state only when its first chunk is asked for.
    return [encodeUtf8(`${checksumOf(bytes)}\n`), bytes]
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const writer = new ByteWriter(4_096)
    for await (const chunk of chunks) writer.raw(chunk)
    const bytes = writer.finish()
    const body = bytes.subarray(9)
    const checksum = decodeUtf8(bytes.subarray(0, 8))
    if ([0, ...CHECKSUM_MASKS].every((mask) => checksum !== checksumOf(body, mask))) {
      throw new QuorateError('MALFORMED', 'a placement with a bad checksum')
    }
    this.#placement = decodeShardMap(body)
    this.restoreExtra(parse(body) as object)
    this.#operations = new Map(operationsOf(body))
    for (const listener of this.#listeners) listener()
  }

  #applyOne({ index, payload }: Command): ShardMapResult {
    const read = parse(payload) as OrderedChange | undefined
    const hasBadKey = read?.operation !== undefined && !isId(read.operation)
    if (read === undefined || hasBadKey || !this.isCommand(read))
      return { ok: false, message: 'a change that cannot be read' }
    const { operation, ...command } = read
    const before = operation === undefined ? undefined : this.#operations.get(operation)
    if (before !== undefined) return before
    const result = this.change(command, index)
    if (operation !== undefined) this.#remember(operation, result)
    return result
  }

  /** Whether a parsed command is known and complete. */
  protected isCommand(command: PlacementChange): boolean {
    return isChange(command)
  }

  /** What a store keeps in snapshots beside the placement. */
  protected saveExtra(): object | undefined {
    return undefined
  }

  protected restoreExtra(_snapshot: object): void {}

  protected change(command: PlacementChange, index: number): ShardMapResult {
    return this.settle(placementChanged(this.#placement, command, index))
  }

  /** Takes the next placement, or the reason why there is none. */
  protected settle(next: ShardMap | string): ShardMapResult {
    if (typeof next === 'string') return { ok: false, message: next }
    this.#placement = next
    return { ok: true, version: next.version }
  }

  #remember(operation: string, result: ShardMapResult): void {
    this.#operations.set(operation, result)
    if (this.#operations.size <= OPERATIONS_MAX) return
    const [oldest] = this.#operations.keys()
    this.#operations.delete(oldest as string)
  }
}

function checksumOf(bytes: Uint8Array, mask: number = 0): string {
  return ((crc32c(bytes) ^ mask) >>> 0).toString(16).padStart(8, '0')
}

/** The bytes of a placement, which hosts poll. */
const encodeShardMap = memoized((placement: ShardMap) =>
  encodeUtf8(JSON.stringify(canonicalMap(placement))),
)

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

function isChange(value: PlacementChange): boolean {
  switch (value.type) {
    case 'pause':
      return typeof value.paused === 'boolean'
    case 'host':
      return isId(value.id) && HOST_STATES.includes(value.state)
    case 'zone':
      return isId(value.id) && isZone(value.zone)
    case 'plan':
      return isShard(value.shard) && Number.isSafeInteger(value.epoch) && ids(value.to)
    case 'complete':
    case 'cancel':
      return isShard(value.shard) && Number.isSafeInteger(value.move)
    case 'replicas':
      return Number.isSafeInteger(value.replicas) && value.replicas >= 1
    case 'consensus':
      return isAlgorithmName(value.algorithm)
    case 'map-plan':
    case 'map-shrink':
      return ids(value.to)
    case 'map-complete':
    case 'map-cancel':
      return Number.isSafeInteger(value.move)
    default:
      return isReshardChange(value) ? isWholeReshardChange(value) : isWholeSetChange(value)
  }
}

type OrderedChange = PlacementChange & { readonly operation?: string | undefined }

/**
 * The number of commands whose results are kept, so that one with a lost answer can be repeated.
 */
export const OPERATIONS_MAX = 128

const HOST_STATES: readonly string[] = ['active', 'cordoned', 'draining', 'gone']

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
