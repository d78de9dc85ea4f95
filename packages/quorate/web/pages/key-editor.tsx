// Creates, edits and deletes one key or record. Every write is conditional on the version that the user has seen.
import type { JSX, TargetedKeyboardEvent } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { flatKey } from '@quorate/core'
import { tupleIn } from '../../src/json/tuple-json.ts'
import type { Bytes } from '../../src/server/console/view.ts'
import { inUrl } from '../data/api.ts'
import { usePoll } from '../data/use-poll.ts'
import { Alert, Dialog } from '../ui/parts.tsx'
import { KeyType, shownKey } from '../ui/tuples.tsx'

export interface Draft<Base> {
  /** The version that the edit is based on; absent for a missing key. */
  readonly base?: Base | undefined
  readonly text: string
  readonly isBase64?: boolean
  /** Seconds as typed; absent keeps the remaining TTL. */
  readonly ttl?: string
}

/** Where the editor's data is stored. A write resolves with `false` if the key no longer has the draft's base. */
export interface EditedData<Base> {
  readonly noun: string
  readonly field: { readonly label: string; readonly rows: number }
  readonly hasTtl?: boolean
  readonly refreshMs: number
  read(key: Bytes): Promise<Draft<Base> & { facts: string; ttlMs?: number | undefined }>
  put(key: Bytes, draft: Draft<Base>): Promise<boolean>
  delete(key: Bytes, draft: Draft<Base>): Promise<boolean>
}

interface EditorProps<Base> {
  /** `undefined` for a new key. */
  readonly name: Bytes | undefined
  readonly source: EditedData<Base>
  readonly onChange: () => void
  readonly close: () => void
}

/** A key may contain line breaks, so its field is a text area. Shift+Enter types one. */
function submitOnEnter(event: TargetedKeyboardEvent<HTMLTextAreaElement>): void {
  if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return
  event.preventDefault()
  event.currentTarget.form?.requestSubmit()
}

export function KeyEditor<Base>({ name, source, onChange, close }: EditorProps<Base>): JSX.Element {
  const { noun, field } = source
  const [typedKey, setTypedKey] = useState('')
  const [keyType, setKeyType] = useState('string')
  const typed = keyType === 'tuple' ? tupleIn(typedKey) : typedKey
  const key = name ?? flatKey(typed ?? '')
  const { data, error, refresh } = usePoll(
    name === undefined ? undefined : inUrl(name),
    () => source.read(key),
    () => source.refreshMs,
  )
  const [edited, setEdited] = useState<Draft<Base>>()
  const [problem, setProblem] = useState<string>()
  const [phase, setPhase] = useState<'editing' | 'confirming' | 'writing'>('editing')
  // Until the first edit, the form follows the stored value.
  const stored: Draft<Base> = data ?? { text: '' }
  const exists = stored.base !== undefined
  const draft = edited ?? stored
  const isOutdated =
    JSON.stringify(draft.base) !== JSON.stringify(stored.base) && phase !== 'writing'
  const isLoading = name !== undefined && data === undefined
  const isBlocked = isLoading || isOutdated || phase === 'writing'
  const ttlMs = data?.ttlMs
  const valueField = useRef<HTMLTextAreaElement>(null)
  // The field is disabled until the value has loaded, so autofocus would skip it.
  useLayoutEffect(() => {
    if (name !== undefined && !isLoading) valueField.current?.focus()
  }, [isLoading])

  const write = (writing: Promise<boolean>): void => {
    setEdited(draft)
    setProblem(undefined)
    setPhase('writing')
    writing
      .then((succeeded) => {
        onChange()
        if (succeeded) close()
        else if (name === undefined) setProblem('This key already exists. Nothing was changed.')
        else refresh()
      })
      .finally(() => setPhase('editing'))
      .catch((failure: Error) => setProblem(failure.message))
  }
  const askToDelete = (): void => {
    setEdited(draft)
    setPhase('confirming')
  }
  return (
    <Dialog title={`${name === undefined ? 'New' : 'Edit'} ${noun}`} close={close}>
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault()
          if (isBlocked) return
          if (typed === undefined)
            setProblem(
              'A tuple must be a JSON array of strings and numbers, such as ["users", 42].',
            )
          else write(source.put(key, draft))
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
            onKeyDown={submitOnEnter}
          />
        </label>
        {name === undefined && (
          <div class="buttons">
            <KeyType value={keyType} set={setKeyType} />
          </div>
        )}
        <label>
          {draft.isBase64 ? `${field.label} (base64)` : field.label}
          <textarea
            ref={valueField}
            rows={field.rows}
            disabled={isLoading}
            spellcheck={false}
            value={draft.text}
            onInput={(event) => setEdited({ ...draft, text: event.currentTarget.value })}
          />
        </label>
        {source.hasTtl && (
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
        )}
        {data && <p class="soft">{data.facts}</p>}
        {isOutdated && (
          <div class="callout warn stack" role="alert">
            <b>
              This {noun} was {exists ? 'changed' : 'deleted'} while you were editing. Your edit is
              not saved.
            </b>
            {exists && <pre tabIndex={0}>{stored.text}</pre>}
            <div class="buttons">
              <button type="button" onClick={() => setEdited(undefined)}>
                Discard my edit
              </button>
              <button type="button" onClick={() => setEdited({ ...draft, base: stored.base })}>
                Keep my edit
              </button>
            </div>
          </div>
        )}
        {(problem ?? error) && <Alert>{problem ?? error?.message}</Alert>}
        {phase === 'confirming' && !isBlocked && (
          <p class="callout bad bar" role="alert">
            Delete this {noun} permanently?
            <button type="button" class="danger" onClick={() => write(source.delete(key, draft))}>
              Confirm delete
            </button>
          </p>
        )}
        <div class="buttons end">
          {exists && (
            <button type="button" class="danger" aria-disabled={isBlocked} onClick={askToDelete}>
              Delete
            </button>
          )}
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button class="primary" aria-disabled={isBlocked}>
            Save
          </button>
        </div>
      </form>
    </Dialog>
  )
}
