// The dialogs that show, retry and dismiss the failed timers and tasks of a custom store.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { TimerView } from '../../src/server/console/view.ts'
import { inUrl, request } from '../data/api.ts'
import { useParameter } from '../data/use-route.ts'
import { printable } from '../ui/format.ts'
import { Alert, Dialog } from '../ui/parts.tsx'

const NO_RETRY = 'a command has handled the failure, or it occurred before all hosts were upgraded'

interface Props {
  readonly store: string
  readonly close: () => void
}

interface Resolved {
  readonly count: number
  readonly skipped: number
  readonly next?: string
}

export function Failure({ row, ...props }: Props & { readonly row: TimerView }): JSX.Element {
  const { kind, shard, key, id, name, error = '', cause, args, result, canRetry = false } = row
  return (
    <Dialog title={`Failed ${kind}`} close={props.close}>
      <div class="stack">
        <p>
          <code>{printable(name)}</code> of{' '}
          {key === undefined ? `shard ${shard}` : `key ${printable(key)}`} has failed with{' '}
          {printable(error)}
        </p>
        {cause !== undefined && <p>Cause: {printable(cause)}</p>}
        {args && (
          <pre tabIndex={0}>{JSON.stringify({ arguments: args, result }, undefined, 2)}</pre>
        )}
        {canRetry && !args && <p>Its arguments are kept, but are too large to show.</p>}
        {!canRetry && <p>It cannot be retried: {NO_RETRY}.</p>}
        <Actions {...props} filter={{ shard, key, id }} canRetry={canRetry} subject={kind} />
      </div>
    </Dialog>
  )
}

export function AllFailures(props: Props): JSX.Element {
  // The list keeps its search in the URL, which is read when the dialog opens.
  const [prefix] = useParameter('prefix')
  return (
    <Dialog title="All failures" close={props.close}>
      <div class="stack">
        <p>
          This applies to every failed timer and task of {props.store}
          {prefix !== '' && ` whose ID starts with “${printable(prefix)}”`}, on all pages. Dismissed
          work is deleted permanently.
        </p>
        <Actions {...props} filter={{ prefix }} canRetry subject="all" />
      </div>
    </Dialog>
  )
}

interface ActionsProps extends Props {
  readonly filter: object
  readonly canRetry: boolean
  readonly subject: string
}

function Actions({ store, close, filter, canRetry, subject }: ActionsProps): JSX.Element {
  const [isBusy, setBusy] = useState(false)
  const [problem, setProblem] = useState<string>()
  const stay = (message: string): void => {
    setProblem(message)
    setBusy(false)
  }
  const run = (action: 'retry' | 'dismiss'): void => {
    setBusy(true)
    resolveAll(`/api/timers/${action}?store=${inUrl(store)}`, filter).then(
      ({ count, skipped }) => {
        if (skipped > 0) return stay(`Retried ${count}, but not ${skipped}: ${NO_RETRY}`)
        return count === 0 ? stay(`There is no failure left to ${action}`) : close()
      },
      ({ message }: Error) => stay(message),
    )
  }
  return (
    <>
      {problem && <Alert>{problem}.</Alert>}
      <div class="buttons end">
        <button onClick={close}>Close</button>
        <button class="danger" aria-disabled={isBusy} onClick={() => run('dismiss')}>
          Dismiss {subject}
        </button>
        {canRetry && (
          <button class="primary" aria-disabled={isBusy} onClick={() => run('retry')}>
            Retry {subject}
          </button>
        )}
      </div>
    </>
  )
}

async function resolveAll(path: string, filter: object): Promise<Resolved> {
  let total: Resolved = { count: 0, skipped: 0 }
  do {
    const page: Resolved = await request(path, { ...filter, after: total.next })
    total = { ...page, count: total.count + page.count, skipped: total.skipped + page.skipped }
  } while (total.next !== undefined)
  return total
}
