// The timers and tasks of one custom store, with buttons that cancel, retry and dismiss them.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { TimerView } from '../../src/server/console/view.ts'
import { inUrl, request } from '../data/api.ts'
import { useParameter } from '../data/use-route.ts'
import { moment, printable } from '../ui/format.ts'
import { List } from '../ui/list.tsx'
import { Alert, Badge, Dialog, Empty, Segments } from '../ui/parts.tsx'
import { AllFailures, Failure } from './failures.tsx'
import type { PageProps } from './page.ts'

const STATES = { '': 'All', waiting: 'Waiting', running: 'Running', failed: 'Failed' }
const VERBS = { waiting: 'Cancel', running: 'Cancel', failed: 'Review' }

type TimersProps = Pick<PageProps, 'revision' | 'onChange'> & { readonly store: string }

export function Timers({ store, revision, onChange }: TimersProps): JSX.Element {
  const [state, setState] = useParameter('state', Object.keys(STATES))
  const [selected, select] = useState<TimerView | 'all'>()
  const one = selected === 'all' ? undefined : selected
  const close = (): void => {
    select(undefined)
    onChange()
  }
  return (
    <>
      <h2>
        <a href="#/stores">Stores</a> / Timers and tasks of {store}
      </h2>
      <List<TimerView>
        name="timers"
        filter={`&store=${inUrl(store)}&state=${state}`}
        revision={revision}
        idOf={({ shard, key, id }) => JSON.stringify([shard, key, id])}
        tools={
          <>
            <Segments label="State" options={STATES} value={state} set={setState} />
            {state === 'failed' && (
              <button onClick={() => select('all')}>Retry or dismiss all</button>
            )}
          </>
        }
        empty={
          <Empty
            title={`No ${state} timers or tasks`}
            hint="Commands add them with `this.schedule` and `this.task`."
          />
        }
        columns={[
          ['ID', ({ id }) => <span class="mono key">{printable(id)}</span>],
          ['Key', ({ key }) => <span class="mono key">{printable(key ?? '–')}</span>],
          ['Shard', ({ shard }) => shard, 'minor'],
          ['Function', ({ kind, name }) => `${printable(name)} (${kind})`, 'minor'],
          ['User', ({ user }) => printable(user ?? '–'), 'minor'],
          ['State', (row) => <State row={row} />, 'grow'],
          [
            'Time',
            ({ atMs }) => (Number.isNaN(new Date(atMs).getTime()) ? 'never' : moment(atMs)),
            'number minor',
          ],
          [
            'Action',
            (row) => <button onClick={() => select(row)}>{VERBS[row.state]}</button>,
            'number',
          ],
        ]}
      />
      {selected === 'all' && <AllFailures store={store} close={close} />}
      {one?.state === 'failed' && <Failure store={store} row={one} close={close} />}
      {one && one.state !== 'failed' && <Confirmation store={store} row={one} close={close} />}
    </>
  )
}

function State({ row: { state, attempt = 0, error = '' } }: { row: TimerView }): JSX.Element {
  return (
    <span title={error}>
      <Badge tone={state === 'failed' ? 'warn' : 'info'}>{state}</Badge>{' '}
      {attempt > 0 && `attempt ${attempt} `}
      {error && printable(error)}
    </span>
  )
}

function Confirmation({
  store,
  row,
  close,
}: {
  store: string
  row: TimerView
  close: () => void
}): JSX.Element {
  const { kind, shard, key, id, name, state } = row
  const [isBusy, setBusy] = useState(false)
  const [problem, setProblem] = useState<string>()
  const fail = (message: string): void => {
    setProblem(message)
    setBusy(false)
  }
  const confirm = (): void => {
    setBusy(true)
    request<{ existed: boolean }>(`/api/timers/cancel?store=${inUrl(store)}`, {
      kind,
      shard,
      key,
      id,
    }).then(
      ({ existed }) => (existed ? close() : fail(`The ${kind} has already run or been cancelled`)),
      ({ message }: Error) => fail(message),
    )
  }
  const action = `Cancel ${kind}`
  return (
    <Dialog title={action} close={close}>
      <div class="stack">
        <p>
          The {kind} <code>{printable(id)}</code> of{' '}
          {key === undefined ? `shard ${shard}` : `key ${printable(key)}`} will{' '}
          {state === 'running' ? 'abort' : 'not run'} {name}.
        </p>
        {problem && <Alert>{problem}.</Alert>}
        <div class="buttons end">
          <button onClick={close}>Close</button>
          <button class="danger" aria-disabled={isBusy} onClick={confirm}>
            {action}
          </button>
        </div>
      </div>
    </Dialog>
  )
}
