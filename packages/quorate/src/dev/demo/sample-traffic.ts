// A light, steady workload for the demo, so that charts, locks and consumer lag have something to show.
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RemoteClientOf } from '@quorate/cluster'
import type { Closeable } from '@quorate/core'
import { createRandom } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import type { Log } from '@quorate/log'
import type { CallCounts } from './demo-view.ts'
import { SAMPLE_TOPIC } from './sample-data.ts'
import type { sampleSeats } from './sample-seats.ts'
import { SEATS, SHOW } from './seat-plan.ts'

const PAGES = 64
const VISIT_MS = 100
const SEAT_MS = 1_500
const HOLD_MS = 4_000

/** A running workload. */
export interface Traffic extends Pick<Closeable, 'close'> {
  /** The calls that have ended since the previous call of this method. */
  takeCounts(): CallCounts
}

/** Runs until it is closed, and then closes the clients. */
export function startTraffic(
  kv: KvClient,
  log: Log | undefined,
  seats: RemoteClientOf<typeof sampleSeats> | undefined,
): Traffic {
  const stop = new AbortController()
  const { signal } = stop
  setMaxListeners(0, signal)
  const random = createRandom(1)
  const page = (): string => `sample/visits/${100 + random.below(PAGES)}`
  const rest = (ms: number): Promise<void> => sleep(ms, undefined, { signal }).catch(() => {})
  let counts = { total: 0, failed: 0 }
  const counted = async (call: Promise<unknown>): Promise<void> => {
    // Failures are expected while hosts are down, and appear in the chart of errors.
    await call.catch(() => counts.failed++)
    counts.total++
  }
  const repeat = async (
    everyMs: number,
    job: () => Promise<unknown> | Promise<unknown>[],
  ): Promise<void> => {
    while (!signal.aborted) await Promise.all([...[job()].flat().map(counted), rest(everyMs)])
  }
  const loops = ['worker-1', 'worker-2'].flatMap((id) => [
    repeat(VISIT_MS, () => [
      kv.increment(page(), 1, { signal }),
      ...[1, 2, 3].map(() => kv.get(page(), { signal })),
    ]),
    repeat(HOLD_MS, () => kv.elect('sample-scheduler', { id, signal }, () => rest(5 * HOLD_MS))),
    repeat(HOLD_MS, async () => {
      const lock = await kv.lock('sample-report', { signal })
      await rest(HOLD_MS)
      await lock.release()
    }),
  ])
  if (log !== undefined) {
    loops.push(
      repeat(5 * VISIT_MS, () =>
        log.append(SAMPLE_TOPIC, [{ key: page(), value: '{"page":1}' }], { signal }),
      ),
    )
    loops.push(log.consume(SAMPLE_TOPIC, 'analytics', () => {}).done.catch(() => {}))
  }
  if (seats !== undefined)
    loops.push(
      repeat(SEAT_MS, () => {
        const seat = SEATS[random.below(SEATS.length)] as string
        return seats
          .key(SHOW, { signal })
          .hold(seat, 'visitor')
          .catch((error: Error) => {
            if (!error.message.includes(`${seat} is taken`)) throw error
          })
      }),
    )
  return {
    takeCounts() {
      const taken = counts
      counts = { total: 0, failed: 0 }
      return taken
    },
    async close() {
      stop.abort()
      // Without a quorum, locks cannot be released; they expire instead.
      const how = { signal: AbortSignal.timeout(1_000) }
      await Promise.race([
        Promise.allSettled([...loops, log?.close(how), seats?.close(how)]),
        sleep(1_000, undefined, { ref: false }),
      ])
      await kv.close(how).catch(() => {})
    },
  }
}
