// The table of the single hosts, with their ratios to the baseline and the required figures.
import { round } from '../record.ts'
import type { Row } from './single.ts'

/** By figure and number of records. The limit of a figure with rounds applies to its ratio. */
const REQUIRED: Record<string, readonly ['at most' | 'at least', Record<number, number>]> = {
  heapMiB: ['at most', { 300_000: 128, 3_000_000: 128 }],
  restartSeconds: ['at most', { 300_000: 0.6, 3_000_000: 1 }],
  restartAfterKillSeconds: ['at most', { 300_000: 0.6, 3_000_000: 1 }],
  hotCommands: ['at least', { 300_000: 0.9, 3_000_000: 0.8 }],
  hotQueries: ['at least', { 300_000: 0.9, 3_000_000: 0.8 }],
  randomCommands: ['at least', { 300_000: 0.35, 3_000_000: 0.12 }],
  randomQueries: ['at least', { 10_000_000: 0.15 }],
  writtenKBPerCommand: ['at most', { 3_000_000: 10, 10_000_000: 14 }],
}
const LEGEND = `Commands and queries are per CPU second. A ratio to the baseline has its range over the rounds.
residentMiB omits mapped files. writtenKBPerCommand includes the consensus log and compactions.`

/** Prints the tables, and returns their contents. */
export function report(rows: readonly Row[]): object {
  const baseline = rows[0]!
  const table: Record<string, Record<string, number | string>> = {}
  const required: object[] = []
  for (const row of rows) {
    const { storage, records } = row.settings
    const host = `${row === baseline ? 'baseline' : storage} ${records}`
    for (const [figure, value] of Object.entries(row.figures)) {
      ;(table[figure] ??= {})[host] = round(value)
      if (row === baseline) continue
      const ratios = row.rounds[figure]?.map((own, at) => own / baseline.rounds[figure]![at]!)
      const name = ratios ? `${figure} ratio` : figure
      const measured = ratios ? value / baseline.figures[figure]! : value
      if (ratios) {
        const range = `${round(Math.min(...ratios))} to ${round(Math.max(...ratios))}`
        ;(table[name] ??= {})[host] = `${round(measured)} (${range})`
      }
      const [bound, limits] = REQUIRED[figure] ?? []
      const limit = limits?.[records]
      if (limit === undefined) continue
      const isMet = bound === 'at most' ? measured <= limit : measured >= limit
      required.push({ host, name, measured: round(measured), limit: `${bound} ${limit}`, isMet })
    }
  }
  const sorted = Object.fromEntries(Object.entries(table).sort(([a], [b]) => (a < b ? -1 : 1)))
  console.table(sorted)
  console.log(LEGEND)
  if (required.length > 0) console.table(required)
  return { figures: sorted, required }
}
