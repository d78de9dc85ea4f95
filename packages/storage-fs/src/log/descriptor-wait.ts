// Waits for a file descriptor. A process can run out of them for a while, as with many connections, and that says
// nothing about the disk. The log needs one for each new segment, and for each sync of its directory.
import { systemCode } from '@quorate/core'
import type { FsOp } from '../pipe/log-pipe.ts'
import { stepOf } from '../pipe/log-pipe.ts'
import type { JournalContext } from './journal-context.ts'
import type { RoomTimer } from './room-timer.ts'

/** Delays the work that needs a descriptor. */
export class DescriptorWait {
  readonly #context: JournalContext
  readonly #room: RoomTimer

  constructor(context: JournalContext, room: RoomTimer) {
    this.#context = context
    this.#room = room
  }

  /** Waits if an error is a lack of descriptors; returns whether to try again, which a close rules out. */
  async waits(error: unknown): Promise<boolean> {
    if (!['EMFILE', 'ENFILE'].includes(systemCode(error))) return false
    this.#context.events.starved(error)
    return this.#room.wait().then(
      () => true,
      () => false,
    )
  }

  /**
   * Runs a job of the pipe with one step of each kind at most, and continues it at a step that lacked a descriptor. With
   * FUSE or virtiofs any step can, since the server opens files too. A failed sync of a file is never repeated.
   */
  async job(ops: readonly FsOp[]): Promise<void> {
    for (let from = 0; ;) {
      try {
        return await this.#context.pipe.run(ops.slice(from))
      } catch (error) {
        const step = stepOf(error)
        from = ops.findIndex(({ op }) => op === step)
        if (from < 0 || step === 'datasync' || !(await this.waits(error))) throw error
      }
    }
  }
}
