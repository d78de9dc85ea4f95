// Turns the option `blobs` of a host into the options of its blob store.
import { join } from 'node:path'
import type { BlobsOptions } from '@quorate/blobs'
import { defined } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { serviceAccess } from '@quorate/kv/internal'
import { idOf, invalid } from './checks.ts'
import type { StartOptions } from './start-options.ts'

/**
 * `undefined` for a host without blobs.
 *
 * @throws QuorateError `INVALID_OPTIONS` if there is no directory for blocks
 */
export function planBlobs(options: StartOptions): Omit<BlobsOptions, 'host' | 'kv'> | undefined {
  const { blobs = false, data, isVolatile } = options
  if (blobs === false) return undefined
  if (isVolatile === true && options.hasScratchFiles !== true)
    throw invalid('--blobs needs durable metadata: remove --storage memory')
  const given = blobs === true ? {} : blobs
  const directory = given.directory ?? (data && join(data, idOf(options), 'blobs'))
  if (directory !== undefined) return { ...given, directory }
  throw invalid(
    "blobs need a directory: pass data beside storage, or blobs: { directory: './blocks' }",
  )
}

/** The store for blob metadata, which uploads still need while `kv` refuses new calls. */
export function metadataStore(kv: HostedKv): BlobsOptions['kv'] {
  const { cluster, identity, name } = kv
  const store = defined(serviceAccess(kv), 'the store runs on this host').trusted()
  return Object.assign(store, { cluster, identity, name })
}
