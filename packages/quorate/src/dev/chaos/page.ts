// The report of a chaos run as one HTML page, without scripts or external files.
import type { Finding } from './checks.ts'
import type { Recorded } from './history.ts'
import type { ChaosRun } from './run.ts'
import { tracks } from './schedule.ts'

const STYLE = `
:root { color-scheme: light dark; } body { font: 15px/1.5 system-ui, sans-serif; margin: 2rem auto; padding: 0 1rem; max-width: 62rem; }
h1 { font-size: 1.4rem; } h2 { font-size: 1.1rem; margin-top: 2rem; } code { overflow-wrap: anywhere; } .scroll { overflow-x: auto; }
table { border-collapse: collapse; } td, th { text-align: left; padding: .2rem 1.2rem .2rem 0; border-bottom: 1px solid #8884; }
svg { min-width: 40rem; } text { fill: currentColor; font-size: 13px; }
.ok { fill: #3b82c4; } .unknown { fill: #e0a020; } .failed { fill: #d0452f; } .fault { fill: #888; }
`
const LEFT = 90
const WIDTH = 900
const HEIGHT = 160
const LANE = 22
const BARS_MAX = 300
const OUTCOMES = ['ok', 'unknown', 'failed'] as const

/** What the page shows besides the run. */
export interface PageOptions {
  readonly headline: string
  /** The command that repeats the schedule. */
  readonly command: string
  readonly findings: readonly Finding[]
}

export function reportPage(run: ChaosRun, { headline, command, findings }: PageOptions): string {
  const checks = findings.map(({ guarantee, verdict, checked }) => [guarantee, verdict, checked])
  const violations = findings
    .flatMap((one) => one.violations)
    .map((line) => `<p><code>${text(line)}</code></p>`)
  const faults = run.faults.map(({ startMs, endMs, description }) => [
    seconds(startMs),
    endMs === undefined ? 'never' : seconds(endMs),
    description,
  ])
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Chaos run: ${text(headline)}</title><style>${STYLE}</style></head><body><main>
<h1>Chaos run: ${text(headline)}</h1>
<p><code>${text(command)}</code></p>
${table(['guarantee', 'verdict', 'checked'], checks)}
${violations.join('\n')}
<p><a href="linearizability.html">The order of the calls, or the step that no order explains</a></p>
<h2>Calls and faults over time</h2>
<p>From the bottom of each bar: answered (blue), outcome unknown (yellow), failed (red).</p>
<div class="scroll" tabindex="0">${timeline(run)}</div>
<h2>Calls</h2>
${table(['call', 'result', 'count', 'median ms', 'p99 ms', 'longest ms'], latencies(run.operations))}
<h2>Faults</h2>
${table(['injected', 'healed', 'fault'], faults)}
</main></body></html>
`
}

function timeline({ operations, faults, durationMs }: ChaosRun): string {
  const barMs = Math.ceil(durationMs / BARS_MAX / 1_000) * 1_000
  const bars = Array.from({ length: Math.floor(durationMs / barMs) + 1 }, () => ({
    ok: 0,
    unknown: 0,
    failed: 0,
  }))
  for (const one of operations) {
    const bar = bars[Math.floor(one.return / barMs)]
    if (bar !== undefined) bar[one.outcome] += 1
  }
  const most = Math.max(1, ...bars.map(({ ok, unknown, failed }) => ok + unknown + failed))
  const totalMs = bars.length * barMs
  const span = (startMs: number, endMs: number): string =>
    `x="${(LEFT + (startMs / totalMs) * WIDTH).toFixed(1)}" width="${(((endMs - startMs) / totalMs) * WIDTH).toFixed(1)}"`
  const calls = bars.flatMap((bar, at) => {
    let top = HEIGHT
    return OUTCOMES.filter((outcome) => bar[outcome] > 0).map((outcome) => {
      const height = (bar[outcome] / most) * HEIGHT
      top -= height
      return `<rect class="${outcome}" ${span(at * barMs, (at + 0.9) * barMs)} y="${top.toFixed(1)}" height="${height.toFixed(1)}"/>`
    })
  })
  const laneTop = (lane: number): number => HEIGHT + 8 + lane * LANE
  const marks = faults.map(
    ({ track, startMs, endMs = durationMs, description }) =>
      `<rect class="fault" ${span(startMs, endMs)} y="${laneTop(tracks.indexOf(track))}" height="16"><title>${text(description)}</title></rect>`,
  )
  const labels = tracks.map((track, lane) => `<text y="${laneTop(lane) + 13}">${track}</text>`)
  const axis = laneTop(tracks.length) + 13
  return `<svg viewBox="0 0 ${LEFT + WIDTH} ${axis + 5}" role="img" aria-label="Calls per second and faults; the tables below have the figures">
<text y="13">${Math.round((most * 1_000) / barMs)} calls/s</text><text x="${LEFT}" y="${axis}">0 s</text>
<text x="${LEFT + WIDTH}" y="${axis}" text-anchor="end">${seconds(totalMs)}</text>${[...calls, ...marks, ...labels].join('')}</svg>`
}

type Row = readonly (string | number)[]

function latencies(operations: readonly Recorded[]): Row[] {
  const groups = new Map<string, number[]>()
  for (const { input, level, code = 'answered', call, return: end } of operations) {
    const name = `${level === undefined ? input.op : `get, ${level}`}\t${code}`
    const times = groups.get(name) ?? []
    groups.set(name, times)
    times.push(end - call)
  }
  return [...groups]
    .sort(([a], [b]) => a.localeCompare(b, 'en'))
    .map(([name, times]) => {
      const sorted = Float64Array.from(times).sort()
      const quantile = (part: number): string =>
        (sorted[Math.ceil(part * sorted.length) - 1] ?? 0).toFixed(1)
      return [...name.split('\t'), times.length, quantile(0.5), quantile(0.99), quantile(1)]
    })
}

function table(head: Row, rows: readonly Row[]): string {
  const lines = [rowOf('th', head), ...rows.map((row) => rowOf('td', row))]
  return `<div class="scroll" tabindex="0"><table>${lines.join('\n')}</table></div>`
}

function rowOf(tag: 'th' | 'td', cells: Row): string {
  return `<tr>${cells.map((cell) => `<${tag}>${text(String(cell))}</${tag}>`).join('')}</tr>`
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`
}

function text(plain: string): string {
  return plain.replaceAll(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
}
