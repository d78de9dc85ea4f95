// Deletes all keys of a range, in bounded steps on top of scans and batches: no command of a shard is
// larger for it, and hosts of every release support it.
import { QuorateError, flatKey } from '@quorate/core'
import type { DeleteRangeOptions } from '../kv-store.ts'
import type { KvView } from '../kv-view.ts'
import type { Router } from '../routing/router.ts'
import type { KvKey } from '../tuple.ts'
import { WRITES_BLOB_METADATA, blobPrefixOf, hasBlobStore } from '../routing/blob-metadata.ts'
import { formatOf, storedKey, storedPrefix } from './entry.ts'

/** Most keys that one step removes, and most bytes of them. */
const STEP_KEYS = 1_000
const STEP_BYTES = 262_144
/** Bytes that a key needs in a command besides its own. */
const KEY_OVERHEAD_BYTES = 24

/**
 * Removes all keys of a range and resolves with their number. The metadata of a blob store stays,
 * unless the option `prefix` names nothing else.
 *
 * @param commandBytesMax - most bytes of one command
 */
export async function deleteKeys(
  store: Pick<KvView<never, unknown>, 'scan' | 'batch'>,
  options: DeleteRangeOptions<KvKey>,
  commandBytesMax: number,
  router: Router,
): Promise<number> {
  const { prefix, start, end, timeoutMs, signal } = options
  // An empty end is no bound, and for a scan neither is the `null` of a program without types.
  const hasStart = (prefix ?? start ?? undefined) !== undefined
  const isUnbounded = !hasStart && flatKey(end ?? '').length === 0
  if (isUnbounded || prefix?.length === 0) {
    const message = "deleteRange needs a prefix, start or end; { start: '' } names all keys"
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  if (prefix !== undefined && (start !== undefined || end !== undefined)) {
    throw new QuorateError('INVALID_ARGUMENT', 'deleteRange takes a prefix, or a start and an end')
  }
  const bytesMax = Math.min(STEP_BYTES, commandBytesMax / 2)
  const format = formatOf(store)
  const namesMetadata = prefix !== undefined && blobPrefixOf(storedPrefix(format, prefix))
  let last: { readonly prefix: string; readonly hasBlobs: boolean } | undefined
  let deleted = 0
  let keys: Uint8Array[] = []
  let bytes = 0
  const step = async (): Promise<void> => {
    const ops = keys.map((key) => ({ type: 'delete', key }) as const)
    keys = []
    bytes = 0
    const results = await store.batch(ops, { timeoutMs, signal, [WRITES_BLOB_METADATA]: true })
    deleted += results.filter(({ existed }) => existed === true).length
  }
  try {
    const pages = { keysOnly: true, pageEntries: STEP_KEYS } as const
    for await (const { key } of store.scan({ ...options, ...pages })) {
      const blobs = namesMetadata ? undefined : blobPrefixOf(storedKey(format, key))
      if (blobs !== undefined) {
        if (last?.prefix !== blobs)
          last = { prefix: blobs, hasBlobs: await hasBlobStore(router, blobs, options) }
        if (last.hasBlobs) continue
      }
      const size = key.length + KEY_OVERHEAD_BYTES
      if (keys.length === STEP_KEYS || (keys.length > 0 && bytes + size > bytesMax)) await step()
      keys.push(key)
      bytes += size
    }
    if (keys.length > 0) await step()
    return deleted
  } catch (cause) {
    if (!(cause instanceof QuorateError)) throw cause
    const { code, message, retryable, details } = cause
    throw new QuorateError(code, message, { cause, retryable, details: { ...details, deleted } })
  }
}
