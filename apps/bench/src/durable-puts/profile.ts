// Summarises a CPU profile of Node: the share of busy time that each function took itself, and the longest pauses.
import { readFile } from 'node:fs/promises'
import type { Profiler } from 'node:inspector'
import { round } from '../record.ts'

const COLLECTOR = '(garbage collector)'

/** One sample of a profile. */
export interface Sample {
  /** The function that was running. */
  readonly name: string
  /** The time since the sample before. */
  readonly ms: number
}

/** A line of a profile. */
export interface ProfileRow {
  readonly function: string
  readonly percent: number
}

/** The samples of the second half of a profile, when hot code is compiled. */
export async function warmSamples(file: string): Promise<Sample[]> {
  const profile = JSON.parse(await readFile(file, 'utf8')) as Profiler.Profile
  const { nodes, samples = [], timeDeltas = [] } = profile
  const names = new Map(nodes.map(({ id, callFrame }) => [id, nameOf(callFrame)]))
  return samples
    .map((id, at) => ({ name: names.get(id) ?? '(unknown)', ms: (timeDeltas[at] ?? 0) / 1_000 }))
    .slice(Math.floor(samples.length / 2))
}

/** The `count` most expensive functions. */
export function hottest(samples: readonly Sample[], count: number): ProfileRow[] {
  const busy = samples.filter(({ name }) => name !== '(idle)')
  const hits = new Map<string, number>()
  for (const { name } of busy) hits.set(name, (hits.get(name) ?? 0) + 1)
  return [...hits]
    .toSorted(([, a], [, b]) => b - a)
    .slice(0, count)
    .map(([name, own]) => ({ function: name, percent: round((100 * own) / busy.length) }))
}

/** The milliseconds of each garbage collection that was sampled, the longest first. */
export function collections(samples: readonly Sample[]): number[] {
  const found: number[] = []
  let sum = 0
  for (const [at, { name, ms }] of samples.entries()) {
    if (name !== COLLECTOR) continue
    sum += ms
    if (samples[at + 1]?.name === COLLECTOR) continue
    found.push(round(sum))
    sum = 0
  }
  return found.toSorted((a, b) => b - a)
}

/** A time in which a thread did not return to its event loop's wait. */
export interface BusyRow {
  readonly ms: number
  /** The function with most of that time. */
  readonly mostly: string
  readonly mostlyMs: number
}

/** The `count` longest times without a wait. */
export function longestBusy(samples: readonly Sample[], count: number): BusyRow[] {
  const stretches = [new Map<string, number>()]
  for (const { name, ms } of samples) {
    const last = stretches.at(-1) as Map<string, number>
    if (name !== '(idle)') last.set(name, (last.get(name) ?? 0) + ms)
    else if (last.size > 0) stretches.push(new Map())
  }
  return stretches
    .map((stretch) => {
      const parts = [...stretch].toSorted(([, a], [, b]) => b - a)
      const [mostly = '', mostlyMs = 0] = parts[0] ?? []
      const ms = parts.reduce((sum, [, own]) => sum + own, 0)
      return { ms: round(ms), mostly, mostlyMs: round(mostlyMs) }
    })
    .toSorted((a, b) => b.ms - a.ms)
    .slice(0, count)
}

function nameOf({ functionName, url, lineNumber }: Profiler.ProfileNode['callFrame']): string {
  return url === '' ? functionName : `${functionName} ${url.split('/').at(-1)}:${lineNumber + 1}`
}
