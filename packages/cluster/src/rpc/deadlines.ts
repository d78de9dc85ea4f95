// Deadlines of many waits by one timer: nearly all waits end long before theirs, so a timer for
// each would cost more than the wait.
import type { Clock, Timer } from '@quorate/core'

/** Something that ends at a time if nothing else ends it. */
export interface Expiring {
  /** When, on the monotonic clock. */
  readonly deadline: number
  /** Called once that time has come; it must end the wait. */
  expire(): void
  /** Set by the {@link Deadlines} that hold it. */
  place?: Place | undefined
}

/** A link of a list in the order of arrival. A `Set` would keep ended waits in memory: see `CallTable`. */
interface Place {
  readonly wait: Expiring
  previous: Place | undefined
  next: Place | undefined
}

/** The deadlines of many waits. */
export interface Deadlines {
  add(wait: Expiring): void
  /** Removes a wait that has ended. */
  remove(wait: Expiring): void
  /** How many waits there are. */
  readonly size: number
  /** Ends every wait now. */
  expireAll(): void
}

/**
 * Makes an empty set of deadlines.
 *
 * @param reusesTimer - keeps the timer of an empty set until the next turn, so that consecutive waits share it
 */
export function deadlines(clock: Clock, reusesTimer = false): Deadlines {
  let first: Place | undefined
  let last: Place | undefined
  let size = 0
  let timer: Timer | undefined
  let wakeAt = Number.POSITIVE_INFINITY
  let isStopDeferred = false

  const unlink = (wait: Expiring): void => {
    const { place } = wait
    if (place === undefined) return
    const { previous, next } = place
    if (previous === undefined) first = next
    else previous.next = next
    if (next === undefined) last = previous
    else next.previous = previous
    wait.place = place.previous = place.next = undefined
    size--
  }
  const stop = (): void => {
    timer?.cancel()
    timer = undefined
    wakeAt = Number.POSITIVE_INFINITY
  }
  const stopIfEmpty = (): void => {
    isStopDeferred = false
    if (size === 0) stop()
  }
  const schedule = (at: number): void => {
    timer?.cancel()
    wakeAt = at
    timer = clock.setTimer(at - clock.now(), sweep)
  }
  /** Ends the waits that are due, also those that this adds; returns the earliest deadline of the others. */
  const expireBy = (now: number): number => {
    for (;;) {
      const due: Place[] = []
      let earliest = Number.POSITIVE_INFINITY
      for (let place = first; place !== undefined; place = place.next) {
        if (place.wait.deadline <= now) due.push(place)
        else if (place.wait.deadline < earliest) earliest = place.wait.deadline
      }
      if (due.length === 0) return earliest
      for (const place of due) {
        const { wait } = place
        // An earlier one may have ended it, or given it more time.
        if (wait.place !== place || wait.deadline > now) continue
        unlink(wait)
        wait.expire()
      }
    }
  }
  const sweep = (): void => {
    timer = undefined
    wakeAt = Number.POSITIVE_INFINITY
    const next = expireBy(clock.now())
    if (next < wakeAt) schedule(next)
  }

  return {
    add(wait) {
      if (wait.place === undefined) {
        const place: Place = { wait, previous: last, next: undefined }
        if (last === undefined) first = place
        else last.next = place
        wait.place = last = place
        size++
      }
      if (wait.deadline < wakeAt) schedule(wait.deadline)
    },
    remove(wait) {
      unlink(wait)
      if (size > 0 || timer === undefined || isStopDeferred) return
      if (!reusesTimer) return stop()
      isStopDeferred = true
      clock.defer(stopIfEmpty)
    },
    get size() {
      return size
    },
    expireAll() {
      expireBy(Number.POSITIVE_INFINITY)
      stop()
    },
  }
}
