// Waits and retries that end early when the run does.
import { setTimeout } from 'node:timers/promises'
import type { Exit } from '../../process/exit-codes.ts'
import { exitOf } from '../../process/exit-codes.ts'

const RETRY_MS = 250
const TEMPORARY: ReadonlySet<Exit> = new Set(['unavailable', 'unknown', 'conflict'])

/** Resolves after `ms`, or as soon as the signal is aborted. */
export async function wait(ms: number, signal: AbortSignal): Promise<void> {
  await setTimeout(Math.max(0, ms), undefined, { signal }).catch(() => undefined)
}

/** Repeats a job while it fails as faults can make it fail; rejects with its last error after `giveUp`. */
export async function retry<T>(job: () => Promise<T>, giveUp: AbortSignal): Promise<T> {
  for (;;) {
    try {
      return await job()
    } catch (error) {
      if (giveUp.aborted || !TEMPORARY.has(exitOf(error))) throw error
      await wait(RETRY_MS, giveUp)
    }
  }
}
