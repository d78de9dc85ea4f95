// Handles fetched entries and snapshots, which extend this replica's log or the log that it is
// adopting.
import type { NodeId, SnapshotMeta } from '@quorate/core'
import { isMember } from '@quorate/core'
import { handleAdoptedEntries, resumeAdoption } from './adopt.ts'
import { seekGroup } from './extensions/lost-state/discovery.ts'
import { refillsFrom } from './extensions/state-transfer/receiver.ts'
import { reportLogEnd } from './follower/accept.ts'
import { raisePromise, stepDownIfSuperseded } from './follower/become-follower.ts'
import {
  bufferEarlyEntries,
  continuePull,
  learnBuffered,
  learnFrom,
  nextRangeLength,
  setBaseMembership,
  stopPull,
} from './follower/pull.ts'
import { install } from './follower/snapshot.ts'
import { wellFormed } from './state/log.ts'
import type { PaxosState } from './state/state.ts'
import type { Pulled } from './wire/messages.ts'

/** Handles entries, requested or not. */
export function handlePulled(r: PaxosState, from: NodeId, m: Pulled): void {
  if (!wellFormed(m.entries, m.prev, m.ballot) || m.config < r.config) return
  if (r.adoption?.from === from && m.config === r.config && m.ballot === r.promised) {
    handleAdoptedEntries(r, from, m)
    return
  }
  if (r.role === 'leader' && m.config === r.config) return
  if (m.base !== undefined && r.config === 0 && m.prev === r.decided) setBaseMembership(r, m)
  const { decided } = r
  // A response to a request from before the loss of its disk names no members, and the log must not
  // begin without them.
  if (m.prev <= decided && r.config > 0) learnFrom(r, m, m.entries)
  const { pulling } = r
  const range = pulling?.ranges.find((each) => each.from === from)
  if (pulling === undefined || range === undefined) return
  pulling.target = Math.max(pulling.target, m.decided)
  const helped = bufferEarlyEntries(r, range, m) || r.decided > decided
  learnBuffered(r, pulling)
  // A duplicate response means that a retry came too soon. The current request is still in flight.
  if (!helped && m.entries.length > 0 && m.prev + 1 < range.next) pulling.backoffMs *= 2
  else continuePull(r, pulling, range, from, helped ? nextRangeLength(r, range, m) : 0)
}

/**
 * The requested snapshot is in storage: records it as the group's, in one write with the truncation
 * of the log.
 */
export function snapshotFetched(r: PaxosState, snapshot: SnapshotMeta): void {
  const { fetch } = r
  // If a later request has replaced this one, the promise of its donor is not known any more.
  if (fetch?.snapshot.index !== snapshot.index) return r.mark('paxos/snapshot/not-wished')
  const { ballot } = fetch
  r.fetch = undefined
  stepDownIfSuperseded(r, snapshot.membership.version)
  // State transfer: `refillsFrom` is false in plain Paxos.
  const overtaken = snapshot.index <= r.decided && !refillsFrom(r, snapshot)
  if (overtaken || r.role === 'leader') {
    r.mark('paxos/snapshot/overtaken')
    return
  }
  raisePromise(r, ballot)
  stopPull(r)
  install(r, snapshot)
  if (r.leader !== undefined) reportLogEnd(r, r.leader)
  // Hibernation: not in plain Paxos. The snapshot may be from before this replica joined, and a
  // hibernating leader would not send the rest.
  else if (!isMember(r.membership, r.id)) seekGroup(r, fetch.donor)
  resumeAdoption(r)
}
