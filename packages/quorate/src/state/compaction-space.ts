// Keeps LevelDB's compactions small on a nearly full volume. A compaction that runs out of space keeps its partial
// output and stops the database, after which no delete can free anything.
import { statfs } from 'node:fs/promises'
import { volumeSpace } from '@quorate/core/internal'
import type { ClassicLevel } from 'classic-level'

/** An automatic compaction copies up to twelve write buffers, and the next level, before it frees any of them. */
const AMPLE_FREE_BYTES = 1_073_741_824
/** After a failed compaction the backlog stays, and only the next write reports the error. */
const COMPACTION_WAITS_MAX = 64
const STEP_BYTES = 16_777_216

type Level = ClassicLevel<string, Uint8Array>

/** On a nearly full volume, flushes the write buffer and waits for the automatic compactions. */
export async function paceWrites(level: Level): Promise<void> {
  if ((await freeBytes(level)) >= AMPLE_FREE_BYTES) return
  for (let waits = 0; waits < COMPACTION_WAITS_MAX; waits++) {
    // This range precedes all keys, so LevelDB only flushes, and waits for a running compaction.
    await level.compactRange(' ', ' ')
    if (!hasBacklog(level)) return
  }
}

/**
 * Compacts a range, in steps unless the volume has room for a copy of it. LevelDB merges small files of one level with
 * everything between them in the next, so one call can copy the whole range.
 */
export async function compactWithinSpace(level: Level, start: string, end: string): Promise<void> {
  const bytes = await level.approximateSize(start, end)
  const hasRoom = (await freeBytes(level)) >= bytes + AMPLE_FREE_BYTES
  let from = start
  for (const to of [...(hasRoom ? [] : stepBoundaries(level, start, end)), end]) {
    await level.compactRange(from, to)
    from = to
  }
}

/** Divides a range by its table files. An iterator would skip the deleted records, which take space too. */
function stepBoundaries(level: Level, start: string, end: string): string[] {
  // A line is ` 17:2097152['first' @ 5 : 1 .. 'last' @ 9 : 1]`. Keys are printable ASCII without spaces.
  const lines = level.getProperty('leveldb.sstables').matchAll(/^ \d+:(\d+)\[.* \.\. '(\S+)' @ /gm)
  const files = Array.from(lines, ([, size, lastKey = '']) => ({ size: Number(size), lastKey }))
    .filter(({ lastKey }) => lastKey > start && lastKey < end)
    .sort((a, b) => (a.lastKey < b.lastKey ? -1 : 1))
  const boundaries: string[] = []
  let bytes = 0
  for (const { size, lastKey } of files) {
    bytes += size
    if (bytes < STEP_BYTES) continue
    boundaries.push(lastKey)
    bytes = 0
  }
  return boundaries
}

/** Whether level 0 or 1 is over LevelDB's limit of three files or 10 MiB. One compaction copies both levels whole. */
function hasBacklog(level: Level): boolean {
  // The columns are level, files and MiB.
  const [, mebibytes = 0] = /^ *1 +\d+ +(\d+)/m.exec(level.getProperty('leveldb.stats')) ?? []
  return Number(level.getProperty('leveldb.num-files-at-level0')) > 3 || Number(mebibytes) > 10
}

/** `Infinity` if unknown. */
async function freeBytes(level: Level): Promise<number> {
  const volume = await statfs(level.location).catch(() => undefined)
  return volume === undefined ? Infinity : volumeSpace(level.location, volume).freeBytes
}
