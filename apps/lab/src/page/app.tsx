// The page: a scene from its address, one or two stores, and everything that can be done to them.
import type { JSX } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { isQuorateError } from '@quorate/core'
import type { Command } from '../engine/commands.ts'
import type { LabSettings } from '../engine/settings.ts'
import { settingsOf } from '../engine/settings.ts'
import type { Scene } from './address.ts'
import { FIRST_SCENE, readScene, writeScene } from './address.ts'
import { Choices } from './choices.tsx'
import { Faults } from './faults.tsx'
import { programOf } from './program.ts'
import type { Engine, Session } from './session.ts'
import { KeyBrowser } from './key-browser.tsx'
import { nameOf } from './names.ts'
import { StorePanel } from './store-panel.tsx'
import { TimeBar } from './time-bar.tsx'
import { prefersStill, useSession } from './use-session.ts'

/** The scene of the address, or the first one and what is wrong with the address. */
function sceneHere(): { readonly scene: Scene; readonly problem: string } {
  try {
    return { scene: readScene(location.hash), problem: '' }
  } catch (error) {
    if (!isQuorateError(error)) throw error
    return { scene: FIRST_SCENE, problem: `${error.message}. This is the first scene instead.` }
  }
}

/** The page. */
export function App({ engine }: { engine: Engine }): JSX.Element {
  const [message, say] = useState('')
  const session = useSession(engine)

  const settled = (): void => history.replaceState(null, '', writeScene(session.scene))
  const open = (scene: Scene): void => {
    const play = engine.isLive || (scene.atMs === 0 && !prefersStill())
    session
      .open(engine.isLive ? { ...scene, script: [], atMs: 0 } : scene, play)
      .then(settled, (error: unknown) => say(String(error)))
  }
  useEffect(() => {
    const read = (): void => {
      const { scene, problem } = sceneHere()
      say(problem)
      open(scene)
    }
    read()
    addEventListener('hashchange', read)
    return () => removeEventListener('hashchange', read)
  }, [])

  const choose = (changes: Partial<LabSettings>, compare = session.scene.compare): void => {
    const { settings } = session.scene
    const hosts = changes.hosts ?? settings.hosts
    const replicas = Math.min(changes.replicas ?? settings.replicas, hosts)
    say('')
    open({ ...FIRST_SCENE, settings: settingsOf({ ...settings, ...changes, replicas }), compare })
  }
  const act = (command: Command, done: string): void => {
    session.command(command).then(
      (refused) => {
        say(refused === undefined ? done : `Not done: ${refused}`)
        settled()
      },
      (error: unknown) => say(String(error)),
    )
  }
  const { shown, scene, preparing } = session
  const [first] = shown
  // Not rendered in every frame, which would replace a number while it is being typed.
  const choices = useMemo(
    () => <Choices scene={scene} choose={choose} />,
    [scene.settings, scene.compare],
  )
  const panels = useMemo(
    () =>
      first && (
        <>
          <div class="side">
            <Faults state={first.state} isManaged={scene.settings.managed} act={act} />
            <Events shown={shown} />
          </div>
          <KeyBrowser state={first.state} act={act} />
        </>
      ),
    [shown],
  )
  return (
    <>
      <div class="top">
        <TimeBar
          session={session}
          nowMs={first?.lab.nowMs ?? 0}
          onSettled={settled}
          goTo={(atMs) => open({ ...scene, atMs })}
        />
        <p class="message" role="status" aria-label="What was done">
          {preparing && message === '' ? 'Preparing the scene …' : (session.problem ?? message)}
        </p>
      </div>
      {choices}
      <main data-ready={!preparing} data-playing={session.playing}>
        <div class="stores">
          {shown.map((each, at) => (
            <StorePanel key={at} shown={each} />
          ))}
        </div>
        {panels}
        <Share settings={scene.settings} say={say} settled={settled} />
      </main>
    </>
  )
}

function Events({ shown }: Pick<Session, 'shown'>): JSX.Element {
  const [first, second] = shown
  const { happenings = [] } = first?.state ?? {}
  // Beside each other, two stores have the same faults and other elections.
  const whose = second && first ? ` of ${nameOf(first.lab.settings)}` : ''
  return (
    <section aria-labelledby="events-title">
      <h2 id="events-title">Events{whose}</h2>
      <ol class="events scroll" tabIndex={0} aria-labelledby="events-title">
        {happenings.map(({ atMs, kind, text }, place) => (
          <li key={place} class={kind}>
            <time>{(atMs / 1_000).toFixed(2)}</time> {text}
          </li>
        ))}
      </ol>
    </section>
  )
}

interface ShareProps {
  readonly settings: LabSettings
  readonly say: (text: string) => void
  readonly settled: () => void
}

function Share({ settings, say, settled }: ShareProps): JSX.Element {
  const program = programOf(settings)
  const copy = (text: string, success: string): void => {
    navigator.clipboard.writeText(text).then(
      () => say(success),
      () => say('The browser does not allow copying; select the text instead'),
    )
  }
  return (
    <section class="program" aria-labelledby="program-title">
      <h2 id="program-title">The same store in a program</h2>
      <pre tabIndex={0} aria-labelledby="program-title">
        <code>{program}</code>
      </pre>
      <div class="buttons">
        <button type="button" onClick={() => copy(program, 'The program is copied')}>
          Copy the program
        </button>
        <button
          type="button"
          onClick={() => {
            settled()
            copy(location.href, 'The address of this scene is copied')
          }}
        >
          Copy the address of this scene
        </button>
      </div>
    </section>
  )
}
