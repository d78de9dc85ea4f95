// Snapshots whose record in the log is lost. The files of those before them may have been removed, so that a
// salvaged group has no other to start from.
import type { SnapshotMeta } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { Fs } from '../files/fs.ts'
import { namesIn, systemCode } from '../files/fs.ts'
import { SNAPSHOT_DIRECTORY } from '../format/layout.ts'
import type { SnapshotFileOwner } from '../format/snapshot-file.ts'
import { checkSnapshot, openSnapshot, parseSnapshotName } from '../format/snapshot-file.ts'
import type { GroupImage } from '../groups/group-image.ts'

/** Gives a group the newest sound snapshot among its files that its log can continue, if there is one. */
export function useUnrecordedSnapshot(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  image: GroupImage,
): void {
  const folder = `${directory}/${SNAPSHOT_DIRECTORY}`
  const [newest] = (namesIn(fs, folder) ?? [])
    .flatMap((name) => {
      const { group, kind } = parseSnapshotName(name) ?? {}
      return group === owner.group && kind === 'snap' ? soundAt(fs, `${folder}/${name}`, owner) : []
    })
    .filter((meta) => continues(image, meta))
    .sort((a, b) => b.index - a.index)
  if (newest === undefined) return
  image.setSnapshot(newest)
  image.previous = undefined
  image.compact(newest.index, newest.index + 1)
  // A lost entry has the epoch of a neighbour.
  image.epochs.put(newest.index, newest.epoch)
}

/** Whether the log has no gap after a snapshot, and no entry in its place that belongs to another history. */
function continues({ first, last, table, epochs }: GroupImage, meta: SnapshotMeta): boolean {
  const { index, epoch } = meta
  if (index + 1 < first) return false
  return index < table.first || index > last || table.isMissing(index) || epochs.at(index) === epoch
}

/** The snapshot in a file; none where it is damaged. */
function soundAt(fs: Fs, path: string, owner: SnapshotFileOwner): readonly SnapshotMeta[] {
  try {
    const open = openSnapshot(fs, path, owner)
    open.close()
    return checkSnapshot(fs, path, owner, open.meta) === undefined ? [open.meta] : []
  } catch (error) {
    if (isQuorateError(error) || systemCode(error) === 'EIO') return []
    throw error
  }
}
