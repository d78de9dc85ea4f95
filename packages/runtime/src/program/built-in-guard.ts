// Fails the command of a batch that changes a built-in object. A comparison of those objects costs more than a small
// command, so most commands share one at the end of their batch. If that finds a change, the batch is dropped and its
// callers retry. From then on, this host compares after each command of that program, and finds the one that must fail.
import { QuorateError } from '@quorate/core'
import { repairBuiltIns, repairingBuiltIns, saveBuiltIns } from '../json/built-ins.ts'
import type { Program } from './program.ts'

const suspects = new WeakSet<Program>()

/** The built-in objects during one batch. */
export class BuiltInGuard {
  /** Whether commands share a comparison. Set it only if they can be retried, which a slow command must not be. */
  isShared: boolean = false
  readonly #program: Program
  #hasSaved = false
  /** Whether a command has run without a comparison of its own. */
  #hasUnchecked = false
  #isSpoiled = false

  constructor(program: Program) {
    this.#program = program
  }

  /** A timer has no caller who could retry, so it always gets its own comparison. */
  run<T>(kind: 'command' | 'timer', call: () => T): T {
    if (!this.#hasSaved) saveBuiltIns()
    this.#hasSaved = true
    if (!this.isShared || kind === 'timer' || suspects.has(this.#program))
      return repairingBuiltIns(call)
    this.#hasUnchecked = true
    return call()
  }

  /** Call it before undoing a draft, which needs the built-in objects. It also covers a function that was stopped. */
  repair(): void {
    if (this.#hasSaved && repairBuiltIns() !== undefined && this.#hasUnchecked)
      this.#isSpoiled = true
  }

  /** @throws PROPOSAL_DROPPED if `repair` has found a change that other commands may have seen */
  end(): void {
    if (!this.#isSpoiled) return
    suspects.add(this.#program)
    throw new QuorateError('PROPOSAL_DROPPED', 'a command of the batch changed a built-in object')
  }
}
