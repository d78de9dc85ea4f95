// Keeps applications from changing the keys under `blobs/NAME/`, in which a blob store records its
// blobs: without these keys, garbage collection deletes the content. An application may use the
// same prefix, so the keys are protected only while `blobs/NAME/store` describes a blob store.
//
// The caller's process makes the check, because a host cannot tell a blob store of an earlier
// release from an application.
import { QuorateError, decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { rawKey, shownKey } from '../key.ts'
import { retryIfKeysMoved, shardOf } from './moved-keys.ts'
import type { Router } from './router.ts'

const BLOBS = /* @__PURE__ */ encodeUtf8('blobs/')
/** The call option with which a blob store, a restore and `quorate import` write the keys. */
export const WRITES_BLOB_METADATA: symbol = /* @__PURE__ */ Symbol.for('quorate.writesBlobMetadata')

/** Returns `blobs/NAME/` if a key begins with such a prefix. */
export function blobPrefixOf(key: Uint8Array): string | undefined {
  for (let at = 0; at < BLOBS.length; at++) if (key[at] !== BLOBS[at]) return undefined
  return /^blobs\/[\w-]{1,32}\//.exec(rawKey(key))?.[0]
}

/** Whether a blob store keeps its metadata under a prefix, as far as the caller may read. */
export async function hasBlobStore(
  router: Router,
  prefix: string,
  { timeoutMs, signal }: CallOptions,
): Promise<boolean> {
  const key = encodeUtf8(`${prefix}store`)
  const { found } = await retryIfKeysMoved(router, { timeoutMs, signal }, 'get', (left) =>
    router.query(shardOf(router, key), { type: 'get', keys: [key] }, left, 'get'),
  ).catch((error: unknown) => {
    if (isQuorateError(error, 'UNAUTHORIZED')) return { found: [] }
    throw error
  })
  return found[0] !== undefined && describesBlobStore(found[0].value)
}

/**
 * Calls `write`, with the remaining time, unless one of `keys` belongs to a blob store.
 *
 * @throws QuorateError `INVALID_ARGUMENT` with `details.reason` `blob-metadata`
 */
export function unlessBlobMetadata<T>(
  router: Router,
  keys: readonly Uint8Array[],
  options: CallOptions,
  write: (left: CallOptions) => Promise<T>,
): Promise<T> {
  if (!keys.some(blobPrefixOf) || WRITES_BLOB_METADATA in options) return write(options)
  const sinceMs = router.clock.now()
  const checks = [...new Map(keys.map((key) => [blobPrefixOf(key), key]))].map(
    async ([prefix, key]) => {
      if (prefix === undefined || !(await hasBlobStore(router, prefix, options))) return
      const message = `the key ${shownKey(key)} is metadata of a blob store, and changing it can lose blobs: change blobs through the blob store, and keep other keys outside "${prefix}"`
      throw new QuorateError('INVALID_ARGUMENT', message, { details: { reason: 'blob-metadata' } })
    },
  )
  return Promise.all(checks).then(() => {
    const { timeoutMs } = options
    const leftMs = timeoutMs && Math.max(1, timeoutMs - (router.clock.now() - sinceMs))
    return write({ ...options, timeoutMs: leftMs })
  })
}

function describesBlobStore(value: Uint8Array): boolean {
  try {
    const { format, replicas, hosts } = JSON.parse(decodeUtf8(value)) as Record<string, unknown>
    return typeof format === 'number' && typeof replicas === 'number' && Array.isArray(hosts)
  } catch {
    return false
  }
}
