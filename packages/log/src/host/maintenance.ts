// Background work on the replicas of a host: retention, compaction and scrubbing, one partition at a time.
import { sleep } from '@quorate/core/internal'
import type { Retention } from '../log.ts'
import type { Placement } from '../placement/placement.ts'
import type { HostContext } from '../replica/context.ts'
import type { Partition } from '../replica/partition.ts'
import { ignore, until } from '../tasks.ts'

/** With the default `maintenanceMs`: ten minutes after the start, then daily. */
const FIRST_SCRUB_ROUND = 60
const SCRUB_EVERY_ROUNDS = 8_640

/** Runs until the signal is aborted or the host closes. */
export async function maintain(
  { host, maintenanceMs }: HostContext,
  placement: Placement,
  signal: AbortSignal,
): Promise<void> {
  // A host that has just started may still know a shorter retention.
  let isConfirmed = false
  const confirm = async (): Promise<void> => {
    await placement.list().refresh()
    isConfirmed = true
  }
  const retentionOf = ({ address }: Partition): Retention => {
    const topic = isConfirmed ? placement.list().topics.get(address.topic) : undefined
    return topic === undefined || topic.restoring ? {} : topic.retention
  }
  let unscrubbed: Partition[] = []
  let offset: number | undefined
  for (let round = 0; !signal.aborted && host.status === 'open'; round++) {
    if (!isConfirmed) await until(signal, confirm()).catch(ignore)
    for (const partition of placement.locals()) {
      const { group } = partition.replica
      await partition
        .maintain(() => retentionOf(partition))
        .catch((error: unknown) =>
          host.logger.warn({ group, error }, 'retention or compaction failed'),
        )
    }
    if (unscrubbed.length === 0 && round % SCRUB_EVERY_ROUNDS === FIRST_SCRUB_ROUND)
      unscrubbed = [...placement.locals()]
    // The replica reports and repairs damage itself.
    offset = await unscrubbed
      .at(-1)
      ?.scrub(offset ?? 0)
      .catch(() => undefined)
    if (offset === undefined) unscrubbed.pop()
    await sleep(host.clock, maintenanceMs, signal)
  }
}
