// Stops a coordinating host at a chosen step of a commit.
import { storeOf } from '../../../../packages/kv/src/create-kv.ts'
import type { HostedKv } from '../../../../packages/kv/src/index.ts'
import type { Forward } from '../../../../packages/kv/src/protocol/wire.ts'

/** Before a `next` step, only some shards have received the phase. `outcome` is the response to the decide. */
export const COORDINATOR_STEPS = [
  'prepare',
  'next prepare',
  'decide',
  'outcome',
  'resolve',
  'next resolve',
  'response',
] as const
export type CoordinatorStep = (typeof COORDINATOR_STEPS)[number]

/** Calls `stops` before each step. Once it returns `true`, the host sends nothing more for that commit. */
export function stopCoordinator(kv: HostedKv, stops: (step: CoordinatorStep) => boolean): void {
  const { coordinator } = storeOf(kv)
  const coordinate = coordinator.coordinate.bind(coordinator)
  coordinator.coordinate = (request, timeoutMs, send, respond, onEnd) => {
    const decideAt = request.commands.length >> 1
    let sent = 0
    let isStopped = false
    const passes = (step: CoordinatorStep): boolean => !(isStopped ||= stops(step))
    const sendUnlessStopped: Forward = (to, command, then) => {
      const step = stepOf(sent++, decideAt)
      if (!passes(step)) return
      send(to, command, (reply) => {
        if (step !== 'decide' || passes('outcome')) then(reply)
      })
    }
    coordinate(
      request,
      timeoutMs,
      sendUnlessStopped,
      (reply) => {
        if (passes('response')) respond(reply)
      },
      onEnd,
    )
  }
}

function stepOf(at: number, decideAt: number): CoordinatorStep {
  if (at < decideAt) return at === 0 ? 'prepare' : 'next prepare'
  if (at === decideAt) return 'decide'
  return at === decideAt + 1 ? 'resolve' : 'next resolve'
}
