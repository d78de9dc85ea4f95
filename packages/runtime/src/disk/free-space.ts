// Tells whether the volume of a database is full. It need not be the volume of the log.
import { volumeSpace } from '@quorate/core/internal'
import type { BlockCounts } from '@quorate/core/internal'
import type { KvDatabase } from './database.ts'

/** Opening LevelDB writes its buffers as tables, and the replicas then repeat their failed batches. */
export const REOPEN_FREE_BYTES = 83_886_080

interface NodeProcess {
  getBuiltinModule(name: 'fs'): { statfsSync(path: string): BlockCounts }
}

/** The free bytes on the volume of a database; `Infinity` if unknown. */
export function freeBytesOf({ location }: KvDatabase): number {
  if (location === undefined) return Infinity
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    const node = Reflect.get(globalThis, 'process') as NodeProcess
    return volumeSpace(location, node.getBuiltinModule('fs').statfsSync(location)).freeBytes
  } catch {
    // Not Node, or not a directory.
    return Infinity
  }
}

/** Whether a write has failed for lack of space. LevelDB reports that only in its message. */
export function isVolumeFull(error: unknown): boolean {
  return /ENOSPC|EDQUOT|no space left|quota exceeded|not enough space/i.test(String(error))
}
