// The running moves, repairs, splits and merges, with the step that each has reached.
import type { JSX } from 'preact'
import type { ClusterView } from '../../src/server/console/view.ts'
import { percent } from '../ui/format.ts'
import { Card, Meter } from '../ui/parts.tsx'

const TITLES = { move: 'Move', repair: 'Repair', split: 'Split', merge: 'Merge' }

/** Nothing while no job runs. */
export function Moves({ view }: { view: ClusterView }): JSX.Element | null {
  const { jobs = [] } = view
  if (jobs.length === 0) return null
  return (
    <Card title="Jobs">
      <ul class="moves">
        {jobs.map(({ kind, subject, detail, step, progress, stuck }) => (
          <li key={subject} data-move={subject}>
            <p>
              <b>
                {TITLES[kind]}: {subject}
              </b>{' '}
              <span class="soft">{detail}</span>
            </p>
            <p class="soft">
              {percent(progress)}, {stuck === undefined ? step : `stuck: ${stuck}`}
            </p>
            <Meter share={progress} tone={stuck === undefined ? 'info' : 'warn'} />
          </li>
        ))}
      </ul>
    </Card>
  )
}
