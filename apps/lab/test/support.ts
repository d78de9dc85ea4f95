// What the tests of the engine share.
import { expect } from 'vitest'
import type { Lab } from '../src/engine/lab.ts'

export const SMALL = { seed: 7, consensus: 'raft', hosts: 3, shards: 2, replicas: 3 } as const

/** Lets time pass in small steps until something is true, for a simulated minute at most. */
export async function until(lab: Lab, isTrue: () => boolean): Promise<void> {
  const lastMs = lab.nowMs + 60_000
  while (!isTrue()) {
    expect(lab.nowMs, 'a simulated minute has passed').toBeLessThan(lastMs)
    const { nowMs } = lab
    await lab.advance(50)
    if (lab.nowMs === nowMs) throw new Error(lab.verdict().why)
  }
}

export const isLed = (lab: Lab): boolean =>
  lab.state().shards.every(({ leader }) => leader !== undefined)
