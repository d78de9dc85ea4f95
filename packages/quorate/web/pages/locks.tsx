// The locks, elections, semaphores and jobs that are held now, and how many callers wait for each.
import type { JSX } from 'preact'
import type { LockRow } from '../../src/server/console/view.ts'
import { useParameter } from '../data/use-route.ts'
import { duration, printable } from '../ui/format.ts'
import { List } from '../ui/list.tsx'
import { Empty, Segments } from '../ui/parts.tsx'
import { shownKey } from '../ui/tuples.tsx'
import type { PageProps } from './page.ts'

const KINDS = { lock: 'Locks', election: 'Elections', semaphore: 'Semaphores', job: 'Jobs' }

/** A semaphore has a line for each holder. */
function perHolder(
  text: (holder: LockRow['holders'][number]) => string | number,
): (row: LockRow) => JSX.Element[] {
  return ({ holders }) =>
    holders.map((holder) => (
      <p key={holder.fence} title={String(text(holder))}>
        {text(holder)}
      </p>
    ))
}

export function Locks({ demo, revision }: PageProps): JSX.Element {
  const [kind, setKind] = useParameter('kind', Object.keys(KINDS))
  return (
    <List<LockRow>
      name="locks"
      hasTuples
      filter={`&kind=${kind}`}
      revision={revision}
      idOf={({ name }) => name}
      tools={<Segments label="Kind" options={KINDS} value={kind} set={setKind} />}
      empty={
        <Empty
          title={`No active ${kind}s`}
          hint={
            demo
              ? 'The sample traffic holds a lock and runs an election.'
              : 'They appear here while a client holds them.'
          }
        />
      }
      columns={[
        ['Name', ({ name }) => <span class="mono key">{shownKey(name)}</span>],
        ['Holder', perHolder(({ owner }) => printable(owner)), 'grow'],
        ['Fencing token', perHolder(({ fence }) => fence), 'number minor'],
        ['TTL', perHolder(({ ttlMs }) => (ttlMs === undefined ? '–' : duration(ttlMs))), 'number'],
        ['Waiting', ({ waiting }) => waiting, 'number'],
      ]}
    />
  )
}
