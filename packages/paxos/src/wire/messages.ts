// The messages between replicas of a group, as plain data. A core stays safe if any of them is
// late, repeated or out of order; their loss only costs time.
import type { Entry, LogIndex, Membership, NodeId, SnapshotMeta } from '@quorate/core'
import type { Ballot } from './ballot.ts'
import type { Floor } from './floor.ts'

/** What every message begins with. */
export interface Envelope {
  /** The version of the membership that the sender works under. Nothing counts in another one. */
  readonly config: number
  /** The ballot that it is about; in answers, the largest that the sender has promised. */
  readonly ballot: Ballot
}

/** Phase 1a: requests a promise that no smaller ballot will be accepted any more. */
export interface Prepare extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'prepare'
  /** The proposer's own accepted ballot. */
  readonly accepted: Ballot
  /** The proposer's last entry. */
  readonly length: LogIndex
  /** The proposer's decided index. */
  readonly decided: LogIndex
  /** Whether the leader itself requested this, so that its followers accept the candidate. */
  readonly transfer: boolean
}

/** Phase 1b: the promise, and the state of the acceptor's log. Durable before it is sent. */
export interface Promise1b extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'promise'
  /** The ballot under which the acceptor's whole log was last accepted. */
  readonly accepted: Ballot
  /** Its last entry. */
  readonly length: LogIndex
  /** Entries up to here are known to the sender as decided. */
  readonly decided: LogIndex
  /** Whether it lost or never had its state; it does not count then. */
  readonly blank: boolean
  /**
   * The end of the accepted entries that it has lost; it counts only together with a log that has
   * as much.
   */
  readonly floor: Floor | undefined
  /** The entry right before `entries`. */
  readonly prev: LogIndex
  /** Entries that the proposer seems to lack, as far as they are in memory. */
  readonly entries: readonly Entry[]
}

/** Reports to the sender of a smaller ballot that a larger one has been promised. */
export interface Nack extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'nack'
}

/** Phase 2a: entries, in order, to follow `prev`. Before a follower is in step, the repair of its log. */
export interface Accept extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'accept'
  /** The entry right before `entries`. */
  readonly prev: LogIndex
  /** That entry's epoch: where it is the same, the logs are equal up to there. */
  readonly prevEpoch: number
  /** A follower that has not accepted in this ballot does so at once for everything up to here. */
  readonly syncTo: LogIndex
  /** Entries up to here are decided. */
  readonly decided: LogIndex
  /** Entries from `prev + 1` on. */
  readonly entries: readonly Entry[]
}

/** Phase 2b: the acceptor's log is the leader's up to `index`. Durable before it is sent. */
export interface Accepted extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'accepted'
  /** Up to where; with `partial`, what has arrived of a repair that is not complete. */
  readonly index: LogIndex
  /** Whether entries were missing in between: the leader continues from `index`. */
  readonly gap: boolean
  /** Whether this only makes room for more, and acknowledges nothing. */
  readonly partial: boolean
  /** As in {@link Promise1b}: the leader may not know it yet. */
  readonly blank: boolean
}

/** Reports the decided index; not answered. */
export interface Decide extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'decide'
  /** Up to where. */
  readonly decided: LogIndex
}

/** Announces a leader, and confirms it for reads and leases. */
export interface Heartbeat extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'heartbeat'
  /** Counts the leader's rounds; comes back in the answer. */
  readonly round: number
  /** Whether it reaches a quorum. A leader that does not may be replaced at once. */
  readonly happy: boolean
  /** The group is idle: stop waiting for heartbeats until addressed. */
  readonly hibernate: boolean
  /** Entries up to here are decided. */
  readonly decided: LogIndex
  /**
   * The largest `stamp` of the follower that arrived before this was sent, while the lease held;
   * otherwise 0.
   */
  readonly echo: number
}

