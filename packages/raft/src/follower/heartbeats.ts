// A follower's side of heartbeats: their handling and the answers.
import type { NodeId } from '@quorate/core'
import type { RaftState } from '../state/state.ts'
import { needsSnapshot } from '../state/witness.ts'
import type { Heartbeat, HeartbeatReply } from '../wire/messages.ts'
import { advanceCommit } from './append.ts'
import { leaderPriority } from './election-timer.ts'
import { lostIncarnation, committableHere, becomeReadmitted } from './readmission.ts'
import { beginRefill } from './refill.ts'
import { probeZones } from './zone-probe.ts'

// Sending times are kept to match the answers; older ones are too old to prove freshness.
const STAMPS_MAX = 64

/** Handles a heartbeat of this term's leader. */
export function handleHeartbeat(r: RaftState, from: NodeId, m: Heartbeat): void {
  // It may be meant for an incarnation of this replica before it lost its state once more.
  if (r.amnesiac && m.vouch === r.incarnation) becomeReadmitted(r, from)
  advanceCommit(r, Math.min(m.commit, committableHere(r)))
  noteFreshness(r, m)
  probeZones(r, from, m.leaderCommit)
  if (r.refill === undefined && needsSnapshot(r)) beginRefill(r, undefined)
  // The leader counts entries as stored here that a damaged disk has lost, and would not send them again.
  if (m.commit > r.log.lastIndex) r.out.send(from, { type: 'wake', term: r.term })
  // A read that waits may never reach this leader, and only the election timer would notice its loss.
  // A refill needs heartbeats too: it is given up without them, and its end starts that timer.
  const sleeps = m.hibernate && r.reads.size === 0 && r.refill === undefined
  if (sleeps && r.commitIndex === r.log.lastIndex && m.leaderCommit === r.commitIndex) {
    r.hibernating = true
    r.electionDeadline = Number.POSITIVE_INFINITY
  }
  r.stamp += 1
  r.stamps.push({ stamp: r.stamp, at: r.now })
  if (r.stamps.length > STAMPS_MAX) r.stamps.shift()
  const reply = heartbeatReply(r, m.round)
  // A replica with an empty disk would start after a crash as if it had never voted or
  // acknowledged.
  if (r.durableSeq === 0 && r.neverStored) r.out.sendAfterPersist(from, reply)
  // Otherwise it does not matter whether this term is durable here already: its leader holds a
  // quorum of durable votes, and a replica that restarts gives none before this promise could have ended.
  else r.out.send(from, reply)
}

/** A follower's answer to the heartbeat of `round`; 0: it only reports the term. */
export function heartbeatReply(r: RaftState, round: number): HeartbeatReply {
  const recent = r.now - 2 * r.options.electionTimeoutMs
  const starved: NodeId[] = []
  for (const [id, at] of r.leaderlessAt) {
    if (at > recent) starved.push(id)
    else r.leaderlessAt.delete(id)
  }
  return {
    type: 'heartbeatReply',
    term: r.term,
    round,
    stamp: r.stamp,
    priority: leaderPriority(r),
    blank: lostIncarnation(r),
    hibernating: r.hibernating,
    starved,
  }
}

/** A heartbeat that echoes an answer was sent after it: what it calls committed was so at that time. */
function noteFreshness(r: RaftState, m: Heartbeat): void {
  if (m.echo === 0) return
  while (r.stamps.length > 0 && (r.stamps[0]?.stamp ?? 0) < m.echo) r.stamps.shift()
  const asked = r.stamps[0]
  if (asked === undefined || asked.stamp !== m.echo || asked.at <= r.fresh.at) return
  r.fresh = { index: m.leaderCommit, at: asked.at }
}
