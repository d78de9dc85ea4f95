// One replica without a runtime: a core, its disk, its state machine, and their connections. Events
// that a driver decides (a write that completes, a crash) are calls here.
import type {
  ByteWriter,
  CallId,
  ConsensusCore,
  ConsensusFactory,
  Effects,
  EntriesRequest,
  Entry,
  Epoch,
  Input,
  Limits,
  LogIndex,
  Membership,
  NodeId,
  Random,
  SnapshotFetch,
  SnapshotMeta,
  SnapshotPosition,
  Tracer,
  WriteBatch,
} from '@quorate/core'
import { noTracer, snapshotId } from '@quorate/core'
import type { CheckpointStage } from './kept-state.ts'
import { KeptState, isCheckpoint } from './kept-state.ts'
import type { LogImage } from './log-image.ts'
import { applyBatch, emptyImage, entryAt, intactPart, lastIndexOf, recover } from './log-image.ts'
import { steadyRandom } from './steady-random.ts'
import { InvariantViolation, hold } from './violation.ts'

/** Settings shared by all replicas of a simulated group. */
export interface GroupContext<M> {
  /** The algorithm. */
  readonly consensus: ConsensusFactory<M>
  /** The group's name, handed to the cores. */
  readonly group: string
  /** Limits handed to the cores. */
  readonly limits: Limits
  /**
   * Whether state machines keep their state on disk.
   *
   * @defaultValue `false`
   */
  readonly stateOnDisk?: boolean | undefined
  /** Returns the source of randomness of one start of a core. */
  randomOf(id: NodeId, start: number): Random
  /** Returns the tracer of one replica. */
  tracerOf(id: NodeId): Tracer
}

/** Callbacks of a replica during a call. */
export interface ReplicaSink<M> {
  /** Called when a message is sent. */
  send(from: NodeId, to: NodeId, message: M): void
  /** Called after a step, before its effects are performed. */
  stepped(replica: ReplicaModel<M>, input: Input<M>, effects: Effects<M>): void
  /** Called after the state machine has applied an entry. */
  applied(replica: ReplicaModel<M>, entry: Entry): void
  /** Called after the state machine was replaced by a snapshot. */
  installed(replica: ReplicaModel<M>, snapshot: SnapshotMeta): void
  /**
   * Called when a batch becomes durable; `before` is the intact part of the log that it was written
   * to.
   */
  persisted(replica: ReplicaModel<M>, before: LogImage, batch: WriteBatch): void
  /** Called after all effects of a step are performed. */
  settled(replica: ReplicaModel<M>): void
  /**
   * Returns the checksum of the state after every entry up to `index`: the content of a snapshot
   * there.
   */
  contentAt(index: LogIndex): number
}

interface Waiting<M> {
  readonly seq: number
  readonly to: NodeId
  readonly message: M
}

interface Work {
  readonly seq: number
  readonly install: SnapshotMeta | undefined
  readonly entries: readonly Entry[]
}

/** A finished read of the log whose result the core does not have yet. */
interface LogRead {
  readonly id: CallId
  readonly entries: readonly Entry[] | undefined
}

/** Results that a replica holds back; none by default. */
export interface Delays {
  /** Entries that were read from the log do not reach the core. */
  readonly reads?: boolean | undefined
  /** The state machine applies and restores nothing. */
  readonly applies?: boolean | undefined
}

/**
 * A core that an explorer can branch from.
 *
 * Algorithms implement it as a seam for tests.
 */
export interface ExplorableCore<M = unknown> extends ConsensusCore<M> {
  /**
   * An independent copy.
   *
   * The randomness may be shared.
   */
  clone(): ExplorableCore<M>
  /**
   * Writes everything that the core's future depends on, in a canonical order and form; absolute
   * times and randomness left out.
   */
  fingerprint(writer: ByteWriter): void
}

