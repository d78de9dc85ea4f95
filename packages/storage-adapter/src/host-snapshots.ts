// A host's use of its snapshot store: unique names, writers that check size and checksum, and background removal.
import type {
  Logger,
  SnapshotMeta,
  SnapshotPosition,
  SnapshotWriter,
  StorageIdentity,
} from '@quorate/core'
import { QuorateError, assert, crc32c, snapshotId } from '@quorate/core'
import type { SnapshotStore } from './backend.ts'
import { throwTyped } from './errors.ts'
import type { StoredSnapshot } from './group-state.ts'

/** The position of a snapshot, and its content if another host has announced it. */
export type SnapshotTarget = SnapshotPosition & Partial<SnapshotMeta>

/** The group that a snapshot is written for. */
export interface SnapshotOwner {
  assertOpen(): void
  /** Takes over a durable snapshot, including its removal. */
  adopt(snapshot: StoredSnapshot): Promise<void>
}

/** The snapshots of all groups of a host. */
export class HostSnapshots {
  readonly #store: SnapshotStore
  readonly #prefix: string
  readonly #logger: Logger
  #count = 0
  #isClosed = false
  #removals: Promise<void> = Promise.resolve()

  constructor(store: SnapshotStore, identity: StorageIdentity, logger: Logger) {
    this.#store = store
    this.#prefix = `${identity.store}-${identity.epoch}`
    this.#logger = logger
  }

  /** Begins a snapshot. */
  async writer(target: SnapshotTarget, owner: SnapshotOwner): Promise<SnapshotWriter> {
    const name = `${this.#prefix}-${++this.#count}`
    const draft = await this.#store.create(name).catch(throwTyped)
    let [offset, checksum, isOpen] = [0, 0, true]
    const complete = async (): Promise<SnapshotMeta> => {
      try {
        owner.assertOpen()
        const meta = metaOf(target, offset, checksum)
        await draft.finish()
        owner.assertOpen()
        return meta
      } finally {
        await draft.close()
      }
    }
    return {
      get offset() {
        return offset
      },
      write: async (chunk) => {
        owner.assertOpen()
        assert(isOpen, 'a snapshot writer must not be used after finish or close')
        await draft.write(chunk).catch(throwTyped)
        offset += chunk.length
        checksum = crc32c(chunk, checksum)
      },
      finish: async () => {
        assert(isOpen, 'a snapshot writer must not be used after finish or close')
        isOpen = false
        const meta = await complete().catch((error: unknown) => {
          this.remove(name)
          throwTyped(error)
        })
        await owner.adopt({ name, meta })
        return meta
      },
      close: async () => {
        if (!isOpen) return
        isOpen = false
        await draft
          .close()
          .finally(() => this.remove(name))
          .catch(throwTyped)
        await this.idle()
      },
    }
  }

  /** Yields the bytes of a snapshot from `offset` on. */
  async *read({ name, meta }: StoredSnapshot, offset: number): AsyncIterable<Uint8Array> {
    try {
      yield* this.#store.read(name, offset, meta.sizeBytes)
    } catch (error) {
      throwTyped(error)
    }
  }

  /** Deletes a snapshot in the background. The next start deletes any that remain. */
  remove(name: string): void {
    if (this.#isClosed) return
    this.#removals = this.#removals
      .then(() => this.#store.remove(name))
      .catch((error: unknown) =>
        this.#logger.warn({ name, error }, 'a snapshot could not be deleted'),
      )
  }

  /** Resolves after the removals so far. */
  idle(): Promise<void> {
    return this.#removals
  }

  /** Begins no more removals. */
  close(): void {
    this.#isClosed = true
  }
}

function metaOf(target: SnapshotTarget, sizeBytes: number, checksum: number): SnapshotMeta {
  const { index, epoch, membership, id = snapshotId(index, epoch, sizeBytes, checksum) } = target
  if ((target.sizeBytes ?? sizeBytes) !== sizeBytes || (target.checksum ?? checksum) !== checksum)
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `snapshot "${id}" does not have the announced size and checksum`,
    )
  return { index, epoch, membership, id, sizeBytes, checksum }
}
