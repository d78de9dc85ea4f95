// A replica that an operator has made the whole group may have stopped at any step of an earlier split or merge. One rule
// covers all of them: a shard gets an epoch only with the range of the map, and begins a transfer only as the map describes it.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import { encodeChange } from '@quorate/cluster/internal'
import type { LocalMap } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { CallOptions, NodeId, ShardId } from '@quorate/core'
import { rangeFromJson, sameRange } from '../../machine/key-range.ts'
import type { OwnershipState } from '../../machine/ownership.ts'
import type { Store } from '../../replica/store.ts'
import { isWholeChange, rangeChanged } from '../map/range-changes.ts'
import type { RangeChange, ShardMapChange } from '../../protocol/map-changes.ts'
import type { ShardMapMachine } from '../map/shard-map-machine.ts'
import { roomRefusal } from './range-room.ts'

const ORDER_CHECK_MAX_MS = 1_000

/** Whether a shard serves the keys that the map gives it. An epoch stands for a range too: hosts would route other keys to it. */
export function hasMappedRange({ owned }: OwnershipState, { range }: ShardPlacement): boolean {
  if (owned === undefined || range === undefined) return owned === range
  return sameRange(owned, rangeFromJson(range))
}

/** Whether a shard has the range of the map, and nothing of an earlier transfer. A `receive` replaces an earlier one. */
export function isAsMapped(own: OwnershipState, held: ShardPlacement): boolean {
  const isReceiving = own.incoming !== undefined && held.receiving === undefined
  return hasMappedRange(own, held) && own.outgoing === undefined && !isReceiving
}

/** The error for a split or merge of a shard that is not as the map describes it. */
export function notAsMapped(shard: ShardId): QuorateError {
  const message = `shard ${shard} has missed steps of a split or merge, and takes part in no other`
  return new QuorateError('CONFLICT', message, { details: { shard } })
}

/** Whether a move may give a shard its next epoch. */
export async function mayFence(
  store: Store,
  shard: ShardId,
  held: ShardPlacement,
  options: CallOptions,
): Promise<boolean> {
  return !store.routes.ranged || hasMappedRange(await ownershipOf(store, shard, options), held)
}

/**
 * A shard at which a split or merge would stop once it is planned. Neither of its shards could be repaired from then on.
 *
 * @throws QuorateError where a shard does not answer
 */
export async function blockingShard(
  store: Store,
  map: ShardMap,
  change: RangeChange,
  options: CallOptions,
): Promise<ShardId | undefined> {
  const planned = rangeChanged(map, change, 0)
  const to = typeof planned === 'string' ? undefined : planned.shards[change.shard]?.handover?.to
  if (to === undefined) return undefined
  for (const shard of [change.shard, to]) {
    const held = map.shards[shard]
    if (held && !isAsMapped(await ownershipOf(store, shard, options), held)) return shard
  }
  return undefined
}

/**
 * Proposes the order of an operator. A split or merge is planned also if its shards do not answer soon.
 *
 * @throws QuorateError `CONFLICT` where one answers that it is not as the map describes it, `NO_SPACE` if the copy does not fit
 */
export async function proposeOrder(
  store: Store,
  { replica, machine, rebalancer }: LocalMap & { readonly machine: ShardMapMachine },
  {
    command,
    operation,
  }: { readonly command: ShardMapChange; readonly operation?: string | undefined },
  timeoutMs: number,
): Promise<Uint8Array> {
  const change = encodeChange(command, operation)
  const isTransfer = command.type === 'split' || command.type === 'merge'
  if (!isTransfer || !isWholeChange(command) || replica.consensus().role !== 'leader') {
    return replica.propose(change, { timeoutMs })
  }
  const map = machine.placement
  const within = { timeoutMs: Math.min(ORDER_CHECK_MAX_MS, timeoutMs / 4) }
  const fits = (host: NodeId, bytes: number): boolean => rebalancer?.fits?.(host, bytes) ?? true
  const [blocking, noRoom] = await Promise.all([
    blockingShard(store, map, command, within).catch(() => undefined),
    roomRefusal(store, map, command, fits, within.timeoutMs).catch(() => undefined),
  ])
  const refusal = blocking === undefined ? noRoom : notAsMapped(blocking)
  if (refusal !== undefined) {
    const shard = blocking ?? command.shard
    // The shard may be ahead of this replica of the map, also by an earlier attempt of this order.
    await replica.readBarrier('quorum', { timeoutMs })
    if (machine.placement.shards[shard] === map.shards[shard]) throw refusal
  }
  return replica.propose(change, { timeoutMs })
}

async function ownershipOf(
  { router }: Store,
  shard: ShardId,
  options: CallOptions,
): Promise<OwnershipState> {
  return (await router.query(shard, { type: 'info' }, options, 'the range of a shard')).ownership
}
