// A light, steady workload for the demo, so that charts, locks and consumer lag have something to show.
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RemoteClientOf } from '@quorate/cluster'
import type { CallOptions, Closeable } from '@quorate/core'
import { createRandom, isQuorateError } from '@quorate/core'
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
const ERRORS_MAX = 5
/** A host that starts competes with the other two for the processor, which can delay their elections on a busy machine. */
const SWAP_TIMEOUT_MS = 60_000

/** A running workload. */
export interface Traffic extends Pick<Closeable, 'close'> {
  /** Runs a swap, and adds the calls that have ended during it to its result. */
  during<T>(swap: () => Promise<T>): Promise<T & { readonly calls: CallCounts }>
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
  const timed = <T>(call: Promise<T>): Promise<T> => {
    const beganMs = performance.now()
    return call.finally(() => {
      counts.slowestMs = Math.max(counts.slowestMs, performance.now() - beganMs)
    })
  }
  const page = (): string => `sample/visits/${100 + random.below(PAGES)}`
  const rest = (ms: number): Promise<void> => sleep(ms, undefined, { signal }).catch(() => {})
  let counts = noCounts()
  let options: CallOptions = { signal }
  const onFailure = (error: unknown): void => {
    counts.failed++
    if (counts.errors.size < ERRORS_MAX)
      counts.errors.add(isQuorateError(error) ? `${error.code}: ${error.message}` : String(error))
  }
  const counted = async (call: Promise<unknown>): Promise<void> => {
    // Failures are expected while hosts are down, and appear in the chart of errors.
    await call.catch(onFailure)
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
      timed(kv.increment(page(), 1, options)),
      ...[1, 2, 3].map(() => timed(kv.get(page(), options))),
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
        log.append(SAMPLE_TOPIC, [{ key: page(), value: '{"page":1}' }], options),
      ),
    )
    loops.push(log.consume(SAMPLE_TOPIC, 'analytics', () => {}).done.catch(() => {}))
  }
  if (seats !== undefined)
    loops.push(
      repeat(SEAT_MS, () => {
        const seat = SEATS[random.below(SEATS.length)] as string
        return seats
          .key(SHOW, options)
          .hold(seat, 'visitor')
          .catch((error: Error) => {
            if (!error.message.includes(`${seat} is taken`)) throw error
          })
      }),
    )
  return {
    async during(swap) {
      counts = noCounts()
      options = { signal, timeoutMs: SWAP_TIMEOUT_MS }
      try {
        return { ...(await swap()), calls: { ...counts, errors: [...counts.errors] } }
      } finally {
        options = { signal }
      }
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

function noCounts(): { total: number; failed: number; slowestMs: number; errors: Set<string> } {
  return { total: 0, failed: 0, slowestMs: 0, errors: new Set() }
}
