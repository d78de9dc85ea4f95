// Small files that a host or a cluster needs to start again: a loss of power leaves the old content or
// the new one, and never an empty file.
import { mkdir, open, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'

/** Replaces a file, all of it or nothing; resolves once the disk has it. */
export async function replaceFile(path: string, text: string): Promise<void> {
  const folder = dirname(path)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  // An unchanged file is not rewritten: file watchers such as nodemon would restart the program at every start.
  if ((await readFile(path, 'utf8').catch(() => undefined)) !== text) {
    await writeFile(`${path}.tmp`, text, { mode: 0o600, flush: true })
    await rename(`${path}.tmp`, path)
  }
  // Windows has no sync of a directory, and does not need it.
  if (process.platform === 'win32') return
  const directory = await open(folder, 'r')
  try {
    await directory.sync()
  } finally {
    await directory.close()
  }
}

/**
 * Whether a loss of power has left a file without its content, which happens if the file was renamed before the disk had it.
 */
export function isEmptied(text: string): boolean {
  return /^[\0\s]*$/.test(text)
}
