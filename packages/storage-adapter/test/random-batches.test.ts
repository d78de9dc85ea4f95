// Random overlapping batches and reads must give the same results on the adapter as on storage-memory.
import { setImmediate } from 'node:timers/promises'
import type { Entry, LogStorage, Random } from '@quorate/core'
import { createRandom } from '@quorate/core'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { RAFT, entry, opened, writeSnapshot } from '@quorate/test-support/storage/samples'
import { expect, it, onTestFinished } from 'vitest'
import { MemoryDatabase } from './support/memory-database.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)

/** Returns the loaded state and the result of every read. */
async function exercise(log: LogStorage, random: Random): Promise<unknown[]> {
  const state = await log.load({ tailBytesMax: random.below(40) })
  let { firstIndex: first, lastIndex: last } = state
  const snapshot = await writeSnapshot(
    log,
    Math.max(last, state.snapshot?.index ?? 0) + 1 + random.below(15),
  )
  const calls: Promise<unknown>[] = []
  for (let seq = 1; seq <= 20; seq++) {
    const truncateFrom =
      random.below(5) === 0 ? Math.max(first, last + 2 - random.below(8)) : undefined
    last = Math.min(last, (truncateFrom ?? Infinity) - 1)
    const target = Math.min(snapshot.index, first - 1 + random.below(12))
    const compactTo = target > last ? snapshot.index : target
    const compacts = random.below(4) === 0
    if (compacts) [first, last] = [Math.max(first, compactTo + 1), Math.max(last, compactTo)]
    const append: Entry[] = []
    for (let left = random.below(4); left > 0; left--) {
      const kind = random.below(4) === 0 ? 'membership' : 'command'
      append.push({ ...entry(++last, random.below(9)), epoch: 1 + random.below(2), kind })
    }
    const hardState = random.below(4) === 0 ? Uint8Array.of(seq) : undefined
    calls.push(
      log.write({ seq, truncateFrom, append, hardState, ...(compacts && { snapshot, compactTo }) }),
    )
    if (last >= first)
      calls.push(
        log.read({
          first: first + random.below(last + 1 - first),
          last,
          bytesMax: random.below(60),
        }),
      )
    while (random.below(3) > 0) await setImmediate()
  }
  return [state, await Promise.all(calls)]
}

it(`matches storage-memory across restarts (SOAK_SEED=${seed})`, async () => {
  const [database, disk] = [new MemoryDatabase(), memoryDisk()]
  onTestFinished(() => database.close())
  for (let round = 0; round < 40; round++) {
    const results: unknown[] = []
    for (const storage of [database.storage(), memoryStorage({ disk })]) {
      await opened(storage)
      results.push(
        await exercise(storage.group(`g${round % 8}`, RAFT), createRandom((seed + round) >>> 0)),
      )
      await storage.close()
    }
    expect(results[0]).toEqual(results[1])
  }
})
