// The messages between replicas of a group, as plain data. A core stays safe if any of them is
// late, repeated or out of order; their loss only costs time.
import type { Entry, LogIndex, Membership, NodeId, SnapshotMeta } from '@quorate/core'
import type { Ballot } from './ballot.ts'
import type { Floor } from './floor.ts'

/** The fields that all messages share. */
export interface Envelope {
  /** The sender's membership version. Votes count only within one version. */
  readonly config: number
  /** The ballot of a request; in a response, the highest ballot that the sender has promised. */
  readonly ballot: Ballot
}

/** Phase 1a: requests a promise that no lower ballot will be accepted any more. */
export interface Prepare extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'prepare'
  /** The proposer's own accepted ballot. */
  readonly accepted: Ballot
  /** The proposer's last entry. */
  readonly length: LogIndex
  /** The proposer's decided index. */
  readonly decided: LogIndex
  /** Whether the leader requested this election, so that voters need not wait for its lease. */
  readonly transfer: boolean
}

/** Phase 1b: the promise, and the state of the acceptor's log. Durable before it is sent. */
export interface Promise1b extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'promise'
  /** The ballot under which the acceptor's whole log was last accepted. */
  readonly accepted: Ballot
  /** The index of the acceptor's last entry. */
  readonly length: LogIndex
  /** Entries up to here are known to the sender as decided. */
  readonly decided: LogIndex
  /** Whether the acceptor started empty, and may have forgotten votes in this configuration. */
  readonly blank: boolean
  /**
   * The former end of a damaged log. The promise counts only if intact logs make up for the loss.
   */
  readonly floor: Floor | undefined
  /** The entry right before `entries`. */
  readonly prev: LogIndex
  /** Entries that the proposer seems to lack, as far as they are in memory. */
  readonly entries: readonly Entry[]
}

/** Reports to the sender of a lower ballot that a higher one has been promised. */
export interface Nack extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'nack'
}

/** Phase 2a: asks an acceptor to accept the entries after `prev`. */
export interface Accept extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'accept'
  /** The entry right before `entries`. */
  readonly prev: LogIndex
  /** The ballot that created the entry at `prev`. Logs that agree on it are equal up to there. */
  readonly prevEpoch: number
  /** The end of the adopted log, which an acceptor's first acceptance in this ballot must reach. */
  readonly syncTo: LogIndex
  /** Entries up to here are decided. */
  readonly decided: LogIndex
  /** Entries from `prev + 1` on. */
  readonly entries: readonly Entry[]
}

/** Phase 2b: the acceptor's log is the leader's up to `index`. Durable before it is sent. */
export interface Accepted extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'accepted'
  /** The last accepted index; with `partial`, the last index received. */
  readonly index: LogIndex
  /** Whether entries were missing in between: the leader continues from `index`. */
  readonly gap: boolean
  /** Whether the acceptor is still synchronizing, and only requests more entries. */
  readonly partial: boolean
  /** As in {@link Promise1b}: the leader may not know it yet. */
  readonly blank: boolean
}

/** Reports the decided index; not answered. */
export interface Decide extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'decide'
  /** Entries up to this index are decided. */
  readonly decided: LogIndex
}

/** Announces a leader, and confirms it for reads and leases. */
export interface Heartbeat extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'heartbeat'
  /** The number of the heartbeat round, which the response repeats. */
  readonly round: number
  /** `false` if the sender resigns, for example without a quorum, and may be replaced at once. */
  readonly happy: boolean
  /** The group is idle: stop waiting for heartbeats until addressed. */
  readonly hibernate: boolean
  /** Entries up to here are decided. */
  readonly decided: LogIndex
  /**
   * A `stamp` of the follower that arrived while no later leader can have existed, or 0. A leader
   * adds 2⁴⁸ to say that it holds no lease.
   */
  readonly echo: number
}

/** The response to a {@link Heartbeat}; with its own `ballot` it also grants the lease. */
export interface HeartbeatReply extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'heartbeatReply'
  /** The `round` of the heartbeat. */
  readonly round: number
  /**
   * The follower's own count of its responses. With 2⁴⁸, the message tells another follower that the
   * leader is gone.
   */
  readonly stamp: number
  /** The follower's leadership priority. */
  readonly priority: number
  /** Entries up to here are known to the sender as decided. */
  readonly decided: LogIndex
  /** As in {@link Promise1b}. */
  readonly blank: boolean
  /** Whether the follower has durably established that it lost no votes in later configurations. */
  readonly briefed: boolean
  /** Whether the sender has stopped waiting for heartbeats. */
  readonly hibernating: boolean
  /** The voters that have recently told the follower that they have no leader. */
  readonly starved: readonly NodeId[]
}

/** A pre-vote request, which asks a voter whether it has a leader and promises nothing. */
export interface Ask extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'ask'
  /** Counts the rounds of requests. */
  readonly round: number
}

/** The response to an {@link Ask}. */
export interface Answer extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'answer'
  /** The `round` of the request; 0 if the response must not count as a pre-vote. */
  readonly round: number
  /** Whether the sender leads, prepares, or has recently heard a leader or promised a ballot. */
  readonly happy: boolean
  /** Whether the sender leads or knows a leader. */
  readonly led: boolean
  /** The sender's leadership priority; 0 if it cannot lead. */
  readonly priority: number
  /** Entries up to here are known to the sender as decided. */
  readonly decided: LogIndex
}

/**
 * Requests entries: decided ones or, from an acceptor that promised `ballot` and has its state, all
 * accepted ones.
 */
export interface Pull extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'pull'
  /** The index of the first entry that is requested. */
  readonly first: LogIndex
  /** The last requested index; 0 for no limit. */
  readonly last: LogIndex
}

/** The response to a {@link Pull}. */
export interface Pulled extends Envelope {
  /** Identifies the kind of message. */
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
  /** Identifies the kind of message. */
  readonly type: 'offer'
  /** The snapshot that can be fetched. */
  readonly snapshot: SnapshotMeta
  /** Other replicas that may have the snapshot. */
  readonly others: readonly NodeId[]
}

/** Requests a snapshot that replaces the applied state, whatever the log has. */
export interface Refill extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'refill'
  /** Only a snapshot after this entry is useful. */
  readonly index: LogIndex
}

/** Asks the target of a transfer to prepare at once. */
export interface TakeOver extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'takeOver'
}

/** A follower asks the leader for a read barrier. */
export interface ReadRequest extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'read'
  /** Identifies the request; never used again, not even after a restart. */
  readonly token: number
  /** Whether the leader's lease is good enough. */
  readonly lease: boolean
}

/** The response to a {@link ReadRequest}. */
export interface ReadReply extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'readReply'
  /** The `token` of the request. */
  readonly token: number
  /** The index that must be applied before the read. */
  readonly index: LogIndex
}

/** Paxos quorum read: asks a voter for the end of its log. No leader is involved. */
export interface Inspect extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'inspect'
  /** Identifies the read. */
  readonly token: number
}

/** The response to an {@link Inspect}, once the log is durable up to there. */
export interface Inspected extends Envelope {
  /** Identifies the kind of message. */
  readonly type: 'inspected'
  /** Identifies the read. */
  readonly token: number
  /** The index of the voter's last entry, decided or not. */
  readonly length: LogIndex
  /** Whether the voter may have lost entries, so that its response does not count. */
  readonly blank: boolean
}

/** Asks the leader of a hibernating group to resume heartbeats. */
export interface Wake extends Envelope {
  /** Identifies the kind of message. */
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
