// A durable counter on each disk. A disk that lacks a value which a peer has seen was rolled back (ADR 82).

const RUNS_MAX = 8

/** Increases at each start, when a peer is lost, and periodically while the host commits. */
export interface DiskCounter {
  /** Changes when the counter starts again: on a new disk, and after a repair or a recovery. */
  readonly id: string
  readonly count: number
  /** The first count and the random id of the latest processes, oldest first. A rolled-back disk reuses counts, but not ids. */
  readonly runs: readonly (readonly [from: number, run: string])[]
}

/** A value that a counter has had. */
export type Reading = readonly [id: string, count: number, run: string]

/** The next value of a counter, in the process `run`. */
export function incremented(counter: DiskCounter | undefined, run: string): DiskCounter {
  const { id, count, runs } = counter ?? { id: run, count: 0, runs: [] }
  const added = runs.at(-1)?.[1] === run ? [] : [[count + 1, run] as const]
  return { id, count: count + 1, runs: [...runs, ...added].slice(-RUNS_MAX) }
}

export function readingOf({ id, count, runs }: DiskCounter): Reading {
  return [id, count, runs.at(-1)?.[1] ?? '']
}

/** Whether a counter has provably never had a value that was read from it. */
export function lacksReading(counter: DiskCounter, [id, count, run]: Reading): boolean {
  if (id !== counter.id) return false
  const writer = counter.runs.findLast(([from]) => from <= count)?.[1] ?? run
  return count > counter.count || writer !== run
}
