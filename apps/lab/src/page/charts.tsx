// The last minute of a store as charts: answers a second, and how long they took. A line marks each moment
// in which something was done to the store, so that its price can be seen.
import type { JSX } from 'preact'
import type { TimedCommand } from '../engine/commands.ts'
import type { ServedSecond } from '../engine/history.ts'
import { SECONDS_KEPT } from '../engine/history.ts'

const WIDTH = 300
const HEIGHT = 46
const STEP = WIDTH / SECONDS_KEPT

interface ChartsProps {
  readonly seconds: readonly ServedSecond[]
  readonly script: readonly TimedCommand[]
  readonly nowMs: number
}

/** The two charts; nothing before the first second is over. */
export function Charts({ seconds, script, nowMs }: ChartsProps): JSX.Element | null {
  const first = seconds[0]?.second
  if (first === undefined) return null
  const x = (atMs: number): number => (atMs / 1_000 - first) * STEP
  const marks = script
    .filter(({ atMs, command }) => !['put', 'get', 'scan'].includes(command.kind) && atMs <= nowMs)
    .map(({ atMs }) => x(atMs))
    .filter((place) => place >= 0)
  const most = Math.max(1, ...seconds.map(({ answers }) => answers))
  const longest = Math.max(1, ...seconds.map(({ p99Ms }) => p99Ms ?? 0))
  const fewest = Math.min(...seconds.map(({ answers }) => answers))
  return (
    <div class="charts">
      <Chart
        title={`Answers a second, up to ${most}`}
        label={`${fewest} to ${most} answers a second in the last ${seconds.length} seconds`}
        marks={marks}
      >
        {seconds.map(({ second, answers }) => {
          const height = (answers / most) * HEIGHT
          return (
            <rect
              key={second}
              x={x(second * 1_000)}
              y={HEIGHT - height}
              width={STEP - 1}
              height={height}
            />
          )
        })}
      </Chart>
      <Chart
        title={`Median and p99, up to ${longest.toFixed(0)} ms`}
        label={`The slowest answers took ${longest.toFixed(0)} ms in the last ${seconds.length} seconds`}
        marks={marks}
      >
        {(['p99Ms', 'medianMs'] as const).map((which) => (
          <path
            key={which}
            class={which}
            d={lineOf(
              seconds.map((each) => each[which]),
              longest,
            )}
          />
        ))}
      </Chart>
    </div>
  )
}

interface ChartProps {
  readonly title: string
  readonly label: string
  readonly marks: readonly number[]
  readonly children: JSX.Element[]
}

function Chart({ title, label, marks, children }: ChartProps): JSX.Element {
  return (
    <figure>
      <figcaption>{title}</figcaption>
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label={label}>
        {children}
        {marks.map((place, at) => (
          <path key={at} class="mark" d={`M${place} 0V${HEIGHT}`} />
        ))}
      </svg>
    </figure>
  )
}

/** A line with gaps where there is no value. */
function lineOf(values: readonly (number | undefined)[], most: number): string {
  return values
    .map((value, at) => {
      if (value === undefined) return ''
      const begins = values[at - 1] === undefined
      const y = HEIGHT - (value / most) * (HEIGHT - 2) - 1
      // A single value is a short line, or it would not be seen.
      return `${begins ? 'M' : 'L'}${at * STEP} ${y.toFixed(1)}${begins ? 'h1' : ''}`
    })
    .join('')
}
