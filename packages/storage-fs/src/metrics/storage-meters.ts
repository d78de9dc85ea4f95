// The metrics of a disk: the time of syncs, the number of writes in each sync, and the free space.
import type { Counter, Gauge, Histogram, LogFields, StorageContext, Timer } from '@quorate/core'
import type { Fs } from '../files/fs.ts'

/** A longer sync causes a warning. */
const SLOW_SYNC_MS = 1000
const SPACE_INTERVAL_MS = 1000

/** Measures one storage. */
export class StorageMeters {
  /** The free bytes at the last measurement. */
  freeBytes: number = Number.POSITIVE_INFINITY
  /** The free bytes that the host needs above the low-water mark. */
  reservedBytes = 0
  readonly #fs: Fs
  readonly #directory: string
  readonly #context: StorageContext
  readonly #lowWaterBytes: number
  readonly #sync: Histogram
  readonly #batch: Histogram
  readonly #bytes: Counter
  readonly #free: Gauge
  readonly #total: Gauge
  readonly #lowWater: Gauge
  readonly #ballast: Gauge
  readonly #scrubbed: Counter
  readonly #damage: Counter
  readonly #faulty: Gauge
  readonly #faultySnapshots: Gauge
  readonly #measured: (freeBytes: number) => void
  #timer: Timer | undefined
  #closed = false
  #low = false
  #isUnmeasured = false
  #room = true

  constructor(from: {
    readonly fs: Fs
    readonly directory: string
    readonly context: StorageContext
    readonly lowWaterBytes: number
    /** Called with each measurement of the free space. */
    readonly measured: (freeBytes: number) => void
  }) {
    this.#fs = from.fs
    this.#directory = from.directory
    this.#context = from.context
    this.#lowWaterBytes = from.lowWaterBytes
    this.#measured = from.measured
    const { metrics } = from.context
    this.#sync = metrics.histogram(
      'quorate_storage_sync_seconds',
      'Time of one write and sync of the log',
    )
    this.#batch = metrics.histogram(
      'quorate_storage_sync_writes',
      'Atomic writes that one sync made durable',
    )
    this.#bytes = metrics.counter('quorate_storage_written_bytes_total', 'Bytes written to the log')
    this.#free = metrics.gauge('quorate_storage_free_bytes', 'Free bytes of the file system')
    this.#total = metrics.gauge('quorate_storage_capacity_bytes', 'Size of the file system')
    this.#lowWater = metrics.gauge(
      'quorate_storage_low_water_bytes',
      'Free bytes below which writes that add data are refused',
    )
    this.#ballast = metrics.gauge(
      'quorate_storage_ballast_bytes',
      'Bytes kept in reserve for a full disk',
    )
    this.#scrubbed = metrics.counter(
      'quorate_storage_scrubbed_bytes_total',
      'Bytes verified by the scrubber',
    )
    this.#damage = metrics.counter(
      'quorate_storage_damage_total',
      'Corruptions found in the log, snapshots or topics',
    )
    this.#faulty = metrics.gauge('quorate_storage_faulty_entries', 'Unreadable log entries')
    this.#faultySnapshots = metrics.gauge(
      'quorate_storage_faulty_snapshots',
      'Groups whose newest snapshot is corrupt',
    )
  }

  /** Whether there is too little space for more proposals. */
  get spaceLow(): boolean {
    return this.#low || !this.#room
  }

  /** A group of writes became durable. */
  synced(writes: number, bytes: number, syncMs: number): void {
    this.#sync.record(syncMs / 1000)
    this.#batch.record(writes)
    this.#bytes.add(bytes)
    if (syncMs > SLOW_SYNC_MS) this.#context.logger.warn({ syncMs }, 'a sync of the log took long')
    this.#measureSoon()
  }

  /** Sets the size of the ballast. */
  setBallast(bytes: number): void {
    this.#ballast.set(bytes)
  }

  /** Counts bytes that the scrubber has verified. */
  scrubbed(bytes: number): void {
    this.#scrubbed.add(bytes)
  }

  /** Damage was found. */
  damaged(fields: LogFields, message: string): void {
    this.#damage.add()
    this.#context.logger.error(fields, message)
  }

  /** Sets the number of unreadable entries. */
  setFaulty(entries: number): void {
    this.#faulty.set(entries)
  }

  /** Sets the number of groups that cannot start from their newest snapshot. */
  setFaultySnapshots(groups: number): void {
    this.#faultySnapshots.set(groups)
  }

  /** Records whether there was space for the last new segment. */
  setRoom(enough: boolean): void {
    if (this.#room && !enough) this.#context.logger.error({}, 'the disk is full')
    this.#room = enough
    if (!enough) this.#measureSoon()
  }

  /**
   * Measures the free space.
   *
   * @param retries - whether enough free space ends the refusal after a failed write, which a quota may have caused
   */
  measureSpace(retries = true): void {
    if (this.#closed) return
    try {
      const { freeBytes, totalBytes } = this.#fs.statfs(this.#directory)
      this.freeBytes = freeBytes
      this.#isUnmeasured = false
      this.#free.set(freeBytes)
      this.#total.set(totalBytes)
      this.#lowWater.set(this.#lowWaterBytes + this.reservedBytes)
      this.#measured(freeBytes)
      const low = freeBytes < this.#lowWaterBytes + this.reservedBytes
      if (low && !this.#low)
        this.#context.logger.warn({ alarm: 'disk', freeBytes }, 'the disk is nearly full')
      if (!low && this.#low)
        this.#context.logger.info(
          { alarmEnded: 'disk', freeBytes },
          'the disk has free space again',
        )
      this.#low = low
      // The next attempt to create a segment shows whether one fits.
      if (!low && retries) this.#room = true
    } catch (error) {
      if (!this.#isUnmeasured)
        this.#context.logger.warn({ error }, 'the free space cannot be measured')
      this.#isUnmeasured = true
      this.freeBytes = Number.POSITIVE_INFINITY
    }
    // While writes are refused there is no sync that would cause a measurement.
    if (this.spaceLow) this.#measureSoon()
  }

  #measureSoon(): void {
    if (this.#timer !== undefined || this.#closed) return
    this.#timer = this.#context.clock.setTimer(SPACE_INTERVAL_MS, () => {
      this.#timer = undefined
      this.measureSpace()
    })
  }

  /** Ends its timer. */
  close(): void {
    this.#closed = true
    this.#timer?.cancel()
  }
}
