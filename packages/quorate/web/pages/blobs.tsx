// The blobs of the cluster, each with a link that downloads it.
import type { JSX } from 'preact'
import type { BlobRow } from '../../src/server/console/view.ts'
import { moment, printable, size } from '../ui/format.ts'
import { List } from '../ui/list.tsx'
import { Empty } from '../ui/parts.tsx'
import type { PageProps } from './page.ts'
import { ServiceOff } from './service-off.tsx'

export function Blobs({ demo, revision }: PageProps): JSX.Element {
  return (
    <List<BlobRow>
      name="blobs"
      off={<ServiceOff name="blobs" demo={demo} />}
      revision={revision}
      idOf={({ name }) => name}
      empty={<Empty title="No blobs yet" hint="Upload a file with `quorate blob put`." />}
      columns={[
        [
          'Name',
          ({ name }) => (
            <a class="mono" href={`v1/blobs/${encodeURIComponent(name)}`} download="">
              {printable(name)}
            </a>
          ),
        ],
        ['Type', ({ type }) => type ?? '–', 'minor'],
        ['Size', ({ sizeBytes }) => size(sizeBytes), 'number'],
        ['Modified', ({ modifiedMs }) => moment(modifiedMs), 'number minor'],
      ]}
    />
  )
}
