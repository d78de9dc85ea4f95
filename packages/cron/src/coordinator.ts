// Each run has a lock, so that another process takes over after a crash, and a record that it has completed.
import { QuorateError, onAbort } from '@quorate/core'
import type { AbortOptions, Unsubscribe } from '@quorate/core'
import type { AdapterKv, KvView, Lock } from '@quorate/kv'
import { areStopped, onDropped, tasksOf } from './tasks.ts'
import type { NodeCron } from './tasks.ts'

/** A coordinator that implements the `RunCoordinator` interface of `node-cron`. */
export interface RunCoordinator extends AsyncDisposable {
  /**
   * Returns whether this process should run a job.
   *
   * The call waits while another process runs the job, and takes over if that process dies before
   * finishing.
   *
   * @param key Job name and scheduled time.
   * @param ttlMs Lock TTL in milliseconds, after which another process takes over from a dead
   *   process. Values below 1,000 count as 1,000.
   */
  shouldRun(key: string, ttlMs: number): Promise<boolean>
  /**
   * Records that a run has finished, so that no other process repeats it.
   *
   * @throws `INVALID_ARGUMENT` if this process is not running the job.
   */
  onComplete(key: string): Promise<void>
  /**
   * Stops starting runs, and waits until active runs are recorded as finished or `signal` aborts.
   *
   * Call this method before closing the store.
   */
  close(options?: AbortOptions): Promise<void>
}

/** The shortest lifetime of a lock. */
const TTL_MIN_MS = 1_000
/** How far clocks and busy processes may be apart before a run is taken for another one. */
const REMEMBERED_MS = 3_600_000

/** The calls that a run coordinator uses. Every store and view has them. */
export type CoordinatorKv = AdapterKv & Pick<KvView, 'lock'>

/** A job that this process runs. */
interface Run {
  readonly lock: Lock
  readonly ttlMs: number
  readonly unsubscribe: Unsubscribe
}

/** Coordinates the runs of one process. */
export class Coordinator implements RunCoordinator {
  readonly #kv: CoordinatorKv
  readonly #prefix: string
  readonly #libraries: Promise<readonly NodeCron[]>
  readonly #runs = new Map<string, Run>()
  readonly #closing = new AbortController()
  /** Calls of `shouldRun` that have no answer yet: each may have a key in the queue of a lock. */
  readonly #asking = new Set<Promise<boolean>>()
  /** Called once no job runs any more. */
  readonly #whenIdle: (() => void)[] = []

  constructor(kv: CoordinatorKv, prefix: string, libraries: Promise<readonly NodeCron[]>) {
    this.#kv = kv
    this.#prefix = prefix
    this.#libraries = libraries
  }

  shouldRun(key: string, ttlMs: number): Promise<boolean> {
    const asking = this.#acquire(key, ttlMs).finally(() => this.#asking.delete(asking))
    this.#asking.add(asking)
    return asking
  }

  async #acquire(key: string, given: number): Promise<boolean> {
    const record = this.#prefix + key
    const ttlMs = Math.max(TTL_MIN_MS, given)
    const { signal } = this.#closing
    const tasks = tasksOf(await this.#libraries, key)
    let lock: Lock | undefined
    try {
      if ((await this.#kv.get(record, { signal })) !== undefined) return false
      lock = await this.#kv.lock(record, { ttlMs, signal })
      const hasEnded = (await this.#kv.get(record, { signal })) !== undefined
      if (lock !== undefined && !hasEnded && !signal.aborted && !areStopped(tasks)) {
        const unsubscribe = onDropped(tasks, key, (isComplete) => {
          // If the record cannot be written, the next process repeats the job, as after a crash.
          this.#end(key, isComplete).catch(() => {})
        })
        this.#runs.set(key, { lock, ttlMs, unsubscribe })
        return true
      }
    } catch (error) {
      await lock?.release()
      if (signal.aborted) return false
      throw error
    }
    await lock?.release()
    return false
  }

  onComplete(key: string): Promise<void> {
    return this.#end(key, true)
  }

  /** Releases the lock of a run. A waiting process takes over a run that is not complete. */
  async #end(key: string, isComplete: boolean): Promise<void> {
    const run = this.#runs.get(key)
    if (run === undefined) {
      throw new QuorateError('INVALID_ARGUMENT', `this process does not run ${key}`)
    }
    const { lock, ttlMs, unsubscribe } = run
    unsubscribe()
    try {
      // As long as the lock can last: without the record another process would run the job again.
      const options = { ttlMs: REMEMBERED_MS, timeoutMs: ttlMs }
      if (isComplete) await this.#kv.put(this.#prefix + key, '', options)
    } finally {
      await lock.release()
      this.#runs.delete(key)
      if (this.#runs.size === 0) for (const resolve of this.#whenIdle) resolve()
    }
  }

  async close({ signal }: AbortOptions = {}): Promise<void> {
    this.#closing.abort()
    await this.#untilAnswered(signal)
    await this.#untilIdle(signal)
  }

  async #untilAnswered(signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted === true) return
    await new Promise<unknown>((resolve) => {
      Promise.allSettled(this.#asking).then(resolve, resolve)
      if (signal !== undefined) onAbort(signal, () => resolve(undefined))
    })
  }

  async #untilIdle(signal: AbortSignal | undefined): Promise<void> {
    if (this.#runs.size === 0 || signal?.aborted === true) return
    await new Promise<void>((resolve) => {
      this.#whenIdle.push(resolve)
      if (signal !== undefined) onAbort(signal, resolve)
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
