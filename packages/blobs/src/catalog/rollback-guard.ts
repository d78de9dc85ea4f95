// Suspends garbage collection when the metadata may be older than the blocks. The key `epoch` is written once, so
// its value or version changes only if keys were restored, imported or lost: docs/adr/0062-blobs-follow-the-cluster.md
import { join } from 'node:path'
import { encodeUtf8, isQuorateError } from '@quorate/core'
import { Exclusive } from '@quorate/runtime/internal'
import { replaceFile, storageError } from '../blocks/directory.ts'
import type { Files } from '../blocks/files.ts'
import { except } from '../blocks/files.ts'
import type { Settings } from '../options.ts'
import { Table } from './table.ts'

interface Accepted {
  readonly epoch: string
  /** Set by an operator; overrides what the directories have recorded. */
  readonly isForced?: true
}

/** Compares the epoch of the metadata with the accepted epoch and with that in this host's directory. */
export class RollbackGuard {
  readonly #settings: Settings
  readonly #files: Files
  readonly #path: string
  readonly #unusedId: string
  readonly #marker: Table<{ readonly id: string }>
  readonly #accepted: Table<Accepted>
  readonly #mutex = new Exclusive()
  #recorded: string | undefined

  constructor(settings: Settings, files: Files, unusedId: string) {
    this.#settings = settings
    this.#files = files
    this.#path = join(settings.directory, 'EPOCH')
    this.#unusedId = unusedId
    this.#marker = new Table(settings, 'epoch', ({ id }) => typeof id === 'string')
    this.#accepted = new Table(settings, 'accepted', ({ epoch }) => typeof epoch === 'string')
  }

  /** Must complete before the first block is stored. */
  async open(signal: AbortSignal): Promise<void> {
    const bytes = await except(this.#files.read(this.#path, 0, 1024), 'ENOENT').catch(
      (error: unknown) => {
        throw storageError(error, this.#settings.directory)
      },
    )
    this.#recorded = bytes && new TextDecoder().decode(bytes)
    await this.isSuspended(signal)
  }

  async isSuspended(signal: AbortSignal): Promise<boolean> {
    try {
      const epoch = await this.#epoch(signal)
      const accepted = await this.#accepted.update(
        '',
        signal,
        (found): Accepted => found ?? { epoch: this.#recorded ?? epoch },
      )
      if (accepted.epoch !== epoch) return true
      if (this.#recorded === epoch) return false
      if (this.#recorded !== undefined && accepted.isForced !== true) return true
      this.#recorded = epoch
      await this.#mutex
        .run(() => replaceFile(this.#files, this.#path, [encodeUtf8(epoch)]))
        .catch((error: unknown) =>
          // A full disk needs garbage collection most.
          this.#settings.host.logger.warn(
            { error, path: this.#path },
            'cannot record the epoch of blob metadata',
          ),
        )
      return false
    } catch (error) {
      // A store that is upgraded at its quota cannot create the keys yet.
      if (isQuorateError(error, 'NO_SPACE')) return this.#recorded !== undefined
      throw error
    }
  }

  /** Accepts the current metadata for all hosts. */
  async resume(signal: AbortSignal): Promise<void> {
    await this.#accepted.put('', { epoch: await this.#epoch(signal), isForced: true }, signal)
  }

  async #epoch(signal: AbortSignal): Promise<string> {
    let version = 0
    const { id } = await this.#marker.update('', signal, (found, keyVersion) => {
      version = keyVersion
      return found ?? { id: this.#unusedId }
    })
    if (version === 0) return this.#epoch(signal)
    return `${id}/${version}/${this.#settings.identity?.status().recoveryId ?? ''}`
  }
}
