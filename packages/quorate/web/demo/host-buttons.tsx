// The buttons that kill, start, pause, resume and drain one host of the demo.
import type { JSX } from 'preact'
import type { Demo } from './use-demo.ts'

const LABELS = {
  kill: 'Kill',
  restart: 'Start',
  pause: 'Pause',
  resume: 'Resume',
  drain: 'Drain',
  undrain: 'Undrain',
}
const OFFERS = {
  running: ['pause', 'kill'],
  paused: ['resume', 'kill'],
  stopped: ['restart'],
} as const

/** With the host's `placement` state, it can also be drained. */
export function HostButtons({
  id,
  demo,
  placement,
}: {
  id: string
  demo: Demo | undefined
  placement?: string
}): JSX.Element | null {
  if (demo === undefined || !Object.hasOwn(demo.view.hosts, id)) return null
  const actions: (keyof typeof LABELS)[] = [...OFFERS[demo.view.hosts[id] ?? 'stopped']]
  if (placement !== undefined) actions.unshift(placement.startsWith('drain') ? 'undrain' : 'drain')
  return (
    <div class="buttons">
      {actions.map((action, at) => (
        <button
          // Kill and Start are one element, which keeps the focus.
          key={action === 'kill' || action === 'restart' ? 'process' : at}
          class={action === 'kill' ? 'danger' : ''}
          aria-disabled={demo.isBusy}
          aria-label={`${LABELS[action]} host ${id}`}
          onClick={() => demo.run({ action, host: id })}
        >
          {LABELS[action]}
        </button>
      ))}
    </div>
  )
}
