// How much data a shard holds, and how much a command would add. A full store accepts commands that add nothing.
import { isQuorateError } from '@quorate/core'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { decodeCommand } from './command.ts'
import type { Op } from './command.ts'
import type { ShardMachine } from './shard-machine.ts'

/** Counted for each key besides its own bytes: its version, its expiry and its place in the indexes. */
const KEY_OVERHEAD_BYTES = 64

type Values = Pick<ShardMachine, 'valueBytes'>

/** The size of a shard as the quota counts it. */
export function dataBytes({
  keys,
  bytes,
}: {
  readonly keys: number
  readonly bytes: number
}): number {
  return bytes + keys * KEY_OVERHEAD_BYTES
}

/**
 * The bytes that a command would add to the current data, in whichever branch adds more; at most 0 if it adds none.
 * Only transactions add data: a range transfer moves it.
 */
export function growthOf(payload: Uint8Array, values: Values): number {
  try {
    const command = decodeCommand(payload)
    if (command.type !== 'transaction') return 0
    return Math.max(branchGrowth(command.success, values), branchGrowth(command.failure, values))
  } catch (error) {
    // The state machine rejects the command.
    if (isQuorateError(error, 'MALFORMED')) return 0
    throw error
  }
}

function branchGrowth(ops: readonly Op[], values: Values): number {
  const staged = new Map<RawKey, number | undefined>()
  let growth = 0
  for (const op of ops) {
    if (op.type === 'get' || op.type === 'touch') continue
    const key = rawKey(op.key)
    const before = staged.has(key) ? staged.get(key) : values.valueBytes?.(key)
    // An existing counter keeps counting: it has at most 17 bytes.
    const after =
      op.type === 'delete' ? undefined : op.type === 'increment' ? (before ?? 1) : op.value.length
    staged.set(key, after)
    growth += entryBytes(key, after) - entryBytes(key, before)
  }
  return growth
}

function entryBytes(key: RawKey, valueBytes: number | undefined): number {
  return valueBytes === undefined ? 0 : dataBytes({ keys: 1, bytes: key.length + valueBytes })
}
