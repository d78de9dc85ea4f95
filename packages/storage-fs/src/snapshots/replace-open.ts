// Replaces a snapshot file that the scrubber or a peer is reading. Windows refuses to replace an open file, but lets it be renamed.
import type { Fs } from '../files/fs.ts'

/**
 * Renames `from` to `path`, after setting the file at `path` aside. After a crash between the two renames, the next
 * start brings that file back, like any sound file that was set aside. No read can begin between them.
 */
export function replaceOpenSnapshot(fs: Fs, folder: string, from: string, path: string): void {
  const aside = `${path}.corrupt`
  fs.rename(path, aside)
  try {
    fs.rename(from, path)
  } catch (error) {
    fs.rename(aside, path)
    throw error
  }
  fs.syncDir(folder)
  try {
    fs.unlink(aside)
  } catch {
    // The file is deleted when the next snapshot of its group is set aside.
  }
}
