// The picture of a lesson's world at one moment.
import type { JSX } from 'preact'
import type { HashingState } from '../engine/hashing.ts'
import type { LabState } from '../engine/lab.ts'
import type { SynodState } from '../engine/synod.ts'
import type { World } from '../engine/world.ts'
import type { View } from '../lessons/lesson.ts'
import { Acceptors } from './acceptors.tsx'
import { Logs } from './logs.tsx'
import { Legend, Ring } from './ring.tsx'
import { Shares } from './shares.tsx'
import { Tokens } from './tokens.tsx'
import type { Words } from './words.ts'

/** A world and one of its states. */
export interface Moment {
  readonly world: World
  readonly state: unknown
}

/** The current moment. */
export const momentOf = (world: World): Moment => ({ world, state: world.state() })

/** The picture. The view that a lesson names determines the type of its states. */
export function LessonScene({
  view,
  moment,
  words,
}: {
  view: View
  moment: Moment
  words: Words
}): JSX.Element {
  if (view === 'tokens') return <Tokens state={moment.state as HashingState} words={words} />
  if (view === 'acceptors') return <Acceptors state={moment.state as SynodState} words={words} />
  const state = moment.state as LabState
  return (
    <>
      <figure>
        <Ring
          state={state}
          flights={moment.world.flights?.() ?? []}
          nowMs={state.nowMs}
          words={words}
        />
        <Legend purposes={words.purposes} />
      </figure>
      {view === 'logs' ? (
        <Logs state={state} words={words} />
      ) : (
        <Shares state={state} words={words} />
      )}
    </>
  )
}
