// Postpones splits and merges for which a host lacks space: until a transfer ends, its keys are stored twice.
import type { ShardMap } from '@quorate/cluster'
import { REPLACEMENT_RATIO } from '@quorate/cluster/internal'
import type { NodeId } from '@quorate/core'
import type { KvStatus } from '../../kv.ts'
import { dataBytes } from '../../machine/growth.ts'
import type { PlannedRange } from './range-planner.ts'

/** The planned changes that fit together into the quotas and on the disks of their hosts. */
export function withRoom(
  planned: readonly PlannedRange[],
  { shards }: ShardMap,
  status: Pick<KvStatus, 'hosts' | 'shards'>,
  fitsOnDisk: (host: NodeId, bytes: number) => boolean,
): readonly PlannedRange[] {
  const added = new Map<NodeId, number>()
  return planned.filter(({ type, shard }) => {
    const size = status.shards.find((each) => each.shard === shard)
    const bytes = size === undefined ? 0 : dataBytes(size) / (type === 'split' ? 2 : 1)
    const source = shards[shard]
    const target =
      type === 'split' ? source : shards.find(({ range }) => range?.end === source?.range?.start)
    const totals = (target?.voters ?? []).map((id) => [id, (added.get(id) ?? 0) + bytes] as const)
    const fits = totals.every(([id, total]) => {
      const { usedBytes = 0, quotaBytes = Infinity } =
        status.hosts.find((host) => host.id === id) ?? {}
      return usedBytes + total <= quotaBytes * REPLACEMENT_RATIO && fitsOnDisk(id, total)
    })
    if (fits) for (const [id, total] of totals) added.set(id, total)
    return fits
  })
}
