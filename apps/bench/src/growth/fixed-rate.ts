// An open loop: calls begin on a schedule, whether or not earlier ones have ended. A closed loop would send fewer calls
// during a stall, and so hide it in the percentiles.
import { setTimeout as sleep } from 'node:timers/promises'

/** Makes `count` calls, and passes each the time at which it was due. The calls must not reject. */
export async function atFixedRate(
  perSecond: number,
  count: number,
  call: (dueMs: number) => Promise<void>,
): Promise<void> {
  const beganMs = performance.now()
  const calls: Promise<void>[] = []
  while (calls.length < count) {
    const dueMs = beganMs + (calls.length * 1_000) / perSecond
    const waitMs = dueMs - performance.now()
    if (waitMs > 0) await sleep(waitMs)
    else calls.push(call(dueMs))
  }
  await Promise.all(calls)
}
