// Compacts the part of the database in which a range read was slow. LevelDB keeps a marker for each
// deleted key until a compaction, and a read steps over all markers up to the next live key, even
// beyond the end of its range. A range that serves as a queue consists mostly of such markers.
//
// All calls go through `CheckedDatabase`, which orders them as ADR 71 requires. They read no
// values, so they are safe even if a restore has replaced the tables meanwhile.
import type { CheckedDatabase } from '../../disk/checked-database.ts'
import type { DiskMembers } from './disk-members.ts'

/** A read is slow if it takes this much longer than the read of one live key. */
export const SLOW_MS = 3
/** A busy host or a cold disk also delays reads, so a range must be slow this many times in a row. */
const PROBES = 3
/** The pause after a check, and after a compaction as a multiple of its duration. */
const PAUSE = { ms: 250, factor: 10 }

/** When each database may be checked again. */
const pausedUntil = new WeakMap<CheckedDatabase, number>()

/**
 * Repeats a slow read in the background, and compacts its ranges if they are still slow.
 *
 * @param starts - the database keys at which the read has begun
 * @param rows - the most rows that it has read from each of them
 */
export function compactIfSlow(
  { storage, generation }: DiskMembers,
  starts: readonly string[],
  rows: number,
  now: () => number,
): void {
  const { database } = storage
  if (now() < (pausedUntil.get(database) ?? -Infinity)) return
  pausedUntil.set(database, now() + PAUSE.ms)
  const end = `${generation.prefix}~`
  /** Returns the key at which a slow read has ended. */
  const slowUntil = async (start: string): Promise<string | undefined> => {
    let keys: readonly string[] = []
    for (let probe = 0; probe < PROBES; probe++) {
      const beganMs = now()
      // The first key of a generation is never deleted.
      await database.keys(generation.prefix, end, 1)
      const betweenMs = now()
      keys = await database.keys(start, end, rows + 1)
      if (now() - betweenMs < betweenMs - beganMs + SLOW_MS) return undefined
    }
    return keys[rows] ?? end
  }
  storage.cleanUp(async () => {
    const ranges: (readonly [string, string])[] = []
    for (const start of starts) {
      const last = await slowUntil(start)
      if (last !== undefined) ranges.push([start, last])
    }
    if (ranges.length === 0) return false
    // LevelDB rewrites a file of its last level only together with newer keys in the file's range.
    // No stored key ends with a space.
    await database.write(ranges.flat().map((key) => ({ type: 'del', key: `${key} ` })))
    const beganMs = now()
    const resume = (): void =>
      void pausedUntil.set(database, now() + PAUSE.factor * (now() - beganMs))
    pausedUntil.set(database, Infinity)
    // The shard may close meanwhile, so its clean-up does not wait.
    Promise.all(ranges.map((range) => database.compact(...range))).then(resume, resume)
    return false
  })
}
