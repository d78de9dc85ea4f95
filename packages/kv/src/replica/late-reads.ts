// Reads at other hosts whose answers arrive after their attempt. On a slow or full line the answer to each repetition
// would be as late, so the call between the hosts stays open for longer than the attempt.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { errorReply } from '../protocol/wire.ts'
import type { Forward, KvReply, KvRequest } from '../protocol/wire.ts'
import type { Exchange } from '../routing/call-types.ts'

/** A frame can be lost, and a call may have no time limit. */
const WAIT_MAX_MS = 60_000
/** The part of `pendingCallsMax` that such reads may use: calls to a frozen host must leave room for others. */
const SHARE = 1 / 16

/** Calls that stay open for longer than their attempt, of which there may be only some. */
class LateCalls {
  readonly #forward: Forward
  #free: number

  constructor(limits: Host['limits'], forward: Forward) {
    this.#forward = forward
    this.#free = Math.floor(limits.pendingCallsMax * SHARE)
  }

  get isFull(): boolean {
    return this.#free <= 0
  }

  open(to: NodeId, request: KvRequest, respond: (reply: KvReply) => void, waitMs: number): void {
    const onReply = (reply: KvReply): void => {
      this.#free++
      respond(reply)
    }
    this.#free--
    this.#forward(to, request, onReply, waitMs)
  }
}

/** Sends the requests of a host's router, and passes on late answers to reads and polls. */
export function withLateReads(
  { id, clock, limits }: Pick<Host, 'id' | 'clock' | 'limits'>,
  forward: Forward,
): Exchange['send'] {
  const reads = new LateCalls(limits, forward)
  // Polls are counted apart: those of idle watches are always open.
  const polls = new LateCalls(limits, forward)
  return (to, request, respond, attempts) => {
    const calls = request.kind === 'watch' ? polls : reads
    const isRead = request.kind === 'query' || request.kind === 'map' || request.kind === 'watch'
    const isRemoteRead = isRead && to !== id
    if (!isRemoteRead || attempts === undefined || calls.isFull)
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
      timer.cancel()
      if (reply.ok || !isLate) respond(reply)
    }
    calls.open(to, request, onReply, waitMs)
  }
}

/**
 * Passes requests of clients on. A poll stays open for longer than its attempt: its client uses a late page, and
 * cannot be given a longer time limit like other calls.
 */
export function withLatePolls({ limits }: Pick<Host, 'limits'>, forward: Forward): Forward {
  const polls = new LateCalls(limits, forward)
  return (to, request, respond) => {
    const isPoll = request.kind === 'watch' && request.after !== undefined
    if (!isPoll || polls.isFull) return forward(to, request, respond)
    polls.open(to, request, respond, WAIT_MAX_MS)
  }
}
