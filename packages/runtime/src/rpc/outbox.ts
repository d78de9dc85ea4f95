// Gathers what leaves for each peer during a turn and hands it to the transport as one frame a
// lane: the cost of a frame is paid once for all groups.
import type { Lane, Limits, NodeId, SendOutcome, Transport } from '@quorate/core'
import { ByteWriter } from '@quorate/core'
import { FRAME_VERSION } from './frame.ts'
import { Piggyback } from './piggyback.ts'
import type { Meters } from '../metrics/metrics.ts'
import type { Turns } from '../time/turns.ts'

/**
 * A frame of this size takes no further record. The receiver sees nothing of a frame until all of it
 * has arrived, so megabytes in one frame would make a peer on a slow link look silent.
 */
const FULL_BYTES = 131_072

/** Collects records for peers. */
export interface Outbox {
  /**
   * Appends records to a peer's frame. What `write` appends is never split.
   *
   * @param mayWait - whether the records may wait briefly for others
   * @returns `dropped` where the records alone would exceed a frame
   */
  append(
    to: NodeId,
    lane: Lane,
    write: (writer: ByteWriter) => void,
    mayWait?: boolean,
  ): SendOutcome
  /**
   * Sends the commit notices of this turn in the next one, after its responses to clients. Followers then apply a large batch
   * while the client prepares the next one, and not before they acknowledge that one.
   */
  sendNoticesSoon(): void
  /** Sends the records that wait, and lets none wait from now on. */
  drain(): void
}

interface Pending {
  readonly to: NodeId
  readonly lane: Lane
  readonly writer: ByteWriter
  readonly piggyback: Piggyback
  /** Whether it has a record that must leave in this turn. */
  isUrgent: boolean
}

/** Makes the outbox of a host. Frames leave at the end of the turn, or earlier when they fill up. */
export function createOutbox(
  turns: Turns,
  limits: Limits,
  transport: Pick<Transport, 'send'>,
  meters: Pick<Meters, 'sent'>,
): Outbox {
  const frames = new Map<NodeId, { fast: Pending; bulk: Pending }>()
  const dirty = new Set<Pending>()
  let deferred = false
  let isDraining = false
  let areNoticesScheduled = false
  // A transport may refuse a frame that is larger than its lane's share of the queue, each time it is repeated.
  const gatheredBytesMax = Math.min(limits.frameBytesMax, limits.sendQueueBytesMax / 2)

  const flush = (): void => {
    deferred = false
    for (const frame of dirty) {
      if (frame.isUrgent) frame.piggyback.followed()
      if (frame.isUrgent || isDraining) send(frame)
      else if (!areNoticesScheduled && !frame.piggyback.hold()) sendInNextTurn(frame)
    }
    dirty.clear()
  }
  const hand = (to: NodeId, lane: Lane, bytes: Uint8Array): void => {
    meters.sent[lane].add(bytes.length)
    transport.send(to, bytes, lane)
  }
  const send = (frame: Pending): void => {
    frame.isUrgent = false
    if (frame.writer.length === 0) return
    // Not from a pool: the transport owns the frame's memory, and may transfer it to a thread.
    hand(frame.to, frame.lane, frame.writer.finish())
    frame.writer.reset()
  }
  // Responses to clients leave after the flush. They must not wait for the writes of notices, nor for the followers that these wake.
  const sendInNextTurn = (frame: Pending): void =>
    turns.clock.defer(() => {
      if (!frame.isUrgent) send(frame)
    })
  const frameOf = (to: NodeId, lane: Lane): Pending => {
    let pair = frames.get(to)
    if (pair === undefined) {
      const make = (of: Lane): Pending => {
        const piggyback = new Piggyback(turns.clock, () => send(frame))
        const frame = { to, lane: of, writer: new ByteWriter(1_024), piggyback, isUrgent: false }
        return frame
      }
      pair = { fast: make('fast'), bulk: make('bulk') }
      frames.set(to, pair)
    }
    return pair[lane]
  }

  const sendNotices = (): void => {
    areNoticesScheduled = false
    for (const { fast } of frames.values()) if (!fast.isUrgent) send(fast)
  }

  return {
    sendNoticesSoon() {
      if (areNoticesScheduled || isDraining || frames.size === 0) return
      areNoticesScheduled = true
      turns.clock.defer(sendNotices)
    },
    drain() {
      isDraining = true
      for (const { fast } of frames.values()) {
        fast.piggyback.followed()
        if (!dirty.has(fast)) send(fast)
      }
    },
    append(to, lane, write, mayWait = false) {
      const frame = frameOf(to, lane)
      const { writer } = frame
      if (writer.length >= FULL_BYTES) send(frame)
      const start = writer.length
      if (start === 0) writer.uint8(FRAME_VERSION)
      try {
        write(writer)
      } catch (error) {
        // A part of a record would be read together with the records after it.
        const before = writer.finish().subarray(0, start)
        writer.reset()
        writer.raw(before)
        throw error
      }
      if (writer.length > gatheredBytesMax) {
        // The records before this one leave on their own; this one starts a new frame.
        const bytes = writer.finish()
        writer.reset()
        if (start > 0) hand(to, lane, bytes.slice(0, start))
        dirty.delete(frame)
        const first = start === 0 ? 1 : start
        if (bytes.length - first + 1 > limits.frameBytesMax) return 'dropped'
        writer.uint8(FRAME_VERSION)
        writer.raw(bytes.subarray(first))
      }
      frame.isUrgent ||= !mayWait
      dirty.add(frame)
      if (!deferred) {
        deferred = true
        turns.atEnd(flush)
      }
      return 'queued'
    },
  }
}
