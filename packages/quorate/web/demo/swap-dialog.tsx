// Confirms a swap, shows the lines that it would change in a program, and follows its progress.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Parts } from '../../src/dev/demo/demo-view.ts'
import { differingNames } from '../../src/dev/demo/part-names.ts'
import { Alert, Dialog } from '../ui/parts.tsx'
import type { Demo } from './use-demo.ts'

/** Every variant has the same number of lines, so that they compare line by line. */
function programOf(
  { consensus, storage, partitioner }: Parts,
  hashShards: number,
): readonly string[] {
  return [
    "import { openStore } from 'quorate'",
    `import { ${consensus} } from 'quorate/${consensus}'`,
    `import { ${storage}Storage } from 'quorate/storage-${storage}'`,
    '',
    'const store = await openStore({',
    `  consensus: ${consensus}(),`,
    `  storage: ${storage}Storage(${storage === 'memory' ? '' : "'./store'"}),`,
    `  shards: ${partitioner === 'ranges' ? "'auto'" : hashShards},`,
    '})',
  ]
}

export function SwapDialog({
  demo,
  to,
  close,
}: {
  demo: Demo
  to: Parts
  close: () => void
}): JSX.Element {
  const { view, isBusy, problem, run } = demo
  const [from] = useState(view)
  const result = view.generation !== from.generation && !isBusy ? view.lastSwap : undefined
  const before = programOf(from, view.hashShards)
  const isStorageOnly = from.consensus === to.consensus && from.partitioner === to.partitioner
  return (
    <Dialog
      title={`${result ? 'Swapped' : 'Swap'} ${differingNames(from, to)} for ${differingNames(to, from)}`}
      close={close}
    >
      <div class="stack">
        <p>
          {(result?.isRolling ?? isStorageOnly)
            ? 'One host at a time restarts with the new storage and copies its data from the others, while clients keep working.'
            : 'This swap starts a new cluster and carries the data over by backup and restore. Clients are disconnected meanwhile.'}
          {isStorageOnly &&
            !result &&
            ' With fewer than three replicas, the swap takes a short outage instead.'}{' '}
          In your own program, these lines change:
        </p>
        <pre class="diff" tabIndex={0}>
          {programOf(to, view.hashShards).map((line, at) =>
            line === before[at] ? (
              <span>{line}</span>
            ) : (
              <>
                <del class="bad">{before[at]}</del>
                <ins class="good">{line}</ins>
              </>
            ),
          )}
        </pre>
        {to.storage === 'memory' && !result && (
          <p class="callout warn">
            A cluster in memory loses its data when the demo or a majority of its hosts stops.
          </p>
        )}
        {isBusy && (
          <p class="callout info working" role="status">
            {view.step ?? 'Working'}…
          </p>
        )}
        {problem && <Alert>{problem}.</Alert>}
        {result && (
          <>
            <p class="callout good" role="status">
              <b>
                {result.isRolling
                  ? 'Every host has its data again.'
                  : 'The new cluster has your data.'}
              </b>{' '}
              {result.calls &&
                `${result.calls.failed} of ${result.calls.total} calls failed during the swap. `}
              The charts of the overview continue, and mark the swap.
            </p>
            <details>
              <summary>Files</summary>
              <p>
                The cluster runs in <code>{result.newDirectory}</code>.{' '}
                {result.backup && (
                  <>
                    {' '}
                    The backup is <code>{result.backup}</code>.
                  </>
                )}
              </p>
              {result.oldDirectories.length > 0 && (
                <p>
                  The old host directories are kept: <code>{result.oldDirectories.join(', ')}</code>
                  .
                </p>
              )}
            </details>
          </>
        )}
        <div class="buttons end">
          <button class={result ? 'primary' : ''} onClick={close}>
            {result ? 'Done' : isBusy ? 'Hide' : 'Cancel'}
          </button>
          {!result && (
            <button
              class="primary"
              disabled={isBusy}
              onClick={() => run({ action: 'swap', ...to })}
            >
              Swap
            </button>
          )}
        </div>
      </div>
    </Dialog>
  )
}
