// Entries and snapshots that this replica requested. They complete its log, or the one that it
// adopts.
import type { NodeId, SnapshotMeta } from '@quorate/core'
import { isMember } from '@quorate/core'
import { adoptionArrived, adoptionSkips } from './adopt.ts'
import { report } from './follower/accept.ts'
import { raisePromise, sealedWithout } from './follower/become-follower.ts'
import {
  goOn,
  hold,
  learnFrom,
  partLength,
  seekGroup,
  settle,
  stopPull,
  takeBase,
} from './follower/pull.ts'
import { refillsFrom } from './follower/refill.ts'
import { install } from './follower/snapshot.ts'
import { wellFormed } from './state/log.ts'
import type { PaxosState } from './state/state.ts'
import type { Pulled } from './wire/messages.ts'

/** Handles entries, requested or not. */
export function handlePulled(r: PaxosState, from: NodeId, m: Pulled): void {
  if (!wellFormed(m.entries, m.prev, m.ballot) || m.config < r.config) return
  if (r.adoption?.from === from && m.config === r.config && m.ballot === r.promised) {
    adoptionArrived(r, from, m)
    return
  }
  if (r.role === 'leader' && m.config === r.config) return
  if (m.base !== undefined && r.config === 0 && m.prev === r.decided) takeBase(r, m)
  const { decided } = r
  // An answer to a request from before the loss of its disk names no members, and the log must not begin without them.
  if (m.prev <= decided && r.config > 0) learnFrom(r, m, m.entries)
  const { pulling } = r
  const stretch = pulling?.stretches.find((each) => each.from === from)
  if (pulling === undefined || stretch === undefined) return
  pulling.target = Math.max(pulling.target, m.decided)
  const helped = hold(r, stretch, m) || r.decided > decided
  settle(r, pulling)
  // A second answer to a request that was repeated too soon: the one to the present request is still to come.
  if (!helped && m.entries.length > 0 && m.prev + 1 < stretch.next) pulling.backoffMs *= 2
  else goOn(r, pulling, stretch, from, helped ? partLength(r, stretch, m) : 0)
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
  sealedWithout(r, snapshot.membership.version)
  const overtaken = snapshot.index <= r.decided && !refillsFrom(r, snapshot)
  if (overtaken || r.role === 'leader') {
    r.mark('paxos/snapshot/overtaken')
    return
  }
  raisePromise(r, ballot)
  stopPull(r)
  install(r, snapshot)
  if (r.leader !== undefined) report(r, r.leader)
  // The snapshot may be from before this replica joined, and a hibernating leader would not send the rest.
  else if (!isMember(r.membership, r.id)) seekGroup(r, fetch.donor)
  adoptionSkips(r)
}
