// Keeps a reader's progress in the history entry of a lesson, so that Back and a reload return to the
// same step. Lessons are deterministic, so the chosen answers are enough to rebuild the page.
import type { World } from '../engine/world.ts'
import type { AnyLesson, Answer } from '../lessons/lesson.ts'
import { play } from '../lessons/run.ts'
import { Playback } from './playback.tsx'

/** How far the reader has come. */
export interface Progress {
  /** How many steps are shown. */
  readonly count: number
  /** The index of the chosen answer in each answered step. */
  readonly answers: readonly number[]
}

/** The chosen answer of a step, and the text that followed. */
export interface Outcome {
  readonly chosen: Answer | undefined
  readonly after: readonly string[]
}

/** The progress in the current history entry. A new visit has none. */
export function savedProgress(): Progress {
  return (history.state as Progress | null) ?? { count: 1, answers: [] }
}

/** Updates the progress in the current history entry. */
export function saveProgress(changes: Partial<Progress>): void {
  history.replaceState({ ...savedProgress(), ...changes }, '')
}

/** Forgets the progress, and shows the first step. */
export function startAgain(): void {
  history.replaceState(null, '')
  location.reload()
}

/** Plays the answered steps in a new world, without showing them. */
export function replay(lesson: AnyLesson, world: World): Promise<Outcome[]> {
  const { answers } = savedProgress()
  const playback = new Playback(ignore)
  const done = playback.run(lesson.speed, ignore, async (pause) => {
    const outcomes: Outcome[] = []
    for (const [at, step] of lesson.steps.slice(0, answers.length).entries()) {
      const start = await play(world, [step], pause)
      const chosen = step.answers.find((_, index) => index === answers[at])
      outcomes.push({ chosen, after: step.after(world.state(), start) })
    }
    return outcomes
  })
  playback.set('skipping')
  return done
}

function ignore(): void {}
