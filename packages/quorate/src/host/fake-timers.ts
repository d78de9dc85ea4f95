// Explains why a host hangs under the fake timers of a test. Fake timers that advance work, so the checks observe whether
// a timer fires, and not which library has replaced it.
import * as timers from 'node:timers'
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateError } from '@quorate/core'
import type { Closeable } from '@quorate/core'

/** Copied at import, because test runners also replace the exports of `node:timers`. */
const real = { setTimeout: timers.setTimeout, setImmediate: timers.setImmediate }
/**
 * Node fixes the named exports of `node:timers/promises` at its first import. That must happen here: the host's code is
 * loaded later, possibly under fake timers, and would keep them.
 */
const realSleep = sleep
/** Two seconds in short steps, so that one long pause of the process does not look like frozen timers. */
const PATIENCE = { steps: 100, stepMs: 20 }
const REMEDY =
  'open the store before you install them, let them advance (shouldAdvanceTime), or use testStore of quorate/cluster/testing'

/**
 * Starts a store, unless `setImmediate` is frozen. That check comes first, because a frozen host could not release its
 * files and ports. A frozen `setTimeout` gets only a warning, since a single host can serve keys without it.
 *
 * @throws QuorateError `NOT_SUPPORTED`
 */
export async function checkingTimers<S extends Closeable>(start: () => Promise<S>): Promise<S> {
  if (await isFrozen('setImmediate', () => true)) {
    const message = `openStore cannot start while fake timers hold back setImmediate: ${REMEDY}`
    throw new QuorateError('NOT_SUPPORTED', message)
  }
  let store: S | undefined
  warnOfFrozenTimeouts(() => store?.status !== 'closed').catch(() => {})
  return (store = await start())
}

async function warnOfFrozenTimeouts(isNeeded: () => boolean): Promise<void> {
  if (await isFrozen('setTimeout', isNeeded))
    process.emitWarning(
      `a Quorate store can hang while fake timers hold back setTimeout: ${REMEDY}`,
    )
}

async function isFrozen(name: keyof typeof real, isNeeded: () => boolean): Promise<boolean> {
  const installed: (callback: () => void) => unknown = globalThis[name]
  if (installed === real[name]) return false
  const fired = new Promise<boolean>((resolve) => installed(() => resolve(true)))
  for (let step = 0; step < PATIENCE.steps; step++) {
    const pause = realSleep(PATIENCE.stepMs, false)
    if ((await Promise.race([fired, pause])) || globalThis[name] !== installed || !isNeeded())
      return false
  }
  return true
}
