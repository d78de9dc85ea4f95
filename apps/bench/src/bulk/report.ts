// The figures of the suite `bulk`, and their tables over all rounds.
import { median, round } from '../record.ts'
import type { Writes } from '../records-on-disk/observe.ts'

/** One run of an operation. CPU time and written bytes are per record. */
export interface Figures extends Partial<Writes> {
  readonly seconds: number
  readonly hostUs?: number
  readonly clientUs?: number
  /** The number of replicas that read or write each record; absent if the run cannot be compared with a copy. */
  readonly replicas?: number
  readonly writtenKB?: number
  readonly heapMiB?: number
}

/** The figures of each operation in one round. */
export type Slice = Record<string, Figures>

export interface Side {
  readonly name: string
  measure(directory: string): Promise<Slice>
}

/** The unit of `/proc` is a hundredth of a second. */
export const US_PER_TICK = 10_000

export function ownCpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

function rowOf(runs: readonly Figures[], copiesUs: readonly number[]): object {
  const row: Record<string, number | string> = {}
  for (const figure of ['seconds', 'hostUs', 'clientUs', 'writtenKB', 'writes', 'p99Ms'] as const)
    if (runs[0]![figure] !== undefined) row[figure] = round(median(runs.map((run) => run[figure]!)))
  for (const figure of ['longestMs', 'heapMiB'] as const)
    if (runs[0]![figure] !== undefined) row[figure] = Math.max(...runs.map((run) => run[figure]!))
  const { failed, replicas } = runs[0]!
  if (failed !== undefined) row['failed'] = runs.flatMap((run) => run.failed || []).join('; ') || 0
  if (replicas === undefined) return row
  const copies = runs.map((run, at) => (run.hostUs! + run.clientUs!) / replicas / copiesUs[at]!)
  return { toCopy: round(median(copies)), ...row }
}

/** A table for each side, with a row for each operation. The first side is the floor. */
export function tablesOf(
  sides: readonly Side[],
  slices: readonly (readonly Slice[])[],
): Record<string, object> {
  const copiesUs = slices[0]!.map(({ write, scan }) => write!.hostUs! + scan!.hostUs!)
  const tableOf = (rounds: readonly Slice[]): object =>
    Object.fromEntries(
      Object.keys(rounds[0]!).map((operation) => {
        const runs = rounds.map((slice) => slice[operation]!)
        return [operation, rowOf(runs, copiesUs)]
      }),
    )
  return Object.fromEntries(sides.map(({ name }, at) => [name, tableOf(slices[at]!)]))
}
