// Changes a replica's log in memory and in storage together, and validates received entries.
import type { Entry, LogIndex, NodeId } from '@quorate/core'
import { decode, membershipCodec } from '@quorate/core'
import type { PaxosMessage } from '../wire/messages.ts'
import type { PaxosState } from './state.ts'

/**
 * Whether received entries are consecutive after `prev`, with ballots in order up to `ballot` and
 * valid stop-signs.
 */
export function wellFormed(entries: readonly Entry[], prev: LogIndex, ballot: number): boolean {
  let epoch = 0
  for (let at = 0; at < entries.length; at++) {
    const entry = entries[at] as Entry
    if (entry.index !== prev + 1 + at || entry.epoch < epoch || entry.epoch > ballot) return false
    epoch = entry.epoch
    if (entry.kind === 'membership' && !isMembership(entry)) return false
  }
  return true
}

function isMembership(entry: Entry): boolean {
  try {
    return decode(membershipCodec, entry.payload).voters.length > 0
  } catch {
    return false
  }
}

/**
 * Whether entries can follow what this log holds before them: ballots only grow along a log, and so
 * do the versions of members. Entries in several parts, or from several senders, need not fit;
 * received data may be invalid.
 */
export function follows(r: PaxosState, entries: readonly Entry[]): boolean {
  const first = entries[0]
  if (first === undefined) return true
  let epoch = r.log.epoch(first.index - 1)
  if (epoch === undefined) return false
  let version = -1
  for (let at = 0; at < entries.length; at++) {
    const entry = entries[at] as Entry
    if (entry.epoch < epoch) return false
    epoch = entry.epoch
    if (entry.kind !== 'membership') continue
    if (version < 0) version = r.configs.at(first.index - 1).membership.version
    const next = decode(membershipCodec, entry.payload).version
    // A damaged log may have entries from before a change of algorithm, and Raft repeats versions.
    if (next === version && r.relearn !== undefined) continue
    if (next <= version) return false
    version = next
  }
  return true
}

/**
 * Makes the log end at `last`, with `entries` as its suffix. Matching entries are not rewritten.
 *
 * Everything after `last` is removed, including entries that were unreadable at startup. Example: c
 * holds [x y] from 1a, and synchronizes with [x] in 2b. If y stayed on disk, a restart would report
 * y as accepted in 2b, although b may have put z into slot 2.
 */
export function replaceSuffix(r: PaxosState, entries: readonly Entry[], last: LogIndex): void {
  const { log } = r
  removeLeftover(r)
  let at = 0
  while (
    at < entries.length &&
    log.matches((entries[at] as Entry).index, (entries[at] as Entry).epoch)
  )
    at++
  const from = at < entries.length ? (entries[at] as Entry).index : last + 1
  if (from <= log.lastIndex) {
    r.mark('paxos/accept/private-entries')
    truncateLog(r, from)
  }
  if (at < entries.length) append(r, at === 0 ? entries : entries.slice(at))
}

/** Removes entries that no ballot can have decided. */
export function truncateLog(r: PaxosState, from: LogIndex): void {
  r.log.truncateFrom(from)
  r.configs.truncateFrom(from)
  removeLeftover(r)
  r.out.truncateFrom = from
}

/**
 * Truncates what storage still holds past the end of this log: damaged entries and their
 * successors.
 */
function removeLeftover(r: PaxosState): void {
  if (r.leftoverFrom === undefined) return
  r.out.truncateFrom = r.leftoverFrom
  r.leftoverFrom = undefined
  r.out.hardStateChanged = true
}

/** Adds entries after the last one. */
export function append(r: PaxosState, entries: readonly Entry[]): void {
  removeLeftover(r)
  r.log.append(entries)
  r.out.append(entries)
  for (let at = 0; at < entries.length; at++) {
    const entry = entries[at] as Entry
    if (entry.kind === 'membership') r.configs.append(entry)
  }
}

/**
 * Whether the disk is too far behind for further entries: those that are not durable stay in
 * memory, beyond the two windows that the log may keep.
 */
export function isDiskBehind({ log, limits }: PaxosState): boolean {
  return log.windowBytes > 2 * limits.logWindowBytesMax + limits.inflightBytesMax
}

/**
 * Sends a message that is answered with entries: at once, or when a disk that is behind has caught
 * up.
 */
export function sendForEntries(r: PaxosState, to: NodeId, message: PaxosMessage): void {
  if (isDiskBehind(r)) r.out.sendAfterPersist(to, message)
  else r.out.send(to, message)
}
