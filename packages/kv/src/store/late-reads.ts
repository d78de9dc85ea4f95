// Reads at other hosts whose answers arrive after their attempt. On a slow or full line the answer to each repetition
// would be as late, so the call between the hosts stays open for longer than the attempt.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { Exchange } from '../routing/routed-call.ts'
import { errorReply } from '../routing/wire.ts'
import type { KvReply, KvRequest } from '../routing/wire.ts'

/** A frame can be lost, and a call may have no time limit. */
const WAIT_MAX_MS = 60_000
/** The part of `pendingCallsMax` that such reads may use: calls to a frozen host must leave room for others. */
const SHARE = 1 / 16

/** Does a request on a host, and calls `respond` once: within `waitMs`, by default the timeout of the request. */
export type Forward = (
  to: NodeId,
  request: KvRequest,
  respond: (reply: KvReply) => void,
  waitMs?: number,
) => void

/** Sends the requests of a host's router, and passes on late answers to reads and polls. */
export function withLateReads(
  { id, clock, limits }: Pick<Host, 'id' | 'clock' | 'limits'>,
  forward: Forward,
): Exchange['send'] {
  const openMax = Math.floor(limits.pendingCallsMax * SHARE)
  // Polls are counted apart: those of idle watches are always open.
  const open = { reads: 0, polls: 0 }
  return (to, request, respond, attempts) => {
    const kind = request.kind === 'watch' ? 'polls' : 'reads'
    const isRead = request.kind === 'query' || request.kind === 'map' || request.kind === 'watch'
    const isRemoteRead = isRead && to !== id
    if (!isRemoteRead || attempts === undefined || open[kind] >= openMax)
      return forward(to, request, respond)
    const waitMs = Math.min(attempts.untilMs - clock.now(), WAIT_MAX_MS)
    if (waitMs <= request.timeoutMs) return forward(to, request, respond)
    let isLate = false
    const timer = clock.setTimer(request.timeoutMs, () => {
      isLate = true
      const error = new QuorateError('OUTCOME_UNKNOWN', `host ${to} gave no answer in time`)
      respond(errorReply(0, error))
    })
    const onReply = (reply: KvReply): void => {
      open[kind]--
      timer.cancel()
      if (reply.ok || !isLate) respond(reply)
    }
    open[kind]++
    forward(to, request, onReply, waitMs)
  }
}

/**
 * Passes requests of clients on. A poll stays open for longer than its attempt: its client uses a late page, and
 * cannot be given a longer time limit like other calls.
 */
export function withLatePolls({ limits }: Pick<Host, 'limits'>, forward: Forward): Forward {
  const openMax = Math.floor(limits.pendingCallsMax * SHARE)
  let open = 0
  return (to, request, respond) => {
    const isPoll = request.kind === 'watch' && request.after !== undefined
    if (!isPoll || open >= openMax) return forward(to, request, respond)
    const onReply = (reply: KvReply): void => {
      open--
      respond(reply)
    }
    open++
    forward(to, request, onReply, WAIT_MAX_MS)
  }
}
