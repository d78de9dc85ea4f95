// The metadata of blobs in the store. An upload is live while the record of its name lists it, as pending or as the
// current blob; once removed it never returns. docs/adr/0062-blobs-follow-the-cluster.md
import { QuorateError, isQuorateError } from '@quorate/core'
import type { BlobInfo } from '../blobs.ts'
import type { Settings } from '../options.ts'
import { checkSignal } from '../tasks.ts'
import { Holds } from './holds.ts'
import type { NameRecord, Reference, StoredBlob } from './records.ts'
import { Table } from './table.ts'

const PENDING_MAX = 256

/** The public part of a record. */
export function infoOf(
  name: string,
  { version, sizeBytes, sha256, modifiedMs, type }: StoredBlob,
): BlobInfo {
  return { name, version, sizeBytes, sha256, modifiedMs, ...(type === undefined ? {} : { type }) }
}

/** The tables, and the transitions of a name. */
export class Catalog {
  readonly names: Table<NameRecord>
  /** By `UPLOAD/INDEX`, for reads. */
  readonly parts: Table<Reference>
  /** By `HASH/UPLOAD`, for repair and garbage collection. */
  readonly references: Table<Reference>
  /** By `UPLOAD` or `HOLD`, with a time to live. A lease only postpones garbage collection; safety does not depend on it. */
  readonly leases: Table<object>
  readonly holds: Holds
  readonly #leaseMs: number

  constructor(settings: Settings) {
    this.names = new Table(settings, 'name/', isNameRecord)
    this.parts = new Table(settings, 'part/', isReference)
    this.references = new Table(settings, 'ref/', isReference)
    this.leases = new Table(settings, 'lease/', () => true)
    this.holds = new Holds(settings, this.leases)
    this.#leaseMs = settings.leaseMs
  }

  async current(name: string, signal: AbortSignal): Promise<StoredBlob | undefined> {
    return (await this.names.get(name, signal))?.blob
  }

  async hashOf(upload: string, index: number, signal: AbortSignal): Promise<string | undefined> {
    return (await this.parts.get(`${upload}/${index}`, signal))?.hash
  }

  async isReferenced(hash: string, signal: AbortSignal): Promise<boolean> {
    for await (const _ of this.references.scan({ prefix: `${hash}/`, signal })) return true
    return false
  }

  renew(upload: string, signal: AbortSignal): Promise<void> {
    return preparatory(this.leases.put(upload, {}, signal, this.#leaseMs), signal)
  }

  /** Makes an upload live. Must complete before its first reference is added. */
  async begin(
    name: string,
    upload: string,
    ifVersion: number | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    await this.renew(upload, signal)
    const adding = this.names.update(name, signal, (record = { pending: [] }) => {
      checkVersion(name, record, ifVersion)
      if (record.pending.length >= PENDING_MAX) {
        throw new QuorateError(
          'LIMIT_EXCEEDED',
          `${JSON.stringify(name)} has ${PENDING_MAX} unfinished uploads; try again later`,
          { retryable: true },
        )
      }
      return { ...record, pending: [...record.pending, upload] }
    })
    await preparatory(adding, signal)
  }

  /** Must complete before any host is asked to store the block. */
  async addReference(reference: Reference, index: number, signal: AbortSignal): Promise<void> {
    const { upload, hash } = reference
    const writes = [
      this.references.put(`${hash}/${upload}`, reference, signal),
      this.parts.put(`${upload}/${index}`, reference, signal),
    ]
    await preparatory(Promise.all(writes), signal)
  }

  /** Makes a pending upload the current blob, with a version above that in `blob`. */
  async commit(
    name: string,
    blob: StoredBlob,
    ifVersion: number | undefined,
    signal: AbortSignal,
  ): Promise<StoredBlob> {
    const committed = await this.names.update(
      name,
      signal,
      async (record = { pending: [] }, keyVersion) => {
        if (!record.pending.includes(blob.upload)) {
          throw new QuorateError(
            'SESSION_EXPIRED',
            `the lease of the upload of ${JSON.stringify(name)} has expired; upload it again`,
          )
        }
        await this.#retire(name, record, ifVersion, signal)
        // Versions of keys start again when a backup is restored.
        const version = Math.max(keyVersion, (record.blob?.version ?? 0) + 1, blob.version + 1)
        return {
          ...record,
          blob: { ...blob, version },
          pending: record.pending.filter((id) => id !== blob.upload),
        }
      },
    )
    return committed.blob
  }

  /** Ensures that these uploads never commit, unless they already have. */
  async abandon(name: string, uploads: readonly string[], signal: AbortSignal): Promise<void> {
    await this.names.update(name, signal, (record = { pending: [] }) =>
      unlessEmpty({ ...record, pending: record.pending.filter((id) => !uploads.includes(id)) }),
    )
  }

  async delete(name: string, ifVersion: number | undefined, signal: AbortSignal): Promise<boolean> {
    let existed = false
    await this.names.update(name, signal, async (record = { pending: [] }) => {
      await this.#retire(name, record, ifVersion, signal)
      if (record.blob !== undefined) {
        const retire = (upload: string): Promise<void> => this.renew(upload, signal)
        await preparatory(this.holds.keep(name, record.blob, retire, signal), signal)
      }
      existed = record.blob !== undefined
      return unlessEmpty({ ...record, blob: undefined })
    })
    return existed
  }

  /** Leases the current blob for its readers before it is replaced or deleted. */
  async #retire(
    name: string,
    record: NameRecord,
    ifVersion: number | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    checkVersion(name, record, ifVersion)
    if (record.blob !== undefined) await this.renew(record.blob.upload, signal)
  }
}

function unlessEmpty(record: NameRecord): NameRecord | undefined {
  return record.blob === undefined && record.pending.length === 0 ? undefined : record
}

function checkVersion(name: string, record: NameRecord, expected: number | undefined): void {
  const found = record.blob?.version ?? 0
  if (expected === undefined || expected === found) return
  throw new QuorateError(
    'CONFLICT',
    `${JSON.stringify(name)} has version ${found}, not ${expected} (0: absent); read it again`,
    { details: { expected, found } },
  )
}

/** Awaits a write that changes no blob, so that the outcome for the caller is known even if its own is not. */
async function preparatory(write: Promise<unknown>, signal: AbortSignal): Promise<void> {
  try {
    await write
  } catch (cause) {
    checkSignal(signal)
    if (!isQuorateError(cause, 'OUTCOME_UNKNOWN')) throw cause
    throw new QuorateError(
      'UNAVAILABLE',
      'kv did not answer and the blob is unchanged; try again',
      { cause },
    )
  }
}

function isNameRecord({ blob, pending }: Partial<NameRecord>): boolean {
  return (
    Array.isArray(pending) &&
    (blob === undefined ||
      (typeof blob.upload === 'string' && blob.blockBytes > 0 && blob.sizeBytes >= 0))
  )
}

function isReference({ name, upload, hash = '' }: Partial<Reference>): boolean {
  return typeof name === 'string' && typeof upload === 'string' && /^[0-9a-f]{64}$/.test(hash)
}
