// Confirms a swap, shows the lines that it would change in a program, and follows its progress.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Parts } from '../../src/dev/demo/demo-view.ts'
import { differingNames } from '../../src/dev/demo/part-names.ts'
import { Alert, Dialog } from '../ui/parts.tsx'
import type { Demo } from './use-demo.ts'

const METHODS = {
  consensus: {
    how: 'A few shards at a time change their algorithm, while clients keep working. No host restarts, and no data is copied.',
    done: 'Every shard runs the new algorithm.',
  },
  storage: {
    how: 'One host at a time restarts with the new storage and copies its data from the others, while clients keep working.',
    done: 'Every host has its data again.',
  },
  backup: {
    how: 'This swap starts a new cluster and carries the data over by backup and restore. Clients are disconnected meanwhile.',
    done: 'The new cluster has your data.',
  },
}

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
  const result = view.swaps !== from.swaps && !isBusy ? view.lastSwap : undefined
  const before = programOf(from, view.hashShards)
  const isStorageOnly = from.consensus === to.consensus && from.partitioner === to.partitioner
  const isConsensus = from.consensus !== to.consensus
  // The page's view of the other parts may be behind, and sending it would swap them back.
  const changes = Object.entries(to).filter(([part, name]) => name !== from[part as keyof Parts])
  const copy = (result?.isRolling ?? isStorageOnly) ? METHODS.storage : METHODS.backup
  const method = isConsensus ? METHODS.consensus : copy
  return (
    <Dialog
      title={`${result ? 'Swapped' : 'Swap'} ${differingNames(from, to)} for ${differingNames(to, from)}`}
      close={close}
    >
      <div class="stack">
        <p>
          {method.how}
          {isStorageOnly &&
            !result &&
            ' With fewer than three replicas, the swap takes a short outage instead.'}{' '}
          In your own program, {isConsensus ? 'this is one call' : 'these lines change'}:
        </p>
        <pre class="diff" tabIndex={0}>
          {isConsensus ? (
            <ins class="good">{`await store.kv.admin.setConsensus('${to.consensus}')`}</ins>
          ) : (
            programOf(to, view.hashShards).map((line, at) =>
              line === before[at] ? (
                <span>{line}</span>
              ) : (
                <>
                  <del class="bad">{before[at]}</del>
                  <ins class="good">{line}</ins>
                </>
              ),
            )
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
              <b>{method.done}</b>{' '}
              {result.calls &&
                `${result.calls.failed} of ${result.calls.total} calls failed during the swap, and the slowest took ${Math.ceil(result.calls.slowestMs)} ms. `}
              {result.calls?.errors.map((error) => `${error}. `)}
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
              aria-disabled={isBusy}
              onClick={() => run({ action: 'swap', ...Object.fromEntries(changes) })}
            >
              Swap
            </button>
          )}
        </div>
      </div>
    </Dialog>
  )
}
