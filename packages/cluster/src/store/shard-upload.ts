// Sends the snapshot of one shard through its log during a restore, as the steps of `RestorableMachine`.
import type { CallOptions } from '@quorate/core'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import { sliced } from './restorable-machine.ts'
import type { RestoreStep } from './restorable-machine.ts'

const DISCARD_TIMEOUT_MS = 2_000
/** A commit reads the whole upload, and writes it again if the records are on disk. Its timeout allows for this rate. */
const COMMIT_BYTES_PER_MS = 1_000

/** How an upload reaches its shard. */
export interface UploadChannel {
  /** Differs for each upload. */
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

  /** Protects what has been written from {@link undo}. */
  keep(): void {
    this.#keptPages = this.#pages
  }

  /** Leaves out what was written since {@link keep}. Those pages are not overwritten, because a late retry could bring them back. */
  undo(): void {
    if (this.#pages > this.#keptPages)
      this.#skipped = [...(this.#skipped ?? []), [this.#keptPages, this.#pages]]
    this.keep()
  }

  /** Replaces the state of the shard. */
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

  /** Frees the pages of an unfinished upload, which would otherwise stay in memory until the next restore. Never rejects. */
  async close(): Promise<void> {
    if (this.#isCommitted || this.#pages === 0) return
    const step = { op: 'discard', upload: this.#channel.id, page: this.#pages } as const
    await this.#channel.propose(step, { timeoutMs: DISCARD_TIMEOUT_MS }).catch(() => {})
  }
}
