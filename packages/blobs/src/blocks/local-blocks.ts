// The blocks on this host's disk, one file each. Confirming a block cancels any deletion of it that is being
// decided, which makes garbage collection safe without clocks: docs/adr/0062-blobs-follow-the-cluster.md
import { join } from 'node:path'
import { QuorateError } from '@quorate/core'
import { Exclusive } from '@quorate/runtime/internal'
import type { Settings } from '../options.ts'
import { TEMPORARY, bucketsIn, replaceFile, storageError } from './directory.ts'
import type { Chunks, Files } from './files.ts'
import { except, hasCode } from './files.ts'
import { verifiedChunks } from './verified.ts'

/** Damage beyond this is found again by a later scrub. */
const DAMAGED_MAX = 65_536

/** The result of reading a whole replica. */
export interface Verdict {
  readonly state: 'intact' | 'damaged' | 'absent'
  readonly sizeBytes: number
}

/** The replicas of one host. */
export class LocalBlocks {
  /** Called when a replica is first found damaged. */
  onDamage: (hash: string) => void = () => {}
  readonly #files: Files
  readonly #directory: string
  readonly #reserveBytes: number
  /** By hash, for the blocks that are in use. */
  readonly #mutexes = new Map<string, Exclusive>()
  /** Damaged files stay until they are replaced: one may be the last replica, or the error may be transient. */
  readonly #damaged = new Set<string>()
  readonly #deleting = new Set<string>()
  /** The directories whose last listing failed, by the prefix of their hashes; the root has the empty prefix. */
  readonly #unreadable = new Map<string, QuorateError>()
  #storing = 0

  constructor(files: Files, settings: Pick<Settings, 'directory' | 'reserveBytes'>) {
    this.#files = files
    this.#directory = settings.directory
    this.#reserveBytes = settings.reserveBytes
  }