/** One replica of a simulated group. */
export class ReplicaModel<M> {
  /** The host's name. */
  readonly id: NodeId
  /** Initial members, or `undefined` for a joining replica. */
  readonly bootstrap: Membership | undefined
  /** Durable disk contents. */
  durable: LogImage = emptyImage
  /**
   * Sorted indexes of unreadable entries.
   *
   * To simulate transient damage, clear the list while the replica is down.
   */
  faulty: readonly LogIndex[] = []
  /** The durable entries that damage or the loss of a disk took from its log. */
  destroyed: readonly Entry[] = []
  /** The content of its disk once all batches are durable. */
  written: LogImage = emptyImage
  /** Batches issued and not durable yet, in order. */
  pending: readonly WriteBatch[] = []
  /** Its time, in milliseconds, which continues after a crash. */
  now = 0
  /** The core; `undefined` while it is down. */
  core: ConsensusCore<M> | undefined
  /** The last entry that its state machine contains. */
  appliedIndex: LogIndex = 0
  /** The last entry delivered to be applied, snapshots included. */
  handedIndex: LogIndex = 0
  /** Durable state of the state machine, or `undefined` if the state is in memory. */
  kept: KeptState | undefined
  /** The finished snapshots on its disk. */
  finished: readonly SnapshotMeta[] = []
  /** The snapshot that its core has requested. */
  wish: SnapshotFetch | undefined
  /** Whether its core has requested that a snapshot is taken. */
  asked = false
  /** How many batches the core issued since its start. */
  handedSeq = 0
  /** Number of issued batches that are durable. */
  persistedSeq = 0
  /** Number of times that the replica has started. */
  starts = 0
  /** The largest commit index and epoch that this core has shown. */
  seen: { readonly commitIndex: LogIndex; readonly epoch: number } = { commitIndex: 0, epoch: 0 }

  #waiting: readonly Waiting<M>[] = []
  #work: readonly Work[] = []
  #reads: readonly LogRead[] = []
  #delays: Delays = {}
  #hasLostDisk = false
  readonly #context: GroupContext<M>
  /** The epoch in which a batch that removes entries was issued. */
  #epochs = new WeakMap<WriteBatch, Epoch>()

  /** A replica on an empty disk; {@link start} makes its core. */
  constructor(id: NodeId, bootstrap: Membership | undefined, context: GroupContext<M>) {
    this.id = id
    this.bootstrap = bootstrap
    this.#context = context
    if (context.stateOnDisk === true) this.kept = new KeptState()
  }

  /** Whether the replica is running. */
  get up(): boolean {
    return this.core !== undefined
  }

  /**
   * The core.
   *
   * The replica must be up.
   */
  get running(): ConsensusCore<M> {
    if (this.core === undefined) throw new TypeError(`replica ${this.id} is down`)
    return this.core
  }

  /** How many messages wait for a write. */
  get waitingMessages(): number {
    return this.#waiting.length
  }

  /** Starts the core from what the disk holds. */
  start(sink: ReplicaSink<M>): void {
    this.#checkDown()
    const { snapshot } = this.durable
    this.written = this.durable
    this.kept?.start(snapshot)
    this.appliedIndex = this.handedIndex = this.kept?.index ?? snapshot?.index ?? 0
    this.seen = { commitIndex: 0, epoch: 0 }
    const random = this.#context.randomOf(this.id, this.starts++)
    this.core = this.#create(this.appliedIndex, random, this.#context.tracerOf(this.id))
    sink.settled(this)
  }

  /** Loses the core and everything that is not durable. */
  crash(): void {
    this.core = undefined
    this.written = this.durable
    this.pending = []
    this.#waiting = []
    this.#work = []
    this.#reads = []
    this.#delays = {}
    this.wish = undefined
    this.asked = false
    this.handedSeq = this.persistedSeq = 0
  }

  /**
   * Makes a durable entry unreadable.
   *
   * The replica must be down.
   */
  damage(index: LogIndex): void {
    this.#checkDown()
    if (entryAt(this.durable, index) === undefined) {
      throw new TypeError(`replica ${this.id} has no entry ${index} on its disk`)
    }
    this.faulty = [...new Set([...this.faulty, index])].sort((a, b) => a - b)
    const kept = intactPart(this.durable, this.faulty).entries.length
    this.destroyed = [...this.destroyed, ...this.durable.entries.slice(kept)]
  }

