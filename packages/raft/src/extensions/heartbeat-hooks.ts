// The work that extensions do when a follower receives a heartbeat. It runs after the commit index
// has advanced, and before the response is built.
import type { NodeId } from '@quorate/core'
import { noteRound } from '@quorate/core/internal'
import type { RaftState } from '../state/state.ts'
import type { Heartbeat } from '../wire/messages.ts'
import { noteFreshness, stampReply } from './bounded-staleness.ts'
import { requestLostEntries } from './damaged-log.ts'
import { maybeHibernate } from './hibernation.ts'
import { beginRefill } from './state-transfer.ts'
import { needsSnapshot } from './witness.ts'
import { probeZones } from './zones.ts'

/** Passes a heartbeat of this term's leader to each extension that needs it. */
export function runHeartbeatHooks(r: RaftState, from: NodeId, m: Heartbeat): void {
  noteFreshness(r, m)
  noteRound(r, r.term, m)
  probeZones(r, from, m.leaderCommit)
  if (r.refill === undefined && needsSnapshot(r)) beginRefill(r, undefined)
  requestLostEntries(r, from, m)
  maybeHibernate(r, m)
  stampReply(r)
}
