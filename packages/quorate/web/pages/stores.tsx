// One card for each custom store: its versions, size, rates and shards.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { StoreView } from '../../src/server/console/view.ts'
import { useParameter } from '../data/use-route.ts'
import { figure, size } from '../ui/format.ts'
import type { Tone } from '../ui/parts.tsx'
import { Alert, Badge, Card, Empty, Pager, Table } from '../ui/parts.tsx'
import { Moves } from './moves.tsx'
import type { PageProps } from './page.ts'
import { Records } from './records.tsx'
import { Timers } from './timers.tsx'

const PAGE_SHARDS = 16

export function Stores({ cluster: { view }, demo, revision, onChange }: PageProps): JSX.Element {
  const [selected] = useParameter('timers')
  const [browsed] = useParameter('records')
  if (browsed !== '') return <Records store={browsed} revision={revision} onChange={onChange} />
  if (selected !== '') return <Timers store={selected} revision={revision} onChange={onChange} />
  if (view.stores.length === 0)
    return (
      <section class="card">
        <Empty
          title="No custom stores yet"
          hint="Write one with `defineStore`, and start the hosts with `--stores ./seats.js`. It appears after its first call."
        >
          {demo && <a href="#/seats">Try the sample store</a>}
        </Empty>
      </section>
    )
  return (
    <>
      <Moves view={view} />
      {view.stores.map((store) => (
        <Store key={store.name} store={store} />
      ))}
    </>
  )
}

function conditionOf({
  unavailable,
  underReplicated,
  problems,
  hosts,
  shards,
}: StoreView): readonly [string, Tone] {
  if (unavailable.length > 0) return ['unavailable', 'bad']
  if (problems.some((problem) => problem.startsWith('tasks '))) return ['tasks blocked', 'warn']
  if (problems.length > 0) return ['migration failed', 'warn']
  const versions = new Set([...hosts, ...shards].flatMap(({ version }) => version ?? []))
  if (versions.size > 1) return ['deploying', 'info']
  return underReplicated.length > 0 && hosts.length > 1
    ? ['under-replicated', 'warn']
    : ['healthy', 'good']
}

function Store({ store }: { store: StoreView }): JSX.Element {
  const [wantedPage, setPage] = useState(0)
  const { name, bytes, stateVersion, hosts, shards, unavailable, problems, rates } = store
  const [word, tone] = conditionOf(store)
  const codeVersions = [...new Set(hosts.map(({ version }) => version))].map((version) => {
    const ids = hosts.filter((host) => host.version === version).map(({ id }) => id)
    return `${version} on ${ids.join(', ')}`
  })
  const tasks = Object.entries(store.tasks ?? {})
  const failedTasks = tasks.flatMap(([task, { failed }]) => (failed > 0 ? task : []))
  const facts = {
    'State version': stateVersion,
    'Code version': codeVersions.join('; '),
    Size: size(bytes),
    'Commands/s': rates && figure(rates.commands),
    'Queries/s': rates && figure(rates.queries),
    'Errors/s': rates && figure(rates.errors),
    'Pending tasks': figure(tasks.reduce((sum, [, { pending }]) => sum + pending, 0)),
    ...(store.records && {
      Records: <a href={`#/stores?records=${name}`}>Browse {figure(store.records.total)}</a>,
    }),
    Timers: <a href={`#/stores?timers=${name}`}>List timers and tasks</a>,
  }
  // A reshard can remove the shards of the open page.
  const page = wantedPage * PAGE_SHARDS < shards.length ? wantedPage : 0
  const first = page * PAGE_SHARDS
  return (
    <Card title={name} aside={<Badge tone={tone}>{word}</Badge>}>
      {problems.map((problem) => (
        <Alert key={problem}>{problem}</Alert>
      ))}
      {store.failedTimers && (
        <Alert>
          <a href={`#/stores?timers=${name}&state=failed`}>
            Timers have failed and will not run again: {Object.keys(store.failedTimers).join(', ')}
          </a>
        </Alert>
      )}
      {failedTasks.length > 0 && (
        <Alert>
          <a href={`#/stores?timers=${name}&state=failed`}>
            Tasks have failed: {failedTasks.join(', ')}
          </a>
        </Alert>
      )}
      <dl class="facts">
        {Object.entries(facts).map(([title, value]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>{value || '–'}</dd>
          </div>
        ))}
      </dl>
      <Table
        rows={shards
          .slice(first, first + PAGE_SHARDS)
          .map((row, at) => ({ ...row, shard: first + at }))}
        idOf={({ shard }) => shard}
        columns={[
          ['Shard', ({ shard }) => shard],
          [
            'Leader',
            ({ shard, leader }) =>
              unavailable.includes(shard) ? <Badge tone="bad">unavailable</Badge> : leader,
          ],
          ['Voters', ({ voters }) => voters.join(', ')],
          ['Version', ({ version }) => version ?? '–', 'number'],
          ['Size', (row) => size(row.bytes), 'number'],
        ]}
      />
      <Pager page={page} hasNext={first + PAGE_SHARDS < shards.length} go={setPage} />
    </Card>
  )
}
