// Deletes all keys of a range, in bounded steps on top of scans and batches: no command of a shard is
// larger for it, and hosts of every release support it.
import { QuorateError, flatKey } from '@quorate/core'
import type { DeleteRangeOptions } from '../kv-store.ts'
import type { KvView } from '../kv-view.ts'
import type { KvKey } from '../tuple.ts'

/** Most keys that one step removes, and most bytes of them. */
const STEP_KEYS = 1_000
const STEP_BYTES = 262_144
/** Bytes that a key needs in a command besides its own. */
const KEY_OVERHEAD_BYTES = 24

/**
 * Removes all keys of a range and resolves with their number.
 *
 * @param commandBytesMax - most bytes of one command
 */
export async function deleteKeys(
  store: Pick<KvView<never, unknown>, 'scan' | 'batch'>,
  options: DeleteRangeOptions<KvKey>,
  commandBytesMax: number,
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
  let deleted = 0
  let keys: Uint8Array[] = []
  let bytes = 0
  const step = async (): Promise<void> => {
    const ops = keys.map((key) => ({ type: 'delete', key }) as const)
    keys = []
    bytes = 0
    const results = await store.batch(ops, { timeoutMs, signal })
    deleted += results.filter(({ existed }) => existed === true).length
  }
  try {
    const pages = { keysOnly: true, pageEntries: STEP_KEYS } as const
    for await (const { key } of store.scan({ ...options, ...pages })) {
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
