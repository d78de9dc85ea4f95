// Detects that an absent key was created and deleted again. Its version cannot show this, because
// an absent key always has version 0, so the check searches the history of the key's shard.
import { KeysMovedError } from '@quorate/cluster/internal'
import type { CallOptions, ShardId } from '@quorate/core'
import type { ReadCheck } from '../machine/read-check.ts'
import { byShard, retryIfKeysMoved } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { readKeys } from './read-keys.ts'
import { validateReads } from './read-only.ts'

/**
 * Resolves with a function that tells whether any of `keys` may have been written since this call.
 * It also answers `true` if the history no longer reaches back, or if a key has moved to another
 * shard. An engine has no such history, so its answer is always `false`.
 */
export async function trackWrites(
  router: Router,
  keys: readonly Uint8Array[],
  options: CallOptions,
  requestBytesMax: number,
): Promise<(options: CallOptions) => Promise<boolean>> {
  if (router.steady !== undefined) return async () => false
  const checks = await retryIfKeysMoved(router, options, 'get', (left) =>
    Promise.all(
      [...byShard(router, [...keys.keys()], keys)].map(
        async ([shard, part]): Promise<[ShardId, ReadCheck]> => {
          const check = { keys: [] as Uint8Array[], revisions: [] as number[], ranges: [] }
          const found = (key: Uint8Array, _: unknown, revision: number): void => {
            check.keys.push(key)
            check.revisions.push(revision)
          }
          const asked = part.map((at) => keys[at] as Uint8Array)
          await readKeys({ router, shard, options: left, requestBytesMax, found }, asked)
          return [shard, check]
        },
      ),
    ),
  )
  return async (within) => {
    try {
      return (await validateReads(router, new Map(checks), within)) !== 'unchanged'
    } catch (error) {
      if (error instanceof KeysMovedError) return true
      throw error
    }
  }
}
