// Checks and removes snapshot files. A start verifies each current snapshot, falls back to the previous one if it is
// damaged, and deletes unused files. A damaged file is set aside: renamed to `.snap.corrupt`.
import type { GroupId, SnapshotMeta } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { Fs } from '../files/fs.ts'
import { namesIn } from '../files/fs.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { SNAPSHOT_DIRECTORY } from '../format/layout.ts'
import type { Checking, SnapshotFileOwner, SnapshotName } from '../format/snapshot-file.ts'
import { checkSnapshot, parseSnapshotName, snapshotPath } from '../format/snapshot-file.ts'
import { sparingly } from '../allocation/ballast.ts'

/** A group that starts from an older snapshot, because the newest is damaged. */
export interface SnapshotFallback {
  /** The group that uses its previous snapshot. */
  readonly group: GroupId
  /** ID of the corrupt snapshot. */
  readonly damaged: string
  /** ID of the older snapshot that is used instead. */
  readonly used: string
  /** Description of the corruption. */
  readonly reason: string
}

/** A snapshot that was found damaged while its group was in use. */
export interface DamagedSnapshot {
  /** The group whose snapshot is damaged. */
  readonly group: GroupId
  /** ID of the corrupt snapshot. */
  readonly damaged: string
  /**
   * ID of the snapshot that the next start will use.
   *
   * If `undefined`, the group cannot start until a new snapshot replaces the corrupt snapshot.
   */
  readonly used: string | undefined
  /** Description of the corruption. */
  readonly reason: string
}

/**
 * Checks every group's snapshot, and uses the previous one if it is damaged. The damaged file is
 * renamed for inspection.
 *
 * @throws QuorateError `STORAGE_CORRUPT` where a damaged snapshot has no sound predecessor
 */
export function* checkSnapshots(
  fs: Fs,
  directory: string,
  store: Uint8Array,
  images: Iterable<GroupImage>,
): Checking<readonly SnapshotFallback[]> {
  const fallbacks: SnapshotFallback[] = []
  for (const image of images) {
    const { snapshot, previous, number, identity } = image
    if (snapshot === undefined || identity === undefined) continue
    const owner = { store, group: number }
    const path = snapshotPath(directory, number, snapshot.id)
    const reason = yield* checkOrBringBack(fs, directory, owner, snapshot)
    if (reason === undefined) {
      if (previous !== undefined) yield* bringBackFallback(fs, directory, owner, previous)
      continue
    }
    const older =
      previous === undefined
        ? 'there is none'
        : yield* checkOrBringBack(fs, directory, owner, previous)
    if (older !== undefined || !image.fallBack()) {
      throw new QuorateError(
        'STORAGE_CORRUPT',
        `snapshot ${path}: ${reason}; the one before cannot be used: ${older ?? 'the log no longer reaches back to it'}`,
        { details: { path, group: identity.id } },
      )
    }
    fallbacks.push({ group: identity.id, damaged: snapshot.id, used: previous?.id ?? '', reason })
  }
  return fallbacks
}

/** Returns what is wrong with a snapshot, unless an intact file that was set aside can be restored. */
function* checkOrBringBack(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  expected: SnapshotMeta,
): Checking<string | undefined> {
  const path = snapshotPath(directory, owner.group, expected.id)
  const reason = yield* checkSnapshot(fs, path, owner, expected)
  if (reason === undefined) return undefined
  return (yield* bringBack(fs, directory, owner, expected)) ? undefined : reason
}

/**
 * Restores a fallback that was set aside. The storage relies on a fallback that the log records when it sets the
 * current snapshot aside.
 */
function* bringBackFallback(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  previous: SnapshotMeta,
): Checking<void> {
  try {
    yield* bringBack(fs, directory, owner, previous)
  } catch {
    // This start does not need it, and the scrubber reports it as missing.
  }
}

/**
 * Restores the name of a snapshot that was set aside after a temporary read error, and returns whether it did. The
 * rename need not be durable, because the next start would repeat it.
 */
function* bringBack(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  expected: SnapshotMeta,
): Checking<boolean> {
  const sound = yield* soundSetAsidePath(fs, directory, owner, expected)
  if (sound === undefined) return false
  const path = snapshotPath(directory, owner.group, expected.id)
  sparingly(fs, directory, () => fs.rename(sound, path))
  return true
}

