// Writes the file `meta`, which has two slots: fixed places that each hold a whole version of its content. Writes
// alternate between them and never overlap, so a crash can tear only one, and recovery then reads the other.
import { assert } from '@quorate/core'
import type { GroupImage } from '../groups/group-image.ts'
import { isFullJob } from '../pipe/log-pipe.ts'
import type { MetaHardState } from '../format/meta-file.ts'
import { encodeMetaSlot } from '../format/meta-file.ts'
import type { RecoveredLog } from '../recovery/recovery.ts'
import type { JournalContext } from './journal-context.ts'

/** Keeps the newest hard state of each group, and writes them to `meta` on request. */
export class MetaWriter {
  readonly #log: RecoveredLog
  readonly #context: JournalContext
  /** By group number, oldest first. */
  readonly #hardStates = new Map<number, MetaHardState>()
  readonly #starts: number
  #seq: number
  #durable: number
  #busy = false
  /** Repeats the pending background sync on the log's thread. */
  #hurry: (() => void) | undefined

  constructor(log: RecoveredLog, context: JournalContext) {
    this.#log = log
    this.#context = context
    this.#seq = log.meta.seq
    this.#durable = log.meta.durable
    this.#starts = log.meta.starts + 1
    const groups = [...log.groups.byNumber.values()]
    for (const { number, hardState, hardStateAt } of groups.sort(byHardStateAge)) {
      if (hardState !== undefined) this.note(number, hardStateAt, hardState)
    }
  }

  /** How often the store has been opened, this time included; durable with the next `write`. */
  get starts(): number {
    return this.#starts
  }

  /** The log position that the newest slot records as durable. */
  get durable(): number {
    return this.#durable
  }

  /** Replaces the hard state of a group, whose record is at a log position. */
  note(group: number, position: number, bytes: Uint8Array): void {
    this.#hardStates.delete(group)
    this.#hardStates.set(group, { group, position, bytes })
  }

  /** Removes the hard state of a dropped group. */
  forget(group: number): void {
    this.#hardStates.delete(group)
  }

  /**
   * Writes and syncs `meta`. If the disk is full, deletes the ballast file to free space, and tries once more.
   *
   * @param onLateFailure - given if nothing waits for this write. Its sync then runs on the second thread, so that it delays
   * no write of the log. After {@link hurry}, that sync can fail although the write has resolved.
   */
  async write(durable: number, onLateFailure?: (error: unknown) => void): Promise<void> {
    assert(!this.#busy, 'the two slots of `meta` are never written at the same time')
    this.#busy = true
    try {
      await this.#writeSlot(durable, onLateFailure)
    } catch (error) {
      if (!isFullJob(error) || !(await this.#context.ballast.release())) throw error
      await this.#writeSlot(durable)
    } finally {
      this.#busy = false
      this.#hurry = undefined
    }
  }

  /** Ends a write in the background soon. Its sync may be queued behind that of a large snapshot. */
  hurry(): void {
    this.#hurry?.()
    this.#hurry = undefined
  }

  async #writeSlot(durable: number, onLateFailure?: (error: unknown) => void): Promise<void> {
    const seq = ++this.#seq
    const slot = {
      store: this.#log.store,
      seq,
      durable,
      hardStates: [...this.#hardStates.values()].toReversed(),
      starts: this.#starts,
    }
    const { bytes, position } = encodeMetaSlot(slot)
    const { pipe } = this.#context
    const write = { op: 'write', file: this.#log.metaFile, bytes, position } as const
    const sync = { op: 'datasync', file: this.#log.metaFile } as const
    try {
      if (onLateFailure === undefined) await pipe.run([write, sync])
      else {
        const hurried = new Promise<void>((resolve) => (this.#hurry = resolve))
        await pipe.run([write])
        const synced = pipe.background([sync])
        await Promise.race([synced, hurried.then(() => pipe.run([sync]))])
        synced.catch(onLateFailure)
      }
    } catch (error) {
      // The next attempt goes to the same slot, because the other slot is now the only valid one.
      this.#seq = seq - 1
      throw error
    }
    this.#durable = durable
  }
}

function byHardStateAge(a: GroupImage, b: GroupImage): number {
  return a.hardStateAt - b.hardStateAt
}
