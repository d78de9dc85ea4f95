// Writes a host record, one write at a time, and combines changes that arrive meanwhile.
import { encodeIdentity } from './record.ts'
import type { HostRecord, StoredHistory } from './record.ts'

/** The latest and the durable version of a host record. */
export class RecordWriter {
  /** The record with all changes; {@link flush} makes it durable. */
  latest: HostRecord
  #durable: HostRecord | undefined
  #lane: Promise<void> = Promise.resolve()
  readonly #write: (bytes: Uint8Array) => Promise<void>
  readonly #onDurable: () => void

  constructor(
    records: { readonly latest: HostRecord; readonly durable: HostRecord | undefined },
    write: (bytes: Uint8Array) => Promise<void>,
    onDurable: () => void,
  ) {
    this.latest = records.latest
    this.#durable = records.durable
    this.#write = write
    this.#onDurable = onDurable
  }

  get durable(): HostRecord | undefined {
    return this.#durable
  }

  get isDirty(): boolean {
    return JSON.stringify(this.latest) !== JSON.stringify(this.#durable)
  }

  /** Resolves once all changes so far are durable. After a failure they remain for the next call. */
  flush(): Promise<void> {
    const done = this.#lane.then(async () => {
      if (!this.isDirty) return
      const record = this.latest
      await this.#write(encodeIdentity(record))
      this.#durable = record
      this.#onDurable()
    })
    this.#lane = done.catch(() => {})
    return done
  }

  /** Makes a history durable. Unlike other changes it is dropped after a failure, so that a full disk delays nothing. */
  saveHistory(history: StoredHistory): Promise<void> {
    const done = this.#lane.then(async () => {
      const { isDirty, latest } = this
      if (!isDirty && JSON.stringify(history) === JSON.stringify(latest.history)) return
      const record = { ...latest, history }
      await this.#write(encodeIdentity(record))
      this.#durable = record
      this.latest = { ...this.latest, history }
      if (isDirty) this.#onDurable()
    })
    this.#lane = done.catch(() => {})
    return done
  }

  /** Resolves when no write is in flight. */
  idle(): Promise<void> {
    return this.#lane
  }
}
