// One card for each host: its state, replicas, replication lag and resources.
import type { JSX } from 'preact'
import type { ClusterView, HostView } from '../../src/server/console/view.ts'
import { HostButtons } from '../demo/host-buttons.tsx'
import type { Demo } from '../demo/use-demo.ts'
import { counted, duration, figure, size } from '../ui/format.ts'
import { Badge, Meter } from '../ui/parts.tsx'
import { Moves } from './moves.tsx'
import type { PageProps } from './page.ts'

/** How many shards a host leads. */
export function leadsOf({ shards }: ClusterView, id: string): number {
  return shards.filter(({ leader }) => leader === id).length
}

/** The limits that a host has, and how much of each it uses. */
export function usagesOf(
  host: HostView,
): { name: string; used: number; total: number; share: number }[] {
  const { usedBytes = 0, quotaBytes = 0, diskBytes = 0, diskFreeBytes = 0 } = host
  return [
    { name: 'Quota', used: usedBytes, total: quotaBytes },
    { name: 'Store memory', used: host.stores?.bytes ?? 0, total: host.stores?.bytesMax ?? 0 },
    { name: 'Disk', used: diskBytes - diskFreeBytes, total: diskBytes },
  ].flatMap((usage) => (usage.total > 0 ? { ...usage, share: usage.used / usage.total } : []))
}

/** The name of a host with its state. The demo knows why a host is unreachable. */
export function HostName({
  host: { id, reachable, state, verdict },
  demo,
}: {
  host: HostView
  demo: Demo | undefined
}): JSX.Element {
  const process = demo?.view.hosts[id]
  const word =
    process === 'paused' || process === 'stopped'
      ? process
      : reachable
        ? (verdict ?? 'up')
        : 'unreachable'
  return (
    <span class="buttons">
      <b>Host {id}</b>
      <Badge tone={word === 'up' ? 'good' : 'bad'}>{word}</Badge>
      {state !== 'active' && state !== 'unknown' && <Badge tone="info">{state}</Badge>}
    </span>
  )
}

export function Hosts({ cluster: { view }, demo }: PageProps): JSX.Element {
  const commits = new Map(view.shards.map(({ shard, commitIndex }) => [shard, commitIndex]))
  return (
    <div class="hosts">
      {view.hosts.map((host) => {
        const lag = Math.max(
          0,
          ...host.shards.map(({ shard, appliedIndex }) => (commits.get(shard) ?? 0) - appliedIndex),
        )
        const facts = {
          Holds: (
            <a href={`#/shards?host=${encodeURIComponent(host.id)}`}>
              {counted(host.holds.length, 'shard')}
            </a>
          ),
          Leads: counted(leadsOf(view, host.id), 'shard'),
          'Highest lag': host.reachable && `${figure(lag)} ${lag === 1 ? 'entry' : 'entries'}`,
          Memory: host.pid > 0 && size(host.memoryBytes),
          Uptime: host.pid > 0 && duration(host.upSeconds * 1_000),
          'Process ID': host.pid,
        }
        return (
          <section key={host.id} class="card" data-host={host.id} data-state={host.state}>
            <div>
              <h2>
                <HostName host={host} demo={demo} />
              </h2>
              <p class="soft">{host.address ?? 'Address unknown'}</p>
            </div>
            <dl class="facts">
              {Object.entries(facts).map(([name, value]) => (
                <div key={name}>
                  <dt>{name}</dt>
                  <dd>{value || '–'}</dd>
                </div>
              ))}
            </dl>
            {usagesOf(host).map(({ name, used, total, share }) => (
              <div key={name}>
                <p class="bar soft">
                  {name}{' '}
                  <span>
                    {size(used)} of {size(total)}
                  </span>
                </p>
                <Meter share={share} />
              </div>
            ))}
            <HostButtons id={host.id} demo={demo} placement={host.state} />
          </section>
        )
      })}
      <Moves view={view} />
    </div>
  )
}