  /**
   * Replaces the disk with an empty one; it starts without members from now on.
   *
   * The replica must be down.
   */
  loseDisk(): void {
    this.#checkDown()
    this.destroyed = [...this.destroyed, ...this.durable.entries]
    this.written = this.durable = emptyImage
    this.faulty = []
    this.finished = []
    this.#hasLostDisk = true
    if (this.kept !== undefined) this.kept = new KeptState()
  }

  /**
   * Discards the state machine's unflushed commands after `index`.
   *
   * The replica must be down.
   */
  rewind(index: LogIndex): void {
    this.#checkDown()
    this.#onDisk().rewind(index)
  }

  /** Passes one input to the core and carries out the effects. */
  step(input: Input<M>, sink: ReplicaSink<M>): void {
    this.#stepOnce(input, sink)
    this.#settle(sink)
  }

  /** Holds back these results until the next call or a crash, and delivers all others. */
  delay(delays: Delays, sink: ReplicaSink<M>): void {
    this.#delays = delays
    this.#settle(sink)
  }

  /** Completes the oldest write. */
  persist(sink: ReplicaSink<M>): void {
    const batch = this.pending[0]
    if (batch === undefined) throw new TypeError(`replica ${this.id} has nothing to persist`)
    const before = intactPart(this.durable, this.faulty)
    this.pending = this.pending.slice(1)
    this.durable = applyBatch(this.durable, batch)
    const { truncateFrom = Number.POSITIVE_INFINITY } = batch
    const { firstIndex } = this.durable
    this.faulty = this.faulty.filter((index) => index >= firstIndex && index < truncateFrom)
    this.persistedSeq = batch.seq
    sink.persisted(this, before, batch)
    if (this.kept !== undefined) this.#checkStart(this.kept.index)
    const released = this.#waiting.filter((waiting) => waiting.seq <= batch.seq)
    this.#waiting = this.#waiting.filter((waiting) => waiting.seq > batch.seq)
    for (const { to, message } of released) sink.send(this.id, to, message)
    this.step({ type: 'persisted', seq: batch.seq }, sink)
  }

  /** Takes a snapshot of the state machine and keeps `keep` entries of the log before it. */
  takeSnapshot(
    keep: number,
    sink: ReplicaSink<M>,
    position: SnapshotPosition = this.running.appliedPosition(),
  ): SnapshotMeta {
    const checksum = sink.contentAt(position.index)
    const sizeBytes = this.kept?.commandsUpTo(position.index) ?? position.index
    const id = snapshotId(position.index, position.epoch, sizeBytes, checksum)
    const snapshot: SnapshotMeta = { ...position, id, sizeBytes, checksum }
    this.asked = false
    this.#report(snapshot, keep, sink)
    return snapshot
  }

  /** Takes the next step of a checkpoint, which keeps `keep` entries of the log before it. */
  checkpoint(keep: number, sink: ReplicaSink<M>): CheckpointStage {
    const newest = this.written.snapshot?.index ?? 0
    const next = this.#onDisk().checkpoint(this.running.appliedPosition(), newest)
    if (typeof next === 'string') return next
    this.#report(next, keep, sink)
    return 'taken'
  }

  /**
   * Returns whether this replica can serve a snapshot to a peer.
   *
   * A durable state machine serves no superseded snapshot, and a request for a checkpoint triggers
   * a full snapshot instead.
   */
  serve(snapshot: SnapshotMeta): boolean {
    const has = this.finished.some((each) => each.id === snapshot.id)
    if (this.kept === undefined) return has
    if (!isCheckpoint(snapshot)) return has && snapshot.index >= (this.durable.snapshot?.index ?? 0)
    const newest = this.written.snapshot
    if (newest === undefined || isCheckpoint(newest)) this.asked = true
    return false
  }

