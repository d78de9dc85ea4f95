// Reads without a leader (Charapko, Ailijiani and Demirbas, Paxos Quorum Reads, 2019): the longest
// log in a quorum has at least every decided entry, so this replica may read once its decided index
// reaches that length.
import type { CallId, LogIndex, NodeId } from '@quorate/core'
import { missing } from '../state/capability.ts'
import { inspectQuorum } from '../state/quorums.ts'
import type { PaxosState } from '../state/state.ts'
import type { Inspection } from '../state/under-way.ts'
import type { Inspect, Inspected } from '../wire/messages.ts'
import { readableFrom } from './refill.ts'

/** Asks the voters, including this replica if it is one. */
export function inspect(r: PaxosState, id: CallId, token: number, deadline: number): void {
  const inspection: Inspection = { id, token, deadline, sentAt: r.now, lengths: new Map() }
  r.inspections.set(token, inspection)
  send(r, inspection)
  settle(r, inspection)
}

/** Asks those whose log was longer than what is decided here as well: it may have been cut back. */
function send(r: PaxosState, inspection: Inspection): void {
  const { token, lengths } = inspection
  inspection.sentAt = r.now
  r.retryInspectionsAt = Math.min(r.retryInspectionsAt, r.now + retryMs(r))
  // Its own log counts as far as it is durable: no quorum can have counted other entries.
  if (r.isVoter && !countsNothing(r)) noteLength(inspection, r.id, r.log.stableIndex)
  for (const id of r.membership.voters) {
    if (id === r.id || (lengths.get(id) ?? Number.POSITIVE_INFINITY) <= r.decided) continue
    r.out.send(id, { type: 'inspect', config: r.config, ballot: r.promised, token })
  }
}

/**
 * Keeps the shortest length of a voter: each one since the read began is valid, and under load a later one may be replaced
 * before it is decided, again and again.
 */
function noteLength({ lengths }: Inspection, id: NodeId, length: LogIndex): void {
  lengths.set(id, Math.min(length, lengths.get(id) ?? length))
}

function retryMs(r: PaxosState): number {
  return 3 * r.options.heartbeatIntervalMs
}

/** Reports the end of this log, once it is durable up to there. */
export function handleInspect(r: PaxosState, from: NodeId, m: Inspect): void {
  r.out.sendAfterPersist(from, {
    type: 'inspected',
    config: r.config,
    ballot: r.promised,
    token: m.token,
    length: r.log.lastIndex,
    blank: countsNothing(r),
  })
}

/** Whether its log does not show all that it accepted. */
function countsNothing(r: PaxosState): boolean {
  return r.amnesiac || missing(r) !== undefined
}

/** Handles a voter's answer. */
export function handleInspected(r: PaxosState, from: NodeId, m: Inspected): void {
  const inspection = r.inspections.get(m.token)
  if (inspection === undefined || m.blank || !r.membership.voters.includes(from)) return
  noteLength(inspection, from, m.length)
  settle(r, inspection)
}

/** Answers a read if a quorum has answered, and the reported entries are decided here. */
function settle(r: PaxosState, { id, token, lengths }: Inspection): void {
  const shown = shownBy(lengths, inspectQuorum(r.membership.voters.length, r.options))
  const index = readableFrom(r, shown)
  if (index > r.decided) {
    r.inspectedFrom = Math.min(r.inspectedFrom, index)
    return
  }
  r.mark('paxos/read/without-leader')
  r.inspections.delete(token)
  // Not the reported index: a voter of this configuration may not have all decided entries of the
  // previous one on disk yet. Every member of this configuration knows that they are decided.
  r.out.read(id, r.decided)
}

/** The smallest length that any quorum shows: every quorum has all decided entries. */
function shownBy(lengths: ReadonlyMap<NodeId, LogIndex>, quorum: number): LogIndex {
  if (lengths.size < quorum) return Number.POSITIVE_INFINITY
  return [...lengths.values()].sort((a, b) => a - b)[quorum - 1] as LogIndex
}

/**
 * Answers reads that waited for a larger decided index. The list is searched only if there is such
 * a read.
 */
export function settleInspections(r: PaxosState): void {
  if (r.decided < r.inspectedFrom) return
  r.inspectedFrom = Number.POSITIVE_INFINITY
  for (const inspection of r.inspections.values()) settle(r, inspection)
}

/** The requests may all have gone to voters of an earlier configuration: asks the new ones. */
export function inspectAgain(r: PaxosState): void {
  const waiting = [...r.inspections.values()]
  r.inspections.clear()
  r.inspectedFrom = Number.POSITIVE_INFINITY
  for (const { id, token, deadline } of waiting) {
    r.mark('paxos/read/inspects-again')
    inspect(r, id, token, deadline)
  }
}

/** Repeats overdue requests, and rejects reads whose deadline has passed. */
export function tickInspections(r: PaxosState): void {
  if (r.now < inspectionsWakeAt(r)) return
  r.retryInspectionsAt = Number.POSITIVE_INFINITY
  for (const inspection of r.inspections.values()) {
    if (r.now >= inspection.deadline) {
      r.inspections.delete(inspection.token)
      r.out.reject(inspection.id, 'NO_QUORUM', 'no quorum confirmed the read', r.leader)
    } else if (r.now >= inspection.sentAt + retryMs(r)) {
      send(r, inspection)
    } else {
      r.retryInspectionsAt = Math.min(r.retryInspectionsAt, inspection.sentAt + retryMs(r))
    }
  }
}

/** The time of their next tick. */
export function inspectionsWakeAt(r: PaxosState): number {
  // They are in order of arrival, and so in order of their deadlines.
  for (const { deadline } of r.inspections.values()) return Math.min(deadline, r.retryInspectionsAt)
  return Number.POSITIVE_INFINITY
}
