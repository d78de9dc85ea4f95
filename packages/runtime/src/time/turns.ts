// The turns of a host: what arrives from several sockets at about the same time is worked off in
// one go, so that all groups share one write to the disk and one frame to each peer.
import type { Clock } from '@quorate/core'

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

/** Makes the turns of a host. What is deferred during a turn belongs to the next one. */
export function createTurns(clock: Clock): Turns {
  let jobs: (() => void)[] = []
  let late: (() => void)[] = []
  let last: (() => void)[] = []
  let scheduled = false
  let phase: 'idle' | 'jobs' | 'late' = 'idle'

  const schedule = (): void => {
    if (scheduled) return
    scheduled = true
    clock.defer(run)
  }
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

  return {
    clock: {
      now: () => clock.now(),
      wallNow: () => clock.wallNow(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
      ...(clock.runWithin && { runWithin: clock.runWithin.bind(clock) }),
      ...(clock.watch && { watch: clock.watch.bind(clock) }),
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
