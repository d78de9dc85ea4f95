// Decides which commands wait while a backup has paused the writes of a leader.
import { decodeCommand } from '../machine/command.ts'
import type { Op } from '../machine/command.ts'

/** Whether a command must wait. Lease renewals and the phases that release locks never do. */
export function waitsForPause(payload: Uint8Array): boolean {
  try {
    const command = decodeCommand(payload)
    return command.type === 'transaction' && [...command.success, ...command.failure].some(writes)
  } catch {
    // Its result says that it is malformed.
    return false
  }
}

function writes(op: Op): boolean {
  return op.type !== 'get' && (op.type !== 'touch' || op.keepVersion !== true)
}
