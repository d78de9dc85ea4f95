// Backups of a store: a stream of bytes out of one, and back into any other, with any algorithm and any
// number of hosts and shards.
import { QuorateError, abortError, isQuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import type { KvOperations } from '../kv.ts'
import type { Router } from '../routing/router.ts'
import { isUncertain } from '../uncertain.ts'
import { BackupWriter, readBlocks, unpacked } from './format.ts'
import type { BackupBlock } from './format.ts'
import { readEntries } from './captures.ts'
import type { BackupEntry } from './captures.ts'
import { shardStates } from './shard-states.ts'

const TIMEOUT_MS = 60_000
const BATCH_ENTRIES = 256
const BATCH_BYTES = 524_288
/** Bytes that an entry needs in a command besides its key and value. */
const ENTRY_OVERHEAD_BYTES = 24
const BATCHES_MAX = 8

/** How far a backup or a restore is. */
export interface BackupProgress {
  /** Keys so far. */
  readonly entries: number
  /** Bytes of keys and values so far. */
  readonly bytes: number
  /** Shards read so far; of a restore: those in the backup. */
  readonly shards: number
}

/** Options of {@link KvBackups.backup}. */
export interface BackupOptions extends CallOptions {
  /** Called with the progress. */
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined
}

/** Options of {@link KvBackups.restore}. */
export interface RestoreOptions extends BackupOptions {
  /** Restores into a store that has keys; those of the backup replace them. Default `false`. */
  readonly overwrite?: boolean | undefined
}

/** Where a backup is read from: called twice, first to check all of it. */
export type BackupSource = () => AsyncIterable<Uint8Array>

/** Backup and restore of a store. */
export interface KvBackups {
  /**
   * The store as a stream of bytes, compressed and with checksums: each shard at one position of
   * its log, with the remaining lifetimes of keys. Memory stays bounded for any size of the store.
   * A stream that was interrupted is refused by {@link KvBackups.restore}.
   *
   * @throws QuorateError `NOT_SUPPORTED` where hosts run a version without it; `CONFLICT` where a shard
   * lacks keys after a forced recovery; `TIMEOUT`, `UNAVAILABLE`
   */
  backup(options?: BackupOptions): AsyncIterable<Uint8Array>
  /**
   * Restores a backup of {@link KvBackups.backup}. Nothing is written before all checksums are
   * verified. One that fails may have written a part; after `OUTCOME_UNKNOWN` or `SESSION_EXPIRED` a
   * batch of it may still be applied, and overwrite later writes of its keys.
   *
   * @throws QuorateError `STORAGE_CORRUPT` where it is damaged or not complete, `CONFLICT` where
   * the store has keys, `STORAGE_VERSION_MISMATCH`, and what `put` throws
   */
  restore(source: BackupSource, options?: RestoreOptions): Promise<BackupProgress>
}

export interface BackupOrigin {
  readonly cluster: string
  readonly store: string
}

/** Reads a store into a stream. */
export async function* backUp(
  router: Router,
  origin: BackupOrigin,
  options: BackupOptions,
): AsyncGenerator<Uint8Array> {
  const { onProgress, signal, timeoutMs = TIMEOUT_MS } = options
  const writer = new BackupWriter()
  yield writer.start({ ...origin, shards: router.routes.all.length })
  let done: BackupProgress = { entries: 0, bytes: 0, shards: 0 }
  let now = done
  /** What was done before each state that counts. */
  const before: BackupProgress[] = []
  for await (const part of shardStates(router, { signal, timeoutMs })) {
    if (part.type === 'begin') {
      const { shard, revision, replaced } = part
      if (replaced > 0) [done] = before.splice(-replaced) as [BackupProgress]
      now = done
      yield writer.numbers('begin', shard, revision, ...(replaced > 0 ? [replaced] : []))
    } else if (part.type === 'entries') {
      now = added(now, readEntries(part.bytes))
      yield await writer.entries(part.bytes)
    } else {
      now = { ...now, shards: now.shards + 1 }
      before.push(done)
      done = now
      yield writer.numbers('end')
    }
    onProgress?.(now)
  }
  yield writer.numbers('complete', done.entries, done.bytes)
}

/**
 * Reads a backup to its end without writing anything.
 *
 * @returns the places, among the states in it, of those that are whole, and what they hold
 */
async function verifyBackup(
  source: BackupSource,
  signal: AbortSignal | undefined,
): Promise<{ readonly whole: ReadonlySet<number>; readonly total: BackupProgress }> {
  const whole: number[] = []
  let state = -1
  let total: BackupProgress = { entries: 0, bytes: 0, shards: 0 }
  // The loop goes on after the last block: the reader then refuses bytes that follow it.
  for await (const block of readBlocks(source())) {
    if (signal?.aborted === true) throw abortError(signal, 'the restore')
    if (block.type === 'begin') {
      state++
      whole.length = Math.max(0, whole.length - block.replaced)
    } else if (block.type === 'end') {
      whole.push(state)
    } else if (block.type === 'complete') {
      total = { entries: block.entries, bytes: block.bytes, shards: whole.length }
    }
  }
  return { whole: new Set(whole), total }
}

/**
 * Writes a backup into a store.
 *
 * @param commandBytesMax - most bytes of one command
 */
export async function restoreInto(
  store: KvOperations,
  source: BackupSource,
  options: RestoreOptions,
  commandBytesMax: number,
): Promise<BackupProgress> {
  const { overwrite = false, signal, timeoutMs = TIMEOUT_MS, onProgress } = options
  const { whole, total } = await verifyBackup(source, signal)
  if (!overwrite && (await hasKeys(store, { signal, timeoutMs }))) {
    const message =
      'the store has keys: restore into an empty one, or let the backup replace them (overwrite)'
    throw new QuorateError('CONFLICT', message)
  }
  let done: BackupProgress = { entries: 0, bytes: 0, shards: total.shards }
  const bytesMax = Math.min(BATCH_BYTES, commandBytesMax / 2)
  const writes = new Writes(store, { signal, timeoutMs }, bytesMax, (entries) => {
    done = added(done, entries)
    onProgress?.(done)
  })
  let state = -1
  try {
    for await (const block of readBlocks(source())) {
      if (block.type === 'begin') state++
      if (block.type === 'entries' && whole.has(state)) await writes.add(await entriesOf(block))
    }
    await writes.end()
  } catch (error) {
    await writes.settled()
    throw writes.reported(error)
  }
  return done
}

async function entriesOf(
  block: BackupBlock & { type: 'entries' },
): Promise<readonly BackupEntry[]> {
  return readEntries(await unpacked(block))
}

async function hasKeys(store: KvOperations, options: CallOptions): Promise<boolean> {
  for await (const _ of store.scan({ ...options, limit: 1, keysOnly: true })) return true
  return false
}

/** Concurrent batches, within a limit. */
class Writes {
  readonly #store: KvOperations
  readonly #options: CallOptions
  readonly #bytesMax: number
  readonly #onWritten: (entries: readonly BackupEntry[]) => void
  readonly #underWay = new Set<Promise<void>>()
  /** The current attempts of the batches under way. */
  readonly #attempts = new Set<Promise<unknown>>()
  #batch: BackupEntry[] = []
  #bytes = 0
  #failure: { readonly error: unknown } | undefined
  /** The batches of which an attempt had no answer, and no repetition has succeeded. */
  readonly #undecided = new Set<readonly BackupEntry[]>()

  constructor(
    store: KvOperations,
    options: CallOptions,
    bytesMax: number,
    onWritten: (entries: readonly BackupEntry[]) => void,
  ) {
    this.#store = store
    this.#options = options
    this.#bytesMax = bytesMax
    this.#onWritten = onWritten
  }

  async add(entries: readonly BackupEntry[]): Promise<void> {
    for (const entry of entries) {
      const size = entry.key.length + entry.value.length + ENTRY_OVERHEAD_BYTES
      const isFull = this.#batch.length === BATCH_ENTRIES || this.#bytes + size > this.#bytesMax
      if (isFull && this.#batch.length > 0) await this.#send()
      this.#batch.push(entry)
      this.#bytes += size
    }
  }

  async end(): Promise<void> {
    if (this.#batch.length > 0) await this.#send()
    await Promise.all(this.#underWay)
    this.#check()
  }

  /** Resolves once no batch is under way, whatever their outcomes. */
  async settled(): Promise<void> {
    await Promise.all(this.#underWay)
  }

  /** The error for the caller: most codes would say that nothing can be applied any more. */
  reported(cause: unknown): unknown {
    if (this.#undecided.size === 0 || isUncertain(cause)) return cause
    const why = cause instanceof Error ? cause.message : String(cause)
    const message = `${why}; a batch of the restore had no answer and may still be applied`
    return new QuorateError('OUTCOME_UNKNOWN', message, { cause })
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure.error
  }

  async #send(): Promise<void> {
    const entries = this.#batch
    this.#batch = []
    this.#bytes = 0
    const write = this.#write(entries)
      .catch((error: unknown) => void (this.#failure ??= { error }))
      .finally(() => this.#underWay.delete(write))
    this.#underWay.add(write)
    if (this.#underWay.size >= BATCHES_MAX) await Promise.race(this.#underWay)
    this.#check()
  }

  async #write(entries: readonly BackupEntry[]): Promise<void> {
    const ops = entries.map(({ key, value, ttlMs }) => {
      return { type: 'put', key, value, ttlMs: ttlMs === 0 ? undefined : ttlMs } as const
    })
    // Written a second time, the same keys hold the same values.
    for (let attempt = 1; ; attempt++) {
      const sent = this.#store.batch(ops, this.#options)
      this.#attempts.add(sent)
      try {
        await sent.finally(() => this.#attempts.delete(sent))
        this.#undecided.delete(entries)
        return this.#onWritten(entries)
      } catch (error) {
        if (hasUncertainPart(error)) this.#undecided.add(entries)
        const again = isQuorateError(error) && (error.retryable || isUncertain(error))
        if (!again || attempt === 3) throw error
        // The failed attempt may still arrive. Its shard refuses it once the floor of the session has passed it:
        // with the repetition, if no older command of the session is without an answer by then.
        await Promise.allSettled(this.#attempts)
      }
    }
  }
}

/** The code of a failed batch is that of its first part that has failed. */
function hasUncertainPart(error: unknown): boolean {
  const results = isQuorateError(error) ? error.details['results'] : undefined
  return Array.isArray(results) ? results.some(isUncertain) : isUncertain(error)
}

function added(progress: BackupProgress, entries: readonly BackupEntry[]): BackupProgress {
  let { bytes } = progress
  for (const { key, value } of entries) bytes += key.length + value.length
  return { ...progress, entries: progress.entries + entries.length, bytes }
}
