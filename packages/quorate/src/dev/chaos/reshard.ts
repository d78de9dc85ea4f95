// The fault `reshard`: changes the number of shards of the keys, as `quorate reshard --wait` does.
import { isRunning, reshardsOf } from '@quorate/cluster/internal'
import type { Random } from '@quorate/core'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { retry } from './wait.ts'

/** Few, because replaced shards stay for ten minutes. Counts with and without common divisors give one step or several. */
const SHARD_COUNTS = [2, 3, 4, 6, 8]

/** Draws another number of shards. */
export function nextShardCount(current: number, random: Random): number {
  const others = SHARD_COUNTS.filter((count) => count !== current)
  return others[random.below(others.length)] as number
}

/** Resolves when all keys are in the new shards. The request is repeated while other faults prevent it. */
export async function reshard(
  admin: Pick<KvClient['admin'], 'reshard' | 'placement'>,
  shards: number,
  giveUp: AbortSignal,
): Promise<void> {
  const call = { timeoutMs: 3_000 }
  await retry(async () => {
    await admin.reshard(shards, call).catch((cause: unknown) => {
      // A reshard is refused while another fault keeps a host down.
      if (!isQuorateError(cause, 'NOT_SUPPORTED') || cause.details?.['host'] === undefined)
        throw cause
      throw new QuorateError('UNAVAILABLE', cause.message, { cause })
    })
  }, giveUp)
  await retry(async () => {
    const running = reshardsOf(await admin.placement(call), undefined).find(isRunning)
    if (running === undefined) return
    const message = `${running.floors.length} of ${running.steps} steps are complete`
    throw new QuorateError('UNAVAILABLE', message)
  }, giveUp)
}
