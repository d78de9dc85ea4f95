// The leader's record of one peer. The two phases need its promise and its last accepted slot. The
// other fields are grouped by the part of the algorithm that owns them.
import type { LogIndex, NodeId } from '@quorate/core'
import { assert } from '@quorate/core'
import type { Inflight } from '@quorate/core/internal'
import { inflight } from '@quorate/core/internal'

// Repeating fewer bytes costs less than the round trip that shows whether they were lost.
const BACKLOG_BYTES_MIN = 32_768

/** The stage of replication to a peer; see {@link Progress.state}. */
export type ProgressState = 'prepare' | 'accept' | 'snapshot'

/**
 * The leader's record of one peer. Created for each ballot, so the invariants below hold within a
 * ballot. They refer to the leader's state `r`. invariants.ts checks those of `match` and `next`
 * after every step.
 */
export class Progress {
  readonly id: NodeId

  // --- The two phases ---

  /**
   * `prepare`: the peer has not promised. `accept`: entries stream. `snapshot`: it fetches one.
   *
   * Invariant: it never returns to `prepare`.
   */
  state: ProgressState = 'prepare'
  /**
   * The last slot that the peer has durably accepted in this ballot; 0 until it is synchronized.
   *
   * Invariant: `match <= r.log.lastIndex`. It decreases only if a promise reports a shorter log.
   */
  match: LogIndex = 0
  /**
   * The next entry to send. It advances when entries are sent, not when they are accepted.
   *
   * Invariant: `match < next <= r.log.lastIndex + 1`.
   */
  next: LogIndex = 1
  /**
   * Whether its log is known to be a prefix of the leader's, so that the decided index can be sent.
   *
   * Invariant: false in `prepare`. Only a complete acceptance sets it.
   */
  isSynced = false
  /** The decided index that the peer reported last. A delayed report can lower it. */
  decided: LogIndex = 0

  // --- Flow control: leader/replication.ts ---

  /** The unacknowledged `accept` messages. Invariant: empty outside `accept`. */
  readonly inflight: Inflight = inflight()
  /**
   * The ID of the pending storage read of old entries for the peer, or 0.
   *
   * Invariant: 0 outside `accept`. No entries are sent while the read is pending.
   */
  reading = 0
  /**
   * The highest decided index sent in an `accept` or `decide`, limited to the entries that the peer
   * would then have.
   *
   * Invariant: `decidedSent <= r.decided`. It never decreases.
   */
  decidedSent: LogIndex = 0
  /** In `snapshot`: the time of the last offer, which is repeated after an election timeout. */
  offeredAt = 0

  // --- Lost messages: leader/acknowledgements.ts ---

  /** The index after which the peer last reported missing entries; -1: none. */
  gapAt: LogIndex = -1
  /**
   * The last heartbeat round before the entries after `gapAt` were resent; -1 once some arrived.
   *
   * Invariant: `resentRound <= r.round`.
   */
  resentRound = -1
  /**
   * Since when the entries in flight have waited: the last time that the peer made progress, that
   * entries were sent while none were in flight, or that an empty `accept` tested for their loss.
   */
  movedAt: number

  // --- Heartbeats: leader/rounds.ts, leader/tick.ts ---

  /**
   * The latest heartbeat round that the peer has acknowledged.
   *
   * Invariant: `round <= r.round`. It never decreases.
   */
  round = 0
  /**
   * The time of the peer's last message in this ballot. It starts at the creation of this record,
   * and is adjusted after hibernation or a pause of the leader.
   *
   * Invariant: `heardAt <= r.now`.
   */
  heardAt: number
  /**
   * The time of its last response to a heartbeat or, if it has its state, to entries. Not of a
   * promise: a new leader has kept those for as long as it adopted its log.
   *
   * Invariant: `answeredAt <= r.now`. It never decreases.
   */
  answeredAt: number = Number.NEGATIVE_INFINITY

  // The remaining fields belong to extensions: not in plain Paxos.

  // --- Extension: lost state ---

  /**
   * Whether the peer has lost its state; it does not count then. Earlier messages may still arrive,
   * and have no effect.
   */
  hasLostState = false
  /** The last heartbeat round before the loss was reported; -1 until then. */
  lostStateRound = -1
  /** Whether the peer has reported that it may vote in the next configuration. */
  briefed = false

