// The caller's side of an idle poll, for hosts up to release 0.2.0, which have no watch streams (ADR 74).
import type { GroupRoute, RequestSpec } from '@quorate/cluster/internal'
import type { KvRequest } from '../protocol/wire.ts'

/** The timeout that marks an idle poll. Hosts of 0.1.0 respond after seconds, as to any poll. */
export const IDLE_POLL_MS = 600_000

/** Whether a host may hold a request until its shard changes. */
export function isIdlePoll(request: KvRequest): boolean {
  return (
    request.kind === 'watch' &&
    request.after !== undefined &&
    request.timeoutMs > 0.9 * IDLE_POLL_MS
  )
}

/** A call that waits for the next change of a shard, with at most one attempt per replica. */
export function idlePollCall(
  route: GroupRoute,
  request: (timeoutMs: number) => KvRequest,
): RequestSpec<Uint8Array, KvRequest> {
  let attempts = 0
  return {
    route,
    write: false,
    anyReplica: true,
    polls: true,
    isLong: true,
    once: true,
    what: 'an idle watch',
    stays: () => attempts < route.members.length,
    request: () => {
      attempts++
      return request(IDLE_POLL_MS)
    },
    read: (value) => ({ value }),
  }
}
