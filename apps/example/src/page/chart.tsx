// The writer's latency and failures over the last minute, with the user's actions.
import type { JSX } from 'preact'
import { Plot } from '../../../../packages/quorate/web/design/plot.tsx'
import type { WriterReport } from '../writer.ts'

const SPAN_SECONDS = 60
const format = (ms: number): string => (ms < 1_000 ? `${ms} ms` : `${(ms / 1_000).toFixed(1)} s`)

export function WriterChart({ writer }: { writer: WriterReport }): JSX.Element {
  const { succeeded, failed, samples, actions } = writer
  const now = Math.ceil(Date.now() / 1_000)
  const values = samples.map(({ slowestMs }) => slowestMs)
  return (
    <section class="card">
      <div class="bar">
        <h2>A writer uses every shard</h2>
        <p class="soft">The slowest write of each second. Red lines mark failed writes.</p>
        <span id="writer" class={`badge ${failed > 0 ? 'bad' : 'good'}`}>
          {succeeded} succeeded, {failed} failed
        </span>
      </div>
      <Plot
        seconds={samples.map(({ second }) => second)}
        lines={[{ label: 'slowest write', colour: '--accent', values }]}
        most={Math.max(50, ...values)}
        marks={samples.filter((sample) => sample.failed > 0).map(({ second }) => second)}
        labels={actions}
        monitor={{ span: [now - SPAN_SECONDS, now], format, isBytes: false }}
      />
    </section>
  )
}
