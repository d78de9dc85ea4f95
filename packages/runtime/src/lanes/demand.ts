// Counts the calls that a host serves, so that background work can tell whether the host is idle.
import type { Clock } from '@quorate/core'

export interface Demand {
  /**
   * The proposals and read barriers of all groups so far, and the commands of custom stores that
   * any replica has applied.
   */
  calls: number
  /** How many of the `calls` are applied commands of custom stores. */
  commands: number
}

const demands = new WeakMap<object, Demand>()

/** The counter of the host that has this clock. */
export function demandOf(clock: Pick<Clock, 'defer'>): Demand {
  let demand = demands.get(clock)
  if (demand === undefined) demands.set(clock, (demand = { calls: 0, commands: 0 }))
  return demand
}
