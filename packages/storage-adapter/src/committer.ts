// Serialises all use of a backend, and commits the waiting writes of all groups in one transaction.
//
// A round takes the waiting reads and writes at the same moment and runs the reads first. A read therefore never sees a
// later write, and neither kind can starve the other.
import type { Clock, Counter, Histogram, QuorateError, StorageContext } from '@quorate/core'
import { assert, isQuorateError } from '@quorate/core'
import type { LogBackend } from './backend.ts'
import { failure, throwTyped } from './errors.ts'
import type { HostState } from './records.ts'
import { HOST_KEY, encodeState, hostCodec } from './records.ts'

/** One group's part of a transaction. */
export interface Commit {
  readonly batches: number
  /** 1 if it creates the group, -1 if it drops the group, otherwise 0. */
  readonly groupsAdded: number
  /** Makes the changes, and returns the bytes written. */
  write(backend: LogBackend): Promise<number>
  resolve(): void
  reject(error: QuorateError): void
}

/** Returns the waiting writes of a group when a round begins. */
export type CommitSource = () => Commit | undefined

/** The only user of an open backend. */
export class Committer {
  /** Set by the first failed commit; nothing is written afterwards. */
  failure: QuorateError | undefined
  readonly #backend: LogBackend
  readonly #clock: Clock
  readonly #syncSeconds: Histogram
  readonly #syncWrites: Histogram
  readonly #writtenBytes: Counter
  readonly #sources = new Set<CommitSource>()
  readonly #reads: (() => Promise<void>)[] = []
  #host: HostState
  #running: Promise<void> | undefined

  constructor(backend: LogBackend, host: HostState, { clock, metrics }: StorageContext) {
    this.#backend = backend
    this.#host = host
    this.#clock = clock
    this.#syncSeconds = metrics.histogram(
      'quorate_storage_sync_seconds',
      'Time of one write and sync of the log',
    )
    this.#syncWrites = metrics.histogram(
      'quorate_storage_sync_writes',
      'Atomic writes that one sync made durable',
    )
    this.#writtenBytes = metrics.counter(
      'quorate_storage_written_bytes_total',
      'Bytes written to the log',
    )
  }

  /** Includes a group in the next round. */
  schedule(source: CommitSource): void {
    this.#sources.add(source)
    this.#running ??= this.#run()
  }

  /** Runs `work` outside any transaction, before the writes that are scheduled later. */
  read<T>(work: (backend: LogBackend) => Promise<T>): Promise<T> {
    const attempt = async (): Promise<T> => {
      this.assertHealthy()
      return work(this.#backend).catch(throwTyped)
    }
    return new Promise((resolve, reject) => {
      this.#reads.push(() => attempt().then(resolve, reject))
      this.#running ??= this.#run()
    })
  }

  /** Lets the backend shrink its files. */
  reclaim(): Promise<void> {
    return this.read(async (backend) => {
      try {
        await backend.reclaim?.()
      } catch (error) {
        throw this.#writeError(error)
      }
    })
  }

  /** Resolves when no work is left. */
  async idle(): Promise<void> {
    await this.#running
  }

  /** Throws if a commit has failed. */
  assertHealthy(): void {
    if (this.failure !== undefined) throw this.failure
  }

  async #run(): Promise<void> {
    do {
      // Collects the writes of this turn of the event loop, and keeps a synchronous backend from starving the loop.
      await new Promise<void>((resolve) => this.#clock.defer(resolve))
      const commits = [...this.#sources].flatMap((source) => source() ?? [])
      this.#sources.clear()
      for (const read of this.#reads.splice(0)) await read()
      if (commits.length > 0) await this.#commit(commits)
    } while (this.#sources.size + this.#reads.length > 0)
    this.#running = undefined
  }

  async #commit(commits: readonly Commit[]): Promise<void> {
    try {
      await this.#transact(commits)
    } catch (cause) {
      const error = this.#writeError(cause)
      // A large write that does not fit must not block the votes and compactions of other groups.
      const retries = error.code === 'NO_SPACE' && commits.length > 1
      for (const commit of commits) {
        if (retries) await this.#commit([commit])
        else commit.reject(error)
      }
      return
    }
    for (const commit of commits) commit.resolve()
  }

  async #transact(commits: readonly Commit[]): Promise<void> {
    this.assertHealthy()
    const started = this.#clock.now()
    const added = commits.reduce((sum, { groupsAdded }) => sum + groupsAdded, 0)
    const host = { ...this.#host, groups: this.#host.groups + added }
    let bytes = 0
    await transact(this.#backend, async () => {
      if (added !== 0)
        await this.#backend.writeState(HOST_KEY, encodeState(hostCodec, HOST_KEY, host))
      for (const commit of commits) {
        bytes += await commit.write(this.#backend)
        this.assertHealthy()
      }
    })
    this.#host = host
    this.#syncSeconds.record((this.#clock.now() - started) / 1_000)
    this.#syncWrites.record(commits.reduce((sum, { batches }) => sum + batches, 0))
    this.#writtenBytes.add(bytes)
  }

  /** A full disk is temporary. Any other error is final: the write may or may not have reached the disk. */
  #writeError(cause: unknown): QuorateError {
    if (isQuorateError(cause, 'NO_SPACE')) return cause
    return (this.failure ??= failure(cause))
  }
}

/** Runs a transaction, and rejects if the backend resolves although `write` has failed or is still running. */
export async function transact(backend: LogBackend, write: () => Promise<void>): Promise<void> {
  let isWritten = false
  await backend.transaction(async () => {
    await write()
    isWritten = true
  })
  assert(isWritten, 'transaction(write) of the backend must await write() and rethrow its errors')
}