  // --- Extension: leadership transfer ---

  /** The leadership priority in the peer's last heartbeat response; 0 if it should not lead. */
  priority = 0
  /** Voters that it reaches and that have reported to it that they lack a leader. */
  starved: readonly NodeId[] = []

  // --- Extension: hibernation ---

  /** Whether the peer has stopped waiting for heartbeats. */
  hibernating = false

  // --- Extension: bounded staleness ---
  //
  // A stamp is the sequence number of a follower's heartbeat response. The follower remembers when
  // it sent each one. By echoing a stamp in a heartbeat, the leader states: "I still led after that
  // response arrived, so my decided index covers all that was decided when you sent it."
  //
  // A leader with a lease knows that it still leads, and echoes `stamp`. Without a lease, it needs
  // a heartbeat round as proof, and a stamp moves through all three fields (see `reviewDemand`):
  //
  //   1. Stamp 41 arrives.                       stamp = 41
  //   2. Round 8 begins.                         heldStamp = 41
  //   3. A quorum confirms it; round 9 begins.   provenStamp = 41, which round 9 echoes

  /** The stamp of the peer's latest heartbeat response. */
  stamp = 0
  /** The value of `stamp` when the round began that is to prove it. */
  heldStamp = 0
  /** The latest stamp that a confirmed round has proven. */
  provenStamp = 0

  /** A peer without any known state. */
  constructor(id: NodeId, now: number) {
    this.id = id
    this.heardAt = now
    this.movedAt = now
  }

  clone(): Progress {
    const copy = new Progress(this.id, this.heardAt)
    copy.state = this.state
    copy.match = this.match
    copy.next = this.next
    copy.isSynced = this.isSynced
    copy.inflight.take(this.inflight)
    copy.decidedSent = this.decidedSent
    copy.decided = this.decided
    copy.round = this.round
    copy.stamp = this.stamp
    copy.heldStamp = this.heldStamp
    copy.provenStamp = this.provenStamp
    copy.answeredAt = this.answeredAt
    copy.priority = this.priority
    copy.gapAt = this.gapAt
    copy.resentRound = this.resentRound
    copy.movedAt = this.movedAt
    copy.reading = this.reading
    copy.offeredAt = this.offeredAt
    copy.hasLostState = this.hasLostState
    copy.lostStateRound = this.lostStateRound
    copy.briefed = this.briefed
    copy.hibernating = this.hibernating
    copy.starved = this.starved
    return copy
  }

  /** Whether so much is in flight that it should be repeated only if it was lost. */
  get hasBacklog(): boolean {
    return this.inflight.bytes >= BACKLOG_BYTES_MIN
  }

  /**
   * Whether a backlog that was resent for a gap may still be on its way: the peer has neither
   * acknowledged any of it, nor responded to a later heartbeat.
   */
  get isResending(): boolean {
    return this.hasBacklog && this.round <= this.resentRound
  }

  /**
   * Whether the entries after `index` have been resent already. Every message that follows a lost
   * one makes the peer report the gap, and on a slow link these reports keep coming for many
   * seconds. Their index may even grow, if the peer also fetches entries from another member.
   * Resending for each report would fill the link with copies.
   */
  hasResentAfter(index: LogIndex): boolean {
    return index === this.gapAt || (this.isResending && index > this.gapAt)
  }

  /** Records that the entries after `index` are resent, following heartbeat round `round`. */
  recordResend(index: LogIndex, round: number): void {
    this.gapAt = index
    this.resentRound = round
  }

  /** Streams entries from an index on. */
  becomeAccept(next: LogIndex, now: number): void {
    assert(next > this.match, 'what is known to be accepted is never sent again')
    this.state = 'accept'
    this.next = next
    this.reading = 0
    this.gapAt = -1
    this.resentRound = -1
    this.movedAt = now
    this.inflight.reset()
  }

  /** Waits for it to have fetched a snapshot. */
  becomeSnapshot(now: number): void {
    this.state = 'snapshot'
    this.offeredAt = now
    this.reading = 0
    this.inflight.reset()
  }
}
