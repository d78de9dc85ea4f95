// The turns of a host: what arrives from several sockets at about the same time is worked off in
// one go, so that all groups share one write to the disk and one frame to each peer.
import type { Clock, Timer } from '@quorate/core'
import { captureContext } from '@quorate/core/internal'
import type { InContext } from '@quorate/core/internal'

const contexts = new WeakMap<Clock, InContext>()

/** Runs what is deferred in turns. */
export interface Turns {
  /** The clock that it was made with, except that what is deferred on it runs in these turns. */
  readonly clock: Clock
  /** Runs `job` once, after the deferred jobs of the current turn, or of the next one. Its messages leave in that turn. */
  beforeEnd(job: () => void): void
  /**
   * Runs `job` once, at the end of the current turn, or of the next one. The messages of a turn are
   * sent from here.
   */
  atEnd(job: () => void): void
}

/** Sets a timer whose work belongs to no caller. On a host's clock, it runs in the host's asynchronous context. */
export function setSharedTimer(clock: Clock, delayMs: number, callback: () => void): Timer {
  const inHost = contexts.get(clock)
  return clock.setTimer(delayMs, inHost ? () => inHost(callback) : callback)
}

/**
 * Makes the turns of a host. What is deferred during a turn belongs to the next one.
 *
 * A turn serves many callers, so it runs in the asynchronous context in which the host was created.
 */
export function createTurns(clock: Clock): Turns {
  const inHost = captureContext()
  const watch = clock.watch?.bind(clock)
  let jobs: (() => void)[] = []
  let late: (() => void)[] = []
  let last: (() => void)[] = []
  let scheduled = false
  let phase: 'idle' | 'jobs' | 'late' = 'idle'

  const schedule = (): void => {
    if (scheduled) return
    scheduled = true
    clock.defer(runInHost)
  }
  const runInHost = (): void => inHost(run)
  const run = (): void => {
    scheduled = false
    phase = 'jobs'
    const due = jobs
    jobs = []
    try {
      all(due)
    } finally {
      runLate()
    }
  }
  const runLate = (): void => {
    phase = 'late'
    const due = late
    late = []
    try {
      all(due)
    } finally {
      phase = 'idle'
      const closing = last
      last = []
      all(closing)
    }
  }

  const turns: Turns = {
    clock: {
      now: () => clock.now(),
      wallNow: () => clock.wallNow(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
      ...(clock.runWithin && { runWithin: clock.runWithin.bind(clock) }),
      ...(watch && { watch: (work) => inHost(() => watch(work)) }),
      defer(job) {
        jobs.push(job)
        schedule()
      },
    },
    beforeEnd(job) {
      late.push(job)
      if (phase !== 'jobs') schedule()
    },
    atEnd(job) {
      last.push(job)
      if (phase === 'idle') schedule()
    },
  }
  contexts.set(turns.clock, inHost)
  return turns
}

/** Runs jobs in order; one that throws ends the turn for none of the others. */
function all(jobs: readonly (() => void)[]): void {
  let at = 0
  try {
    for (; at < jobs.length; at++) (jobs[at] as () => void)()
  } finally {
    if (at < jobs.length) all(jobs.slice(at + 1))
  }
}
