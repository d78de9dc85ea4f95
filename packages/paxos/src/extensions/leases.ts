// Leader leases: the leader serves reads without a round of heartbeats (ADR 16).
//
// A voter that acknowledges a heartbeat grants a lease. For one election timeout on its own clock,
// the voter takes part in no other proposer's ballot, and starts none. While a quorum is bound in
// this way, there can be no newer leader. Unlike the two phases, this rule depends on clock rates.
//
// Example: a leads 1a and sends a heartbeat at 0 ms. b receives it at 20 ms, and ignores c's
// `prepare` for 2c until 1,020 ms. a counts from the time of sending and subtracts `clockDriftMax`,
// so its lease ends at 900 ms, before b's grant does.
//
// This file is the voter's side. The leader's side is shared with Raft, in core/src/algorithm.
import type { NodeId } from '@quorate/core'
import { agreesGone, leaseHolds } from '@quorate/core/internal'
import { isSoleVoter } from '../state/capability.ts'
import type { PaxosState } from '../state/state.ts'
import type { Ballot } from '../wire/ballot.ts'

/** Grants a leader a lease, from now on. */
export function grantLease(r: PaxosState, to: NodeId): void {
  r.grantedTo = to
  r.grantedUntil = r.now + r.options.electionTimeoutMs
}

/** Clears the granted lease: it has expired, or the leader has ended it. */
export function releaseGrant(r: PaxosState): void {
  r.grantedUntil = r.startupGrantUntil = Number.NEGATIVE_INFINITY
}

/**
 * Until when a lease keeps this replica out of the ballots of `owner`.
 *
 * Grants are not stored, which would cost a disk sync per heartbeat. A restarted replica therefore
 * assumes a grant to an unknown leader. Otherwise b, in the example above, could restart at 100 ms
 * and elect c while a still serves reads.
 */
export function leaseBlocksUntil(r: PaxosState, owner: NodeId): number {
  // No other replica can lead this configuration, or have a lease from this replica.
  if (owner === r.id && isSoleVoter(r)) return Number.NEGATIVE_INFINITY
  // For an early election, see fast-failover.ts.
  const isWaived = r.grantedTo === owner || agreesGone(r, owner)
  const granted = isWaived ? Number.NEGATIVE_INFINITY : r.grantedUntil
  return Math.max(
    granted,
    r.startupGrantUntil,
    leaseHolds(r) ? r.leaseUntil : Number.NEGATIVE_INFINITY,
  )
}

/**
 * Whether a `prepare` overrides leases because the leader requested it.
 *
 * That leader ended its own lease first, and the leases of lower ballots had ended when it was
 * elected. So all leases up to the proposer's accepted ballot are void. A voter grants no lease
 * above its durable promise, so comparing these two ballots is enough.
 *
 * Example: a leads 1a and transfers to b, which prepares 2b with the accepted ballot 1a. c has
 * promised 1a, and promises 2b at once. But if the request is delayed until a has won 2a with c,
 * then c's grant belongs to 2a, and holds.
 */
export function isLeaseReleased(
  r: PaxosState,
  m: { readonly transfer: boolean; readonly accepted: Ballot },
): boolean {
  return m.transfer && m.accepted >= r.promised
}

/**
 * Whether leases allow this replica to take part in a ballot of `from`.
 *
 * Having accepted in the ballot proves that no lease stood in the way. Having promised it does not.
 * Example: b has granted a lease to a in 1a, and fetches decided entries from c, which has promised
 * 2c. That raises b's promise to 2c (`raisePromise`), but b must not vote for c until the grant
 * ends.
 */
export function leasePermits(
  r: PaxosState,
  from: NodeId,
  ballot: Ballot,
  released: boolean,
): boolean {
  if (ballot === r.accepted || released || r.now >= leaseBlocksUntil(r, from)) return true
  r.mark('paxos/prepare/shielded')
  return false
}
