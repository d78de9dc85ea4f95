// The distinguished proposer (Paxos Made Simple, section 2.4). It only keeps proposers from preempting each
// other: two leaders at once are slow, not wrong.
import type { Epoch, Input, NodeId } from '@quorate/core'
import { encode, isQuorateError, membershipCodec, membershipOf, sameMembers } from '@quorate/core'
import type { Message } from './messages.ts'
import { noop, sendChosen, sendRequests } from './slots.ts'
import type { Leading, State } from './state.ts'
import { ELECTION_MS, HEARTBEAT_MS, isMajority, peersOf, remembers, store, trace } from './state.ts'

/** A request without an answer is repeated after this long. */
const REPEAT_MS = 3 * HEARTBEAT_MS
/** How long new voters have to answer. */
const CHANGE_MS = 10 * ELECTION_MS

type Of<T extends Message['type']> = Extract<Message, { type: T }>

/** A voter may lead, and so may one that the last entry removed: the new voters may lack that entry. */
export function mayLead(r: State): boolean {
  const { log, id } = r
  const all = [log.membership, log.membershipAt(log.last - 1)]
  return remembers(r) && all.some(({ voters }) => voters.includes(id))
}

function resetTimeout(r: State): void {
  r.wakeAt = r.now + ELECTION_MS * (1 + r.random.fraction())
}

/** The election timeout has passed. */
export function campaign(r: State): void {
  r.leader = undefined
  r.campaign = undefined
  resetTimeout(r)
  if (!mayLead(r)) return
  const epoch = r.stored.epoch + 1
  r.campaign = { epoch, answers: new Set() }
  for (const to of r.log.membership.voters) {
    if (to !== r.id) r.out.send(to, { type: 'ask', epoch, last: r.log.last })
  }
  answered(r, r.id, epoch)
}

/** Supports one candidate in each epoch, unless a leader is alive. */
export function asked(r: State, from: NodeId, { epoch, last }: Of<'ask'>): void {
  if (last < r.log.last) sendChosen(r, from, last + 1)
  if (epoch <= r.stored.epoch) return reply(r, from)
  if (r.leading !== undefined || r.now < r.heardAt + ELECTION_MS || r.stored.slot === 0) return
  // Of two simultaneous candidates, the one with the smaller name continues.
  if (r.campaign?.epoch === epoch && r.id < from) return
  follow(r, undefined, epoch)
  r.out.sendAfterPersist(from, { type: 'answer', epoch })
}

/** Counts a supporter. */
export function answered(r: State, from: NodeId, epoch: Epoch): void {
  if (r.campaign?.epoch !== epoch) return
  const { answers } = r.campaign
  answers.add(from)
  if (isMajority(r.log.membership, (id) => answers.has(id))) lead(r, epoch)
}

/** Becomes the leader. Its no-op finds any entry that was chosen and not yet learned. */
export function lead(r: State, epoch: Epoch): void {
  store(r, { epoch })
  r.campaign = undefined
  r.leader = r.id
  r.leading = { since: r.now, peers: new Map(), wishes: [noop()], barriers: [] }
  trace(r, 'lead')
  beat(r, r.leading)
}

/** Becomes a follower, and ends the calls of a leader. */
function follow(r: State, leader: NodeId | undefined, epoch: Epoch): void {
  const { leading, out } = r
  if (epoch > r.stored.epoch) store(r, { epoch })
  r.leading = r.campaign = undefined
  r.leader = leader
  resetTimeout(r)
  if (leading === undefined) return
  const { wishes, barriers, change, transfer } = leading
  const why = 'this replica no longer leads'
  const calls = [
    ...wishes.flatMap(({ call, isOffered }) => (isOffered === true ? [] : (call ?? []))),
    ...barriers.flatMap((barrier) => ('read' in barrier ? barrier.read : [])),
  ]
  for (const call of new Set(calls)) out.reject(call, 'NOT_LEADER', why, leader)
  if (change !== undefined)
    out.reject(
      change.call,
      change.wasQueued === true ? 'OUTCOME_UNKNOWN' : 'NOT_LEADER',
      why,
      leader,
    )
  if (transfer === undefined) return
  if (transfer.to === leader) out.complete(transfer.call)
  else out.reject(transfer.call, 'NOT_LEADER', why, leader)
}

/** A heartbeat has arrived. Of two leaders of one epoch, the one with the smaller name stays. */
export function heard(r: State, from: NodeId, epoch: Epoch): void {
  const isOutranked = r.leading !== undefined && epoch === r.stored.epoch && r.id < from
  if (epoch >= r.stored.epoch && !isOutranked) {
    follow(r, from, epoch)
    r.heardAt = r.now
  }
  reply(r, from)
}

function reply(r: State, to: NodeId): void {
  const { epoch, slot } = r.stored
  const token = slot === 0 ? r.token : 0
  r.out.sendAfterPersist(to, { type: 'heartbeatReply', epoch, last: r.log.last, token })
}

