// Uploads the snapshot of one shard during a restore. The snapshot is split into pages, and each
// page is proposed as an entry of the shard's log. A final entry, the commit, replaces the shard's
// state with the pages. `RestorableMachine` applies these entries on each replica.
import type { CallOptions } from '@quorate/core'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import { sliced } from './restorable-machine.ts'
import type { RestoreStep } from './restorable-machine.ts'

const DISCARD_TIMEOUT_MS = 2_000
/**
 * The processing speed that is assumed when computing the timeout of a commit. A commit takes
 * longer for a larger upload, because each replica reads all pages. A replica that has a database
 * also writes the uploaded records to that database.
 */
const COMMIT_BYTES_PER_MS = 1_000

/** The settings of an upload, and the function that proposes its entries to the shard's log. */
export interface UploadChannel {
  /** A unique ID of the upload. */
  readonly id: string
  readonly pageBytesMax: number
  readonly options: CallOptions
  propose(step: RestoreStep, options: CallOptions): Promise<void>
}

export class ShardUpload {
  readonly #channel: UploadChannel
  #pages = 0
  #keptPages = 0
  #bytes = 0
  #skipped: RestoreStep['skipped']
  #isCommitted = false

  constructor(channel: UploadChannel) {
    this.#channel = channel
  }

  async write(bytes: Uint8Array): Promise<void> {
    const { id, pageBytesMax, options, propose } = this.#channel
    this.#bytes += bytes.length
    for await (const data of sliced([bytes], pageBytesMax))
      await propose({ op: 'stage', upload: id, page: this.#pages++, data }, options)
  }

  /** Marks the pages written so far as final, so that {@link undo} does not drop them. */
  keep(): void {
    this.#keptPages = this.#pages
  }

  /**
   * Drops the pages written since the last {@link keep}, by telling the commit to skip them. The
   * numbers of dropped pages are not reused. Otherwise, a delayed retry of a dropped page could
   * overwrite the new page that has the same number.
   */
  undo(): void {
    if (this.#pages > this.#keptPages)
      this.#skipped = [...(this.#skipped ?? []), [this.#keptPages, this.#pages]]
    this.keep()
  }

  /** Replaces the state of the shard with the uploaded snapshot. */
  async commit(): Promise<void> {
    const { id, options, propose } = this.#channel
    const { timeoutMs = DEFAULT_TIMEOUT_MS } = options
    const within = {
      ...options,
      timeoutMs: Math.max(timeoutMs, Math.ceil(this.#bytes / COMMIT_BYTES_PER_MS)),
    }
    await propose({ op: 'commit', upload: id, page: this.#pages, skipped: this.#skipped }, within)
    this.#isCommitted = true
  }

  /**
   * Discards the upload unless it was committed. The replicas would otherwise keep its pages until
   * the next restore. Never rejects.
   */
  async close(): Promise<void> {
    if (this.#isCommitted || this.#pages === 0) return
    const step = { op: 'discard', upload: this.#channel.id, page: this.#pages } as const
    await this.#channel.propose(step, { timeoutMs: DISCARD_TIMEOUT_MS }).catch(() => {})
  }
}
