// Reads a backup once, and hands each run of blocks to its consumer.
import { QuorateError } from '@quorate/core'
import type { BackupSource } from './api.ts'
import { readBlocks, unpacked } from './format.ts'
import type { BackupBlock } from './format.ts'
import type { BackupJob } from './job.ts'

/** A position in a backup. */
export class BlockCursor {
  block: BackupBlock | undefined
  readonly #blocks: AsyncGenerator<BackupBlock>
  readonly #job: BackupJob
  #state = -1
  #next: Promise<IteratorResult<BackupBlock>> | undefined

  constructor(source: BackupSource, job: BackupJob) {
    this.#blocks = readBlocks(source())
    this.#job = job
  }

  /** Moves to the next block. A read error is thrown again by every later call, so that no consumer can swallow it. */
  async advance(): Promise<void> {
    this.#job.checkSignal('the restore')
    await this.#next
    const next = await (this.#next = this.#blocks.next())
    if (next.done === true && this.block?.type !== 'complete')
      throw new QuorateError('CLOSED', 'the backup was read after its restore had ended')
    this.block = next.done === true ? undefined : next.value
  }

  /** Moves past the next `count` blocks that begin a section. */
  async skipHeadings(count: number): Promise<void> {
    for (let left = count; left > 0; await this.advance()) {
      if (this.block?.type === 'begin') this.#state++
      if (this.block?.type === 'section') left--
    }
  }

  async *entries(whole: ReadonlySet<number>): AsyncGenerator<Uint8Array> {
    for (
      ;
      this.block?.type !== 'section' && this.block?.type !== 'complete';
      await this.advance()
    ) {
      if (this.block?.type === 'begin') this.#state++
      if (this.block?.type === 'entries' && whole.has(this.#state)) yield await unpacked(this.block)
    }
  }

  async *records(): AsyncGenerator<Uint8Array> {
    for (; this.block?.type === 'records'; await this.advance()) yield await unpacked(this.block)
  }

  async close(): Promise<void> {
    await this.#blocks.return(undefined)
  }
}