  /** Completes the core's request for a snapshot from another replica, which may not have it. */
  fetchSnapshot(from: ReplicaModel<M> | undefined, sink: ReplicaSink<M>): boolean {
    const wish = this.wish
    if (wish === undefined) throw new TypeError(`replica ${this.id} wants no snapshot`)
    this.wish = undefined
    const { snapshot } = wish
    const found = from?.serve(snapshot) === true
    if (found) this.#finish(snapshot)
    this.step({ type: found ? 'snapshotFetched' : 'snapshotFetchFailed', snapshot }, sink)
    return found
  }

  /** An independent copy, its core included, which must be able to clone itself. */
  clone(): ReplicaModel<M> {
    const copy = new ReplicaModel(this.id, this.bootstrap, this.#context)
    copy.core = (this.core as ExplorableCore<M> | undefined)?.clone()
    copy.durable = this.durable
    copy.faulty = this.faulty
    copy.destroyed = this.destroyed
    copy.#hasLostDisk = this.#hasLostDisk
    copy.written = this.written
    copy.pending = this.pending
    copy.now = this.now
    copy.appliedIndex = this.appliedIndex
    copy.handedIndex = this.handedIndex
    copy.kept = this.kept?.clone()
    copy.finished = this.finished
    copy.wish = this.wish
    copy.asked = this.asked
    copy.handedSeq = this.handedSeq
    copy.persistedSeq = this.persistedSeq
    copy.starts = this.starts
    copy.seen = this.seen
    copy.#waiting = this.#waiting
    copy.#work = this.#work
    copy.#reads = this.#reads
    copy.#delays = this.#delays
    copy.#epochs = this.#epochs
    return copy
  }

  /** Returns the epoch in which a batch that removes entries was issued. */
  epochOf(batch: WriteBatch): Epoch {
    return this.#epochs.get(batch) ?? this.running.status().epoch
  }

  /** Calls `visit` with each message that waits for a write, and how many writes it waits for. */
  eachWaiting(visit: (to: NodeId, message: M, writes: number) => void): void {
    for (const { to, message, seq } of this.#waiting) visit(to, message, seq - this.persistedSeq)
  }

  #checkDown(): void {
    if (this.core !== undefined) throw new TypeError(`replica ${this.id} is up already`)
  }

  #onDisk(): KeptState {
    if (this.kept !== undefined) return this.kept
    throw new TypeError(`replica ${this.id} keeps its state in memory: set the option stateOnDisk`)
  }

