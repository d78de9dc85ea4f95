// Spreads the bytes of snapshots over turns. Encoding and writing them can do without any
// wait, and would then stop all groups of the host, heartbeats included, until the last byte.
import type { Clock } from '@quorate/core'

/** The bytes after which a snapshot waits for another turn. */
const TURN_BYTES = 65_536

/** While a host loads a replica, snapshots get this many times the time that other work took in the last turn. */
const LOADING_SHARE = 3
const LOADING_MS_MAX = 50

/** The loads that each host is running, by its clock. */
const loads = new WeakMap<object, { readonly clock: Pick<Clock, 'now'>; count: number }>()

/** Loads the stored snapshot of a replica. Calls wait for that, so it keeps its share of the time on a busy host. */
export async function withPriority(
  clock: Pick<Clock, 'now'>,
  load: () => Promise<void>,
): Promise<void> {
  const running = loads.get(clock) ?? { clock, count: 0 }
  loads.set(clock, running)
  running.count++
  try {
    await load()
  } finally {
    if (--running.count === 0) loads.delete(clock)
  }
}

/** The end of the queue of each host, by its clock. */
const queues = new WeakMap<object, Promise<void>>()

/** The same chunks. All snapshots of a host queue for turns, so that many take no more of one than a single one. */
export async function* inTurns(
  clock: Pick<Clock, 'defer'>,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  // Without a load, no comparison of times holds, and each turn has its bytes.
  const now = (): number => loads.get(clock)?.clock.now() ?? Number.NaN
  let bytes = 0
  let untilMs = Number.NaN
  for await (const chunk of chunks) {
    yield chunk
    bytes += chunk.length
    if (bytes < TURN_BYTES) continue
    bytes = 0
    const pausedMs = now()
    if (pausedMs < untilMs) continue
    const turn = Promise.resolve(queues.get(clock)).then(
      () => new Promise<void>((resolve) => clock.defer(resolve)),
    )
    queues.set(clock, turn)
    await turn
    untilMs = now() + Math.min(LOADING_SHARE * (now() - pausedMs), LOADING_MS_MAX)
  }
}
