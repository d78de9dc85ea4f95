// Plays the steps, branches and endings of lessons.
import type { World } from '../engine/world.ts'
import type { Engines } from './engines.ts'
import type { AnyLesson, Play, WhatIf } from './lesson.ts'

/** The seed of all lessons. */
export const SEED = 4
/** An ending that depends on a race is tried with this many seeds. */
const SEEDS_MAX = 32
/** Simulated time passes in pieces of this length. */
const PIECE_MS = 5
/** No play takes longer in simulated time. */
const PLAY_MS_MAX = 120_000

/** Called after each piece; resolves when the next one may begin. */
export type Pause = (world: World) => Promise<void> | undefined

/** Runs plays in order, or until an invariant is broken; returns the state before the last one. */
export async function play<S, C>(
  world: World<S, C>,
  plays: readonly Play<S, C>[],
  pause?: Pause,
): Promise<S> {
  let start = world.state()
  for (const each of plays) {
    start = world.state()
    for (const command of each.commands(start)) await world.command(command)
    for (let ms = 0; !each.isOver(world.state(), start); ms += PIECE_MS) {
      if (world.verdict?.().why !== undefined) return start
      if (ms > PLAY_MS_MAX) throw new Error('the scene does not reach its end')
      await world.advance(PIECE_MS)
      await pause?.(world)
    }
  }
  return start
}

/** A new world in the state from which a branch begins. */
export async function branchOf(
  lesson: AnyLesson,
  { afterStep }: WhatIf,
  engines: Engines,
): Promise<World> {
  const world = await lesson.open(engines, SEED)
  await play(world, lesson.steps.slice(0, afterStep))
  return world
}

/** Plays the ending of a lesson; returns the violation, if there is one. */
export async function playEnding(
  { ending }: AnyLesson,
  world: World,
  pause?: Pause,
): Promise<string | undefined> {
  const start = await play(world, ending.plays, pause)
  return world.verdict?.().why ?? ending.check?.(world.state(), start)
}

/** The first seed with which the ending fails on engines without the rule. */
export async function failingSeed(lesson: AnyLesson, without: Engines): Promise<number> {
  if (lesson.ending.isRace !== true) return SEED
  for (let seed = SEED; seed < SEED + SEEDS_MAX; seed++) {
    const world = await lesson.open(without, seed)
    const violation = await playEnding(lesson, world)
    world.close()
    if (violation !== undefined) return seed
  }
  throw new Error(`none of ${SEEDS_MAX} seeds shows the violation`)
}