/** The path of a snapshot's `.corrupt` file, if that file is intact. */
export function* soundSetAsidePath(
  fs: Fs,
  directory: string,
  owner: SnapshotFileOwner,
  meta: SnapshotMeta,
): Checking<string | undefined> {
  const path = `${snapshotPath(directory, owner.group, meta.id)}.corrupt`
  return (yield* checkSnapshot(fs, path, owner, meta)) === undefined ? path : undefined
}

/**
 * Renames damaged snapshot files, once the log no longer refers to them. The last one of each group
 * stays for inspection.
 */
export function setAside(
  fs: Fs,
  directory: string,
  files: readonly { readonly number: number; readonly id: string }[],
): void {
  const folder = `${directory}/${SNAPSHOT_DIRECTORY}`
  const names = namesIn(fs, folder) ?? []
  for (const { number, id } of files) {
    const path = snapshotPath(directory, number, id)
    if (!names.includes(path.slice(folder.length + 1))) continue
    remove(fs, directory, ({ group, kind }) => group === number && kind === 'snap.corrupt')
    fs.rename(path, `${path}.corrupt`)
  }
  if (files.length > 0) fs.syncDir(folder)
}

/** Removes the files of groups that are gone, and of snapshots that nothing refers to. */
export function sweepSnapshots(
  fs: Fs,
  directory: string,
  images: ReadonlyMap<number, GroupImage>,
): void {
  const folder = `${directory}/${SNAPSHOT_DIRECTORY}`
  const parts = new Map<number, number>()
  for (const name of namesIn(fs, folder) ?? []) {
    const { group, kind } = parseSnapshotName(name) ?? {}
    if (group !== undefined && kind === 'part') parts.set(group, (parts.get(group) ?? 0) + 1)
  }
  const removed = remove(fs, directory, ({ group, id, kind }) => {
    const image = images.get(group)
    if (image?.identity === undefined) return true
    if (kind === 'snap') return ![image.snapshot?.id, image.previous?.id].includes(id)
    // Only one transfer can be resumed, and it is unknown which of several.
    return kind === 'part' && (id === '' || parts.get(group) !== 1)
  })
  if (removed > 0) fs.syncDir(folder)
}

/**
 * Deletes partial snapshots if less than `freeBytesMin` is free, and returns whether there were any. Their transfers
 * may never resume, and the log needs the space.
 *
 * @param isAbandoned - selects the parts; default: all
 */
export function removeParts(
  fs: Fs,
  directory: string,
  freeBytesMin: number,
  isAbandoned: (name: SnapshotName) => boolean = () => true,
): boolean {
  let isShort: boolean | undefined
  const removed = remove(
    fs,
    directory,
    (name) =>
      name.kind === 'part' &&
      isAbandoned(name) &&
      (isShort ??= fs.statfs(directory).freeBytes < freeBytesMin),
  )
  // The file system reuses the blocks only after the deletion is durable.
  if (removed > 0) fs.syncDir(`${directory}/${SNAPSHOT_DIRECTORY}`)
  return removed > 0
}

/** Deletes a group's snapshot files, except those in `keep` and the partial file of `transfer`. */
export function pruneSnapshots(
  fs: Fs,
  directory: string,
  number: number,
  keep: readonly (string | undefined)[],
  transfer: string | undefined,
): void {
  remove(fs, directory, ({ group, id, kind }) => {
    if (group !== number) return false
    // A partial file without an ID is a snapshot that this host may still be writing.
    if (kind === 'part') return id !== '' && id !== transfer
    return kind === 'snap' && !keep.includes(id)
  })
}

/** Removes every file of a group's snapshots. */
export function removeSnapshots(fs: Fs, directory: string, number: number): void {
  remove(fs, directory, ({ group }) => group === number)
}

function remove(fs: Fs, directory: string, isUnneeded: (name: SnapshotName) => boolean): number {
  const folder = `${directory}/${SNAPSHOT_DIRECTORY}`
  const unneeded = (namesIn(fs, folder) ?? []).filter((name) => {
    const parsed = parseSnapshotName(name)
    return parsed !== undefined && isUnneeded(parsed)
  })
  const failures: unknown[] = []
  for (const name of unneeded) {
    try {
      fs.unlink(`${folder}/${name}`)
    } catch (error) {
      // A file that cannot be deleted must not prevent the deletion of the others.
      failures.push(error)
    }
  }
  if (failures.length > 0) throw failures[0]
  return unneeded.length
}
