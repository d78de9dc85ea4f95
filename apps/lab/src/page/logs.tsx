// The logs of one group, entry by entry: an outline is stored on that host, a filled one is committed
// there. Rows are hosts and columns are places in the log, so that differences can be seen.
import type { JSX } from 'preact'
import type { LabState } from '../engine/lab.ts'
import { colourOf } from './ring.tsx'
import type { Words } from './words.ts'

/** So many entries fit beside each other on a telephone. */
const SHOWN_MAX = 8

/** The logs of one shard. */
export function Logs({
  state,
  words,
  shard = 0,
}: {
  state: LabState
  words: Words
  shard?: number
}): JSX.Element {
  const { replicas = [], members = [] } = state.shards[shard] ?? {}
  const last = Math.max(0, ...replicas.map(({ lastIndex }) => lastIndex))
  const first = Math.max(1, last - SHOWN_MAX + 1)
  const places = Array.from({ length: last - first + 1 }, (_, at) => first + at)
  return (
    <ul class="logs">
      {state.hosts.map(({ id, state: how }) => {
        const view = replicas.find(({ host }) => host === id)
        if (view === undefined && members.length > 0 && !members.includes(id)) return null
        const { lastIndex = 0, commitIndex = 0 } = view ?? {}
        return (
          <li key={id}>
            <b class={`chip ${colourOf(id)} ${how}`}>{id}</b>
            <span class="role">{words.roles[view?.role ?? 'down']}</span>
            <span class="unseen">{view && words.entries(lastIndex, commitIndex)}</span>
            <span class="entries" aria-hidden="true">
              {places.map((index) => (
                <i
                  key={index}
                  class={index <= commitIndex ? 'committed' : index <= lastIndex ? 'stored' : ''}
                >
                  {index <= lastIndex ? index % 100 : ''}
                </i>
              ))}
            </span>
          </li>
        )
      })}
    </ul>
  )
}
