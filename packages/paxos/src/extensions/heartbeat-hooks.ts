// The work that extensions do when a follower receives a heartbeat. It runs after the decided index
// has advanced, and before the response is built.
import type { NodeId } from '@quorate/core'
import { noteRound } from '@quorate/core/internal'
import type { PaxosState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'
import { noteFreshness, stampReply } from './bounded-staleness.ts'
import { hibernateIfIdle } from './hibernation.ts'
import { grantLease } from './leases.ts'
import { requestConfigCheck } from './lost-state/config-check.ts'

/** Passes a heartbeat of the promised ballot's leader to each extension that needs it. */
export function runHeartbeatHooks(r: PaxosState, from: NodeId, m: Heartbeat): void {
  requestConfigCheck(r, from)
  noteFreshness(r, m)
  hibernateIfIdle(r, m)
  noteRound(r, m.ballot, m)
  grantLease(r, from)
  stampReply(r)
}
