// The page: switches for the parts, the hosts, the links, and the code that composes them.
import { render, type JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { View } from '../routes.ts'

type Props = View & { post: (path: string, doing: string, onDone?: () => void) => void }

const PARTS = ['consensus', 'storage'] as const
const TONES = { up: 'good', joining: 'warn', down: 'bad' }
const OFFLINE = 'The app is not running. Start it with npm run example.'

function Page(): JSX.Element {
  const [view, setView] = useState<View | null>()
  const [notice, setNotice] = useState<[tone: string, text: string]>()
  useRepeat(300, async () =>
    setView(
      await fetch('/view').then(
        (reply) => reply.json(),
        () => null,
      ),
    ),
  )

  function post(path: string, doing: string, onDone?: () => void): void {
    setNotice(['info working', `${doing}…`])
    fetch(path, { method: 'POST' })
      .then(async (reply) => {
        if (!reply.ok) throw new Error(await reply.text())
        setNotice(undefined)
        onDone?.()
      })
      .catch((error: Error) => setNotice(['bad', `${doing} failed: ${error.message}`]))
  }

  if (!view) return <p class="empty">{view === null ? OFFLINE : 'Loading…'}</p>
  return (
    <>
      <div>
        <h1>Short links</h1>
        <p class="soft">
          Three hosts, built from Quorate's packages. Swap a part or kill a host: the links stay.
        </p>
      </div>
      <div class="columns">
        <div class="stack">
          <Switches {...view} post={post} />
          <Hosts {...view} post={post} />
          <Links {...view} post={post} />
        </div>
        <Code {...view} />
      </div>
      <div role="status">{notice && <p class={`toast callout ${notice[0]}`}>{notice[1]}</p>}</div>
    </>
  )
}

function Switches({ options, choice, post }: Props): JSX.Element {
  return (
    <section class="toolbar bar">
      {PARTS.map((part) => (
        <div class="buttons" role="group" aria-label={part}>
          <b>{part}</b>
          <div class="segments">
            {options[part].map((name) => (
              <button
                aria-pressed={name === choice[part]}
                onClick={() => post(`/swap?${part}=${name}`, `Swapping to ${name}`)}
              >
                {name}
              </button>
            ))}
          </div>
        </div>
      ))}
    </section>
  )
}

function Hosts({ hosts, post }: Props): JSX.Element {
  return (
    <div class="hosts">
      {hosts.map(({ id, state, leads }) => (
        <section class="card" aria-label={`Host ${id}`}>
          <h2 class="bar">
            <span class={`dotted host-${id}`}>Host {id}</span>
            <span class={`badge ${TONES[state]}`}>{state}</span>
          </h2>
          <p class="soft">
            Leads {leads.length} {leads.length === 1 ? 'shard' : 'shards'}
          </p>
          {state === 'down' ? (
            <button onClick={() => post(`/restart/${id}`, `Restarting host ${id}`)}>Restart</button>
          ) : (
            <button class="danger" onClick={() => post(`/kill/${id}`, `Killing host ${id}`)}>
              Kill
            </button>
          )}
        </section>
      ))}
      {hosts.filter(({ state }) => state === 'up').length < 2 && (
        <p class="callout warn">No quorum: links work again when two hosts are up.</p>
      )}
    </div>
  )
}

function Links({ links = [], hosts, post }: Props): JSX.Element {
  const newest = links.toSorted((a, b) => b.createdAt - a.createdAt).slice(0, 100)
  const leaderOf = (shard: number) => hosts.find(({ leads }) => leads.includes(shard))?.id
  const [hasTraffic, setTraffic] = useState(false)
  useRepeat(100, async () => {
    const link = newest[Math.floor(Math.random() * newest.length)]
    if (hasTraffic && link) await fetch(`/go/${link.name}`, { redirect: 'manual' })
  })

  function shorten(event: SubmitEvent): void {
    event.preventDefault()
    const form = event.target as HTMLFormElement
    const query = new URLSearchParams([...new FormData(form)] as string[][])
    post(`/links?${query}`, 'Adding the link', () => form.reset())
  }

  return (
    <section class="card">
      <form class="buttons" onSubmit={shorten}>
        <input name="url" type="url" aria-label="URL" placeholder="https://…" required />
        <input name="name" aria-label="Name" placeholder="Name (optional)" />
        <button class="primary">Shorten</button>
      </form>
      <table class="rows">
        <thead>
          <tr>
            <th>Link</th>
            <th class="number">Shard</th>
            <th class="number">Leader</th>
            <th class="number">Clicks</th>
          </tr>
        </thead>
        <tbody>
          {newest.map(({ name, url, shard, clicks }) => (
            <tr key={name}>
              <td class="grow">
                <a href={`/go/${name}`} target="_blank">
                  /go/{name}
                </a>
                <p title={url}>{url}</p>
              </td>
              <td class="number">{shard}</td>
              <td class="number">
                <span class={`dotted host-${leaderOf(shard)}`}>{leaderOf(shard) ?? 'none'}</span>
              </td>
              <td class="number">{clicks}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="bar soft">
        Showing {newest.length} of {links.length} links
        <button onClick={() => setTraffic(!hasTraffic)}>
          {hasTraffic ? 'Stop' : 'Start'} traffic
        </button>
      </p>
    </section>
  )
}

function Code({ source, choice, previous }: View): JSX.Element {
  const lines = source
    .trimEnd()
    .split('\n')
    .map((line) => {
      const part = PARTS.find((each) => line.trim().startsWith(`${choice[each]}:`))
      if (/^\s*\//.test(line)) return <span class="comment">{line}</span>
      if (!part) return <span>{highlight(line)}</span>
      const isSwapped = choice[part] !== previous[part]
      return (
        <mark class={isSwapped ? 'good' : 'info'} title={isSwapped ? 'swapped in' : 'in use'}>
          {line}
        </mark>
      )
    })
  return (
    <section class="card">
      <h2 class="bar">
        How it is composed <code>apps/example/src/compose.ts</code>
      </h2>
      <pre tabIndex={0}>{lines}</pre>
    </section>
  )
}

function highlight(line: string): JSX.Element[] {
  const tokens = line.split(/('.*?'|`.*?`)|\b(import|export|const|async|await|function|return)\b/)
  return tokens.map((text, at) => <span class={['', 'string', 'keyword'][at % 3]}>{text}</span>)
}

/** Runs the latest `work` repeatedly, with a pause after each run. */
function useRepeat(pauseMs: number, work: () => Promise<void>): void {
  const [runs, setRuns] = useState(0)
  useEffect(() => {
    const again = () => setTimeout(() => setRuns(runs + 1), pauseMs)
    work().then(again, again)
  }, [runs])
}

render(<Page />, document.querySelector('main')!)
