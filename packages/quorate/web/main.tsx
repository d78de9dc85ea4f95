// The frame of the console: navigation, the state of the connection, and the current page.
import type { JSX } from 'preact'
import { render } from 'preact'
import { useState } from 'preact/hooks'
import { server, SignInRequired } from './data/api.ts'
import type { Cluster } from './data/use-cluster.ts'
import { useCluster } from './data/use-cluster.ts'
import { usePage } from './data/use-route.ts'
import { DemoBar } from './demo/demo-bar.tsx'
import { HostButtons } from './demo/host-buttons.tsx'
import { Seats } from './demo/seats.tsx'
import type { Demo } from './demo/use-demo.ts'
import { useDemo } from './demo/use-demo.ts'
import { ignoreRepeatedPresses } from './design/presses.ts'
import { Blobs } from './pages/blobs.tsx'
import { Hosts } from './pages/hosts.tsx'
import { Keys } from './pages/keys.tsx'
import { Locks } from './pages/locks.tsx'
import { Overview } from './pages/overview.tsx'
import { healthOf } from './pages/page.ts'
import { Shards } from './pages/shards.tsx'
import { Stores } from './pages/stores.tsx'
import { Topics } from './pages/topics.tsx'
import { duration, partName } from './ui/format.ts'
import { Icon, Logo } from './ui/icon.tsx'
import { Alert, Badge } from './ui/parts.tsx'

const PAGES = [
  ['overview', 'Overview', Overview],
  ['hosts', 'Hosts', Hosts],
  ['shards', 'Shards', Shards],
  ['keys', 'Keys', Keys],
  ['stores', 'Stores', Stores],
  ['topics', 'Topics', Topics],
  ['blobs', 'Blobs', Blobs],
  ['locks', 'Locks', Locks],
] as const
const DEMO_PAGES = [...PAGES, ['seats', 'Seats', Seats]] as const

function Console(): JSX.Element {
  const [name, visit] = usePage()
  const pages = server.isDemo ? DEMO_PAGES : PAGES
  const [current, title, Page] = pages.find(([id]) => id === name) ?? PAGES[0]
  const { data: cluster, error, refresh } = useCluster()
  const [revision, setRevision] = useState(0)
  const onChange = (): void => {
    setRevision((count) => count + 1)
    refresh()
  }
  const demo = useDemo(onChange, cluster?.view.consensus)
  const view = cluster?.view
  const [health, tone] = error
    ? ([error instanceof SignInRequired ? error.message : 'Disconnected', 'bad'] as const)
    : view
      ? healthOf(view)
      : (['Connecting', 'info'] as const)
  return (
    <>
      <header>
        <a class="brand" href="#/overview">
          <Logo />
          Quorate
        </a>
        <nav aria-label="Pages">
          {pages.map(([id, text]) => (
            <a key={id} href={`#/${id}`} aria-current={id === current && 'page'}>
              <Icon name={id} />
              {text}
            </a>
          ))}
        </nav>
        {server.isDemo && (
          <a class="lab" href="lab/">
            <Icon name="lab" />
            Lab and lessons
          </a>
        )}
        {cluster && (
          <div class="soft session">
            {cluster.user !== undefined && <p>Signed in as {cluster.user}</p>}
            <p>Served by host {cluster.host}</p>
            {!error && (
              <p>
                Updated{' '}
                {cluster.viewAgeMs < 5_000 ? 'just now' : `${duration(cluster.viewAgeMs)} ago`}
              </p>
            )}
          </div>
        )}
      </header>
      <main class="stack" data-stale={error !== undefined}>
        <div class="bar">
          <h1>{title}</h1>
          <div class="buttons">
            {view && (
              <span class="soft">
                {view.cluster} · {partName(view.consensus)} · {partName(view.storage)}
              </span>
            )}
            <span role="status" data-health={health}>
              <Badge tone={tone}>{health}</Badge>
            </span>
          </div>
        </div>
        {demo && (
          <DemoBar demo={demo} isEmpty={view?.shards.every(({ keys }) => keys === 0) === true} />
        )}
        {error && demo?.isBusy !== true && (
          <Disconnected error={error} cluster={cluster} demo={demo} />
        )}
        {cluster && (
          <Page key={visit} cluster={cluster} demo={demo} revision={revision} onChange={onChange} />
        )}
      </main>
    </>
  )
}

/** Other hosts refuse requests from this page, so it can only link to them. */
function Disconnected({
  error,
  cluster,
  demo,
}: {
  error: Error
  cluster: Cluster | undefined
  demo: Demo | undefined
}): JSX.Element {
  if (error instanceof SignInRequired)
    return (
      <Alert>
        <p class="buttons">
          <b>{error.message}.</b>
          <button onClick={() => location.reload()}>Sign in</button>
        </p>
      </Alert>
    )
  const links = (cluster?.view.hosts ?? []).flatMap(({ id, address = '' }) => {
    const [, secure, host] = /^ws(s?):\/\/([^/]+)/.exec(address) ?? []
    return host === undefined || host === location.host ? (
      []
    ) : (
      <a key={id} href={`http${secure}://${host}/`}>
        {id}
      </a>
    )
  })
  return (
    <Alert>
      <p>
        <b>{error.message}.</b> {cluster && 'This is the last known state.'}
      </p>
      {!server.isDemo && links.length > 0 && (
        <p class="buttons">Consoles of other hosts: {links}</p>
      )}
      {!cluster &&
        Object.keys(demo?.view.hosts ?? {}).map((id) => (
          <div key={id} class="buttons">
            Host {id} <HostButtons id={id} demo={demo} />
          </div>
        ))}
    </Alert>
  )
}

ignoreRepeatedPresses()
render(<Console />, document.getElementById('console') as HTMLElement)
