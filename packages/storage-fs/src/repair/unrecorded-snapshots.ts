// Finds snapshot files whose record in the log is lost. Older snapshots may have been deleted, so a salvaged group may
// have no other to start from.
import type { SnapshotMeta } from '@quorate/core'
import type { Fs } from '../files/fs.ts'
import { namesIn } from '../files/fs.ts'
import { SNAPSHOT_DIRECTORY } from '../format/layout.ts'
import type { SnapshotFileOwner } from '../format/snapshot-file.ts'
import {
  atOnce,
  checkSnapshot,
  isDamage,
  openSnapshot,
  parseSnapshotName,
} from '../format/snapshot-file.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { hopeless } from './salvage-scan.ts'

/**
 * Gives a group the newest sound snapshot among its files that its log can continue; returns whether there is one.
 *
 * @throws QuorateError `STORAGE_CORRUPT` where there is none and a file is damaged: it may be the only copy of the
 * group's data, and a start removes the files of a dropped group
 */
export function useUnrecordedSnapshot(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  image: GroupImage,
): boolean {
  const files = filesOf(fs, directory, owner)
  const newest = newestOf(files, (meta) => continues(image, meta))
  if (newest !== undefined) {
    startFrom(image, newest)
    return true
  }
  const damaged = files.find(({ sound }) => sound.length === 0)
  if (damaged === undefined) return false
  throw hopeless(
    directory,
    `group "${image.identity?.id}" has no snapshot to start from, and is dropped only if the damaged ${damaged.path} is moved away`,
  )
}

/** Gives a group the newest sound snapshot among its files that holds entries which it has lost, if there is one. */
export function coverLostEntries(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  image: GroupImage,
): void {
  const { snapshot, table, epochs, last } = image
  const [lost] = table.faults((snapshot?.index ?? 0) + 1, last)
  if (lost === undefined) return
  // A lost entry has its own epoch or a later one. A snapshot beyond that is of another history.
  const covers = ({ index, epoch }: SnapshotMeta): boolean =>
    index >= lost.first && index <= last && epoch <= epochs.at(index)
  const files = filesOf(fs, directory, owner)
  const covering = newestOf(files, (meta) => covers(meta) && continues(image, meta))
  if (covering !== undefined) startFrom(image, covering)
}

/** The file of a finished snapshot. */
interface FoundFile {
  readonly path: string
  /** The metadata in the file; `undefined` if it is damaged. */
  readonly sound: readonly SnapshotMeta[]
}

/** Checks the files of a group's finished snapshots. One that was set aside counts only if it is sound. */
function filesOf(fs: Fs, directory: string, owner: SnapshotFileOwner): readonly FoundFile[] {
  const folder = `${directory}/${SNAPSHOT_DIRECTORY}`
  return (namesIn(fs, folder) ?? []).flatMap((name) => {
    const { group, kind } = parseSnapshotName(name) ?? {}
    if (group !== owner.group || kind === 'part') return []
    const path = `${folder}/${name}`
    const sound = soundAt(fs, path, owner)
    return kind === 'snap' || sound.length > 0 ? { path, sound } : []
  })
}

/** The sound snapshot with the highest index among those that fit. */
function newestOf(
  files: readonly FoundFile[],
  fits: (meta: SnapshotMeta) => boolean,
): SnapshotMeta | undefined {
  return files
    .flatMap(({ sound }) => sound)
    .filter(fits)
    .sort((a, b) => b.index - a.index)[0]
}

/** Makes a snapshot the only one of a group, and lets its log begin after it. */
function startFrom(image: GroupImage, meta: SnapshotMeta): void {
  image.setSnapshot(meta)
  image.previous = undefined
  image.compact(meta.index, meta.index + 1)
  // The log may have been compacted further, with the entries kept for a fallback.
  image.first = meta.index + 1
  // A lost entry has the epoch of a neighbour.
  image.epochs.put(meta.index, meta.epoch)
}

/** Whether the log has no gap after a snapshot, and no entry in its place that belongs to another history. */
function continues({ last, table, epochs }: GroupImage, meta: SnapshotMeta): boolean {
  const { index, epoch } = meta
  if (index + 1 < table.first) return false
  return index < table.first || index > last || table.isMissing(index) || epochs.at(index) === epoch
}

/** Reads the metadata of a snapshot file; `undefined` if it is damaged. */
function soundAt(fs: Fs, path: string, owner: SnapshotFileOwner): readonly SnapshotMeta[] {
  try {
    const open = openSnapshot(fs, path, owner)
    open.close()
    return atOnce(checkSnapshot(fs, path, owner, open.meta)) === undefined ? [open.meta] : []
  } catch (error) {
    if (!isDamage(error)) throw error
    return []
  }
}
