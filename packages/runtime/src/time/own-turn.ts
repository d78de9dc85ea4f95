// Spreads background work over the turns of the event loop.
import type { Clock } from '@quorate/core'

const lastTurns = new WeakMap<object, Promise<unknown>>()

/**
 * Resolves in a later turn than all earlier calls with this clock. A command needs several turns, so it then waits for one
 * step of such work in each, however many steps are ready.
 */
export function ownTurn(clock: Pick<Clock, 'defer'>): Promise<void> {
  const deferred = (): Promise<void> => new Promise((resolve) => clock.defer(resolve))
  const turn = lastTurns.get(clock)?.then(deferred) ?? deferred()
  lastTurns.set(clock, turn)
  return turn
}
