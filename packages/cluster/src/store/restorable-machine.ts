// Lets a restore replace the state of a running shard. A snapshot travels through the log in pages, and every replica
// switches to it at the same entry.
import { QuorateError } from '@quorate/core'
import type { Command, LogIndex, MaybePromise, StateMachine } from '@quorate/core'
import { inMemory } from '@quorate/runtime/internal'
import type { ProgramMachine, Restorable, StagedPages } from '@quorate/runtime/internal'
import { PAGE_BYTES, pagesOf, recordsOf } from '../backup/records.ts'
import { fromJson, toJson } from '../backup/section-protocol.ts'
import { decodeWithData } from '../protocol/admin.ts'
import { TAGS } from './tags.ts'

/** A log entry of a restore; each is safe to repeat. Its result is the JSON of an error message, or of `null`. */
export interface RestoreStep {
  readonly op: 'stage' | 'commit' | 'discard'
  /** Identifies the upload. Page 0 of another upload replaces it. */
  readonly upload: string
  /** The number of pages before this step. */
  readonly page: number
  readonly data?: Uint8Array | undefined
  /** The ranges of pages that a commit leaves out. Only for stores with `perKey`, because release 0.3.0 ignores it. */
  readonly skipped?: readonly (readonly [from: number, until: number])[] | undefined
}

interface Header {
  readonly hasData: boolean
  readonly upload: string
  readonly committed: string
  readonly pages: number
}

interface Hooks {
  /** Where the pages of an upload wait. Default: in memory. */
  newPages?(): StagedPages
  /** Gets the index of the entry that has replaced the state. */
  onRestored(index: LogIndex): void
  /** Whether a reshard has sealed the shard, or is still filling it. */
  isResharded?(): boolean
  /** Applies a mark, the log entry at which replicas take a digest, and returns its result. */
  onMark(index: LogIndex, token: Uint8Array): Uint8Array
}

/** The state machine of a shard of a custom store. */
export function restorableProgram(
  machine: ProgramMachine,
  onMark: Hooks['onMark'],
): RestorableMachine {
  return new RestorableMachine(machine, {
    newPages: () => machine.storage.newPages(),
    onRestored: (index) => machine.revise(index),
    isResharded: () => machine.handover !== undefined,
    onMark,
  })
}

/** Wraps a state machine whose `restore` is atomic, and leaves the state unchanged if it throws. */
export class RestorableMachine implements Restorable {
  readonly restoresAtomically: boolean = true
  /** Whether a command or restore was ever applied. */
  hasData = false
  readonly #inner: StateMachine
  readonly #hooks: Hooks
  #upload = ''
  #committed = ''
  #pages: StagedPages

  constructor(inner: StateMachine, hooks: Hooks) {
    this.#hooks = hooks
    this.#inner = inner
    this.#pages = this.#newPages()
  }

  get progress(): Restorable['progress'] {
    const json: Header = {
      hasData: this.hasData,
      upload: this.#upload,
      committed: this.#committed,
      pages: this.#pages.length,
    }
    return { json, pages: this.#pages }
  }

  set progress({ json, pages }: Restorable['progress']) {
    const { hasData, upload, committed } = json as Header
    this.hasData = hasData
    this.#upload = upload
    this.#committed = committed
    this.#pages = pages
  }

  apply(commands: readonly Command[]): MaybePromise<readonly Uint8Array[]> {
    if (!commands.every(({ payload }) => payload[0] === TAGS.command))
      return this.#applyEach(commands)
    this.hasData ||= commands.length > 0
    return this.#inner.apply(
      commands.map(({ index, payload }) => ({ index, payload: payload.subarray(1) })),
    )
  }

  async #applyEach(commands: readonly Command[]): Promise<readonly Uint8Array[]> {
    const results: Uint8Array[] = []
    for (const { index, payload } of commands) {
      if (payload[0] === TAGS.command) results.push(...(await this.apply([{ index, payload }])))
      else if (payload[0] === TAGS.mark)
        results.push(this.#hooks.onMark(index, payload.subarray(1)))
      else if (payload[0] === TAGS.backup) {
        const step = decodeWithData(payload.subarray(1)) as RestoreStep
        results.push(toJson(await this.#step(step, index)))
      } else {
        const message = 'a newer release wrote this log entry: upgrade this host'
        throw new QuorateError('STATE_MACHINE_FAILED', message)
      }
    }
    return results
  }

  async #step(
    { op, upload, page, data, skipped = [] }: RestoreStep,
    index: LogIndex,
  ): Promise<string | null> {
    if (upload === this.#committed) return null
    if (op === 'stage' && page === 0 && upload !== this.#upload) {
      this.#upload = upload
      this.#pages = this.#newPages()
    }
    if (upload !== this.#upload || (op !== 'discard' && page > this.#pages.length))
      return 'another restore has begun'
    if (op === 'stage') {
      await this.#pages.set(page, new Uint8Array(data ?? []))
      return null
    }
    const pages = listed(this.#pages, skipped)
    this.#pages = this.#newPages()
    if (op === 'discard') return null
    if (this.#hooks.isResharded?.() === true)
      return 'a reshard has begun: restore again once it is complete'
    try {
      await this.#inner.restore(concatenated(pages))
    } catch {
      // Throwing would stop every replica, also at each replay of this entry.
      return 'the snapshot is damaged or comes from a newer release'
    }
    this.#hooks.onRestored(index)
    this.#committed = upload
    this.hasData = true
    return null
  }

  query(query: Uint8Array): MaybePromise<Uint8Array> {
    return this.#inner.query(query)
  }

  snapshot(): AsyncIterable<Uint8Array> {
    const { json, pages } = this.progress
    return pagesOf(
      concatenated([toJson(json)], listed(pages), sliced(this.#inner.snapshot(), PAGE_BYTES)),
      PAGE_BYTES,
    )
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const records = recordsOf(chunks)
    const next = async (): Promise<Uint8Array> => (await records.next()).value as Uint8Array
    const header = fromJson(await next()) as Header
    const pages = this.#newPages()
    while (pages.length < header.pages) await pages.set(pages.length, await next())
    await this.#inner.restore(records)
    this.progress = { json: header, pages }
  }

  #newPages(): StagedPages {
    return this.#hooks.newPages?.() ?? inMemory.newPages()
  }
}

/** Iterates over the pages that are staged now, except those in `skipped`. Each page is read lazily. */
function listed(pages: StagedPages, skipped: RestoreStep['skipped'] = []): Iterable<Uint8Array> {
  const { length } = pages
  return (function* () {
    for (let at = 0; at < length; at++)
      if (!skipped.some(([from, until]) => at >= from && at < until)) yield pages.get(at)
  })()
}

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

async function* concatenated(...parts: readonly Chunks[]): AsyncGenerator<Uint8Array> {
  for (const part of parts) yield* part
}

/** Splits chunks that exceed `bytesMax`. */
export async function* sliced(chunks: Chunks, bytesMax: number): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += bytesMax) yield chunk.subarray(at, at + bytesMax)
  }
}
