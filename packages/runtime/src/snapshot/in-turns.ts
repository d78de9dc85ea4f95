// Spreads the bytes of snapshots over turns. Encoding and writing them can do without any
// wait, and would then stop all groups of the host, heartbeats included, until the last byte.
import type { Clock } from '@quorate/core'

/** The bytes after which a snapshot waits for another turn. */
const TURN_BYTES = 65_536

/** The end of the queue of each host, by its clock. */
const queues = new WeakMap<object, Promise<void>>()

/** The same chunks. All snapshots of a host queue for turns, so that many take no more of one than a single one. */
export async function* inTurns(
  clock: Pick<Clock, 'defer'>,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of chunks) {
    yield chunk
    bytes += chunk.length
    if (bytes < TURN_BYTES) continue
    bytes = 0
    const turn = Promise.resolve(queues.get(clock)).then(
      () => new Promise<void>((resolve) => clock.defer(resolve)),
    )
    queues.set(clock, turn)
    await turn
  }
}
