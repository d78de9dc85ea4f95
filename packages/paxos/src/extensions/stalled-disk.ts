// Stalled disks: a leader steps down if its disk keeps the group waiting (ADR 81). Heartbeats need
// no disk, so the followers' election timers would never notice.
//
// Example: a leads 1a, and its write of slot 8 hangs, while b and c accept that slot. a tries to
// transfer leadership. If that fails, a resigns, provided that the others can elect a leader
// without it. a then ignores new ballots for a while: a candidate that chose a's log for adoption
// would wait for the same disk.
import type { Progress } from '../state/progress.ts'
import { acceptQuorum, prepareQuorum, reachedBy } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'
import { transfer } from './leadership-transfer.ts'

/**
 * For how many election timeouts a voter with a stalled disk stays out of elections. After that,
 * its promise may be needed.
 */
const ABSTAIN_TIMEOUTS = 5

/**
 * Counts a heartbeat interval in which the group waits for this disk, and transfers leadership once
 * the disk is stalled.
 *
 * @returns whether the leader is to resign
 */
export function watchStalledDisk(r: PaxosState): boolean {
  const peerWaits = r.peers.some((p) => isUp(r, p) && awaitsRead(r, p))
  const failed = transfer.watchDisk(r, waitsForDisk(r)) || transfer.watchReads(r, peerWaits)
  return (failed || transfer.mustLeave(r)) && othersCanElect(r)
}

/**
 * Whether the others have decided entries that are not durable here, or would if this disk kept
 * nothing from them.
 */
function waitsForDisk(r: PaxosState): boolean {
  const { voters } = r.membership
  const index = reachedBy(voters, acceptQuorum(voters.length, r.options), (id) => {
    const p = r.progress.get(id)
    if (p === undefined) return 0
    const waits = awaitsRead(r, p) || p.state === 'snapshot'
    return isUp(r, p) && waits ? r.log.lastIndex : r.matchOf(id)
  })
  return Math.max(r.decided, index) > r.log.stableIndex
}

/**
 * Whether a peer waits for old entries from this disk, and not for its own: it has written all that
 * it was sent.
 */
function awaitsRead(r: PaxosState, p: Progress): boolean {
  return (p.reading !== 0 && p.inflight.count === 0) || pulls(r, p)
}

/** Whether enough voters answer to elect a leader without this one. */
function othersCanElect(r: PaxosState): boolean {
  const { voters } = r.membership
  const up = r.peers.filter((p) => voters.includes(p.id) && isUp(r, p))
  return up.length >= prepareQuorum(voters.length, r.options)
}

function isUp(r: PaxosState, p: Progress): boolean {
  return !p.hasLostState && (p.answeredAt > r.now - r.options.electionTimeoutMs || pulls(r, p))
}

/**
 * Whether entries that a peer requested are being read. One that has missed a stop-sign sends
 * nothing else.
 */
function pulls(r: PaxosState, { id }: Progress): boolean {
  for (const { to, isLost } of r.pullReads.values()) if (to === id && !isLost) return true
  return false
}

/** Whether this voter ignores a new ballot because its disk would keep the proposer waiting. */
export function abstainsFrom(r: PaxosState, ballot: Ballot): boolean {
  if (r.now < r.abstainsUntil && ballot > r.promised) return true
  return ballot > r.promised && readsForCandidate(r)
}

/**
 * Whether the owner of the promised ballot waits for an overdue read of this log. The next
 * candidate would adopt it too, and wait.
 */
function readsForCandidate(r: PaxosState): boolean {
  const { heartbeatIntervalMs, electionTimeoutMs } = r.options
  return [...r.pullReads.values()].some(({ ballot, since }) => {
    const ms = r.now - since
    return (
      ballot === r.promised && ms > heartbeatIntervalMs && ms < ABSTAIN_TIMEOUTS * electionTimeoutMs
    )
  })
}

/** Keeps a leader that has resigned for its disk from promising and campaigning. */
export function abstain(r: PaxosState): void {
  r.abstainsUntil = r.now + ABSTAIN_TIMEOUTS * r.options.electionTimeoutMs
  r.yieldsUntil = r.abstainsUntil
}
