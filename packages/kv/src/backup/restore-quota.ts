// Predicts whether the keys of a restore would take a host over its quota.
import { QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { KvStatus } from '../kv.ts'
import { QUOTA_EXCEEDED } from '../protocol/quota-error.ts'

/** The bytes that a run of writes adds to a shard: at its end, and at most on the way. */
export interface Growth {
  net: number
  peak: number
}

/**
 * Throws `NO_SPACE` if the runs of writes, in their order, do not fit.
 *
 * @param isRanged - sorted ranges can split and move to other hosts during the restore, so only the total must fit
 */
export function checkQuotas(
  { hosts, shards }: KvStatus,
  runs: readonly ReadonlyMap<ShardId, Growth>[],
  isRanged: boolean,
): void {
  const needs = hosts.map(({ id, quotaBytes = Infinity, usedBytes = 0 }) => {
    const held = shards.filter(
      ({ voters, learners }) => voters.includes(id) || learners.includes(id),
    )
    const needed = peakOf(runs, new Set(held.map(({ shard }) => shard)))
    return { id, needed, free: Math.max(0, quotaBytes - usedBytes) }
  })
  const full = needs.find(({ needed, free }) => needed > free)
  if (full === undefined) return
  const canSpread =
    isRanged && shards.some(({ voters }) => voters.length > 0 && voters.length < hosts.length)
  if (canSpread && needs.reduce((sum, { needed, free }) => sum + free - needed, 0) >= 0) return
  const message = `${QUOTA_EXCEEDED}the restore adds ${full.needed} bytes to host ${full.id}, whose quota has ${full.free} left; nothing was restored: raise quotaBytes (--quota-bytes), add hosts, or restore a part with prefix (--prefix)`
  throw new QuorateError('NO_SPACE', message, { details: { reason: 'quota-exceeded' } })
}

function peakOf(
  runs: readonly ReadonlyMap<ShardId, Growth>[],
  shards: ReadonlySet<ShardId>,
): number {
  let [total, highest] = [0, 0]
  for (const run of runs) {
    let reached = total
    for (const [shard, { net, peak }] of run) {
      if (!shards.has(shard)) continue
      reached += peak
      total += net
    }
    highest = Math.max(highest, reached)
  }
  return highest
}
