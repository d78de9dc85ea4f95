// The writes of one replica: in order, reported as one input for all that became durable at once,
// held and written again when the disk was full, and ended for good by any other failure.
import type {
  AbortOptions,
  Clock,
  LogStorage,
  SnapshotMeta,
  Timer,
  WriteBatch,
} from '@quorate/core'
import { abortError, assert, isQuorateError, offAbort, onAbort, QuorateError } from '@quorate/core'
import { inMicrotask } from '@quorate/core/internal'
import type { DiskWatch } from '../health/disk-watch.ts'

const FULL_RETRY_MS = 1_000

/** The callbacks of the lane. */
export interface StorageLaneHandlers {
  /** Every batch up to `seq` is durable. */
  onDurable(seq: number): void
  /** The disk is full, or has room again. */
  onFull(full: boolean): void
  /** A write failed; nothing more will be durable. */
  onFailed(error: QuorateError): void
}

/** A caller that waits until earlier batches are durable. */
interface Waiter {
  readonly seq: number
  readonly waitsForRoom: boolean
  settle(error?: QuorateError): void
}

/** One replica's writes. */
export class StorageLane {
  /** The highest written `seq`. */
  lastSeq = 0
  /** The `seq` of the last batch that removes entries from the end. */
  truncatingSeq = 0
  /** The highest durable `seq` that was reported. */
  durableSeq = 0
  readonly #log: Pick<LogStorage, 'write'>
  readonly #clock: Clock
  readonly #disk: DiskWatch | undefined
  readonly #handlers: StorageLaneHandlers
  /** Batches that are written and not known to be durable, in order of `seq`. */
  #unfinished: WriteBatch[] = []
  #writtenSeq = 0
  #closed = false
  #full = false
  /** The first batch that the full disk refused. */
  #refusedSeq = 0
  #retry: Timer | undefined
  readonly #waiters = new Set<Waiter>()

  /** A lane on which nothing has been written. */
  constructor(
    log: Pick<LogStorage, 'write'>,
    clock: Clock,
    handlers: StorageLaneHandlers,
    disk?: DiskWatch,
  ) {
    this.#disk = disk
    this.#log = log
    this.#clock = clock
    this.#handlers = handlers
  }

  /** Adds a batch. */
  write(batch: WriteBatch): void {
    assert(batch.seq === this.lastSeq + 1, 'batches are numbered without gaps')
    this.lastSeq = batch.seq
    if (batch.truncateFrom !== undefined) this.truncatingSeq = batch.seq
    this.#unfinished.push(batch)
    // While the disk is full, batches wait for the next attempt so that their order stays.
    if (this.#retry === undefined && !this.#closed) this.#submit(batch)
  }

  /** Whether a batch that is not durable yet names a snapshot. The storage does not know those that wait for room. */
  names({ id }: SnapshotMeta): boolean {
    return this.#unfinished.some((batch) => batch.snapshot?.id === id)
  }

  /**
   * Resolves once all batches so far are durable, and rejects if they may never be.
   *
   * @param waitsForRoom - `false`: it rejects with `NO_SPACE` when the disk is full
   */
  durable({ signal }: AbortOptions = {}, waitsForRoom = true): Promise<void> {
    const seq = this.lastSeq
    if (this.durableSeq >= seq) return Promise.resolve()
    if (this.#closed) return Promise.reject(new QuorateError('CLOSED', 'the replica is closed'))
    if (signal?.aborted === true) return Promise.reject(abortError(signal, 'the write'))
    if (this.#full && !waitsForRoom) return Promise.reject(noSpace())
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        seq,
        waitsForRoom,
        settle: (error) => {
          this.#waiters.delete(waiter)
          if (signal) offAbort(signal, aborted)
          if (error === undefined) resolve()
          else reject(error)
        },
      }
      const aborted = (): void => waiter.settle(abortError(signal as AbortSignal, 'the write'))
      if (signal) onAbort(signal, aborted)
      this.#waiters.add(waiter)
    })
  }

  /** Stops reporting; those that wait end with `cause`. */
  close(cause: QuorateError = new QuorateError('CLOSED', 'the replica is closed')): void {
    this.#closed = true
    this.#retry?.cancel()
    for (const waiter of this.#waiters) waiter.settle(cause)
  }

  #submit(batch: WriteBatch): void {
    const write = this.#log.write(batch)
    this.#disk?.watch(write)
    write.then(
      () => this.#onWritten(batch.seq),
      (error: unknown) => this.#onError(error, batch),
    )
  }

  #onWritten(seq: number): void {
    if (this.#closed || seq <= this.#writtenSeq) return
    this.#writtenSeq = seq
    const first = this.#unfinished.findIndex((batch) => batch.seq > seq)
    this.#unfinished = first < 0 ? [] : this.#unfinished.slice(first)
    if (this.#full && seq >= this.#refusedSeq) {
      this.#full = false
      this.#handlers.onFull(false)
    }
    // Writes that shared an fsync resolve one right after the other: they make one input.
    inMicrotask(() => this.#report())
  }

  #report(): void {
    if (this.#closed || this.durableSeq === this.#writtenSeq) return
    this.durableSeq = this.#writtenSeq
    this.#handlers.onDurable(this.durableSeq)
    for (const waiter of this.#waiters) if (waiter.seq <= this.durableSeq) waiter.settle()
  }

  #onError(error: unknown, refused: WriteBatch): void {
    if (this.#closed) return
    if (!isQuorateError(error, 'NO_SPACE')) {
      this.#closed = true
      return this.#handlers.onFailed(
        isQuorateError(error)
          ? error
          : new QuorateError('STORAGE_FAILED', 'the storage failed', { cause: error }),
      )
    }
    const { seq } = refused
    if (this.#unfinished[seq - this.#writtenSeq - 1] !== refused) return
    // The next attempt uses copies, so that late rejections of these batches are ignored. That of an earlier one counts.
    this.#unfinished = this.#unfinished.map((each) => (each.seq < seq ? each : { ...each }))
    if (!this.#full) this.#handlers.onFull(true)
    this.#full = true
    this.#refusedSeq = seq
    for (const waiter of this.#waiters) if (!waiter.waitsForRoom) waiter.settle(noSpace())
    this.#retry?.cancel()
    this.#retry = this.#clock.setTimer(FULL_RETRY_MS, () => {
      this.#retry = undefined
      // Earlier batches may still be pending on a slow disk: they were not refused.
      for (const batch of this.#unfinished) if (batch.seq >= this.#refusedSeq) this.#submit(batch)
    })
  }
}

function noSpace(): QuorateError {
  return new QuorateError('NO_SPACE', 'the disk is full; free space, then try again')
}