  /** A part of a replica, unverified. */
  read(hash: string, offset: number, length: number): Promise<Uint8Array> {
    return this.#files.read(this.#path(hash), offset, length).catch((error: unknown) => {
      if (hasCode(error, 'ENOENT')) throw new QuorateError('UNAVAILABLE', 'it has no replica')
      return this.#fail(error)
    })
  }

  /** Why {@link hashes} has skipped a directory. */
  get listingError(): QuorateError | undefined {
    return this.#unreadable.values().next().value
  }

  /** Whether {@link hashes} has skipped the directory of a block. */
  isUnlisted(hash: string): boolean {
    return this.#unreadable.has('') || this.#unreadable.has(hash.slice(0, 2))
  }

  isDamaged(hash: string): boolean {
    return this.#damaged.has(hash)
  }

  /** Whether there is a replica that is not known to be damaged. */
  async has(hash: string): Promise<boolean> {
    return (
      !this.isDamaged(hash) &&
      this.read(hash, 0, 0).then(
        () => true,
        () => false,
      )
    )
  }

  verify(hash: string): Promise<Verdict> {
    return this.#locked(hash, () => this.#verify(hash))
  }

  /** Whether there is an intact, durable replica, on which the caller may then rely. */
  confirm(hash: string): Promise<boolean> {
    return this.#locked(hash, () => this.#confirm(hash))
  }

  /** Confirms a replica, or else writes it from `chunks`, which must throw unless they match the hash. */
  store(hash: string, chunks: Chunks): Promise<void> {
    this.#storing++
    return this.#locked(hash, async () => {
      if (await this.#confirm(hash)) return
      if (await this.#lacksSpace()) {
        throw new QuorateError(
          'NO_SPACE',
          `${this.#directory} has less than reserveBytes (${this.#reserveBytes}) free`,
        )
      }
      await except(this.#files.mkdir(this.#bucket(hash)), 'EEXIST')
      await this.#files.syncDirectory(this.#directory)
      await replaceFile(this.#files, this.#path(hash), chunks)
      this.#damaged.delete(hash)
    }).finally(() => this.#storing--)
  }

  /** Whether other hosts should take the blocks that this host lacks. An unreadable directory counts as full. */
  async isFull(): Promise<boolean> {
    return this.#unreadable.size > 0 || this.#lacksSpace().catch(() => true)
  }

  /** Whether no replica exists or is being written. */
  async isEmpty(): Promise<boolean> {
    return (
      this.#storing === 0 &&
      (await this.hashes().next()).done === true &&
      this.#unreadable.size === 0
    )
  }

  /** Deletes a replica if `isUnneeded` says so and it was not confirmed meanwhile. One call at a time. */
  async deleteIf(hash: string, isUnneeded: () => Promise<boolean>): Promise<boolean> {
    await this.#locked(hash, async () => this.#deleting.add(hash))
    try {
      if (!(await isUnneeded())) return false
      return await this.#locked(hash, async () => {
        if (!this.#deleting.has(hash)) return false
        await this.#files.remove(this.#path(hash))
        this.#damaged.delete(hash)
        return true
      })
    } finally {
      this.#deleting.delete(hash)
    }
  }

  /**
   * All hashes in order, except those of unreadable directories. Removes the temporary files that crashes have left.
   *
   * @param rotation - the fraction of the buckets that comes last instead of first
   */
  async *hashes(rotation = 0): AsyncGenerator<string, undefined> {
    const buckets = [...(await this.#listed('', bucketsIn(this.#files, this.#directory)))]
    for (const prefix of this.#unreadable.keys())
      if (prefix !== '' && !buckets.includes(prefix)) this.#unreadable.delete(prefix)
    buckets.push(...buckets.splice(0, Math.floor(rotation * buckets.length)))
    for (const bucket of buckets) {
      const names = await this.#listed(bucket, this.#files.list(this.#bucket(bucket)))
      for (const name of names.toSorted()) {
        const hash = /^[0-9a-f]{64}/.exec(name)?.[0]
        if (hash === undefined || !hash.startsWith(bucket)) continue
        if (name === hash) yield hash
        else if (name === hash + TEMPORARY) {
          await this.#locked(hash, () => this.#files.remove(this.#path(name))).catch(() => {})
        }
      }
    }
  }

  async #lacksSpace(): Promise<boolean> {
    return (await this.#files.freeBytes(this.#directory)) < this.#reserveBytes
  }

  async #listed(prefix: string, listing: Promise<readonly string[]>): Promise<readonly string[]> {
    try {
      const names = await listing
      this.#unreadable.delete(prefix)
      return names
    } catch (error) {
      this.#unreadable.set(prefix, storageError(error, this.#bucket(prefix)))
      return []
    }
  }

  async #confirm(hash: string): Promise<boolean> {
    this.#deleting.delete(hash)
    if ((await this.#verify(hash)).state !== 'intact') return false
    // An earlier process may have crashed between the rename and its sync.
    await this.#files.syncDirectory(this.#bucket(hash))
    return true
  }

  async #verify(hash: string): Promise<Verdict> {
    const chunks = verifiedChunks(hash, (offset, length) =>
      this.#files.read(this.#path(hash), offset, length),
    )
    let state: Verdict['state'] = 'intact'
    let sizeBytes = 0
    try {
      for await (const chunk of chunks) sizeBytes += chunk.length
    } catch (error) {
      if (hasCode(error, 'EMFILE', 'ENFILE', 'ENOMEM')) throw error
      state = hasCode(error, 'ENOENT') ? 'absent' : 'damaged'
    }
    if (state !== 'damaged') this.#damaged.delete(hash)
    else if (!this.#damaged.has(hash) && this.#damaged.size < DAMAGED_MAX) {
      this.#damaged.add(hash)
      this.onDamage(hash)
    }
    return { state, sizeBytes }
  }

  #locked<T>(hash: string, task: () => Promise<T>): Promise<T> {
    const mutex = this.#mutexes.get(hash) ?? new Exclusive(() => this.#mutexes.delete(hash))
    this.#mutexes.set(hash, mutex)
    return mutex.run(task).catch(this.#fail)
  }

  readonly #fail = (error: unknown): never => {
    throw storageError(error, this.#directory)
  }

  #bucket(hash: string): string {
    return join(this.#directory, hash.slice(0, 2))
  }

  #path(name: string): string {
    return join(this.#bucket(name), name)
  }
}
