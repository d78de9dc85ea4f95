// The directory of a storage and those above it: made where they are missing, each durable in its parent.
import { dirname } from 'node:path'
import { systemCode } from '@quorate/core'
import type { Fs } from './fs.ts'
import { isRefused, namesIn } from './fs.ts'

/**
 * Makes a directory and every missing one above it. Existing ones need not be readable: a path only
 * needs search permission.
 *
 * @param parentOf - the directory above another, as the platform writes paths; that of the topmost
 * is itself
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
  // Also where it was there: a process that made it may have been killed before that was durable.
  if (parent !== path) syncWhereAllowed(fs, parent)
}

/** Hosts that start at the same time may have a directory in common, and one of them makes it. */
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
