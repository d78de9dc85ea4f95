// The key browser: a live list of keys, each of which opens in the editor.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Bytes, KeyRow } from '../../src/server/console/view.ts'
import { duration, printable, size } from '../ui/format.ts'
import { List } from '../ui/list.tsx'
import { Empty } from '../ui/parts.tsx'
import { shownKey } from '../ui/tuples.tsx'
import { KeyEditor } from './key-editor.tsx'
import { keyValues } from './key-values.ts'
import type { PageProps } from './page.ts'

export function Keys({ cluster, demo, revision, onChange }: PageProps): JSX.Element {
  const [open, setOpen] = useState<{ readonly key?: Bytes }>()
  return (
    <>
      <List<KeyRow>
        name="keys"
        hasTuples
        revision={revision}
        idOf={({ key }) => JSON.stringify(key)}
        tools={
          <button class="primary" onClick={() => setOpen({})}>
            New key
          </button>
        }
        empty={
          <Empty
            title="No keys yet"
            hint={`Choose ${demo ? 'Load sample data or ' : ''}New key, or run \`quorate put greeting hello\`.`}
          />
        }
        columns={[
          [
            'Key',
            ({ key }) => (
              <button class="link mono key" onClick={() => setOpen({ key })}>
                {shownKey(key) || '(empty)'}
              </button>
            ),
          ],
          [
            'Value',
            ({ preview }) =>
              preview === undefined ? <i>binary</i> : printable(preview.replaceAll(/\s+/g, ' ')),
            'grow',
          ],
          ['TTL', ({ ttlMs }) => (ttlMs === undefined ? '–' : duration(ttlMs)), 'number'],
          ['Size', ({ bytes }) => size(bytes), 'number minor'],
          ['Version', ({ version }) => version, 'number minor'],
        ]}
      />
      {open && (
        <KeyEditor
          name={open.key}
          source={keyValues(cluster.view)}
          onChange={onChange}
          close={() => setOpen(undefined)}
        />
      )}
    </>
  )
}
