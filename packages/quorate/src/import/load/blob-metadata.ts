// An export has the keys under `blobs/NAME/`, in which a blob store records its blobs. An import skips these keys if the
// target has that blob store, because they would replace its records. Otherwise it writes all of them.
import { isQuorateError } from '@quorate/core'
import type { BasicKv } from '@quorate/kv'

/** Without this call option, the key-value store refuses to write the keys of a blob store. */
const WRITES_BLOB_METADATA = Symbol.for('quorate.writesBlobMetadata')

/** Wraps the target of an import. `onSkip` is called once for each prefix whose keys are skipped. */
export function withoutLiveBlobs(
  store: Pick<BasicKv, 'put'>,
  onSkip: (prefix: string) => void,
): Pick<BasicKv, 'put'> {
  // The first key of a prefix decides, since the import itself makes the prefix look like a blob store.
  const isLive = new Map<string, Promise<boolean>>()
  return {
    async put(key, value, options) {
      const head = Buffer.from(key as Uint8Array).toString('latin1', 0, 64)
      const prefix = /^blobs\/[^/]+\//.exec(head)?.[0]
      if (prefix === undefined) return store.put(key, value, options)
      const probe = (): Promise<boolean> =>
        store.put(key, value, options).then(
          () => false,
          (error: unknown) => {
            if (!isQuorateError(error) || error.details['reason'] !== 'blob-metadata') throw error
            onSkip(prefix)
            return true
          },
        )
      if (!isLive.has(prefix)) isLive.set(prefix, probe())
      if (await isLive.get(prefix)) return { version: 0 }
      const allowed = { ...options, [WRITES_BLOB_METADATA]: true }
      return store.put(key, value, allowed)
    },
  }
}
