// A host that changes its mode writes a second copy of its data before it frees the first.
import fs from 'node:fs'
import { join } from 'node:path'
import { QuorateError } from '@quorate/core'
import { volumeSpace } from '@quorate/core/internal'

/**
 * Refuses a conversion unless the volume has as many free bytes as the data takes now.
 *
 * @param directory - the directory of the host, which may not exist yet
 * @throws QuorateError `NO_SPACE`
 */
export function checkConversionSpace(
  directory: string,
  target: 'memory' | 'disk',
  option: 'state' | 'records' = 'state',
): void {
  const sources =
    target === 'memory' ? [option] : ['log', 'snapshots', 'log.sqlite', 'sqlite-snapshots']
  const needed = sources.reduce((sum, name) => sum + bytesOf(join(directory, name)), 0)
  if (needed === 0) return
  const { freeBytes } = volumeSpace(directory, fs.statfsSync(directory))
  if (freeBytes >= needed) return
  const message = `switching the ${option} to ${target} needs about ${needed} free bytes in ${directory}, which has ${freeBytes}: enlarge the volume, or start in the previous mode and delete ${option === 'state' ? 'keys' : 'records'}`
  throw new QuorateError('NO_SPACE', message)
}

function bytesOf(path: string): number {
  const stats = fs.statSync(path, { throwIfNoEntry: false })
  if (stats?.isDirectory() !== true) return stats?.size ?? 0
  return fs.readdirSync(path).reduce((sum, name) => sum + bytesOf(join(path, name)), 0)
}
