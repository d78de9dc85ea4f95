// Writers of new keys whose values can be verified, and what they observe.
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { KvClient } from '@quorate/kv'
import { round } from '../record.ts'
import { atFixedRate } from './fixed-rate.ts'

/** The figures of one phase. */
export type Observed = Record<
  | 'seconds'
  | 'perSecond'
  | 'failed'
  | 'p50Ms'
  | 'p99Ms'
  | 'longestPutMs'
  | 'putsOver1s'
  | 'largestShardMiB'
  | 'shards',
  number
>

const hashOf = (text: string, outputLength: number): Buffer =>
  createHash('shake128', { outputLength }).update(text).digest()

/** Puts numbered keys. */
export class Load {
  /** The number of puts that have begun. */
  count = 0
  readonly #failed = new Set<string>()
  readonly #kv: KvClient
  readonly #isRandom: boolean
  readonly #valueBytes: number

  constructor(kv: KvClient, isRandom: boolean, valueBytes: number) {
    this.#kv = kv
    this.#isRandom = isRandom
    this.#valueBytes = valueBytes
  }

  /** Writes until `isDone`, each writer one put at a time. */
  run(writers: number, isDone: () => boolean): Promise<Observed> {
    return this.#observe((put) =>
      Promise.all(
        Array.from({ length: writers }, async () => {
          while (!isDone()) await put(performance.now())
        }),
      ),
    )
  }

  /** Writes at a fixed rate. The latency of a put counts from when it was due. */
  runAtRate(perSecond: number, seconds: number): Promise<Observed> {
    return this.#observe((put) => atFixedRate(perSecond, perSecond * seconds, put))
  }

  /** Times the puts of `write`, and samples the sizes of the shards every second. */
  async #observe(
    write: (put: (dueMs: number) => Promise<void>) => Promise<unknown>,
  ): Promise<Observed> {
    const seen = { failed: 0, longestPutMs: 0, putsOver1s: 0, largestShardMiB: 0, shards: 0 }
    const [began, first] = [performance.now(), this.count]
    const latencies: number[] = []
    const done = new AbortController()
    const put = async (dueMs: number): Promise<void> => {
      const key = this.#nextKey()
      await this.#kv.put(key, hashOf(key, this.#valueBytes)).catch((error: unknown) => {
        this.#failed.add(key)
        if (seen.failed++ === 0) console.error(error)
      })
      const ms = performance.now() - dueMs
      latencies.push(ms)
      seen.longestPutMs = Math.max(seen.longestPutMs, Math.round(ms))
      if (ms > 1_000) seen.putsOver1s++
    }
    const watch = async (): Promise<void> => {
      for (let second = 0; !done.signal.aborted; second++, await sleep(1_000)) {
        const { shards, jobs = [] } = await this.#kv.status()
        const sizes = shards.map(({ bytes }) => Math.round(bytes / 2 ** 20))
        seen.largestShardMiB = Math.max(seen.largestShardMiB, ...sizes)
        seen.shards = sizes.length
        if (second % 5 > 0) continue
        const progress = `${Math.round((performance.now() - began) / 1_000)} s, ${this.count} keys, ${jobs.length} jobs`
        console.log(`${progress}, longest put ${seen.longestPutMs} ms, MiB: ${sizes.join(' ')}`)
      }
    }
    const watching = watch()
    await write(put)
    done.abort()
    const seconds = (performance.now() - began) / 1_000
    await watching
    latencies.sort((a, b) => a - b)
    const at = (share: number): number =>
      round(latencies[Math.floor(latencies.length * share)] ?? Number.NaN)
    return {
      ...seen,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
      seconds: round(seconds),
      perSecond: round((this.count - first) / seconds),
    }
  }

  /** Returns the number of acknowledged keys, or throws unless all have their value. */
  async readBack(): Promise<number> {
    let intact = 0
    for await (const entry of this.#kv.scan()) {
      const key = Buffer.from(entry.key).toString()
      if (!this.#failed.has(key) && hashOf(key, this.#valueBytes).equals(entry.value)) intact++
    }
    const acknowledged = this.count - this.#failed.size
    if (intact !== acknowledged) throw new Error(`read ${intact} of ${acknowledged} keys`)
    return intact
  }

  #nextKey(): string {
    const number = `${this.count++}`
    return this.#isRandom ? hashOf(number, 8).toString('hex') : `k${number.padStart(15, '0')}`
  }
}
