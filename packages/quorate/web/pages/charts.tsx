// The last hour of requests, errors, latency, memory and disk. Dashed lines mark host failures, and solid lines swaps.
import type { JSX } from 'preact'
import type { History, Point } from '../../src/server/console/view.ts'
import { useParameter } from '../data/use-route.ts'
import { Plot } from '../design/plot.tsx'
import { figure, size } from '../ui/format.ts'
import { Card, Segments } from '../ui/parts.tsx'

const RANGES = { auto: 'Auto', m5: '5 min', m15: '15 min', m60: '1 hour' }
const COLOURS = ['--h0', '--h1']

interface Chart {
  readonly title: string
  readonly lines: Readonly<Record<string, Exclude<keyof Point, 'swap' | 'isGap'>>>
  readonly format: (value: number) => string
  readonly colour?: string
}

const CHARTS: readonly Chart[] = [
  { title: 'Requests per second', lines: { reads: 'reads', writes: 'writes' }, format: figure },
  { title: 'Latency', lines: { p50: 'p50Ms', p99: 'p99Ms' }, format: (ms) => `${figure(ms)} ms` },
  {
    title: 'Errors per second',
    lines: { 'failed attempts': 'errors' },
    format: figure,
    colour: '--bad',
  },
  { title: 'Memory, highest host', lines: { process: 'memoryBytes' }, format: size },
  { title: 'Disk, highest host', lines: { volume: 'diskBytes', keys: 'dataBytes' }, format: size },
]

export function Charts({ points, events }: History): JSX.Element {
  const [range, setRange] = useParameter('range', Object.keys(RANGES))
  const toMs = points.at(-1)?.atMs ?? Date.now()
  const recordedMs = Math.max(60_000, toMs - (points[0]?.atMs ?? toMs))
  const fromMs =
    toMs - (range === 'auto' ? Math.min(3_600_000, recordedMs) : Number(range.slice(1)) * 60_000)
  const shown = points.filter(({ atMs }) => atMs >= fromMs)
  const marks = events
    .filter(({ level, atMs }) => level === 'bad' && atMs >= fromMs && atMs <= toMs)
    .map(({ atMs }) => atMs / 1_000)
  const swaps = shown.flatMap(({ atMs, swap }) =>
    swap === undefined ? [] : { second: atMs / 1_000, text: swap },
  )
  const swapped = swaps.map(({ text }) => `; swapped to ${text}`).join('')
  return (
    <Card
      title="Metrics"
      aside={<Segments label="Time range" options={RANGES} value={range} set={setRange} />}
    >
      <div class="charts">
        {CHARTS.map(({ title, lines: fields, format, colour }) => {
          const lines = Object.entries(fields).map(([label, field], at) => ({
            label,
            colour: colour ?? COLOURS[at] ?? '',
            values: shown.map((point) => (point.isGap === true ? null : point[field])),
          }))
          const most = Math.max(0, ...lines.flatMap(({ values }) => values.map(Number)))
          return (
            <figure key={title} data-points={shown.length}>
              <figcaption>{title}</figcaption>
              <div class="plot" role="img" aria-label={`${title}: up to ${format(most)}${swapped}`}>
                <Plot
                  seconds={shown.map(({ atMs }) => atMs / 1_000)}
                  lines={lines}
                  most={Math.max(1, most)}
                  marks={marks}
                  labels={swaps}
                  monitor={{
                    span: [fromMs / 1_000, toMs / 1_000],
                    format,
                    isBytes: format === size,
                  }}
                />
              </div>
            </figure>
          )
        })}
      </div>
    </Card>
  )
}