/** Answers a {@link Heartbeat}; with its own `ballot` it also grants the lease. */
export interface HeartbeatReply extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'heartbeatReply'
  /** The `round` of what it answers. */
  readonly round: number
  /** The follower's own count of its answers. */
  readonly stamp: number
  /** Its leadership priority. */
  readonly priority: number
  /** Entries up to here are known to the sender as decided. */
  readonly decided: LogIndex
  /** As in {@link Promise1b}. */
  readonly blank: boolean
  /** Whether it knows, durably, that it can have lost votes in no configuration after this one. */
  readonly briefed: boolean
  /** Whether it has stopped waiting for heartbeats. */
  readonly hibernating: boolean
  /** Voters that it reaches and that recently asked it for a leader. */
  readonly starved: readonly NodeId[]
}

/** Requests the state of a voter, from a replica without a leader. Promises nothing. */
export interface Ask extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'ask'
  /** Counts the rounds of requests. */
  readonly round: number
}

/** Answers an {@link Ask}. */
export interface Answer extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'answer'
  /** The `round` of the request; 0 if it only announces a later configuration. */
  readonly round: number
  /** Whether it leads, or has a leader with a quorum. */
  readonly happy: boolean
  /** Whether it leads, or follows one that does. */
  readonly led: boolean
  /** Its leadership priority; 0 if it cannot lead. */
  readonly priority: number
  /** Entries up to here are known to the sender as decided. */
  readonly decided: LogIndex
}

/**
 * Requests entries: decided ones or, from an acceptor that promised `ballot` and has its state, all accepted ones.
 */
export interface Pull extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'pull'
  /** The index of the first entry that is requested. */
  readonly first: LogIndex
  /** The last one; 0 for as many as there are. */
  readonly last: LogIndex
}

/** Answers a {@link Pull}. */
export interface Pulled extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'pulled'
  /** The entry right before `entries`. */
  readonly prev: LogIndex
  /** The sender's decided index; later entries are only accepted. */
  readonly decided: LogIndex
  /** From `prev + 1` on. */
  readonly entries: readonly Entry[]
  /** The members at `prev`, for a replica without any. */
  readonly base: Membership | undefined
}

/** Offers a snapshot to a replica that needs compacted entries, with the replicas that have it. */
export interface Offer extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'offer'
  /** The snapshot that can be fetched. */
  readonly snapshot: SnapshotMeta
  /** Others that may have it. */
  readonly others: readonly NodeId[]
}

/** Requests a snapshot that replaces the applied state, whatever the log has. */
export interface Refill extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'refill'
  /** Only a snapshot after this entry is useful. */
  readonly index: LogIndex
}

/** Asks the target of a transfer to prepare at once. */
export interface TakeOver extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'takeOver'
}

/** A follower asks the leader for a read barrier. */
export interface ReadRequest extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'read'
  /** Names the request; never used again, not even after a restart. */
  readonly token: number
  /** Whether the leader's lease is good enough. */
  readonly lease: boolean
}

/** Answers a {@link ReadRequest}. */
export interface ReadReply extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'readReply'
  /** The request that it answers. */
  readonly token: number
  /** What must be applied before the read. */
  readonly index: LogIndex
}

/** Paxos quorum read: asks a voter for the end of its log. No leader is involved. */
export interface Inspect extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'inspect'
  /** Names the read. */
  readonly token: number
}

/** Answers an {@link Inspect}, once the log is durable up to there. */
export interface Inspected extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'inspected'
  /** Names the read. */
  readonly token: number
  /** Its last entry, decided or not. */
  readonly length: LogIndex
  /** Whether it counts. */
  readonly blank: boolean
}

/** Asks the leader of a hibernating group to resume heartbeats. */
export interface Wake extends Envelope {
  /** Distinguishes it from the other messages. */
  readonly type: 'wake'
}

/** A message between two replicas of a group. */
export type PaxosMessage =
  | Prepare
  | Promise1b
  | Nack
  | Accept
  | Accepted
  | Decide
  | Heartbeat
  | HeartbeatReply
  | Ask
  | Answer
  | Pull
  | Pulled
  | Offer
  | Refill
  | TakeOver
  | ReadRequest
  | ReadReply
  | Inspect
  | Inspected
  | Wake
