// Lists the keys that a log entry names, so that a shard on disk can load them before it applies the entry.
import { isQuorateError } from '@quorate/core'
import { decodeCommand, isTransaction } from '../machine/command.ts'
import { decodeBatch, isBatch } from '../machine/command-batch.ts'

/** The keys in the conditions and both branches of its transactions. It may have duplicates. */
export function commandKeysOf(payload: Uint8Array): Uint8Array[] {
  const keys: Uint8Array[] = []
  try {
    for (const one of isBatch(payload) ? decodeBatch(payload).payloads : [payload]) {
      const command = isTransaction(one) ? decodeCommand(one) : undefined
      if (command?.type !== 'transaction') continue
      for (const items of [command.comparisons, command.success, command.failure])
        for (const { key } of items) keys.push(key)
    }
  } catch (error) {
    // A malformed command is refused when it is applied.
    if (!isQuorateError(error)) throw error
  }
  return keys
}
