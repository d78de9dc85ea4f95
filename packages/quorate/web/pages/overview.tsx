// The first page: is the cluster healthy, how many failures can it take, how full is it, and what needs doing.
import type { ComponentChildren, JSX } from 'preact'
import type { ClusterEvent, ClusterView } from '../../src/server/console/view.ts'
import { HostButtons } from '../demo/host-buttons.tsx'
import { counted, figure, moment, percent, size, sum } from '../ui/format.ts'
import { Card, Meter, Prose } from '../ui/parts.tsx'
import { Charts } from './charts.tsx'
import { HostName, leadsOf, usagesOf } from './hosts.tsx'
import { Moves } from './moves.tsx'
import type { PageProps } from './page.ts'
import { healthOf } from './page.ts'

const TONES = { unavailable: 'bad', degraded: 'warn', notice: 'info' }

export function Overview({ cluster: { view, points, events }, demo }: PageProps): JSX.Element {
  return (
    <>
      <Summary view={view} />
      <div class="columns">
        <div class="stack">
          {view.findings.length > 0 && (
            <Card title="What to do">
              <ul class="findings">
                {view.findings.map(({ level, text, advice }) => (
                  <li key={text} class={`dotted ${TONES[level]}`}>
                    <p>
                      <b>{text}.</b>{' '}
                      <span class="soft">
                        <Prose text={advice} />
                      </span>
                    </p>
                  </li>
                ))}
              </ul>
            </Card>
          )}
          {demo && view.findings.length === 0 && view.shards.every(({ keys }) => keys === 0) && (
            <Card title="Your cluster is running">
              <p class="soft">
                Load the sample data and start traffic. Then kill a host, or swap the consensus
                algorithm, and check that your keys are still there.{' '}
                <a href="#/seats">Book a seat</a> to try a custom store.
              </p>
            </Card>
          )}
          <Charts points={points} events={events} />
        </div>
        <div class="stack">
          <Card title="Hosts" aside={<a href="#/hosts">Details</a>}>
            <ul class="lines">
              {view.hosts.map((host) => (
                <li key={host.id} data-host={host.id}>
                  <div>
                    <HostName host={host} demo={demo} />
                    <p class="soft">
                      Leads {leadsOf(view, host.id)} of {counted(host.holds.length, 'shard')}
                    </p>
                  </div>
                  <HostButtons id={host.id} demo={demo} />
                </li>
              ))}
            </ul>
          </Card>
          <Moves view={view} />
          <Events events={events} />
        </div>
      </div>
    </>
  )
}

function Tile({
  title,
  value,
  tone = '',
  children,
}: {
  title: string
  value: string
  tone?: string
  children: ComponentChildren
}): JSX.Element {
  return (
    <div class="card">
      <dt>{title}</dt>
      <dd class={`value ${tone}`}>{value}</dd>
      <dd class="soft">{children}</dd>
    </div>
  )
}

function Summary({ view }: { view: ClusterView }): JSX.Element {
  const { hosts, shards, leaderless, failuresTolerated: spare = 0, replicationFactor = 1 } = view
  const { stores } = view
  const [word, tone] = healthOf(view)
  // The limit that new data would reach first.
  const [fullest] = hosts
    .flatMap((host) => usagesOf(host).map((usage) => ({ ...usage, host: host.id })))
    .toSorted((a, b) => a.total - a.used - (b.total - b.used))
  const reported = new Set(hosts.flatMap((host) => host.shards.map(({ shard }) => shard)))
  return (
    <dl class="tiles">
      <Tile title="Status" value={word} tone={tone}>
        {hosts.filter(({ reachable }) => reachable).length} of {counted(hosts.length, 'host')} up
        <br />
        {shards.length - leaderless.length} of {counted(shards.length, 'shard')} with a leader
      </Tile>
      <Tile
        title="Fault tolerance"
        value={spare > 0 ? counted(spare, 'host') : 'None'}
        tone={spare > 0 ? '' : spare < 0 ? 'bad' : 'warn'}
      >
        {spare > 0
          ? 'can fail without an outage'
          : spare < 0
            ? 'A quorum is already lost'
            : 'A failure can cause an outage'}
        <br />
        Replication factor {replicationFactor}
      </Tile>
      <Tile title="Capacity used" value={fullest ? percent(fullest.share) : 'No limit'}>
        {fullest
          ? `${fullest.name} on host ${fullest.host}: ${size(Math.max(0, fullest.total - fullest.used))} free`
          : 'No host has a quota'}
        {fullest && <Meter share={fullest.share} />}
      </Tile>
      <Tile
        title="Keys"
        value={`${reported.size < shards.length ? '≥ ' : ''}${figure(sum(shards.map(({ keys }) => keys)))}`}
      >
        {size(sum(shards.map(({ bytes }) => bytes)))} of data
        <br />
        <a href="#/keys">Browse keys</a>
        {stores.length > 0 && (
          <p>
            <a href="#/stores">
              {size(sum(stores.map(({ bytes }) => bytes)))} in {counted(stores.length, 'store')}
            </a>
          </p>
        )}
      </Tile>
    </dl>
  )
}

function Events({ events }: { events: readonly ClusterEvent[] }): JSX.Element {
  return (
    <Card title="Events">
      <ol class="events" tabIndex={0} aria-label="Events, newest first">
        {events.toReversed().map(({ atMs, level, text }) => (
          <li key={atMs + text} class={`dotted ${level}`}>
            <p>{text}</p>
            <time class="soft" dateTime={new Date(atMs).toISOString()}>
              {moment(atMs)}
            </time>
          </li>
        ))}
      </ol>
    </Card>
  )
}
