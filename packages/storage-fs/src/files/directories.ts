// Creates the data directory and its missing parents, and syncs each into its parent.
import { dirname } from 'node:path'
import { systemCode } from '@quorate/core'
import type { Fs } from './fs.ts'
import { isRefused, namesIn } from './fs.ts'

/**
 * Makes a directory and every missing one above it. Existing ones need not be readable: a path only
 * needs search permission.
 *
 * @param parentOf - returns the parent of a directory, or the root itself
 */
export function makeDirectories(
  fs: Fs,
  path: string,
  parentOf: (path: string) => string = dirname,
): void {
  const parent = parentOf(path)
  if (!isThere(fs, path)) {
    if (parent !== path) makeDirectories(fs, parent, parentOf)
    makeUnlessThere(fs, path)
  }
  // Even if it existed: the process that created it may have been killed before its sync.
  if (parent !== path) syncWhereAllowed(fs, parent)
}

/** Tolerates a directory that another host has created at the same time. */
function makeUnlessThere(fs: Fs, path: string): void {
  try {
    fs.mkdir(path)
  } catch (error) {
    if (systemCode(error) !== 'EEXIST') throw error
  }
}

function isThere(fs: Fs, path: string): boolean {
  try {
    return namesIn(fs, path) !== undefined
  } catch (error) {
    if (isRefused(error)) return true
    throw error
  }
}

/**
 * A directory that cannot be opened belongs to another user, and cannot be synced here. One above a mount point may be
 * on a file system that has no sync, such as squashfs, EROFS or autofs.
 */
function syncWhereAllowed(fs: Fs, path: string): void {
  try {
    fs.syncDir(path)
  } catch (error) {
    if (['EINVAL', 'EROFS'].includes(systemCode(error))) return
    if (!isRefused(error)) throw error
  }
}
