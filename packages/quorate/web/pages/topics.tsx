// The topics of the cluster, with the lag of each consumer group.
import type { JSX } from 'preact'
import type { TopicRow } from '../../src/server/console/view.ts'
import { figure, size, sum } from '../ui/format.ts'
import { List } from '../ui/list.tsx'
import { Badge, Empty } from '../ui/parts.tsx'
import type { PageProps } from './page.ts'
import { ServiceOff } from './service-off.tsx'

function groupsOf({ groups = [], problem = 'None' }: TopicRow): JSX.Element | JSX.Element[] {
  if (groups.length === 0) return <span class="soft">{problem}</span>
  return groups.map(({ name, lags }) => (
    <details key={name}>
      <summary>
        {name} <Badge tone={sum(lags) === 0 ? 'good' : 'info'}>lag {figure(sum(lags))}</Badge>
      </summary>
      {lags.map((lag, partition) => (
        <p key={partition} class="soft">
          Partition {partition}: {figure(lag)}
        </p>
      ))}
    </details>
  ))
}

export function Topics({ demo, revision }: PageProps): JSX.Element {
  return (
    <List<TopicRow>
      name="topics"
      off={<ServiceOff name="topics" demo={demo} />}
      revision={revision}
      idOf={({ name }) => name}
      empty={<Empty title="No topics yet" hint="Create one with `quorate topic create orders`." />}
      columns={[
        ['Topic', ({ name }) => <span class="mono">{name}</span>],
        ['Consumer groups', groupsOf],
        ['Partitions', ({ partitions }) => partitions, 'number minor'],
        ['Replicas', ({ replicas }) => replicas, 'number minor'],
        [
          'Retained offsets',
          ({ records }) => (records === undefined ? '–' : figure(records)),
          'number minor',
        ],
        ['Size', ({ bytes }) => (bytes === undefined ? '–' : size(bytes)), 'number minor'],
      ]}
    />
  )
}
