// Finds the changes for one poll of a watch in the history of a shard.
import { QuorateError } from '@quorate/core'
import type { RawKey } from '../key.ts'
import type { Change } from '../machine/change.ts'
import type { ShardMachine } from '../machine/shard-machine.ts'
import type { WatchFilter } from '../protocol/wire.ts'

const WATCH_CHANGES_MAX = 2_048
const WATCH_BYTES_MAX = 524_288
/** Most changes that one poll looks at, so that a long history does not hold up other requests. */
const WATCH_SEEN_MAX = 16_384

/** The changes for a poll of a watch. */
export interface FoundChanges {
  /** There are no others up to here. */
  readonly revision: number
  readonly changes: readonly Change[]
  /** Whether there may be others, beyond it. */
  readonly hasMore: boolean
}

/** The changes of keys with a prefix after a revision; the error `COMPACTED` if they are no longer held. */
export function changesAfter(
  { history, revision }: Pick<ShardMachine, 'history' | 'revision'>,
  after: number,
  prefix: RawKey,
  { exact = false, before = false }: WatchFilter,
  pageBytesMax: number = Infinity,
): FoundChanges | QuorateError {
  const compacted = before ? history.bare : history.compacted
  if (after < compacted) {
    const message =
      `changes after ${after} are no longer held, only those after ${compacted}: ` +
      'read the keys again and watch from now on; the option history.bytesMax holds more'
    return new QuorateError('COMPACTED', message, { details: { compacted } })
  }
  const bytesMax = Math.min(WATCH_BYTES_MAX, pageBytesMax)
  const changes: Change[] = []
  let bytes = 0
  let upTo = after
  let hasMore = false
  let seen = 0
  history.read(after, (group) => {
    if (seen >= WATCH_SEEN_MAX) {
      hasMore = true
      return false
    }
    seen += group.length
    const fitting = group.filter(
      ({ key, handover }) =>
        handover !== undefined || (exact ? key === prefix : key.startsWith(prefix)),
    )
    for (const { key, value, before: old } of fitting) {
      bytes += key.length + (value?.length ?? 0) + 16
      if (before) bytes += old?.value.length ?? 0
    }
    const full = bytes > bytesMax || changes.length + fitting.length > WATCH_CHANGES_MAX
    if (full && changes.length > 0) {
      hasMore = true
      return false
    }
    changes.push(...fitting)
    upTo = group[0]?.revision ?? upTo
    return true
  })
  // If the history was read to its end, there are no further changes up to the last command.
  return { revision: hasMore ? upTo : Math.max(after, revision), changes, hasMore }
}
