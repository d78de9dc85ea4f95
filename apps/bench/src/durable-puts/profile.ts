// Summarises a CPU profile of Node: the share of busy time that each function took itself.
import { readFile } from 'node:fs/promises'
import type { Profiler } from 'node:inspector'
import { round } from '../record.ts'

/** A line of a profile. */
export interface ProfileRow {
  readonly function: string
  readonly percent: number
}

/** The `count` most expensive functions in the second half of a profile, when hot code is compiled. */
export async function hottest(file: string, count: number): Promise<ProfileRow[]> {
  const { nodes, samples = [] } = JSON.parse(await readFile(file, 'utf8')) as Profiler.Profile
  const names = new Map(nodes.map(({ id, callFrame }) => [id, nameOf(callFrame)]))
  const busy = samples
    .slice(Math.floor(samples.length / 2))
    .map((id) => names.get(id) ?? '(unknown)')
    .filter((name) => name !== '(idle)')
  const hits = new Map<string, number>()
  for (const name of busy) hits.set(name, (hits.get(name) ?? 0) + 1)
  return [...hits]
    .toSorted(([, a], [, b]) => b - a)
    .slice(0, count)
    .map(([name, own]) => ({ function: name, percent: round((100 * own) / busy.length) }))
}

function nameOf({ functionName, url, lineNumber }: Profiler.ProfileNode['callFrame']): string {
  return url === '' ? functionName : `${functionName} ${url.split('/').at(-1)}:${lineNumber + 1}`
}
