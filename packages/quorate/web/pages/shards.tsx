// All shards as a map of tiles, and a table of their replicas that can be filtered, sorted and paged.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { ClusterView, ShardSummary } from '../../src/server/console/view.ts'
import { useParameter } from '../data/use-route.ts'
import { counted, figure, partName, size } from '../ui/format.ts'
import type { Column, Tone } from '../ui/parts.tsx'
import { Badge, Card, Empty, Pager, Segments, Table } from '../ui/parts.tsx'
import { Moves } from './moves.tsx'
import type { PageProps } from './page.ts'

const ROWS = 32
/** The most severe first. */
const STATES = {
  'no quorum': 'bad',
  'no leader': 'bad',
  moving: 'info',
  'under-replicated': 'warn',
  healthy: 'good',
} satisfies Record<string, Tone>
const ORDERS = { state: 'Problems first', lag: 'Highest lag', bytes: 'Largest' }

interface Row extends ShardSummary {
  readonly state: keyof typeof STATES
  readonly lag: number
  readonly replicas: readonly {
    readonly host: string
    readonly role: string
    readonly lag: number
  }[]
}

function stateOf(view: ClusterView, { shard, hasQuorum, leader }: ShardSummary): Row['state'] {
  if (!hasQuorum) return 'no quorum'
  if (leader === undefined) return 'no leader'
  if (view.moves.some((move) => move.shard === shard)) return 'moving'
  return view.hosts.length > 1 && view.underReplicated.includes(shard)
    ? 'under-replicated'
    : 'healthy'
}

function rowsOf(view: ClusterView): readonly Row[] {
  const hosts = view.hosts.map(({ id, holds, shards }) => ({
    host: id,
    holds: new Set(holds),
    byShard: new Map(shards.map((one) => [one.shard, one])),
  }))
  return view.shards.map((shard) => {
    const replicas = hosts.flatMap(({ host, holds, byShard }) => {
      const replica = byShard.get(shard.shard)
      if (replica === undefined) return holds.has(shard.shard) ? { host, role: 'down', lag: 0 } : []
      const role = replica.role === 'leader' && host !== shard.leader ? 'stale' : replica.role
      return { host, role, lag: shard.commitIndex - replica.appliedIndex }
    })
    return {
      ...shard,
      state: stateOf(view, shard),
      replicas,
      lag: Math.max(0, ...replicas.map(({ lag }) => lag)),
    }
  })
}

function Replicas({ replicas }: Pick<Row, 'replicas'>): JSX.Element {
  return (
    <span class="replicas">
      {replicas.map(({ host, role, lag }) => (
        <span key={host} data-role={role} title={lag > 0 ? `${role}, ${figure(lag)} behind` : role}>
          <b>{host}</b>{' '}
          <small>
            {role}
            {lag > 0 && ` −${figure(lag)}`}
          </small>
        </span>
      ))}
    </span>
  )
}

export function Shards({ cluster: { view } }: PageProps): JSX.Element {
  const [host, setHost] = useParameter('host', ['', ...view.hosts.map(({ id }) => id)])
  const [only, setOnly] = useParameter('shard')
  const [order, setOrder] = useParameter('order', Object.keys(ORDERS))
  const filter = [host, only, order].join()
  const [paging, setPaging] = useState({ filter, page: 0 })
  const all = rowsOf(view)
  const weight = (row: Row): number =>
    order === 'lag' || order === 'bytes' ? row[order] : -Object.keys(STATES).indexOf(row.state)
  const rows = all
    .filter(
      (row) =>
        (only === '' || String(row.shard) === only) &&
        (host === '' || row.replicas.some((one) => one.host === host)),
    )
    .toSorted((a, b) => weight(b) - weight(a))
  const page = paging.filter === filter && paging.page * ROWS < rows.length ? paging.page : 0
  const isChanging = all.some(({ algorithm = view.consensus }) => algorithm !== view.consensus)
  const consensus: Column<Row> = ['Consensus', ({ algorithm = '' }) => partName(algorithm)]
  const columns: readonly Column<Row>[] = [
    ['Shard', ({ shard }) => <b>{shard}</b>],
    ['State', ({ state }) => <Badge tone={STATES[state]}>{state}</Badge>],
    ['Replicas', ({ replicas }) => <Replicas replicas={replicas} />],
    ...(isChanging ? [consensus] : []),
    ['Lag', ({ lag }) => figure(lag), 'number'],
    [view.consensus === 'paxos' ? 'Ballot' : 'Term', ({ term }) => figure(term), 'number minor'],
    ['Commit index', ({ commitIndex }) => figure(commitIndex), 'number minor'],
    ['Keys', ({ keys }) => figure(keys), 'number minor'],
    ['Size', ({ bytes }) => size(bytes), 'number minor'],
  ]
  const legend = Object.entries(STATES).map(([name, tone]) => {
    const { length } = all.filter(({ state }) => state === name)
    return (
      length > 0 && (
        <Badge key={name} tone={tone}>
          {length} {name}
        </Badge>
      )
    )
  })
  return (
    <>
      <Card title={counted(all.length, 'shard')} aside={<span class="buttons">{legend}</span>}>
        {/* A shortcut for pointers; the table and its filter offer the same to everybody. */}
        <div class="shard-map" aria-hidden="true" data-dense={all.length > 64}>
          {all.map(({ shard, state }) => (
            <span
              key={shard}
              class={STATES[state]}
              data-selected={only === String(shard)}
              title={`Shard ${shard}: ${state}`}
              onClick={() => setOnly(only === String(shard) ? '' : String(shard))}
            >
              {all.length <= 64 && shard}
            </span>
          ))}
        </div>
      </Card>
      <Moves view={view} />
      <div class="card">
        <div class="bar">
          <div class="buttons">
            <input
              type="number"
              min={0}
              aria-label="Shard number"
              placeholder="Shard number"
              value={only}
              onInput={(event) => setOnly(event.currentTarget.value)}
            />
            <select
              aria-label="Host"
              value={host}
              onChange={(event) => setHost(event.currentTarget.value)}
            >
              <option value="">All hosts</option>
              {view.hosts.map(({ id }) => (
                <option key={id} value={id}>
                  Host {id}
                </option>
              ))}
            </select>
          </div>
          <Segments label="Order" options={ORDERS} value={order} set={setOrder} />
        </div>
        {rows.length === 0 ? (
          <Empty title="No matches" hint="Clear the shard number or choose another host." />
        ) : (
          <Table
            columns={columns}
            rows={rows.slice(page * ROWS, (page + 1) * ROWS)}
            idOf={({ shard }) => shard}
          />
        )}
        <div class="bar">
          <span class="soft">
            Leaders are highlighted. Lag counts committed entries that a replica has not applied.
          </span>
          <Pager
            page={page}
            hasNext={(page + 1) * ROWS < rows.length}
            go={(next) => setPaging({ filter, page: next })}
          />
        </div>
      </div>
    </>
  )
}
