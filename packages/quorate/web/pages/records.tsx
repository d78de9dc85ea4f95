// The records of one custom store: a live list of keys, each of which opens in the editor.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { parseRecordJson } from '../../src/json/record-json.ts'
import { ApiError, inUrl, request } from '../data/api.ts'
import { List } from '../ui/list.tsx'
import { Empty } from '../ui/parts.tsx'
import { shownKey } from '../ui/tuples.tsx'
import { KeyEditor } from './key-editor.tsx'
import type { EditedData } from './key-editor.tsx'
import type { PageProps } from './page.ts'

/** Every read is a line in the audit log. Saving finds a concurrent change without polling. */
const REFRESH_MS = 3_600_000

type RecordsProps = Pick<PageProps, 'revision' | 'onChange'> & { readonly store: string }

interface Condition {
  readonly version: number
  readonly etag: string
}

interface Read {
  readonly document?: Condition & { readonly state: object; readonly failure?: string }
}

interface Written {
  readonly outcomes: readonly (string | { readonly code: string; readonly message: string })[]
}

function stateIn(text: string): object {
  const state = parseRecordJson(text)
  if (typeof state === 'object' && state !== null) return state
  throw new Error('The state must be a JSON object or array.')
}

function recordsOf(store: string): EditedData<Condition> {
  const path = `/api/records?store=${inUrl(store)}`
  const write = async (document: object): Promise<boolean> => {
    const { outcomes } = await request<Written>(path, { op: 'write', documents: [document] })
    const [outcome] = outcomes
    if (typeof outcome === 'object' && outcome.code !== 'CONFLICT') throw new ApiError(outcome)
    return typeof outcome === 'string'
  }
  return {
    noun: 'record',
    field: { label: 'State (JSON)', rows: 14 },
    refreshMs: REFRESH_MS,
    async read(key) {
      const { document } = await request<Read>(path, { op: 'get', key })
      if (document === undefined) return { text: '', facts: 'This record no longer exists' }
      const { version, etag, state, failure } = document
      const problem = failure === undefined ? '' : ` · its migration has failed: ${failure}`
      const facts = `State version ${version}${problem} · Saving runs no command, and keeps the timers`
      return { base: { version, etag }, text: JSON.stringify(state, undefined, 2), facts }
    },
    put: async (key, { base, text }) => write({ key, ...base, state: stateIn(text) }),
    delete: (key, { base }) => write({ key, ...base, state: null }),
  }
}

export function Records({ store, revision, onChange }: RecordsProps): JSX.Element {
  const [open, setOpen] = useState<{ readonly key?: string }>()
  return (
    <>
      <h2>
        <a href="#/stores">Stores</a> / Records of {store}
      </h2>
      <List<{ readonly key: string }>
        name="records"
        filter={`&store=${inUrl(store)}`}
        hasTuples
        revision={revision}
        idOf={({ key }) => key}
        tools={
          <button class="primary" onClick={() => setOpen({})}>
            New record
          </button>
        }
        empty={<Empty title="No records yet" hint="Call a command, or choose New record." />}
        columns={[
          [
            'Key',
            ({ key }) => (
              <button class="link mono key" onClick={() => setOpen({ key })}>
                {shownKey(key) || '(empty)'}
              </button>
            ),
          ],
        ]}
      />
      {open && (
        <KeyEditor
          name={open.key}
          source={recordsOf(store)}
          onChange={onChange}
          close={() => setOpen(undefined)}
        />
      )}
    </>
  )
}
