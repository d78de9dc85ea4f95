// The controls of the demo, above every page: swap parts, load data, run traffic and add a host.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Parts } from '../../src/dev/demo/demo-view.ts'
import { PART_NAMES } from '../../src/dev/demo/part-names.ts'
import { Segments } from '../ui/parts.tsx'
import { ExampleLink } from './example-link.tsx'
import { SwapDialog } from './swap-dialog.tsx'
import type { Demo } from './use-demo.ts'

const PARTS = [
  ['consensus', 'Consensus'],
  ['storage', 'Storage'],
  ['partitioner', 'Partitioner'],
] as const

export function DemoBar({ demo, isEmpty }: { demo: Demo; isEmpty: boolean }): JSX.Element {
  const { view, isBusy, problem, notice, dismiss, run } = demo
  const { consensus, storage, partitioner, hasTraffic } = view
  const [target, setTarget] = useState<Parts>()
  const propose = (change: Partial<Parts>): void => {
    dismiss()
    setTarget({ consensus, storage, partitioner, ...change })
  }
  return (
    <section class="demo bar" aria-label="Demo controls">
      <div class="buttons">
        <div class="demo-title">
          <b>Demo</b>
          <ExampleLink />
        </div>
        {PARTS.map(([part, label]) => (
          <div key={part}>
            <p class="soft" aria-hidden="true">
              {label}
            </p>
            <Segments
              label={label}
              options={PART_NAMES[part]}
              value={view[part]}
              disabled={isBusy}
              set={(name) => propose({ [part]: name })}
            />
          </div>
        ))}
      </div>
      <div class="buttons">
        <button
          class={isEmpty ? 'primary' : ''}
          aria-disabled={isBusy}
          onClick={() => run({ action: 'load' })}
        >
          Load sample data
        </button>
        <button
          aria-disabled={isBusy}
          onClick={() => run({ action: hasTraffic ? 'stop-traffic' : 'start-traffic' })}
        >
          {hasTraffic ? 'Stop' : 'Start'} traffic
        </button>
        <button aria-disabled={isBusy} onClick={() => run({ action: 'add' })}>
          Add host
        </button>
      </div>
      {target && <SwapDialog demo={demo} to={target} close={() => setTarget(undefined)} />}
      {!target && isBusy && !problem && (
        <p class="toast callout info working" role="status">
          {view.step ?? 'Working'}…
        </p>
      )}
      {!target && !isBusy && notice && (
        <p class="toast callout good" role="status">
          {notice}. <button onClick={dismiss}>Dismiss</button>
        </p>
      )}
      {!target && problem && (
        <p class="toast callout bad" role="alert">
          {problem}. <button onClick={dismiss}>Dismiss</button>
        </p>
      )}
    </section>
  )
}
