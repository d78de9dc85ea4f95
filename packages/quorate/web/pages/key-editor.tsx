// Creates, edits and deletes one key. Every write is conditional on the version that the user has seen.
import type { JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { flatKey } from '@quorate/core'
import { tupleIn } from '../../src/json/tuple-json.ts'
import type { Bytes, ClusterView, KeyDetail } from '../../src/server/console/view.ts'
import { inUrl, rawBytes, request } from '../data/api.ts'
import { usePoll } from '../data/use-poll.ts'
import { Alert, Dialog } from '../ui/parts.tsx'
import { KeyType, shownKey } from '../ui/tuples.tsx'

interface EditorProps {
  /** `undefined` for a new key. */
  readonly name: Bytes | undefined
  readonly view: ClusterView
  readonly onChange: () => void
  readonly close: () => void
}

interface Draft {
  /** The version that the edit is based on; 0 for a missing key. */
  readonly version: number
  readonly text: string
  readonly isBase64: boolean
  /** Seconds as typed; absent keeps the remaining TTL. */
  readonly ttl?: string
}

function draftOf(entry: KeyDetail['entry']): Draft {
  const { value = '', version = 0 } = entry ?? {}
  // A text area would turn carriage returns into line feeds.
  if (typeof value === 'string' && !value.includes('\r'))
    return { version, text: value, isBase64: false }
  const text = btoa(Array.from(rawBytes(value), (byte) => String.fromCharCode(byte)).join(''))
  return { version, text, isBase64: true }
}

function readKey(key: Bytes): Promise<KeyDetail> {
  return request(`/api/console/key?key=${inUrl(key)}`)
}

async function putOf(key: Bytes, { text, isBase64, ttl, version }: Draft): Promise<object> {
  const kept = ttl === undefined && version > 0 ? (await readKey(key)).entry?.ttlMs : undefined
  const ttlMs = ttl ? Math.round(Number(ttl) * 1_000) : kept
  const value = isBase64 ? { base64: text.replaceAll(/\s/g, '') } : text
  return { type: 'put', key, value, ttlMs: ttlMs === undefined ? undefined : Math.max(1, ttlMs) }
}

export function KeyEditor({ name, view, onChange, close }: EditorProps): JSX.Element {
  const [typedKey, setTypedKey] = useState('')
  const [keyType, setKeyType] = useState('string')
  const typed = keyType === 'tuple' ? tupleIn(typedKey) : typedKey
  const key = name ?? flatKey(typed ?? '')
  const { data, error, refresh } = usePoll(name === undefined ? undefined : inUrl(name), () =>
    readKey(key),
  )
  const [edited, setEdited] = useState<Draft>()
  const [problem, setProblem] = useState<string>()
  const [phase, setPhase] = useState<'editing' | 'confirming' | 'writing'>('editing')
  // Until the first edit, the form follows the stored value.
  const stored = draftOf(data?.entry)
  const draft = edited ?? stored
  const isOutdated = draft.version !== stored.version && phase !== 'writing'
  const isLoading = name !== undefined && data === undefined
  const isBlocked = isLoading || isOutdated || phase === 'writing'
  const ttlMs = data?.entry?.ttlMs
  const valueField = useRef<HTMLTextAreaElement>(null)
  // The field is disabled until the value has loaded, so autofocus would skip it.
  useLayoutEffect(() => {
    if (name !== undefined && !isLoading) valueField.current?.focus()
  }, [isLoading])

  const write = (step: Promise<object>): void => {
    setEdited(draft)
    setProblem(undefined)
    setPhase('writing')
    step
      .then((one) =>
        request<{ succeeded: boolean }>('/v1/txn', {
          if: [{ key, version: draft.version }],
          do: [one],
        }),
      )
      .then(({ succeeded }) => {
        onChange()
        if (succeeded) close()
        else if (name === undefined) setProblem('This key already exists. Nothing was changed.')
        else refresh()
      })
      .finally(() => setPhase('editing'))
      .catch((failure: Error) => setProblem(failure.message))
  }
  const remove = (): void => {
    setEdited(draft)
    if (phase === 'confirming') write(Promise.resolve({ type: 'delete', key }))
    else setPhase('confirming')
  }
  return (
    <Dialog title={name === undefined ? 'New key' : 'Edit key'} close={close}>
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault()
          if (typed === undefined)
            setProblem(
              'A tuple must be a JSON array of strings and numbers, such as ["users", 42].',
            )
          else write(putOf(key, draft))
        }}
      >
        <label>
          Key
          <textarea
            rows={1}
            required
            readOnly={name !== undefined}
            spellcheck={false}
            value={name === undefined ? typedKey : shownKey(name)}
            placeholder={keyType === 'tuple' ? '["users", 42]' : undefined}
            onInput={(event) => setTypedKey(event.currentTarget.value)}
          />
        </label>
        {name === undefined && (
          <div class="buttons">
            <KeyType value={keyType} set={setKeyType} />
          </div>
        )}
        <label>
          {draft.isBase64 ? 'Value (base64)' : 'Value'}
          <textarea
            ref={valueField}
            rows={7}
            disabled={isLoading}
            spellcheck={false}
            value={draft.text}
            onInput={(event) => setEdited({ ...draft, text: event.currentTarget.value })}
          />
        </label>
        <label>
          TTL in seconds
          <input
            type="number"
            min={0.001}
            step="any"
            placeholder="No expiry"
            disabled={isLoading}
            value={draft.ttl ?? (ttlMs === undefined ? '' : Math.ceil(ttlMs / 1_000))}
            onInput={(event) => setEdited({ ...draft, ttl: event.currentTarget.value })}
          />
        </label>
        {data && (
          <p class="soft">
            {data.entry ? `Version ${stored.version}` : 'This key no longer exists'} · shard{' '}
            {data.shard} · leader{' '}
            {view.shards.find(({ shard }) => shard === data.shard)?.leader ?? 'unknown'}
          </p>
        )}
        {isOutdated && (
          <div class="callout warn stack" role="alert">
            <b>
              This key was {data?.entry ? 'changed' : 'deleted'} while you were editing. Your edit
              is not saved.
            </b>
            {data?.entry && <pre tabIndex={0}>{stored.text}</pre>}
            <div class="buttons">
              <button type="button" onClick={() => setEdited(undefined)}>
                Discard my edit
              </button>
              <button
                type="button"
                onClick={() => setEdited({ ...draft, version: stored.version })}
              >
                Keep my edit
              </button>
            </div>
          </div>
        )}
        {(problem ?? error) && <Alert>{problem ?? error?.message}</Alert>}
        <div class="buttons end">
          {data?.entry && (
            <button type="button" class="danger" disabled={isBlocked} onClick={remove}>
              {phase === 'confirming' ? 'Confirm delete' : 'Delete'}
            </button>
          )}
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button class="primary" disabled={isBlocked}>
            Save
          </button>
        </div>
      </form>
    </Dialog>
  )
}
