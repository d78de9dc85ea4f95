// The leader's record of one peer: its promise, its last accepted entry, messages in flight, and
// the time of the last message from it.
import type { LogIndex, NodeId } from '@quorate/core'
import { assert } from '@quorate/core'
import type { Inflight } from '@quorate/core/algorithm'
import { inflight } from '@quorate/core/algorithm'

// Repeating fewer bytes costs less than the round trip that shows whether they were lost.
const BACKLOG_BYTES_MIN = 32_768

/** The stage of replication to a peer; see {@link Progress.state}. */
export type ProgressState = 'prepare' | 'accept' | 'snapshot'

/** The leader's record of one peer. Created for each ballot. */
export class Progress {
  readonly id: NodeId
  /** `prepare`: it has not promised. `accept`: entries stream. `snapshot`: it fetches one. */
  state: ProgressState = 'prepare'
  /**
   * The last slot that the peer has durably accepted in this ballot; 0 until it is synchronized.
   */
  match: LogIndex = 0
  /** The next entry to send. */
  next: LogIndex = 1
  /**
   * Whether its log is known to be a prefix of the leader's, so that the decided index can be sent.
   */
  isSynced = false
  /** The unacknowledged `accept` messages. */
  readonly inflight: Inflight = inflight()
  /** The last decided index that was sent to it. */
  decidedSent: LogIndex = 0
  decided: LogIndex = 0
  /**
   * The time of the peer's last message in this ballot, adjusted after hibernation or a pause of
   * the leader.
   */
  heardAt: number
  /**
   * The time of its last response to a heartbeat or, if it has its state, to entries. Not of a
   * promise: a new leader has kept those for as long as it adopted its log.
   */
  answeredAt: number = Number.NEGATIVE_INFINITY
  /** The peer's latest acknowledged round of heartbeats. */
  round = 0
  /** The `stamp` of its latest response to a heartbeat. */
  stamp = 0
  /** A stamp that waits for a confirmed round, if the leader holds no lease. */
  heldStamp = 0
  /** The stamp that the leader echoes without a lease. */
  provenStamp = 0
  priority = 0
  /** The index after which it last reported missing entries; -1: none. */
  gapAt: LogIndex = -1
  /** The last heartbeat round before the entries after `gapAt` were resent; -1 once some arrived. */
  resentRound = -1
  /** When entries were last acknowledged, or sent while none were in flight. */
  movedAt: number
  /** The current read of old entries for it; 0: none. */
  reading = 0
  /** In `snapshot`: when one was offered last. */
  offeredAt = 0
  /**
   * Whether the peer has lost its state; it does not count then. Earlier messages may still arrive,
   * and have no effect.
   */
  hasLostState = false
  /** The last heartbeat round before the loss was reported; -1 until then. */
  lostStateRound = -1
  /** Whether the peer has reported that it may vote in the next configuration. */
  briefed = false
  /** Whether the peer has stopped waiting for heartbeats. */
  hibernating = false
  /** Voters that it reaches and that have reported to it that they lack a leader. */
  starved: readonly NodeId[] = []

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
