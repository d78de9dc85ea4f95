// Finds the ranges that a stopped replica holds, by replaying its whole log: the shard map may be ahead of it or behind.
import type { StateMachine } from '@quorate/core'
import type { OfflineGroups } from '@quorate/runtime'
import { CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import type { KvDatabase } from '@quorate/runtime/internal'
import { DiskShard } from '../disk/disk-shard.ts'
import { EntryCache } from '../disk/entry-cache.ts'
import { decodeCommand, isTransferStep } from '../machine/command.ts'
import type { KvCommand } from '../machine/command.ts'
import { rangeJson } from '../machine/key-range.ts'
import { RECOVERY_HANDOVER } from '../machine/ownership.ts'
import { shardMachine } from '../machine/shard-machine.ts'
import type { ShardMachineOptions } from '../machine/shard-machine.ts'
import type { HeldRange } from './range-plan.ts'

const CACHE_BYTES = 16_777_216

/** The ranges of one replica of the store `name`. The replay writes to `database`. */
export async function heldRanges(
  groups: OfflineGroups,
  name: string,
  options: ShardMachineOptions,
  database: KvDatabase | undefined,
): Promise<readonly HeldRange[]> {
  const records = database && new ShardStorage(new CheckedDatabase(database), name, options.shard)
  const onDisk = records && (await DiskShard.open(options, records, new EntryCache(CACHE_BYTES)))
  const machine = onDisk ?? shardMachine(options)
  const target: StateMachine = onDisk?.durable() ?? machine
  // The transfers whose keys may be partly deleted. A stored state does not say whether that has begun.
  let deleting: Set<number | undefined> | undefined
  try {
    await groups.replay(`${name}-${options.shard}`, {
      appliedIndex: target.appliedIndex,
      query: (query) => target.query(query),
      snapshot: () => target.snapshot(),
      restore: (chunks) => target.restore(chunks),
      apply(commands) {
        deleting ??= new Set([machine.info().ownership.outgoing?.handover])
        for (const { payload } of commands) {
          const step = transferStepOf(payload)
          if (step?.type === 'forget') deleting.add(step.handover)
        }
        return target.apply(commands)
      },
    })
    const { owned, outgoing, incoming } = machine.info().ownership
    const held: HeldRange[] = []
    if (owned) held.push({ ...rangeJson(owned), revision: machine.revision, state: 'served' })
    if (incoming) held.push({ ...rangeJson(incoming), revision: -1, state: 'partial' })
    // What an earlier recovery has marked for deletion was never handed over.
    if (outgoing && outgoing.handover !== RECOVERY_HANDOVER) {
      const state = deleting?.has(outgoing.handover) === false ? 'given' : 'partial'
      held.push({ ...rangeJson(outgoing), revision: outgoing.revision, state })
    }
    return held
  } finally {
    await onDisk?.close()
  }
}

function transferStepOf(payload: Uint8Array): KvCommand | undefined {
  try {
    return isTransferStep(payload) ? decodeCommand(payload) : undefined
  } catch {
    // The state machine rejects a malformed entry too.
    return undefined
  }
}
