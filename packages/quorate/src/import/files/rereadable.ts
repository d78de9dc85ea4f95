// A file that can be read twice. A backup is checked to its end before anything is restored, and standard
// input can be read only once: it is copied first.
import { createWriteStream, rmSync } from 'node:fs'
import { mkdtemp, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { unwritable } from '../../output/output-error.ts'
import { findBytes } from './open-source.ts'

/** A file and its size in bytes. */
interface Rereadable {
  readonly path: string
  readonly size: number
}

/**
 * Runs a job with a file, or with a copy of what is no file: a pipe, or standard input for `-`. The copy
 * is deleted afterwards.
 *
 * @throws CommandEnd `usage` where it cannot be read, `output` where it cannot be copied
 */
export async function withRereadable<T>(
  path: string,
  signal: AbortSignal,
  job: (file: Rereadable) => Promise<T>,
): Promise<T> {
  const { size, open } = await findBytes(path)
  if (size !== undefined) return job({ path, size })
  const folder = await mkdtemp(join(tmpdir(), 'quorate-'))
  const copy = join(folder, 'copy')
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  process.once('exit', remove)
  try {
    await pipeline(open(), createWriteStream(copy, { mode: 0o600 }), { signal }).catch(
      (error: unknown) => {
        throw unwritable(copy, error)
      },
    )
    return await job({ path: copy, size: (await stat(copy)).size })
  } finally {
    process.off('exit', remove)
    remove()
  }
}
