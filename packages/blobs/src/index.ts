// The public exports of the package: one factory and its types.
/**
 * Replicated files of any size: content-addressed blocks on the disks of hosts, names in a store.
 *
 * @packageDocumentation
 */
export type * from './blobs.ts'
export { createBlobs } from './create-blobs.ts'
export type { BlobsOptions } from './options.ts'
