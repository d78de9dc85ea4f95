// Truncates the log of a durable state machine by flushes and checkpoints, and orders a full snapshot or streams the
// state when another replica asks for a checkpoint.
import type {
  Clock,
  DurableStateMachine,
  NodeId,
  SnapshotMeta,
  SnapshotPosition,
} from '@quorate/core'
import { encodeUtf8, isQuorateError, QuorateError } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import { CHECKPOINT_TEXT, isCheckpoint } from './checkpoint.ts'
import type { SnapshotPolicy } from '../api/host.ts'
import type { ServedChunks } from './served-chunks.ts'
import type { SnapshotTakerContext } from './snapshot-taker.ts'
import { isSnapshotDue } from './snapshot-taker.ts'
import { inTurns } from './in-turns.ts'
import { StateStream, streamOffer, streamUnavailable } from './state-stream.ts'

/** What a checkpointer needs of its replica. */
export interface CheckpointerContext extends SnapshotTakerContext {
  /** Takes a full snapshot, unless one is being taken. */
  orderSnapshot(): void
  /** Whether a full snapshot would leave the host low on disk space. */
  readonly prefersStream: boolean
  /** The estimated size of a full snapshot. */
  readonly space: { readonly copyBytes: number }
  /** A flush failed: the replica must stop. */
  onFailed(error: QuorateError): void
}

/** What checkpointers share with the others of their host. */
export interface CheckpointerHost {
  readonly clock: Clock
  /** The requests for chunks of all groups. */
  readonly served: ServedChunks
}

/** A full snapshot or a stream that other replicas are expected to fetch; it is kept with the log after it. */
interface Hold {
  since: number
  until: number
  /** {@link ServedChunks.count} at its latest progress. */
  count: number
  /** The highest offset that each peer has requested. */
  readonly offsets: Map<NodeId, number>
}

/** Flushes the state machine and returns the position of the checkpoint, if there can be one. */
type Flush = () => Promise<SnapshotPosition | undefined>

/** Writes the checkpoints of one replica. */
export class Checkpointer {
  readonly #clock: Clock
  readonly #served: ServedChunks
  readonly #context: CheckpointerContext
  readonly #machine: DurableStateMachine
  readonly #policy: SnapshotPolicy
  #newest: SnapshotMeta | undefined
  #entriesSince = 0
  #bytesSince = 0
  /** The position of the next checkpoint. */
  #position: SnapshotPosition | undefined
  #hold: Hold | undefined
  /** The state at the newest checkpoint, while a peer can read it. */
  #stream: StateStream | undefined
  #running: Promise<void> | undefined
  /** Ends the wait for the apply lane, which runs no jobs once it has stopped. */
  #cancel: (() => void) | undefined
  #stopped = false

  /** For a replica whose log names the snapshot `newest`. */
  constructor(
    { clock, served }: CheckpointerHost,
    context: CheckpointerContext,
    machine: DurableStateMachine,
    policy: SnapshotPolicy,
    newest: SnapshotMeta | undefined,
  ) {
    this.#clock = clock
    this.#served = served
    this.#context = context
    this.#machine = machine
    this.#policy = policy
    this.#newest = newest
  }

