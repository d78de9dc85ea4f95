// Keeps files that root creates, as with `sudo quorate store repair`, accessible to the user that runs the host.
import { fchownSync, fstatSync, statSync } from 'node:fs'
import { dirname } from 'node:path'

/** If the process is root, gives a new file or directory the owner of its parent directory. */
export function giveToOwner(fd: number, path: string): void {
  if (process.getuid?.() !== 0) return
  const { uid, gid } = statSync(dirname(path))
  if (uid === 0 || fstatSync(fd).uid !== 0) return
  try {
    fchownSync(fd, uid, gid)
  } catch {
    // Root may lack the right to change owners. The file is still usable.
  }
}
