// A fact about the cluster on this host's disk, so that it is known after a restart without a quorum (ADR 83).
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { HostStorage, Timer } from '@quorate/core'
import { readHostRecord } from '@quorate/runtime/internal'
import type { Host } from '@quorate/runtime'

const RETRY_MS = 5_000

type FactHost = Pick<Host, 'clock' | 'logger' | 'record' | 'status'>

type FactName = 'level' | 'users' | 'quotas' | 'limits' | 'reshards'

/** Reads a fact from the storage of a stopped host; `undefined` if it is absent or unreadable. */
export async function readFact<T>(
  storage: HostStorage,
  store: string,
  fact: FactName,
): Promise<T | undefined> {
  try {
    const bytes = await readHostRecord(storage, `${store}--${fact}`)
    return (bytes && (JSON.parse(decodeUtf8(bytes)) as T | null)) ?? undefined
  } catch {
    return undefined
  }
}

/** One JSON value, written in the background. Peers can supply it again, so a failure stops nothing. */
export class StoredFact<T> {
  readonly #host: FactHost
  readonly #name: string
  #latest = 'null'
  #durable = 'null'
  #writing: Promise<void> | undefined
  #retry: Timer | undefined
  #isClosed = false

  constructor(host: FactHost, store: string, fact: FactName) {
    this.#host = host
    this.#name = `${store}--${fact}`
  }

  /** The stored value; `undefined` if it is absent or unreadable. Call it before {@link save}. */
  async load(isValid: (value: Partial<T>) => boolean): Promise<T | undefined> {
    try {
      const bytes = await this.#host.record(this.#name).read()
      if (bytes === undefined) return undefined
      this.#latest = this.#durable = decodeUtf8(bytes)
      const value = JSON.parse(this.#durable) as T | null
      return value !== null && isValid(value) ? value : undefined
    } catch (error) {
      this.#host.logger.warn({ record: this.#name, error }, 'ignoring an unreadable record')
      return undefined
    }
  }

  /** Replaces the value, unless it is unchanged. A failed write is retried. */
  save(value: T | undefined): void {
    if (this.#isClosed) return
    this.#latest = JSON.stringify(value ?? null)
    this.#flush()
  }

  /** Waits for pending writes. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#retry?.cancel()
    while (this.#writing !== undefined && this.#host.status === 'open') await this.#writing
  }

  #flush(): void {
    const isBusy = this.#writing !== undefined || this.#retry !== undefined
    if (isBusy || this.#latest === this.#durable || this.#host.status !== 'open') return
    this.#writing = this.#write(this.#latest).then(
      () => {
        this.#writing = undefined
        this.#flush()
      },
      (error: unknown) => {
        this.#writing = undefined
        this.#host.logger.debug({ record: this.#name, error }, 'a record is not stored yet')
        if (this.#isClosed) return
        this.#retry = this.#host.clock.setTimer(RETRY_MS, () => {
          this.#retry = undefined
          this.#flush()
        })
      },
    )
  }

  async #write(text: string): Promise<void> {
    await this.#host.record(this.#name).write(encodeUtf8(text))
    this.#durable = text
  }
}
