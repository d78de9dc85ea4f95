// The page: a scene from its address, one or two stores, and everything that can be done to them.
import type { JSX } from 'preact'
import { useEffect, useId, useMemo, useState } from 'preact/hooks'
import { isQuorateError } from '@quorate/core'
import type { Command, FaultName } from '../engine/commands.ts'
import type { LabSettings } from '../engine/settings.ts'
import { settingsOf } from '../engine/settings.ts'
import type { Scene } from './address.ts'
import { AT_MS_MAX, FIRST_SCENE, STILL_AT_MS, readScene, writeScene } from './address.ts'
import { Choices } from './choices.tsx'
import { Faults } from './faults.tsx'
import { programOf } from './program.ts'
import type { Engine, Shown } from './session.ts'
import { KeyBrowser } from './key-browser.tsx'
import { nameOf } from './names.ts'
import { StorePanel } from './store-panel.tsx'
import { TimeBar } from './time-bar.tsx'
import { useIsNarrow } from './use-layout.ts'
import { prefersStill, useSession } from './use-session.ts'

/** A new run. For a reader who wants no motion it begins where there is something to see. */
function newRun(changes: Partial<Scene> = {}): Scene {
  return { ...FIRST_SCENE, atMs: prefersStill() ? STILL_AT_MS : 0, ...changes }
}

/** The scene of the address, or the first one and what is wrong with the address. */
function sceneHere(): { readonly scene: Scene; readonly problem: string } {
  try {
    return { scene: location.hash === '' ? newRun() : readScene(location.hash), problem: '' }
  } catch (error) {
    if (!isQuorateError(error)) throw error
    return { scene: newRun(), problem: `${error.message}. This is the first scene instead.` }
  }
}

/** The page. */
export function App({ engine }: { engine: Engine }): JSX.Element {
  const [message, say] = useState('')
  const session = useSession(engine)
  const isNarrow = useIsNarrow()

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
    // The network is kept: stores are compared on the same one.
    const script = session.scene.script
      .filter(({ atMs, command }) => command.kind === 'network' && atMs <= session.scene.atMs)
      .slice(-1)
      .map(({ command }) => ({ atMs: 0, command }))
    open(newRun({ settings: settingsOf({ ...settings, ...changes, replicas }), compare, script }))
  }
  const act = (command: Command, done: string): void => {
    session.command(command).then(
      (refused) => {
        say(refused ?? done)
        settled()
      },
      (error: unknown) => say(String(error)),
    )
  }
  const { shown, scene, preparing } = session
  const [first] = shown
  // Not rendered in every frame, which would replace a number while it is being typed.
  const choices = useMemo(
    () => <Choices scene={scene} choose={choose} isNarrow={isNarrow} />,
    [scene.settings, scene.compare, isNarrow],
  )
  const faults = useMemo(
    () =>
      first && (
        <Faults
          state={{ ...first.state, faults: commonFaults(shown) }}
          isManaged={scene.settings.managed}
          act={act}
        />
      ),
    [shown],
  )
  const panels = useMemo(
    () =>
      first && (
        <>
          <div class="side">
            {!isNarrow && faults}
            {shown.map((each, at) => (
              <Events key={at} shown={each} isNamed={shown.length > 1} />
            ))}
          </div>
          <KeyBrowser state={first.state} act={act} />
        </>
      ),
    [shown, isNarrow],
  )
  return (
    <>
      <div class="top">
        <div class="toolbar">
          <TimeBar
            session={session}
            nowMs={first?.lab.nowMs ?? 0}
            onSettled={settled}
            onProblem={(error) => say(String(error))}
            goTo={(atMs) => {
              // The last action may not have happened yet at that time.
              say('')
              open({ ...scene, atMs })
            }}
            reset={() => choose({})}
          />
          <p class="message" role="status" aria-label="Last action">
            {preparing && message === '' ? 'Preparing the scene …' : (session.problem ?? message)}
          </p>
        </div>
      </div>
      {choices}
      <main data-ready={!preparing} data-playing={session.playing}>
        <div class="stores">
          {shown.map((each, at) => (
            <StorePanel
              key={at}
              shown={each}
              all={shown}
              act={act}
              pause={session.playing ? () => session.setPlaying(false) : undefined}
              isCompared={shown.length > 1}
            >
              {isNarrow && at === 0 && faults}
            </StorePanel>
          ))}
        </div>
        {panels}
        <Share scene={scene} say={say} settled={settled} />
      </main>
    </>
  )
}

/** The faults that all stores support, so that none is injected into only one of them. */
function commonFaults(shown: readonly Shown[]): readonly FaultName[] {
  const all = shown.map(({ state }) => state.faults)
  return all.reduce((common, own) => common.filter((name) => own.includes(name)))
}

function Events({ shown, isNamed }: { shown: Shown; isNamed: boolean }): JSX.Element {
  const { happenings } = shown.state
  const id = useId()
  // Beside each other, two stores have the same faults and other elections.
  const whose = isNamed ? ` of ${nameOf(shown.lab.settings)}` : ''
  return (
    <section class="card" aria-labelledby={id}>
      <h2 id={id}>Events{whose}</h2>
      <ol class="events scroll" tabIndex={0} aria-labelledby={id}>
        {happenings.map(({ atMs, kind, text }, place) => (
          <li key={place} class={`dotted ${kind}`}>
            {text} <time>{(atMs / 1_000).toFixed(2)}</time>
          </li>
        ))}
      </ol>
    </section>
  )
}

interface ShareProps {
  readonly scene: Scene
  readonly say: (text: string) => void
  readonly settled: () => void
}

function Share({ scene: { settings, atMs }, say, settled }: ShareProps): JSX.Element {
  const program = programOf(settings)
  const copy = (text: string, success: string): void => {
    navigator.clipboard.writeText(text).then(
      () => say(success),
      () => say('The browser does not allow copying; select the text instead'),
    )
  }
  return (
    <section class="card program" aria-labelledby="program-title">
      <h2 id="program-title">Code for this store</h2>
      <pre tabIndex={0} aria-labelledby="program-title">
        <code>{program}</code>
      </pre>
      <div class="buttons">
        <button type="button" onClick={() => copy(program, 'The code is copied')}>
          Copy code
        </button>
        <button
          type="button"
          onClick={() => {
            settled()
            const late =
              atMs > AT_MS_MAX ? `; it begins at ${AT_MS_MAX / 1_000} s, the latest start` : ''
            copy(location.href, `The link is copied${late}`)
          }}
        >
          Copy link
        </button>
      </div>
    </section>
  )
}
