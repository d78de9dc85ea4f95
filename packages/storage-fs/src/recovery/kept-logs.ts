// Names the directories in which a salvage keeps the original log, and detects an interrupted salvage. A start must not
// mistake its remains for an unused data directory.
import type { Fs } from '../files/fs.ts'
import { namesIn } from '../files/fs.ts'
import { LOG_DIRECTORY, segmentSeq } from '../format/layout.ts'

/** The directory name of the original log of the n-th salvage, counted from 1. */
export function keptName(number: number): string {
  return number === 1 ? `${LOG_DIRECTORY}.broken` : `${LOG_DIRECTORY}.broken-${number}`
}

/** The number of the last log that is kept; 0 where there is none. */
export function keptLogs(fs: Fs, directory: string): number {
  let last = 0
  for (const name of fs.readdir(directory)) {
    const match = /^(.*)\.broken(?:-(\d+))?$/.exec(name)
    if (match?.[1] === LOG_DIRECTORY) last = Math.max(last, Number(match[2] ?? 1))
  }
  return last
}

/**
 * The path of the damaged log where a salvage was interrupted between putting it aside and putting the new
 * one in its place; `undefined` in any other case.
 */
export function interruptedSalvage(fs: Fs, directory: string): string | undefined {
  const names = fs.readdir(directory)
  const last = keptLogs(fs, directory)
  if (names.includes(LOG_DIRECTORY) || last === 0) return undefined
  const built = namesIn(fs, `${directory}/${LOG_DIRECTORY}.tmp`) ?? []
  const isBuilt = built.some((name) => segmentSeq(name) !== undefined)
  return isBuilt ? `${directory}/${keptName(last)}` : undefined
}