  /** Entries have been applied: writes a checkpoint if the policy requires it, or to free the space of a full snapshot. */
  applied(entries: number, bytes: number): void {
    this.#entriesSince += entries
    this.#bytesSince += bytes
    if (this.#stopped || this.#running !== undefined || this.#isHeld()) return
    if (!this.#hasFull() && !isSnapshotDue(this.#policy, this.#entriesSince, this.#bytesSince))
      return
    this.#begin(() => this.#write(() => this.#flushIfAdvanced()))
  }

  /** Writes a checkpoint without waiting for another entry, unless a full snapshot is held for a peer. */
  async compact(): Promise<void> {
    if (this.#stream !== undefined) return
    while (this.#running !== undefined) await this.#running
    if (!this.#stopped) this.#begin(() => this.#write(() => this.#flushNow()))
    return this.#running
  }

  /** Writes a checkpoint of the current state, and keeps that state for one peer to read. */
  orderStream(): void {
    if (this.#stopped || this.#running !== undefined) return
    // A checkpoint at the same index removes no entry that an earlier peer needs.
    if (this.isCurrent) this.#hold = undefined
    this.#begin(() => this.#serveStream())
  }

  /** Whether the group's snapshot is a checkpoint of the current state. */
  get isCurrent(): boolean {
    return !this.#hasFull() && this.#newest?.index === this.#context.appliedIndex
  }

  /** A peer reads the state at the checkpoint `id`. */
  readStream(from: NodeId, id: string, offset: number, bytes: number): Promise<Uint8Array> {
    if (this.#stream === undefined || id !== this.#newest?.id) throw streamUnavailable()
    const response = this.#stream.read(from, offset, bytes)
    this.#extendHold(from, offset)
    return response
  }

  async #serveStream(): Promise<void> {
    const context = this.#context
    let stream: StateStream | undefined
    let index: number | undefined
    try {
      await this.#write(async () => {
        const current = context.position()
        // The state machine may be ahead of a damaged log.
        if (current.index !== context.appliedIndex) return undefined
        const flushed = this.#flush(current)
        try {
          stream = new StateStream(inTurns(this.#clock, this.#machine.snapshot()))
        } finally {
          if (await flushed) index = current.index
        }
        return index === undefined ? undefined : current
      })
      if (stream === undefined || this.#stopped || this.#hasFull()) return
      // The core may have ignored the checkpoint.
      if (index === undefined || this.#newest?.index !== index) return
      this.#stream = stream
      this.#hold = this.#newHold()
      const ended = stream.ended.then(() => undefined)
      while (this.#isHeld())
        if (await finishesWithin(this.#clock, ended, this.#served.silenceMs)) break
    } finally {
      this.#stream = undefined
      stream?.close()
      if ((await stream?.ended) === false) this.#hold = undefined
    }
  }

  #begin(job: () => Promise<void>): void {
    this.#running = this.#context
      .exclusive(job)
      .catch((error: unknown) => this.#context.onSnapshotFailed(error))
      .finally(() => (this.#running = undefined))
  }

  /** The core has made a snapshot the group's. */
  recorded(snapshot: SnapshotMeta): void {
    this.#newest = snapshot
    this.#position = undefined
    this.#hold = this.#hasFull() ? this.#newHold() : undefined
  }

  /**
   * A peer requests a chunk of a snapshot.
   *
   * @throws QuorateError `SNAPSHOT_UNAVAILABLE` for a checkpoint; the core offers the full snapshot once it is written
   */
  requested(from: NodeId, id: string, offset: number): void {
    if (isCheckpoint(id)) {
      const stream = this.#stream
      if (stream !== undefined) {
        if (id === this.#newest?.id && (stream.reader ?? from) === from)
          throw streamOffer(this.#context.space.copyBytes)
      } else if (!this.#hasFull()) {
        if (this.#context.prefersStream) this.orderStream()
        else this.#context.orderSnapshot()
      }
      throw new QuorateError('SNAPSHOT_UNAVAILABLE', 'a full snapshot is being prepared')
    }
    if (id === this.#newest?.id) this.#extendHold(from, offset)
  }

  #extendHold(from: NodeId, offset: number): void {
    const hold = (this.#hold ??= this.#newHold())
    // A peer that starts again and again must not keep the log from being truncated.
    if (offset <= (hold.offsets.get(from) ?? -1)) return
    hold.offsets.set(from, offset)
    // The peer gets as long for the entries that were appended meanwhile as the transfer has taken.
    const now = this.#clock.now()
    if (now >= hold.until) hold.since = now
    hold.until = now + this.#served.silenceMs + (now - hold.since)
    hold.count = this.#served.count
  }

  /** Starts no more, and waits for the end of the current one. */
  async close(): Promise<void> {
    this.stop()
    await this.#running
  }

  /** Starts no more. */
  stop(): void {
    this.#stopped = true
    this.#cancel?.()
    this.#stream?.close()
  }

  #hasFull(): boolean {
    return this.#newest !== undefined && !isCheckpoint(this.#newest.id)
  }

  #isHeld(): boolean {
    const hold = this.#hold
    if (hold === undefined) return false
    return this.#clock.now() < hold.until || this.#served.mayAwaitTurn(hold.count)
  }

  #newHold(): Hold {
    const since = this.#clock.now()
    const { silenceMs, count } = this.#served
    return { since, until: since + silenceMs, count, offsets: new Map() }
  }

  async #write(flush: Flush): Promise<void> {
    const position = await new Promise<SnapshotPosition | undefined>((resolve) => {
      this.#cancel = () => resolve(undefined)
      this.#context.between(() => resolve(this.#stopped || this.#isHeld() ? undefined : flush()))
    })
    if (position === undefined || this.#stopped) return
    const writer = await this.#context.log.snapshotWriter(position)
    try {
      await writer.write(encodeUtf8(CHECKPOINT_TEXT))
      const checkpoint = await writer.finish()
      if (!isCheckpoint(checkpoint.id)) {
        throw new QuorateError(
          'NOT_SUPPORTED',
          'a durable state machine needs a storage that names snapshots by snapshotId',
        )
      }
      this.#context.onSnapshotTaken(checkpoint)
    } finally {
      await writer.close()
    }
  }

  /**
   * Flushes and returns the position of the checkpoint, which is an earlier one than the flushed state. A core only accepts
   * a snapshot that is later than its newest, and a group without a leader cannot append an entry to allow a full one.
   */
  async #flushIfAdvanced(): Promise<SnapshotPosition | undefined> {
    const current = this.#context.position()
    if (current.index <= (this.#newest?.index ?? 0)) return undefined
    const position = (this.#position ??= current)
    if (position.index === current.index) return undefined
    return (await this.#flush(current)) ? position : undefined
  }

  /** The same for a group that may be idle: the position is that of the entry before the last applied one. */
  async #flushNow(): Promise<SnapshotPosition | undefined> {
    const current = this.#context.position()
    const index = current.index - 1
    const newest = this.#newest
    if (index < (newest?.index ?? 1) || !(await this.#flush(current))) return undefined
    if (index === newest?.index)
      return { index, epoch: newest.epoch, membership: newest.membership }
    const range = { first: index, last: current.index, bytesMax: Number.MAX_SAFE_INTEGER }
    const [entry, last] = await this.#context.log.read(range)
    // The membership before a change is not known here.
    if (entry === undefined || last === undefined || last.kind === 'membership') return undefined
    return { index, epoch: entry.epoch, membership: current.membership }
  }

  /** Returns whether the state is durable; otherwise the replica has been stopped. */
  async #flush(current: SnapshotPosition): Promise<boolean> {
    this.#position = undefined
    this.#entriesSince = 0
    this.#bytesSince = 0
    try {
      await this.#machine.flush(current.index)
      return true
    } catch (cause) {
      const message = 'the state machine could not flush; restart the host once its disk works'
      this.#context.onFailed(
        isQuorateError(cause)
          ? cause
          : new QuorateError('STATE_MACHINE_FAILED', message, { cause }),
      )
      return false
    }
  }
}
