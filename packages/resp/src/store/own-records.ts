// Recognises the store's own records, which Redis clients neither list nor flush: locks, elections and blob metadata.
import type { CallOptions } from '@quorate/core'
import { kvLimits } from '@quorate/kv'
import type { KvView } from '@quorate/kv'
import { keyName } from './view.ts'

/** Makes a test for the keys of one scan, in their order. `kv` must be able to read every key. */
export function ownRecords(kv: KvView, options: CallOptions): (key: Buffer) => Promise<boolean> {
  let last = { marker: '', exists: false }
  return async (key) => {
    const name = keyName(key)
    const prefix = /^blobs\/[^/]+\//.exec(name)?.[0]
    if (prefix === undefined) return name.startsWith('quorate.')
    // Applications may use this prefix too; a blob store has this key.
    const marker = `${prefix}store`
    if (marker.length > kvLimits.keyBytesMax) return false
    if (marker !== last.marker) {
      last = {
        marker,
        exists: (await kv.get(Buffer.from(marker, 'latin1'), options)) !== undefined,
      }
    }
    return last.exists
  }
}
