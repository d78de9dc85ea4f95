// Plays a scene slowly enough to follow its messages, or as fast as possible.
import type { Pause } from '../lessons/run.ts'

/** A scene in a hurry lets the browser handle input this often. */
const BUSY_MS_MAX = 100

/** Pauses that show each moment at its time. */
export function paced(
  speed: number,
  isHurried: { readonly current: boolean },
  show: () => void,
): Pause {
  const begunAt = performance.now()
  let yieldedAt = begunAt
  let firstMs: number | undefined
  return async ({ nowMs }) => {
    firstMs ??= nowMs
    const dueAt = isHurried.current ? 0 : begunAt + (nowMs - firstMs) / speed
    while (performance.now() < dueAt || performance.now() > yieldedAt + BUSY_MS_MAX) {
      if (!isHurried.current) show()
      await new Promise(requestAnimationFrame)
      yieldedAt = performance.now()
    }
  }
}
