// Groups that were lost with the oldest segments. A log may begin with any segment, so only the hard states in `meta`
// show that a group is missing.
import type { MetaSlot } from '../format/meta-file.ts'
import type { Segment } from '../format/segment.ts'
import type { Groups } from './replay.ts'

/** The numbers of the groups that have a hard state in `meta`, from before the log, and no record in it. */
export function lostGroups(
  { byNumber, dropped }: Groups,
  meta: MetaSlot | undefined,
  segments: readonly Segment[],
): readonly number[] {
  const start = segments[0]?.header.start ?? 0
  // An older slot may have a group whose drop was in a segment that has been collected since.
  if (meta === undefined || meta.durable <= start) return []
  return meta.hardStates
    .filter(
      ({ group, position }) => position < start && !byNumber.has(group) && !dropped.has(group),
    )
    .map(({ group }) => group)
}
