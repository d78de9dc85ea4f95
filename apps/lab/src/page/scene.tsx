// The entry of the small scene on the landing page of the documentation: one store and one button.
import type { JSX } from 'preact'
import { render } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { createLab } from '../engine/lab.ts'
import { FIRST_SCENE, STILL_AT_MS } from './address.ts'
import { ClusterDiagram } from './cluster-diagram.tsx'
import { singleClick } from './controls.tsx'
import { Checked } from './store-panel.tsx'
import { prefersStill, useSession } from './use-session.ts'
import { WORDS } from './words.ts'

function Scene(): JSX.Element {
  const session = useSession({ isLive: false, create: createLab })
  const [problem, setProblem] = useState<string>()
  const fail = (error: unknown): void => setProblem(String(error))
  useEffect(() => {
    session
      .open({ ...FIRST_SCENE, atMs: prefersStill() ? STILL_AT_MS : 0 }, !prefersStill())
      .catch(fail)
  }, [])
  const [shown] = session.shown
  if (shown === undefined) return <p>{problem}</p>
  const { lab, state, verdict } = shown
  const down = state.hosts.find((host) => host.state === 'down')?.id
  const toggle = async (): Promise<void> => {
    const host = down ?? state.shards.find(({ leader }) => leader)?.leader ?? 'a'
    setProblem(await session.command({ kind: down === undefined ? 'kill' : 'restart', host }))
    // A paused scene skips ahead, to show the outcome of the election.
    if (!session.playing) await session.step(STILL_AT_MS)
  }
  return (
    <>
      <h1 class="unseen">A running store</h1>
      <ClusterDiagram lab={lab} state={state} words={WORDS.en} />
      <div>
        <Checked verdict={verdict} name="the store" />
        <p>{problem ?? `${verdict.operations} operations checked`}</p>
        <div class="buttons">
          <button
            type="button"
            class="primary"
            disabled={session.preparing}
            onClick={singleClick(() => void toggle().catch(fail))}
          >
            {down === undefined ? 'Kill a leader' : `Restart ${down}`}
          </button>
          <button type="button" onClick={() => session.setPlaying(!session.playing)}>
            {session.playing ? 'Pause' : 'Play'}
          </button>
        </div>
      </div>
    </>
  )
}

render(<Scene />, document.getElementById('scene') as HTMLElement)
