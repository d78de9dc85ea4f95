// Snapshots that a storage has set aside as damaged. The read may have failed only for a while, or only on the disk
// from which the directory was copied, so a salvage reads them again.
import type { SnapshotMeta } from '@quorate/core'
import type { Fs } from '../files/fs.ts'
import { namesIn } from '../files/fs.ts'
import { SNAPSHOT_DIRECTORY } from '../format/layout.ts'
import type { SnapshotFileOwner } from '../format/snapshot-file.ts'
import { atOnce, checkSnapshot, parseSnapshotName, snapshotPath } from '../format/snapshot-file.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { soundSetAsidePath } from '../snapshots/snapshot-sweep.ts'

/** The path of a sound file of a snapshot, which may have been set aside; `undefined` where it has none. */
export function soundPath(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  meta: SnapshotMeta,
): string | undefined {
  const path = snapshotPath(directory, owner.group, meta.id)
  const isSound = atOnce(checkSnapshot(fs, path, owner, meta)) === undefined
  return isSound ? path : atOnce(soundSetAsidePath(fs, directory, owner, meta))
}

/** Durably restores the names of the intact files that groups use. */
export function restoreSetAside(
  fs: Fs,
  directory: string,
  store: Uint8Array,
  images: ReadonlyMap<number, GroupImage>,
): void {
  const folder = `${directory}/${SNAPSHOT_DIRECTORY}`
  const names = namesIn(fs, folder)
  if (names === undefined) return
  for (const { group, id, kind } of names.flatMap((name) => parseSnapshotName(name) ?? [])) {
    const image = images.get(group)
    const meta = [image?.snapshot, image?.previous].find((used) => used?.id === id)
    if (kind !== 'snap.corrupt' || meta === undefined) continue
    const path = snapshotPath(directory, group, id)
    const sound = soundPath(fs, directory, { store, group }, meta)
    if (sound !== undefined && sound !== path) fs.rename(sound, path)
  }
  // Also if an interrupted salvage has already restored a name.
  fs.syncDir(folder)
}
