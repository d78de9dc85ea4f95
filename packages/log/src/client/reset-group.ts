// Moves a consumer group to other offsets. All offsets are resolved and checked before the first one changes.
import { QuorateError } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import type { Position, ResetGroupOptions, Topic } from '../log.ts'
import { settleAll } from '../tasks.ts'
import { checkStart, locate } from './reader.ts'
import type { LogCalls } from './log-calls.ts'

export async function resetGroup(
  calls: LogCalls,
  { id: topic, name, partitions }: Topic,
  group: string,
  { to, partition: only }: ResetGroupOptions,
  signal: AbortSignal,
): Promise<readonly Position[]> {
  checkStart('to', to)
  const chosen =
    only === undefined
      ? Array.from({ length: partitions }, (_, at) => at)
      : [checkInteger('partition', only, 0, partitions - 1)]
  if (typeof to === 'number' && chosen.length > 1) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `topic "${name}" has ${partitions} partitions with separate offsets; name the partition of offset ${to}`,
    )
  }
  const positions = await settleAll(
    chosen.map(async (partition) => {
      const { offset, first, next } = await locate(calls, { topic, partition }, to, signal)
      if (typeof to === 'number')
        checkInteger(`the offset in partition ${partition}`, to, first, next)
      return { partition, offset }
    }),
  )
  await settleAll(
    positions.map((position) => calls.ask('resetGroup', { topic, group, ...position }, signal)),
  )
  return positions
}
