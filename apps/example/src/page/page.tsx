// The page: polls the picture of the cluster, lays out its parts, and posts the user's actions.
import { render, type JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { ignoreRepeatedPresses } from '../../../../packages/quorate/web/design/presses.ts'
import type { Picture } from '../picture.ts'
import { WriterChart } from './chart.tsx'
import { Grid } from './grid.tsx'
import { LinkList, Way } from './link-list.tsx'
import { Messages } from './messages.tsx'
import { Ring, RingLegend } from './ring.tsx'
import { Source } from './source.tsx'
import { ThingsToTry } from './things-to-try.tsx'
import { useActions } from './use-actions.ts'

const POLL_MS = 400
/** The steps of a reshard are brief. */
const RESHARD_POLL_MS = 150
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
  const { act, failure, dismiss } = useActions(isOffline)
  const [selected, select] = useState('ring')
  const [hovered, hover] = useState<string>()

  const link = picture?.links.find(({ name }) => name === (hovered ?? selected))
  const pointer = { link, select, hover }

  return (
    <main class="page stack">
      <Masthead />
      {isOffline && (
        <p class="callout bad" role="alert">
          The app is not running. Start it with npm run example.
        </p>
      )}
      {picture && (
        <>
          <div class="controls stack">
            <ThingsToTry picture={picture} act={act} />
            <Messages picture={picture} act={act} failure={failure} dismiss={dismiss} />
          </div>
          <div class="picture stack">
            <div class="cluster">
              <section class="card ring-card">
                <h2>The ring gives each link a shard</h2>
                <Ring picture={picture} {...pointer} />
                <RingLegend isResharding={picture.reshard !== undefined} />
                <Way picture={picture} link={link} />
              </section>
              <div class="stack">
                <Grid picture={picture} link={link} act={act} />
                <WriterChart writer={picture.writer} />
              </div>
            </div>
            <div class="halves">
              <LinkList picture={picture} isOffline={isOffline} {...pointer} />
              <Source picture={picture} />
            </div>
          </div>
        </>
      )}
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
        <a href="#url">Shorten a link</a>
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

ignoreRepeatedPresses()
render(<Page />, document.body)
