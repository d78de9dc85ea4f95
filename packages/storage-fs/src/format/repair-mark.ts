// The file that a repair leaves in a directory. A group whose records were all lost leaves no trace in the log, and
// its host would found it again as if it had never voted there. A salvaged log shows no loss either, so the
// file lists the numbers of uncertain groups for the next salvage.
import type { Fs } from '../files/fs.ts'
import { readFully, writeAll } from '../files/fs.ts'
import { REPAIRED_FILE } from './layout.ts'

const NUMBER_BYTES = 4

/** Makes the file durable, with further uncertain groups. A repair calls this before it changes the log or `meta`. */
export function markRepaired(fs: Fs, directory: string, uncertain: readonly number[] = []): void {
  const listed = uncertainGroups(fs, directory)
  const known = new Set(listed)
  // The listed ones are written again, in their places: after a failed sync they can be read and are not on the disk.
  const numbers = [...listed, ...uncertain.filter((number) => !known.has(number))]
  const view = new DataView(new ArrayBuffer(numbers.length * NUMBER_BYTES))
  for (const [at, number] of numbers.entries()) view.setUint32(at * NUMBER_BYTES, number, true)
  const file = fs.open(`${directory}/${REPAIRED_FILE}`, isRepaired(fs, directory) ? 'r+' : 'wx+')
  try {
    writeAll(file, new Uint8Array(view.buffer), 0)
    file.sync()
  } finally {
    file.close()
  }
  fs.syncDir(directory)
}

/** The numbers of the groups that earlier salvages were uncertain of. A wrong one only adds a doubt. */
export function uncertainGroups(fs: Fs, directory: string): readonly number[] {
  if (!isRepaired(fs, directory)) return []
  const file = fs.open(`${directory}/${REPAIRED_FILE}`, 'r')
  try {
    const bytes = new Uint8Array(file.size())
    const length = Math.floor(readFully(file, bytes, 0) / NUMBER_BYTES)
    const view = new DataView(bytes.buffer)
    return Array.from({ length }, (_, at) => view.getUint32(at * NUMBER_BYTES, true))
  } finally {
    file.close()
  }
}

/** Whether a directory has the file. */
export function isRepaired(fs: Fs, directory: string): boolean {
  return fs.readdir(directory).includes(REPAIRED_FILE)
}
