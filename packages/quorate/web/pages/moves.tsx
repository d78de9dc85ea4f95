// The running moves, repairs, splits, merges and reshards, with the step that each has reached.
import type { JSX } from 'preact'
import type { ClusterView } from '../../src/server/console/view.ts'
import { percent } from '../ui/format.ts'
import { Card, Meter } from '../ui/parts.tsx'

const TITLES = { move: 'Move', repair: 'Repair', split: 'Split', merge: 'Merge' }

/** A reshard has the kind of a split or a merge, but its subject says more. */
function titleOf(kind: keyof typeof TITLES, subject: string): string {
  return subject.startsWith('reshard of ') ? `R${subject.slice(1)}` : `${TITLES[kind]}: ${subject}`
}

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
              <b>{titleOf(kind, subject)}</b> <span class="soft">{detail}</span>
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
