// What a lesson runs on: a lab, or a single algorithm without hosts and time.
import type { Lab } from './lab.ts'

/** Something with states `S` that takes commands `C`. */
export interface World<S = unknown, C = unknown>
  extends
    Pick<Lab, 'nowMs' | 'advance' | 'close'>,
    Partial<Pick<Lab, 'flights' | 'verdict' | 'settings' | 'script'>> {
  state(): S
  command(command: C): Promise<void>
}

/** A world that changes only by commands. */
export function timeless<S, C>(state: () => S, apply: (command: C) => void): World<S, C> {
  return {
    nowMs: 0,
    state,
    command: (command) => Promise.resolve(command).then(apply),
    advance: () => Promise.resolve(),
    close: () => {},
  }
}
