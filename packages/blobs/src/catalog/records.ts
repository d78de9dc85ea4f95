// The types of the records that the catalog and the holds of backups keep in the key-value store.
import type { BlobInfo } from '../blobs.ts'

/** A committed upload. */
export interface StoredBlob extends Omit<BlobInfo, 'name'> {
  readonly upload: string
  readonly blockBytes: number
}

/** All that is live under one name. */
export interface NameRecord {
  readonly blob?: StoredBlob | undefined
  readonly pending: readonly string[]
}

/** The use of a block by an upload. It has all that is needed to decide whether it is garbage. */
export interface Reference {
  readonly name: string
  readonly upload: string
  readonly hash: string
}
