// A list from the host with prefix search, paging and live updates: keys, topics, blobs, locks, timers or records.
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { flatPrefix } from '@quorate/core'
import { tupleIn } from '../../src/json/tuple-json.ts'
import type { Bytes, Listing } from '../../src/server/console/view.ts'
import { ApiError, inUrl, request, SignInRequired } from '../data/api.ts'
import { usePoll } from '../data/use-poll.ts'
import { useParameter } from '../data/use-route.ts'
import { duration } from './format.ts'
import type { TableProps } from './parts.tsx'
import { Alert, Empty, Pager, Table } from './parts.tsx'
import { KeyType } from './tuples.tsx'

const UNAVAILABLE = new Set(['NO_QUORUM', 'TIMEOUT', 'UNAVAILABLE'])
const TYPING_MS = 200
const REFRESH_MS_MIN = 2_000

interface ListProps<Row> extends Omit<TableProps<Row>, 'rows'> {
  readonly name: 'keys' | 'topics' | 'blobs' | 'locks' | 'timers' | 'records'
  /** Further parameters of the request, each after an `&`. */
  readonly filter?: string
  /** Whether the prefix can be a tuple. */
  readonly hasTuples?: boolean
  /** A change reads the list again. */
  readonly revision: number
  /** Shown if the list is empty. */
  readonly empty: JSX.Element
  /** Shown if the host lacks the service. */
  readonly off?: JSX.Element
  readonly tools?: ComponentChildren
}

function delayOf(listing: Listing<unknown> | undefined): number {
  return Math.max(REFRESH_MS_MIN, listing?.refreshMs ?? 0)
}

export function List<Row>({
  name,
  filter = '',
  hasTuples = false,
  revision,
  empty,
  off,
  tools,
  ...table
}: ListProps<Row>): JSX.Element {
  const [prefix, setPrefix] = useParameter('prefix')
  const [typed, setTyped] = useState(prefix)
  useEffect(() => {
    const timer = setTimeout(() => typed !== prefix && setPrefix(typed), TYPING_MS)
    return () => clearTimeout(timer)
  }, [typed])
  const [type, setType] = useParameter('type', hasTuples ? ['string', 'tuple'] : ['string'])
  // The closing bracket may be missing while the user types.
  const wanted =
    type === 'tuple' && prefix !== ''
      ? (tupleIn(prefix) ?? tupleIn(prefix.replace(/,?\s*$/, ']')))
      : prefix
  const search = `/api/console/${name}?prefix=${inUrl(flatPrefix(wanted ?? ''))}${filter}`
  const [paging, setPaging] = useState({ search, starts: [] as readonly Bytes[] })
  const starts = paging.search === search ? paging.starts : []
  const start = starts.at(-1)
  const path = start === undefined ? search : `${search}&start=${inUrl(start)}`
  const { data, error, refresh } = usePoll<Listing<Row>>(
    `${revision}${path}`,
    (before, isAsked) => request(before && !isAsked ? `${path}&stale` : path),
    delayOf,
  )
  // The previous rows stay while the next ones load, so that the page does not jump.
  const shown = useRef(data)
  if (data !== undefined || error !== undefined) shown.current = data
  const { rows, next, hidden = [] } = shown.current ?? {}
  const go = (page: number): void =>
    data && setPaging({ search, starts: [...starts, next ?? ''].slice(0, page) })
  // If the row that has the focus disappears, the list keeps the focus.
  const card = useRef<HTMLDivElement>(null)
  const hadFocus = card.current?.contains(document.activeElement)
  useLayoutEffect(() => {
    if (hadFocus && document.activeElement === document.body)
      card.current?.focus({ preventScroll: true })
  })
  const isUnavailable = error instanceof ApiError && UNAVAILABLE.has(error.code)
  if (shown.current !== undefined && rows === undefined) return <div class="card">{off}</div>
  return (
    <div
      class="card"
      ref={card}
      tabIndex={-1}
      aria-busy={data === undefined && error === undefined}
    >
      <div class="bar">
        <input
          type="search"
          aria-label="Prefix"
          placeholder={type === 'tuple' ? 'First parts, such as ["users"]' : 'Search by prefix'}
          spellcheck={false}
          autocapitalize="off"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        {hasTuples && <KeyType value={type} set={setType} />}
        {tools}
      </div>
      {wanted === undefined && (
        <Alert>
          Not filtered: a tuple must be a JSON array of strings and numbers, such as ["users", 42].
        </Alert>
      )}
      {isUnavailable && (
        <Alert>
          The {name} cannot be read now, usually because a shard has no quorum. See the{' '}
          <a href="#/overview">overview</a> for what to do.
          <details>
            <summary>Error</summary>
            {error.message}.
          </details>
        </Alert>
      )}
      {error && !isUnavailable && (
        <Alert>
          {error.message}.
          {error instanceof ApiError &&
            error.code === 'UNAUTHORIZED' &&
            !(error instanceof SignInRequired) &&
            name !== 'timers' &&
            name !== 'records' &&
            ' Search for a prefix that you may read.'}
        </Alert>
      )}
      {rows === undefined && !error && <p class="empty">Loading…</p>}
      {rows?.length === 0 &&
        (prefix === '' && start === undefined ? (
          empty
        ) : (
          <Empty
            title={
              start === undefined
                ? `No ${name.slice(0, -1)} starts with “${prefix}”`
                : `No more ${name}`
            }
            hint={
              type === 'tuple'
                ? 'A tuple finds longer tuples that begin with its whole parts.'
                : 'Prefixes are case-sensitive.'
            }
          />
        ))}
      {rows !== undefined && rows.length > 0 && <Table rows={rows} {...table} />}
      <div class="bar">
        <span class="soft">
          {error ? 'Not up to date' : `Updates every ${duration(delayOf(shown.current))}`} ·{' '}
          <button class="link" onClick={refresh}>
            Refresh
          </button>
          {hidden.length > 0 &&
            ` · Search for ${hidden.map((text) => `“${text}”`).join(' or ')} to see internal keys`}
        </span>
        <Pager page={starts.length} hasNext={next !== undefined} go={go} />
      </div>
    </div>
  )
}
