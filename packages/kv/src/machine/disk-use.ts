// What a host needs to know of a shard to manage its disk space.
import { isQuorateError } from '@quorate/core'
import type { Op } from './command.ts'
import { decodeCommand } from './command.ts'

/** The lengths, versions and expiry time of a key in a snapshot, approximately. */
const SNAPSHOT_BYTES_PER_KEY = 12

/** Estimates the size of a snapshot from the number of keys and the bytes of keys and values. */
export function snapshotBytes(size: { readonly keys: number; readonly bytes: number }): number {
  return size.bytes + size.keys * SNAPSHOT_BYTES_PER_KEY
}

/** Whether a command may write a client's value. Even an overwrite takes disk space until the next compaction. */
export function writesValues(payload: Uint8Array): boolean {
  try {
    const command = decodeCommand(payload)
    // A range transfer only moves data. If it stopped after `yield`, no shard would serve the range, even for deletes.
    if (command.type !== 'transaction') return false
    return command.success.some(writesValue) || command.failure.some(writesValue)
  } catch (error) {
    if (isQuorateError(error, 'MALFORMED')) return true
    throw error
  }
}

function writesValue({ type }: Op): boolean {
  return type !== 'get' && type !== 'delete' && type !== 'touch'
}
