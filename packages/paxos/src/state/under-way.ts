// Current operations of a replica with their partial results: plain records, each of them a field
// of its state.
import type { CallId, Entry, LogIndex, Membership, NodeId, SnapshotMeta } from '@quorate/core'
import type { Ballot } from '../wire/ballot.ts'
import type { Floor } from '../wire/floor.ts'

/** The state of an acceptor, sent with its promise. */
export interface Standing {
  readonly accepted: Ballot
  /** Its last entry. */
  readonly length: LogIndex
  /** What it knew to be decided. */
  readonly decided: LogIndex
  /** Whether it counts for nothing. */
  readonly blank: boolean
  /** What it accepted beyond what it holds. */
  readonly floor: Floor | undefined
  /** The entry right before `entries`. */
  readonly prev: LogIndex
  /** What it sent along. */
  readonly entries: readonly Entry[]
}

/** A proposer adopts the log of the largest accepted ballot in its quorum. */
export interface Adoption {
  /** The acceptor that has it. */
  from: NodeId
  /** Under which ballot it was accepted. */
  readonly accepted: Ballot
  /** Where it ends. */
  readonly last: LogIndex
  /** The next entry to come. */
  next: LogIndex
  /**
   * Received entries that are not known to be decided; the first one's index is `next − length`.
   */
  readonly entries: Entry[]
}

/** A leader's log, as far as it has reached an acceptor that is not in step with it yet. */
export interface Repair {
  /** The first entry held. */
  readonly first: LogIndex
  /** The entries, in order. */
  readonly entries: Entry[]
}

/** A current membership change. */
export interface PendingChange {
  /** The call; `undefined` where the leader decided by itself. */
  readonly id: CallId | undefined
  readonly target: Membership
  /**
   * `confirm`: the members already match the target, as far as this leader knows. `learn`: new
   * voters catch up. `seal`: the stop-sign is in the log. `start`: it is decided, and the next
   * configuration needs a leader.
   */
  stage: 'confirm' | 'learn' | 'seal' | 'start'
  /** In `confirm`: the round of heartbeats that proves that this is still the latest leader. */
  readonly round: number
  /**
   * When the stage is overdue; unused in `confirm` and `start`. An overdue `learn` is abandoned unless the lag has shrunk. `seal`
   * cannot be abandoned: once overdue, it no longer holds a leader that should not lead.
   */
  deadline: number
  /** How many entries a new voter lacked at most when the deadline was set. */
  lag: number
  /** The members that join, as far as they have answered. */
  readonly joiners: Map<NodeId, Joiner>
}

/** What a leader knows of a member that joins. */
export interface Joiner {
  /** Its decided index. */
  readonly decided: LogIndex
  /** The time of its last answer. */
  readonly answeredAt: number
}

/** The request of an empty replica to a leader before it may vote. */
export interface Briefing {
  /** The configuration of the request. */
  readonly config: number
  readonly leader: NodeId
  /** Names the read. */
  readonly token: number
  /** What must be decided here first; `undefined` before the answer. */
  readonly index: LogIndex | undefined
  /** When it was sent last. */
  readonly sentAt: number
}

/** A snapshot being fetched. */
export interface PendingFetch {
  readonly snapshot: SnapshotMeta
  /** The largest ballot that its donor has promised. */
  readonly ballot: Ballot
  readonly donor: NodeId
  /** The leader of that ballot, if it is not the donor and has been heard since. */
  readonly leader?: NodeId
}

/** A part of the decided entries, requested from one donor. */
export interface Stretch {
  /** The next entry to come. */
  next: LogIndex
  /** The last one; 0 where the donor gives what it has. */
  readonly last: LogIndex
  /** The donor; `undefined` while none is known. */
  from: NodeId | undefined
  /** When it was first needed, or requested right after an answer: no answer has taken longer than since then. */
  since: number
  sentAt: number
  /** What has come and waits for what is before it. */
  readonly entries: Entry[]
  /** The largest ballot that its donor has promised. */
  ballot: Ballot
  /** The membership that they worked under. */
  config: number
}

/** Decided entries that are being fetched, of several donors at once where there are many. */
export interface Pulling {
  /** The requested parts, in order, without gaps. */
  readonly stretches: Stretch[]
  /** The last entry that any donor is known to have. */
  target: LogIndex
  /** Donors that did not answer, or did not have the requested entries. */
  readonly failed: Set<NodeId>
  /** Donors that have answered, or were asked when they had just sent a message; until the timer finds them silent. */
  readonly up: Set<NodeId>
  /** How long an answer may take on a slow line, or 0. */
  backoffMs: number
}

/** A requested state transfer. */
export interface PendingRefill {
  readonly id: CallId
  /** The last entry that was delivered: the snapshot must be later. */
  readonly after: LogIndex
  /** The time at which it fails, while there is no leader. */
  deadline: number
  /** The time of the next request to a member. */
  askAt: number
  /** The number of requests to members other than a leader. */
  asked: number
  /** The index of the snapshot that is being restored; 0 before it has arrived. */
  installed: LogIndex
}

/** Old entries that are read for another replica's request. */
export interface Donation {
  readonly to: NodeId
  /** The version of its configuration. */
  readonly config: number
  /** The ballot that the pull named. */
  readonly ballot: Ballot
  /** When the read began. */
  readonly since: number
  /** Whether its host has been unreachable since: the request is no sign of life then. */
  readonly isLost?: true
}

/** A read that asks a quorum. */
export interface Inspection {
  readonly id: CallId
  /** Names it to the voters. */
  readonly token: number
  /** The time at which it is abandoned. */
  readonly deadline: number
  /** When it was last sent. */
  sentAt: number
  /** The shortest reported length of the log of each voter that has answered. */
  readonly lengths: Map<NodeId, LogIndex>
}