  #create(appliedIndex: LogIndex, random: Random, tracer: Tracer): ConsensusCore<M> {
    const { consensus, group, limits } = this.#context
    const { id, now } = this
    const recovered = recover(this.durable, this.faulty)
    const bootstrap = this.#hasLostDisk ? undefined : this.bootstrap
    return consensus.create({
      // The scenario decides when it reports a lost peer.
      reportsLostPeers: true,
      id,
      group,
      recovered,
      bootstrap,
      appliedIndex,
      now,
      random,
      limits,
      tracer,
    })
  }

  /** A crash may follow any write: a core must be able to start with a state that is ahead of its whole log. */
  #checkStart(appliedIndex: LogIndex): void {
    if (appliedIndex <= lastIndexOf(this.durable)) return
    try {
      this.#create(appliedIndex, steadyRandom, noTracer)
    } catch (error) {
      throw new InvariantViolation('recovery', `${this.id} could not start now: ${String(error)}`)
    }
  }

  #report(snapshot: SnapshotMeta, keep: number, sink: ReplicaSink<M>): void {
    this.#finish(snapshot)
    const compactTo = Math.max(0, snapshot.index - keep)
    this.step({ type: 'snapshotTaken', snapshot, compactTo }, sink)
  }

  #finish(snapshot: SnapshotMeta): void {
    const others = this.finished.filter((each) => each.id !== snapshot.id)
    this.finished = [...others, snapshot]
  }

  #stepOnce(input: Input<M>, sink: ReplicaSink<M>): void {
    const effects = this.running.step(input, this.now)
    sink.stepped(this, input, effects)
    this.#takeBatch(effects)
    for (const { to, message } of effects.send) sink.send(this.id, to, message)
    if (this.pending.length === 0) {
      for (const { to, message } of effects.sendAfterPersist) sink.send(this.id, to, message)
    } else if (effects.sendAfterPersist.length > 0) {
      const seq = this.handedSeq
      const waiting = effects.sendAfterPersist.map(({ to, message }) => ({ seq, to, message }))
      this.#waiting = [...this.#waiting, ...waiting]
    }
    this.#takeWork(effects)
    if (effects.fetchSnapshot !== undefined) this.wish = effects.fetchSnapshot
    if (effects.takeSnapshot === true) this.asked = true
    for (const request of effects.readEntries) {
      this.#reads = [...this.#reads, { id: request.id, entries: this.#readEntries(request) }]
    }
  }

  #takeBatch(effects: Effects<M>): void {
    const batch = effects.persist
    if (batch === undefined) return
    const expected = this.handedSeq + 1
    hold(batch.seq === expected, 'ordering-law', () => `batch ${batch.seq} after ${expected - 1}`)
    const named = batch.snapshot
    hold(
      named === undefined || this.finished.some((each) => each.id === named.id),
      'ordering-law',
      () => `batch ${batch.seq} names a snapshot that was never finished`,
    )
    if (named !== undefined) this.kept?.recorded()
    this.written = applyBatch(this.written, batch)
    this.handedSeq = batch.seq
    this.pending = [...this.pending, batch]
    if (batch.truncateFrom !== undefined) this.#epochs.set(batch, this.running.status().epoch)
  }

  #takeWork(effects: Effects<M>): void {
    const { install, apply } = effects
    if (install !== undefined) {
      hold(
        install.index > this.handedIndex,
        'apply-order',
        () => `${this.id} installs ${install.index} after delivering ${this.handedIndex}`,
      )
      hold(
        effects.persist?.snapshot?.id === install.id,
        'ordering-law',
        () => `${this.id} installs a snapshot that its batch does not name`,
      )
      this.handedIndex = install.index
      this.#work = [...this.#work, { seq: this.handedSeq, install, entries: [] }]
    }
    if (apply.length === 0) return
    for (const entry of apply) {
      const expected = this.handedIndex + 1
      hold(
        entry.index === expected,
        'apply-order',
        () => `${this.id} delivers ${entry.index} where ${expected} follows`,
      )
      this.handedIndex = expected
    }
    this.#work = [...this.#work, { seq: 0, install: undefined, entries: apply }]
  }

  /** Runs the state machine and answers reads of the log until nothing is left to do. */
  #settle(sink: ReplicaSink<M>): void {
    // With this limit, a core that endlessly repeats a request causes a failure.
    for (let rounds = 0; rounds < 10_000; rounds++) {
      const read = this.#delays.reads === true ? undefined : this.#reads[0]
      const work = this.#delays.applies === true ? undefined : this.#work[0]
      if (read !== undefined) {
        this.#reads = this.#reads.slice(1)
        this.#stepOnce({ type: 'entriesRead', ...read }, sink)
      } else if (work !== undefined && work.seq <= this.persistedSeq) {
        this.#work = this.#work.slice(1)
        this.#stepOnce({ type: 'applied', index: this.#run(work, sink) }, sink)
      } else {
        sink.settled(this)
        return
      }
    }
    throw new InvariantViolation('ordering-law', `${this.id} never comes to rest`)
  }

  #run(work: Work, sink: ReplicaSink<M>): LogIndex {
    if (work.install !== undefined) {
      this.appliedIndex = work.install.index
      this.kept?.restore(work.install)
      sink.installed(this, work.install)
    }
    for (const entry of work.entries) {
      this.appliedIndex = entry.index
      this.kept?.apply(entry)
      sink.applied(this, entry)
    }
    return this.appliedIndex
  }

  #readEntries(request: EntriesRequest): readonly Entry[] | undefined {
    if (request.first < this.written.firstIndex) return undefined
    const entries: Entry[] = []
    let bytes = 0
    for (let at = request.first; at <= Math.min(request.last, lastIndexOf(this.written)); at++) {
      const entry = entryAt(this.written, at) as Entry
      bytes += entry.payload.length
      if (entries.length > 0 && bytes > request.bytesMax) break
      entries.push(entry)
    }
    return entries
  }
}
