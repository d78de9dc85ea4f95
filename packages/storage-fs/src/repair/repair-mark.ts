// The file that a repair leaves in a directory. A group whose records were all lost leaves no trace in the log, and
// its host would found it again as if it had never voted there.
import type { Fs } from '../files/fs.ts'
import { REPAIRED_FILE } from '../format/layout.ts'

/** Makes the file durable. A repair calls this before it changes the log. */
export function markRepaired(fs: Fs, directory: string): void {
  const file = fs.open(`${directory}/${REPAIRED_FILE}`, isRepaired(fs, directory) ? 'r+' : 'wx+')
  try {
    file.sync()
  } finally {
    file.close()
  }
  fs.syncDir(directory)
}

/** Whether a directory has the file. */
export function isRepaired(fs: Fs, directory: string): boolean {
  return fs.readdir(directory).includes(REPAIRED_FILE)
}
