// Lets one of many processes with the same schedule run each job: the coordinator that node-cron asks. It is a
// lock for each run, so that another process takes over from one that ends, and a record that the run has ended.
/**
 * A run coordinator for `node-cron`.
 *
 * @packageDocumentation
 */
import { QuorateError, onAbort, rejectUnknownOptions, requirePart } from '@quorate/core'
import type { AbortOptions } from '@quorate/core'
import type { KvLocks, KvStore, Lock } from '@quorate/kv'

/** Options of {@link runCoordinator}. */
export interface RunCoordinatorOptions {
  /** What the names of its locks and the keys of its records begin with. Default `cron/`. */
  readonly prefix?: string | undefined
}

/** What `node-cron` asks; its type `RunCoordinator` describes the same. */
export interface RunCoordinator extends AsyncDisposable {
  /**
   * Whether this process is to run a job. Waits while another one runs it, and takes over if that one ends
   * before the job has.
   *
   * @param key - names the job and the time for which it is scheduled
   * @param ttlMs - how long after the end of a process another one takes over, at least 1,000
   */
  shouldRun(key: string, ttlMs: number): Promise<boolean>
  /** Records that the job has ended, so that no other process runs it. */
  onComplete(key: string): Promise<void>
  /**
   * Begins no more runs, and resolves once the end of the others is recorded, or `signal` is aborted. Call it
   * before the store is closed.
   */
  close(options?: AbortOptions): Promise<void>
}

/** The shortest lifetime of a lock. */
const TTL_MIN_MS = 1_000
/** How far clocks and busy processes may be apart before a run is taken for another one. */
const REMEMBERED_MS = 3_600_000

type Store = KvStore & Pick<KvLocks, 'lock'>

/**
 * Makes a run coordinator.
 *
 * @param kv - a store of `openStore` or `createKv`, or a client of `connect`
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function runCoordinator(
  kv: KvStore & Pick<KvLocks, 'lock'>,
  options: RunCoordinatorOptions = {},
): RunCoordinator {
  requirePart('the store of runCoordinator', kv, ['lock', 'get'], '(await openStore()).kv')
  rejectUnknownOptions(options, ['prefix'], 'runCoordinator')
  const prefix = options.prefix ?? 'cron/'
  if (typeof prefix !== 'string') {
    const message = `the prefix of runCoordinator must be a string, such as 'cron/', not ${typeof prefix}`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  return new Coordinator(kv, prefix)
}

/** A job that this process runs. */
interface Run {
  readonly lock: Lock
  readonly ttlMs: number
}

class Coordinator implements RunCoordinator {
  readonly #kv: Store
  readonly #prefix: string
  readonly #runs = new Map<string, Run>()
  readonly #closing = new AbortController()
  /** Calls of `shouldRun` that have no answer yet: each may have a key in the queue of a lock. */
  readonly #asking = new Set<Promise<boolean>>()
  /** Called once no job runs any more. */
  readonly #whenIdle: (() => void)[] = []

  constructor(kv: Store, prefix: string) {
    this.#kv = kv
    this.#prefix = prefix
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
    let lock: Lock | undefined
    try {
      if ((await this.#kv.get(record, { signal })) !== undefined) return false
      lock = await this.#kv.lock(record, { ttlMs, signal })
      const hasEnded = (await this.#kv.get(record, { signal })) !== undefined
      if (lock !== undefined && !hasEnded && !signal.aborted) {
        this.#runs.set(key, { lock, ttlMs })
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

  async onComplete(key: string): Promise<void> {
    const run = this.#runs.get(key)
    if (run === undefined) {
      throw new QuorateError('INVALID_ARGUMENT', `this process does not run ${key}`)
    }
    const { lock, ttlMs } = run
    try {
      // As long as the lock can last: without the record another process would run the job again.
      const options = { ttlMs: REMEMBERED_MS, timeoutMs: ttlMs }
      await this.#kv.put(this.#prefix + key, '', options)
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
