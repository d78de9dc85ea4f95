// One chart over time, drawn by uPlot. The lab loads this module after its first scene.
import type { JSX } from 'preact'
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'
import UPlot from 'uplot'

const HEIGHT = 110

/** One line. */
export interface Line {
  readonly label: string
  /** The name of its colour in the style sheet. */
  readonly colour: string
  readonly dash?: number[]
  readonly values: readonly (number | null)[]
}

/** What is drawn. */
export interface PlotProps {
  readonly seconds: readonly number[]
  readonly lines: readonly Line[]
  /** The top of the scale. */
  readonly most: number
  /** The times of faults, in seconds. */
  readonly marks: readonly number[]
  /** Named moments, oldest first. */
  readonly labels?: readonly { readonly second: number; readonly text: string }[]
  /** Set if `seconds` are Unix times of a running system. */
  readonly monitor?: Monitor
}

interface Monitor {
  readonly span: [from: number, to: number]
  /** Writes a value with its unit. */
  readonly format: (value: number) => string
  /** Puts ticks at powers of two. */
  readonly isBytes: boolean
}

const colourOf = (name: string) => (): string =>
  getComputedStyle(document.documentElement).getPropertyValue(name)

function drawMarks(plot: UPlot, marks: readonly number[]): void {
  const { ctx, bbox } = plot
  ctx.save()
  ctx.strokeStyle = colourOf('--bad')()
  ctx.lineWidth = devicePixelRatio
  ctx.setLineDash([3, 2])
  ctx.beginPath()
  for (const x of marks.map((second) => plot.valToPos(second, 'x', true))) {
    ctx.moveTo(x, bbox.top)
    ctx.lineTo(x, bbox.top + bbox.height)
  }
  ctx.stroke()
  ctx.restore()
}

/** Names stand above their lines. Of names that would overlap, the latest is drawn. */
function drawLabels(plot: UPlot, labels: PlotProps['labels'] = []): void {
  const { ctx, bbox } = plot
  ctx.save()
  ctx.fillStyle = colourOf('--soft')()
  ctx.font = `600 ${11 * devicePixelRatio}px ${getComputedStyle(document.body).fontFamily}`
  ctx.textAlign = 'left'
  ctx.textBaseline = 'bottom'
  let taken = Infinity
  for (const { second, text } of labels.toReversed()) {
    const x = Math.round(plot.valToPos(second, 'x', true))
    ctx.fillRect(x, bbox.top, devicePixelRatio, bbox.height)
    const { width } = ctx.measureText(text)
    const left = Math.min(x - width / 2, ctx.canvas.width - width)
    if (left + width > taken) continue
    ctx.fillText(text, left, bbox.top - devicePixelRatio)
    taken = left - 4 * devicePixelRatio
  }
  ctx.restore()
}

function optionsOf(current: () => PlotProps): UPlot.Options {
  const line = { stroke: colourOf('--line'), width: 1 }
  const axis = {
    stroke: colourOf('--soft'),
    font: '11px system-ui',
    grid: line,
    ticks: { show: false },
  }
  return {
    width: 200,
    height: HEIGHT,
    // All charts of the page show the values of the second under the pointer.
    cursor: { sync: { key: 'lab' }, y: false, drag: { x: false } },
    legend: { markers: { stroke: (_, at) => `var(${current().lines[at - 1]?.colour})` } },
    scales: {
      x: { time: false, range: (_, first, last) => [first, Math.max(first + 10, last + 1)] },
      y: { range: () => [0, current().most * 1.1] },
    },
    axes: [
      { ...axis, size: 20 },
      { ...axis, size: 42, space: 22 },
    ],
    series: [
      { label: 'second' },
      ...current().lines.map(({ label, colour, dash = [] }) => ({
        label,
        dash,
        stroke: colourOf(colour),
        width: 2,
      })),
    ],
    hooks: {
      draw: [
        (plot) => drawMarks(plot, current().marks),
        (plot) => drawLabels(plot, current().labels),
      ],
    },
  }
}

/** Adds times of day, units, shaded areas, and the latest values while nothing is pointed at. */
function monitoring(options: UPlot.Options, current: () => Monitor): UPlot.Options {
  const { format, isBytes } = current()
  const [x, y] = options.axes ?? []
  const font = `11px ${getComputedStyle(document.body).fontFamily}`
  const timeOf = (second: number, step: number): string =>
    new Date(second * 1_000).toLocaleTimeString('en-GB', {
      timeStyle: step < 60 ? 'medium' : 'short',
    })
  const line: UPlot.Series = {
    width: 1.5,
    // An isolated sample has no line.
    points: { show: true, size: 2, width: 1 },
    value(plot, value, at, index) {
      const shown = index === null ? plot.data[at]?.at(-1) : value
      return typeof shown === 'number' ? format(shown) : '–'
    },
  }
  return {
    ...options,
    padding: [14, 24, 0, 0],
    scales: { ...options.scales, x: { time: true, range: () => current().span } },
    axes: [
      {
        ...x,
        font,
        space: 80,
        grid: { show: false },
        values: (_, ticks, _axis, _space, step) => ticks.map((tick) => timeOf(tick, step)),
      },
      {
        ...y,
        font,
        size: 58,
        space: 17,
        values: (_, ticks) => ticks.map(format),
        ...(isBytes && { incrs: Array.from({ length: 50 }, (_, power) => 2 ** power) }),
      },
    ],
    series: options.series.map((one, at) =>
      at === 0 ? one : { ...one, ...line, fill: () => `${(one.stroke as () => string)()}14` },
    ),
  }
}

/** The chart. Its lines may change their values, but not their number. */
export function Plot(props: PlotProps): JSX.Element {
  const place = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot>(undefined)
  const latest = useRef(props)
  latest.current = props
  useLayoutEffect(() => {
    const element = place.current as HTMLDivElement
    const options = optionsOf(() => latest.current)
    const { monitor } = props
    const made = new UPlot(
      monitor ? monitoring(options, () => latest.current.monitor ?? monitor) : options,
      [[]],
      element,
    )
    plot.current = made
    const observer = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: HEIGHT }),
    )
    observer.observe(element)
    const scheme = matchMedia('(prefers-color-scheme: dark)')
    const redraw = (): void => made.redraw(true, true)
    scheme.addEventListener('change', redraw)
    return () => {
      scheme.removeEventListener('change', redraw)
      observer.disconnect()
      made.destroy()
    }
  }, [])
  // The data changes once a second, and the page is rendered more often.
  useEffect(() => {
    plot.current?.setData([[...props.seconds], ...props.lines.map(({ values }) => [...values])])
  }, [JSON.stringify(props)])
  return <div ref={place} />
}
