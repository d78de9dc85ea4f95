// Leads from the demo to the example app, which is a separate program and must be started first.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Dialog } from '../ui/parts.tsx'

export function ExampleLink(): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button class="link" onClick={() => setOpen(true)}>
        Example app
      </button>
      {isOpen && (
        <Dialog title="Example app" close={() => setOpen(false)}>
          <div class="stack">
            <p>
              The example app builds a link shortener from the same parts, and shows the code that
              swaps them: <code>apps/example/src/compose.ts</code>.
            </p>
            <p class="callout info">
              In a clone of Quorate, run <code>npm run example</code>. Then{' '}
              <a href="http://127.0.0.1:7600/" target="_blank">
                open the example app
              </a>
              .
            </p>
            <div class="buttons end">
              <button onClick={() => setOpen(false)}>Close</button>
            </div>
          </div>
        </Dialog>
      )}
    </>
  )
}