/** Takes the reply to a heartbeat. */
export function replied(
  r: State,
  from: NodeId,
  { epoch, last, token }: Of<'heartbeatReply'>,
): void {
  const { leading } = r
  // The successor's own heartbeat ends a transfer.
  if (epoch > r.stored.epoch && leading?.transfer === undefined) return follow(r, undefined, epoch)
  if (leading === undefined || !peersOf(r).includes(from)) return
  leading.peers.set(from, { last, isAdmitted: token === 0, heardAt: r.now })
  if (last < r.log.last) sendChosen(r, from, last + 1)
  const isWaiting = leading.barriers.some((each) => 'peer' in each && each.peer === from)
  if (token !== 0 && !isWaiting) leading.barriers.push({ peer: from, token })
}

/** Whether a replica has answered lately, and will vote. */
export function isActive(r: State, id: NodeId): boolean {
  const peer = r.leading?.peers.get(id)
  return id === r.id || (peer?.isAdmitted === true && r.now < peer.heardAt + ELECTION_MS)
}

/** Sends heartbeats, repeats requests, and ends what has taken too long. */
export function beat(r: State, leading: Leading): void {
  const { epoch } = r.stored
  const { round, transfer } = leading
  const hasQuorum = isMajority(r.log.membership, (id) => isActive(r, id))
  if (!hasQuorum && r.now >= leading.since + ELECTION_MS) return follow(r, undefined, epoch)
  r.wakeAt = r.now + HEARTBEAT_MS
  for (const to of peersOf(r)) r.out.sendAfterPersist(to, { type: 'heartbeat', epoch })
  if (round !== undefined && r.now >= round.sentAt + REPEAT_MS) sendRequests(r, round)
  if (transfer !== undefined && r.now >= transfer.deadline) {
    r.out.reject(transfer.call, 'TIMEOUT', `${transfer.to} did not take over`, r.id)
    leading.transfer = undefined
  } else if (transfer !== undefined) r.out.send(transfer.to, { type: 'takeOver', epoch })
  advanceChange(r, leading)
}

/** Asks a voter to lead. It need not catch up first: its first attempt shows it what it lacks. */
export function transferTo(
  r: State,
  leading: Leading,
  { id: call, to = successor(r, leading) }: Extract<Input, { type: 'transferLeadership' }>,
): void {
  if (to === r.id) return r.out.complete(call)
  if (to === undefined || !r.log.membership.voters.includes(to))
    return r.out.reject(call, 'INVALID_ARGUMENT', 'only another voter can lead', r.id)
  if (leading.transfer !== undefined)
    return r.out.reject(call, 'CONFLICT', 'another transfer is under way', r.id)
  leading.transfer = { call, to, deadline: r.now + ELECTION_MS }
  r.out.send(to, { type: 'takeOver', epoch: r.stored.epoch })
}

function successor(r: State, { peers }: Leading): NodeId | undefined {
  const lastOf = (id: NodeId): number => (isActive(r, id) ? (peers.get(id)?.last ?? 0) : -1)
  const others = r.log.membership.voters.filter((id) => id !== r.id)
  return others.toSorted((a, b) => lastOf(b) - lastOf(a))[0]
}

/** Begins a change of members. One entry replaces them all, since only one slot is open at a time. */
export function changeMembers(
  r: State,
  leading: Leading,
  { id: call, target, expectedVersion }: Extract<Input, { type: 'changeMembership' }>,
): void {
  const { version } = r.log.membership
  if (leading.change !== undefined || (expectedVersion ?? version) !== version)
    return r.out.reject(call, 'CONFLICT', 'the members are changing, or have changed', r.id)
  if ((target.witnesses?.length ?? 0) > 0)
    return r.out.reject(call, 'NOT_SUPPORTED', 'this algorithm has no witnesses', r.id)
  try {
    const next = membershipOf(target, version + 1)
    leading.change = { call, target: next, deadline: r.now + CHANGE_MS }
  } catch (error) {
    if (!isQuorateError(error)) throw error
    r.out.reject(call, error.code, error.message, r.id)
  }
}

/** Proposes a change once each added voter can vote, and completes it once most voters have its entry. */
function advanceChange(r: State, leading: Leading): void {
  const { change, peers, wishes } = leading
  const { log, out } = r
  const { membership } = log
  if (change !== undefined && membership.version < change.target.version) {
    if (wishes.some(({ kind }) => kind === 'membership')) return
    const added = change.target.voters.filter((id) => !membership.voters.includes(id))
    if (
      added.every((id) => isActive(r, id)) &&
      isMajority(change.target, (id) => isActive(r, id))
    ) {
      change.wasQueued = true
      wishes.push({ kind: 'membership', payload: encode(membershipCodec, change.target) })
    } else if (r.now >= change.deadline) {
      out.reject(change.call, 'NO_QUORUM', 'the new voters do not answer', r.id)
      leading.change = undefined
    }
    return
  }
  const knows = (id: NodeId): boolean => {
    const last = id === r.id ? r.durable : (peers.get(id)?.last ?? 0)
    return log.membershipAt(last).version === membership.version
  }
  if (!isMajority(membership, knows)) return
  if (change !== undefined) {
    leading.change = undefined
    wishes.push(noop())
    if (sameMembers(membership, change.target)) out.complete(change.call, membership)
    else out.reject(change.call, 'OUTCOME_UNKNOWN', 'another change is in force', r.id)
  }
  if (membership.voters.includes(r.id)) return
  const to = successor(r, leading)
  if (to !== undefined) out.send(to, { type: 'takeOver', epoch: r.stored.epoch })
  follow(r, undefined, r.stored.epoch)
}
