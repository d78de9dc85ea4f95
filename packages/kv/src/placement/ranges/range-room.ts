// Checks that hosts have the space for splits and merges: until a transfer ends, its keys are stored twice.
import type { ShardMap } from '@quorate/cluster'
import { REPLACEMENT_RATIO } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import type { KvStatus } from '../../kv.ts'
import { kvLimits } from '../../limits.ts'
import { dataBytes } from '../../machine/growth.ts'
import { rangeBytes, rangeFromJson } from '../../machine/key-range.ts'
import type { RangeChange } from '../../protocol/map-changes.ts'
import type { Store } from '../../replica/store.ts'
import { rangeChanged } from '../map/range-changes.ts'
import type { PlannedRange } from './range-planner.ts'

const WHAT = 'the size of a range'

type Fits = (host: NodeId, bytes: number) => boolean

/** The planned changes that fit into the quotas and on the disks of their hosts, together and beside the running transfers. */
export function withRoom(
  planned: readonly PlannedRange[],
  { shards }: ShardMap,
  status: Pick<KvStatus, 'hosts' | 'shards'>,
  fitsOnDisk: Fits,
  onPostponed: (change: PlannedRange, cause: string) => void,
): readonly PlannedRange[] {
  if (planned.length === 0) return planned
  const sizes = new Map(status.shards.map((each) => [each.shard, dataBytes(each)]))
  const sizeOf = (shard: ShardId): number => sizes.get(shard) ?? 0
  const added = new Map<NodeId, number>()
  const reserve = (hosts: readonly NodeId[], bytes: number): void => {
    for (const id of hosts) added.set(id, (added.get(id) ?? 0) + bytes)
  }
  for (const [shard, { handover }] of shards.entries()) {
    if (handover === undefined) continue
    const { range, voters = [] } = shards[handover.to] ?? {}
    reserve(voters, range ? sizeOf(shard) : Math.max(0, sizeOf(shard) / 2 - sizeOf(handover.to)))
  }
  return planned.filter((change) => {
    const { type, shard } = change
    const bytes = sizeOf(shard) / (type === 'split' ? 2 : 1)
    const source = shards[shard]
    const target =
      type === 'split' ? source : shards.find(({ range }) => range?.end === source?.range?.start)
    const voters = target?.voters ?? []
    const short = voters.filter((id) => {
      const total = (added.get(id) ?? 0) + bytes
      const { usedBytes = 0, quotaBytes = Infinity } =
        status.hosts.find((host) => host.id === id) ?? {}
      return usedBytes + total > quotaBytes * REPLACEMENT_RATIO || !fitsOnDisk(id, total)
    })
    if (short.length === 0) reserve(voters, bytes)
    else onPostponed(change, lackOfRoom(short))
    return short.length === 0
  })
}

/**
 * The `NO_SPACE` error for an operator's split or merge whose copy does not fit. Keys count with their average size. If they
 * cannot be counted within `timeoutMs`, the whole shard must fit.
 */
export async function roomRefusal(
  { router, quota }: Store,
  map: ShardMap,
  change: RangeChange,
  fitsOnDisk: Fits,
  timeoutMs: number,
): Promise<QuorateError | undefined> {
  const { type, shard } = change
  const planned = rangeChanged(map, change, 0)
  if (typeof planned === 'string') return undefined
  const handover = planned.shards[shard]?.handover
  if (handover === undefined) return undefined
  const voters = planned.shards[handover.to]?.voters ?? []
  const untilMs = router.clock.now() + timeoutMs
  const size = await router.query(shard, { type: 'info' }, { timeoutMs }, WHAT)
  const shortFor = (keys: number): readonly NodeId[] => {
    if (keys === 0) return []
    const bytes = (dataBytes(size) * keys) / size.keys
    return voters.filter((id) => !quota.fitsCopy(id, bytes) || !fitsOnDisk(id, bytes))
  }
  const short = shortFor(size.keys)
  if (short.length === 0) return undefined
  const moved = rangeBytes(rangeFromJson(handover))
  const query = {
    type: 'range',
    start: moved.start,
    reverse: true,
    keysOnly: true,
    countOnly: true,
  } as const
  for (let keys = 0, { end } = moved; router.clock.now() < untilMs;) {
    const part = { end, limit: kvLimits.pageEntriesMax, bytesMax: 245_760 }
    const page = await router.query(shard, { ...query, ...part }, { timeoutMs }, WHAT)
    keys += page.entries.length + (page.omitted ?? 0)
    if (shortFor(keys).length > 0) break
    if (!page.more) return undefined
    end = page.entries.at(-1)?.key ?? end
  }
  return new QuorateError('NO_SPACE', `cannot ${type} shard ${shard}: ${lackOfRoom(short)}`)
}

function lackOfRoom(hosts: readonly NodeId[]): string {
  return `too little disk space or quota on ${hosts.join(', ')} to copy the keys; add space or delete data`
}
