// The page: polls the picture of the cluster, lays out its parts, and posts the user's actions.
import { render, type JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Picture } from '../picture.ts'
import { WriterChart } from './chart.tsx'
import { Grid, QuorumWarning } from './grid.tsx'
import { LinkList, Way } from './link-list.tsx'
import { Ring } from './ring.tsx'
import { Source } from './source.tsx'
import { ThingsToTry } from './things-to-try.tsx'
import type { Act } from './view.ts'

const POLL_MS = 400
/** The steps of a reshard are brief. */
const RESHARD_POLL_MS = 150
const OFFLINE = 'The app is not running. Start it with npm run example.'
const MANUAL = 'http://127.0.0.1:7200/'

function usePicture(): { picture: Picture | undefined; isOffline: boolean } {
  const [picture, setPicture] = useState<Picture>()
  const [isOffline, setOffline] = useState(false)
  useEffect(() => {
    async function poll(): Promise<void> {
      let next: Picture | undefined
      try {
        next = await (await fetch('/picture')).json()
        setPicture(next)
        setOffline(false)
      } catch {
        setOffline(true)
      }
      setTimeout(() => void poll(), next?.reshard ? RESHARD_POLL_MS : POLL_MS)
    }
    poll().catch(reportError)
  }, [])
  return { picture, isOffline }
}

function Page(): JSX.Element {
  const { picture, isOffline } = usePicture()
  const [working, setWorking] = useState<string[]>([])
  const [failure, setFailure] = useState('')
  const [selected, select] = useState('ring')
  const [hovered, hover] = useState<string>()

  const act: Act = async (path, progress) => {
    setFailure('')
    setWorking((all) => [...all, progress])
    const reply = await fetch(path, { method: 'POST' }).catch(() => undefined)
    if (!reply?.ok) setFailure(reply ? `Failed: ${await reply.text()}` : OFFLINE)
    setWorking((all) => all.toSpliced(all.indexOf(progress), 1))
    return reply?.ok === true
  }
  const problem = isOffline ? OFFLINE : failure
  const link = picture?.links.find(({ name }) => name === (hovered ?? selected))
  const pointer = { link, select, hover }

  return (
    <main class="page stack">
      <Masthead />
      {picture && (
        <>
          <ThingsToTry picture={picture} act={act} />
          <QuorumWarning picture={picture} />
          <div class="cluster">
            <section class="card">
              <h2>The ring gives each link a shard</h2>
              <Ring picture={picture} {...pointer} />
              <Way picture={picture} link={link} />
            </section>
            <div class="stack">
              <Grid picture={picture} link={link} act={act} />
              <WriterChart writer={picture.writer} />
            </div>
          </div>
          <div class="halves">
            <LinkList picture={picture} act={act} {...pointer} />
            <Source choice={picture.choice} />
          </div>
        </>
      )}
      <output>
        {problem ? (
          <span class="toast callout bad">
            {problem}
            {!isOffline && <button onClick={() => setFailure('')}>Close</button>}
          </span>
        ) : (
          working.length > 0 && <span class="toast callout info working">{working[0]}…</span>
        )}
      </output>
    </main>
  )
}

function Masthead(): JSX.Element {
  return (
    <div class="bar">
      <div class="buttons">
        <svg class="logo" viewBox="0 0 24 24" aria-hidden="true">
          <circle cx="12" cy="6" r="5" />
          <circle cx="5.5" cy="18" r="5" />
          <circle cx="18.5" cy="18" r="5" opacity="0.4" />
        </svg>
        <h1>Quorate</h1>
        <p class="tagline">A link shortener that shards, heals and grows</p>
      </div>
      <p class="soft">
        <a href={MANUAL} target="_blank">
          Manual
        </a>
        , served by <code>npm run docs:serve</code>
      </p>
    </div>
  )
}

render(<Page />, document.body)
