// Drives one consensus core: feeds it inputs one at a time, and carries out the effects of each
// step in the order that `Effects` defines.
import type {
  AbortOptions,
  ConsensusCore,
  ConsensusStatus,
  Effects,
  Entry,
  Envelope,
  GroupId,
  Input,
  LogIndex,
  LogStorage,
  NodeId,
  QuorateError,
  Random,
  ReplicaEvents,
  SnapshotMeta,
  SnapshotPosition,
  StateMachine,
} from '@quorate/core'
import { isQuorateError, QuorateError as Failure } from '@quorate/core'
import { isDurableStateMachine } from '@quorate/core/internal'
import type { ApplyLaneHandlers } from '../lanes/apply-lane.ts'
import { ApplyLane } from '../lanes/apply-lane.ts'
import type { CheckpointerContext } from '../snapshot/checkpointer.ts'
import { Checkpointer } from '../snapshot/checkpointer.ts'
import { hasBatch } from '../lanes/envelope.ts'
import type { Origin } from '../lanes/envelope.ts'
import { Exclusive } from '../time/exclusive.ts'
import { Gates } from '../lanes/gates.ts'
import type { ReplicaOptions, SnapshotPolicy } from '../api/host.ts'
import type { HostedReplica, ReplicaContext, ReplicaStart } from './hosted-replica.ts'
import { readBack } from '../lanes/read-back.ts'
import type { SnapshotFetcher } from '../snapshot/snapshot-exchange.ts'
import { createSnapshotFetcher } from '../snapshot/snapshot-exchange.ts'
import type { SnapshotProgress } from '../snapshot/snapshot-progress.ts'
import { beingRestored, HUNG_MS, SnapshotTaker } from '../snapshot/snapshot-taker.ts'
import type { GroupSpaceOwner } from '../space/group-space.ts'
import { GroupSpace } from '../space/group-space.ts'
import { StallWatch } from '../lanes/stall-watch.ts'
import type { StorageLaneHandlers } from '../lanes/storage-lane.ts'
import { StorageLane } from '../lanes/storage-lane.ts'
import type { Sleeper } from '../time/ticker.ts'
import { ignore } from '../time/waiting.ts'

const DEFAULT_POLICY: SnapshotPolicy = {}
/** The least pause after a snapshot for a peer that did not fit on the disk. */
const FULL_PAUSE_MS = 5_000
/** From this size, applying a batch takes longer than sending a message. */
const LARGE_BATCH_BYTES = 8_192

function isLargeBatch({ kind, payload }: Entry): boolean {
  return payload.length >= LARGE_BATCH_BYTES && kind === 'command' && hasBatch(payload)
}

function confirmedReadIndex(input: Input, { reads }: Effects): LogIndex | undefined {
  if (input.type !== 'read' || (input.mode !== 'quorum' && input.mode !== 'lease')) return undefined
  return reads[0]?.id === input.id ? reads[0].index : undefined
}

/** The replica around a core: it answers its callers with what the core and the lanes report. */
export interface CoreDriverOwner extends HostedReplica {
  /**
   * Whether it should lead only if no other voter can: its host is draining, its disk is full or
   * slow, or it has stalled.
   */
  readonly avoidsLeading: boolean
  /** Whether it is the leader, and has not stopped. */
  readonly leads: boolean
  /** One of this replica's own commands has been applied. */
  onResult(sequence: number, result: Uint8Array): void
  /** The state machine contains everything up to `index`. */
  onApplied(index: LogIndex): void
  /** A step answered reads, calls or proposals. */
  onAnswers(answers: Pick<Effects, 'reads' | 'completed' | 'rejected'>): void
  /** Role, leader, epoch or membership changed. */
  onStatusChanged(): void
  /** The core has stopped its last timer, as when it hibernates, or has a timer again. */
  onDormant(isDormant: boolean): void
  /** The disk is full, or has space again. */
  onFull(full: boolean): void
  /** A snapshot was taken or installed. */
  onSnapshot(event: ReplicaEvents['snapshot']): void
  /** Core, storage or state machine failed: the replica must stop permanently. */
  onFailed(error: QuorateError): void
}

// A host may have thousands of drivers, most of them idle. To save memory, parts that only a busy
// driver needs are created on first use, and the lanes call its methods instead of closures.
export class CoreDriver
  implements Sleeper, ApplyLaneHandlers, StorageLaneHandlers, CheckpointerContext, GroupSpaceOwner
{
  readonly group: GroupId
  readonly log: LogStorage
  readonly stateMachine: StateMachine
  /**
   * Whether inputs still reach the core: also while its replica closes and transfers leadership.
   */
  running = true
  /** Index of the snapshot that was installed last. */
  installedIndex: LogIndex = 0
  /** The read index, if the core's last step began a linearizable read and also confirmed it. */
  lastStepReadIndex: LogIndex | undefined
  /** Only for a durable state machine. */
  readonly checkpointer: Checkpointer | undefined
  /** Whether its state machine or its reads are overdue. */
  readonly stalls: StallWatch
  /** Its disk use. */
  readonly space: GroupSpace
  readonly observer: ReplicaStart['observer']
  readonly #context: ReplicaContext
  readonly #owner: CoreDriverOwner
  readonly #core: ConsensusCore
  readonly #random: Random
  readonly #apply: ApplyLane
  readonly #storage: StorageLane
  readonly #taker: SnapshotTaker
  #fetcher: SnapshotFetcher | undefined
  /**
   * The entries after the newest snapshot that the state machine already contained at the start.
   * They count towards the next snapshot, or the log of a host that restarts often would never be
   * truncated.
   */
  #contained: ReplicaStart['contained']
  /** Set when a snapshot for a peer has not fitted on the disk. */
  #peerSnapshotsPausedUntil: number | undefined
  /** When the current restore has begun, or has last read a chunk. */
  #chunkAtMs = 0
  #loading: SnapshotProgress | undefined
  #inputs: Input[] = []
  #driving = false
  #isDormant = false
  /** The value of {@link CoreDriverOwner.avoidsLeading} that the core has. */
  #avoidsLeading = false
  /**
   * The core's time minus the clock's: how long the machine was suspended while this replica led.
   */
  #aheadMs = 0
  /** For how long the machine had been suspended at the last step. */
  #suspendedMs: number
  readonly #gates: Gates = new Gates()
  readonly #snapshots: Exclusive = new Exclusive()

  constructor(
    context: ReplicaContext,
    owner: CoreDriverOwner,
    options: ReplicaOptions,
    { log, core, random, appliedIndex, contained, newest, observer }: ReplicaStart,
  ) {
    this.group = options.group
    this.log = log
    this.observer = observer
    this.stateMachine = options.stateMachine
    this.#context = context
    this.#owner = owner
    this.#core = core
    this.#suspendedMs = context.suspensions.totalMs()
    this.#random = random
    this.#contained = contained
    this.#apply = new ApplyLane(context, options.stateMachine, appliedIndex, this)
    this.stalls = new StallWatch(context.clock, owner, this.#apply)
    this.#storage = new StorageLane(log, context.clock, this, context.monitor.disk)
    this.space = new GroupSpace(context, this, options, newest)
    let policy = options.snapshots ?? DEFAULT_POLICY
    if (isDurableStateMachine(this.stateMachine)) {
      this.checkpointer = new Checkpointer(context, this, this.stateMachine, policy, newest)
      policy = { ...policy, everyBytes: Infinity, everyEntries: Infinity }
    }
    this.#taker = new SnapshotTaker(context, this, policy, newest)
  }

  get wakeAt(): number {
    return this.running ? this.#core.wakeAt - this.#aheadMs : Infinity
  }

  wake(): void {
    this.drive({ type: 'tick' })
  }

  /** The last index that the state machine contains. */
  get appliedIndex(): LogIndex {
    return this.#apply.appliedIndex
  }

  /** Whether the state machine may have only a part of a snapshot. */
  get isRestoring(): boolean {
    return this.#apply.isRestoring && this.stateMachine.restoresAtomically !== true
  }

  get isApplying(): boolean {
    return this.#apply.dueForMs > 0
  }

  get isWriting(): boolean {
    return this.#storage.durableSeq < this.#storage.lastSeq
  }

  /** A replica that has fetched nothing only loads its own snapshot, which does not count. */
  get snapshotProgress(): SnapshotProgress | undefined {
    return this.#fetcher && (this.#fetcher.progress() ?? this.#loading)
  }

  /** Whether it has stalled. The restore of a large snapshot may take any time. */
  get isOverdue(): boolean {
    return this.stalls.isStalled && !this.#apply.isRestoring
  }

  get snapshotProblem(): SnapshotTaker['problem'] {
    if (this.#apply.isRestoring && this.#context.clock.now() - this.#chunkAtMs >= HUNG_MS)
      return 'hangs'
    return this.#taker.problem
  }

  /** How many non-atomic restores have begun. A query that overlaps one must run again. */
  get restores(): number {
    return this.stateMachine.restoresAtomically === true ? 0 : this.#apply.restores
  }

  /** Entries of this origin are the replica's own: their results are reported. */
  recognise(origin: Origin): void {
    this.#apply.origin = origin
  }

  status(): ConsensusStatus {
    return this.#core.status()
  }

  requestAlgorithm(name: string | undefined): void {
    this.#core.changeAlgorithm?.(name)
    this.wake()
  }

  /**
   * Feeds one input to the core. An effect may cause another input synchronously, as when the state
   * machine applies entries at once. That input is queued, so that all effects of one step are
   * performed before those of the next.
   */
  drive(input: Input): void {
    if (!this.running) return
    if (this.#driving) return void this.#inputs.push(input)
    this.#driving = true
    try {
      this.#noteAvoidance()
      for (let next: Input | undefined = input; next !== undefined; next = this.#inputs.shift()) {
        const effects = this.#core.step(next, this.#now())
        this.lastStepReadIndex = confirmedReadIndex(next, effects)
        this.#perform(effects)
      }
    } catch (cause) {
      // The core's state is impossible: a bug. This replica must stop, the host may continue.
      this.onFailed(new Failure('STATE_MACHINE_FAILED', 'the consensus core failed', { cause }))
    } finally {
      this.#driving = false
      if (this.#inputs.length > 0) this.#inputs = []
    }
    if (this.running) this.#context.ticker.reschedule(this)
    this.#noteDormancy()
  }

  #noteDormancy(): void {
    const isDormant = this.running && this.#core.wakeAt === Infinity
    if (isDormant === this.#isDormant) return
    this.#isDormant = isDormant
    this.#owner.onDormant(isDormant)
  }

  /**
   * The time of the core (ADR 30). The monotonic clock stops while the machine is suspended. A
   * leader that resumes after a minute would take its lease for valid, and serve stale reads
   * although the others have elected a successor. So a leader adds the suspension to its time.
   *
   * A follower does not. Suspensions are inferred from the wall clock, so setting that clock
   * forward looks the same. The follower's promise not to vote would then end early, while its
   * leader's lease still relies on it.
   */
  #now(): number {
    const suspendedMs = this.#context.suspensions.totalMs()
    if (suspendedMs > this.#suspendedMs) {
      if (this.#core.status().role === 'leader') this.#aheadMs += suspendedMs - this.#suspendedMs
      this.#suspendedMs = suspendedMs
    }
    return this.#context.clock.now() + this.#aheadMs
  }

  /**
   * Tells the core whether to avoid leading. No event reports that a disk is filling up or a state
   * machine has stalled, so this is checked before each input.
   */
  #noteAvoidance(): void {
    const avoid = this.#owner.avoidsLeading
    if (avoid === this.#avoidsLeading) return
    this.#avoidsLeading = avoid
    this.#core.avoidLeading?.(avoid)
    if (!this.isOverdue) return
    const message = 'applies, or a read of the log or of a snapshot, are overdue; check the storage'
    this.#context.logger.warn({ group: this.group }, message)
  }

  /**
   * Takes a snapshot of at least everything applied so far. Resolves with its index only once the
   * log's record of it is durable, because until then a crash would lose the snapshot.
   */
  async takeSnapshot(options: AbortOptions): Promise<LogIndex> {
    const { appliedIndex } = this
    let index = await this.#taker.take(options)
    // The call has joined a snapshot that was already in progress, and that has an older state.
    if (index < appliedIndex) index = await this.#taker.take(options)
    // The state machine is ahead of a damaged log, so the core has no position for it.
    if (index < appliedIndex) throw beingRestored()
    await this.#storage.durable(options)
    return index
  }

  get isSnapshotDueAtClose(): boolean {
    return this.running && this.#taker.isDueAtClose
  }

  /** Takes a snapshot, or finishes the current one, if the close has time for it. Never rejects. */
  snapshotBeforeClose(options: AbortOptions): Promise<void> {
    const { closingSnapshots } = this.#context
    const take = async (how: AbortOptions): Promise<void> => {
      await this.#taker.take(how)
      await this.#storage.durable(how, false)
    }
    return closingSnapshots
      .run(take, options)
      .catch((error: unknown) => this.onSnapshotFailed(error))
  }

  get isSnapshotDue(): boolean {
    return this.#taker.isDue
  }

  reachable(peer: NodeId): boolean {
    return this.#context.reachable(peer)
  }

  async compact(): Promise<void> {
    await (this.checkpointer?.compact() ?? this.#taker.retake())
    // On a full disk the lane retries the batch; another snapshot would only take more space.
    await this.durable().catch(ignore)
  }

  /** Resolves once all writes so far are durable. It does not wait for space on a full disk. */
  durable(): Promise<void> {
    return this.#storage.durable({}, false)
  }

  /** Takes a snapshot that a peer needs, unless one is being taken or has just failed: the peer asks again. */
  orderSnapshot(): void {
    const { clock, compactor } = this.#context
    const orderedAt = clock.now()
    if (orderedAt < (this.#peerSnapshotsPausedUntil ?? orderedAt)) return
    const replacesCheckpoint = !this.#taker.isTaking && this.checkpointer?.isCurrent === true
    const take = (): Promise<unknown> =>
      replacesCheckpoint ? this.#taker.retake() : this.#taker.take()
    const bytes = this.#taker.isTaking ? 0 : this.space.copyBytes
    if (bytes > 0 && !compactor.fits(bytes)) return this.checkpointer?.orderStream()
    const taken = bytes > 0 ? compactor.copy(bytes, take) : take()
    taken.catch((error: unknown) => {
      // Each attempt fills the disk that the logs of all groups share, and the peer keeps asking.
      // The pause is longer than the attempt, so that the logs have space most of the time.
      if (isQuorateError(error, 'NO_SPACE')) {
        const until = clock.now() + FULL_PAUSE_MS + (clock.now() - orderedAt)
        this.#peerSnapshotsPausedUntil = Math.max(this.#peerSnapshotsPausedUntil ?? until, until)
      }
      this.onSnapshotFailed(error)
    })
  }

  /** A peer that cannot read streams asks its core for another snapshot, which then calls {@link orderSnapshot}. */
  get prefersStream(): boolean {
    const { copyBytes } = this.space
    return copyBytes > 0 && !this.#taker.isTaking && copyBytes > this.#context.compactor.roomBytes()
  }

  /** A snapshot could not be read for a peer. */
  snapshotUnreadable(id: string): void {
    if (this.#taker.unreadable(id)) this.orderSnapshot()
  }

  /** No input reaches the core from now on, and nothing leaves it. */
  stop(cause: QuorateError): void {
    this.running = false
    this.observer?.stopped()
    this.#context.ticker.remove(this)
    this.#fetcher?.close().catch(ignore)
    this.#taker.stop()
    this.checkpointer?.stop()
    this.#storage.close(cause)
    this.#gates.clear()
    this.#noteDormancy()
  }

  /** Resolves once state machine and log are idle and the log is closed. */
  async close(): Promise<void> {
    await Promise.all([
      this.#apply.close(),
      this.#fetcher?.close(),
      this.#taker.close(),
      this.checkpointer?.close(),
    ])
    // A snapshot that its callers have cancelled may still be read and written.
    await this.exclusive(() => this.log.close())
  }

  #perform(effects: Effects): void {
    if (!this.running) return
    if (effects.persist !== undefined) this.#storage.write(effects.persist)
    if (effects.send.length > 0) this.#send(effects.send)
    if (effects.sendAfterPersist.length > 0) this.#sendWhenDurable(effects.sendAfterPersist)
    if (effects.persist?.snapshot !== undefined) {
      this.space.recorded(effects.persist.snapshot)
      this.#taker.recorded(effects.persist.snapshot)
      this.checkpointer?.recorded(effects.persist.snapshot)
    }
    if (effects.install !== undefined) this.#install(effects.install)
    if (effects.apply.length > 0) {
      if (this.#owner.leads && effects.apply.some(isLargeBatch)) this.#context.sendNoticesSoon()
      this.observer?.committed(effects.apply)
    }
    this.#apply.apply(effects.apply)
    // The state machine may have thrown, which stops the replica. Nothing would then cancel a
    // snapshot fetch or other work that the rest of the step begins.
    if (!this.running) return
    const { reads, completed, rejected, readEntries } = effects
    // Most steps have none, and a loop over an empty list allocates.
    if (reads.length + completed.length + rejected.length > 0) this.#owner.onAnswers(effects)
    if (effects.fetchSnapshot !== undefined) this.#fetcherOf().want(effects.fetchSnapshot)
    if (effects.takeSnapshot) this.orderSnapshot()
    if (readEntries.length > 0) for (const request of readEntries) this.#readEntries(request)
    if (effects.statusChanged) this.#owner.onStatusChanged()
  }

  #send(envelopes: readonly Envelope[]): void {
    for (const { to, message } of envelopes) this.#context.send(this.#owner, to, message)
  }

  /**
   * Holds messages until everything handed to storage so far is durable. Votes and acknowledgements
   * are promises that must survive a crash. Writes of earlier steps count too: the response to a
   * duplicated append writes nothing, but acknowledges entries that may not be synced yet.
   */
  #sendWhenDurable(envelopes: readonly Envelope[]): void {
    const seq = this.#storage.lastSeq
    if (this.#storage.durableSeq >= seq) this.#send(envelopes)
    else this.#gates.hold(seq, envelopes, this.#context.clock.now())
  }

  #install(snapshot: SnapshotMeta): void {
    this.observer?.installed(snapshot)
    this.#loading = { isLoading: true, bytes: 0, sizeBytes: snapshot.sizeBytes }
    this.space.restoringBytes = this.space.restoreCost(snapshot.sizeBytes)
    this.#apply.install(snapshot, this.#storage.lastSeq, () => {
      this.#chunkAtMs = this.#context.clock.now()
      return this.#trackRestore(this.log.readSnapshot(snapshot.id), snapshot.sizeBytes)
    })
  }

  /** Notes the time of each chunk, which tells a long restore from one that hangs. */
  async *#trackRestore(
    chunks: AsyncIterable<Uint8Array>,
    sizeBytes: number,
  ): AsyncGenerator<Uint8Array> {
    let bytes = 0
    for await (const chunk of chunks) {
      this.#chunkAtMs = this.#context.clock.now()
      this.#loading = { isLoading: true, bytes: (bytes += chunk.length), sizeBytes }
      yield chunk
    }
  }

  #readEntries({ id, ...range }: Effects['readEntries'][number]): void {
    const seq = this.#storage.lastSeq
    const ended = this.stalls.readBegun()
    readBack(this.log, range, () => this.#storage.truncatingSeq > seq).then(
      (entries) => {
        ended()
        this.drive({ type: 'entriesRead', id, entries })
      },
      (error: QuorateError) => this.onFailed(error),
    )
  }

  #fetcherOf(): SnapshotFetcher {
    this.#fetcher ??= createSnapshotFetcher({
      ...this.#context,
      group: this.group,
      log: this.log,
      space: this.space,
      reserve: (sizeBytes, offset) => this.#context.compactor.admit(this.space, sizeBytes, offset),
      random: this.#random.fork('fetch'),
      membership: () => this.status().membership,
      exclusive: (job) => this.exclusive(job),
      onFetched: (snapshot) => {
        this.drive({ type: 'snapshotFetched', snapshot })
        // A core may still adopt a snapshot beyond its commit index in a later step, so that is
        // kept.
        if (snapshot.index <= this.#core.status().commitIndex) this.#discardIgnored(snapshot)
      },
      onUnwanted: (snapshot) => this.#discardIgnored(snapshot),
      onFailed: (snapshot) => this.drive({ type: 'snapshotFetchFailed', snapshot }),
    })
    return this.#fetcher
  }

  /** Deletes a finished snapshot that the core does not use, to free space for the group's next. */
  #discardIgnored(snapshot: SnapshotMeta): void {
    if (!this.#storage.names(snapshot)) this.log.discardSnapshot?.(snapshot.id)
  }

  /** The storage lane: every batch up to `seq` is durable. */
  onDurable(seq: number): void {
    this.#gates.open(seq, (envelopes) => this.#send(envelopes))
    this.#apply.durable(seq)
    this.drive({ type: 'persisted', seq })
  }

  /** The storage lane: the disk is full, or has space again. */
  onFull(full: boolean): void {
    this.#owner.onFull(full)
  }

  /** The apply lane: one of this replica's own commands has been applied. */
  onResult(sequence: number, result: Uint8Array): void {
    this.#owner.onResult(sequence, result)
  }

  /** The apply lane: everything up to an index has been applied. */
  onApplied(index: LogIndex, entries: number, bytes: number): void {
    this.stalls.applied()
    this.drive({ type: 'applied', index })
    this.#owner.onApplied(index)
    const { compactor } = this.#context
    compactor.applied(bytes)
    if (this.#contained !== undefined) {
      entries += this.#contained.entries
      bytes += this.#contained.bytes
      this.#contained = undefined
    }
    this.#taker.applied(entries, bytes, compactor.isShort && this.space.isMeasured)
    this.checkpointer?.applied(entries, bytes)
  }

  /** The apply lane: the state machine was restored. */
  onInstalled({ index }: SnapshotMeta): void {
    this.installedIndex = index
    this.space.restoringBytes = 0
    this.#loading = undefined
    this.drive({ type: 'applied', index })
    this.#owner.onApplied(index)
    this.#owner.onSnapshot({ index, cause: 'installed' })
  }

  /**
   * The snapshot taker: runs a job when state machine and core agree on what has been applied. A
   * snapshot gets its content from the first and its index from the second. If they differed, a
   * replica that starts from the snapshot would apply some entries twice or skip them.
   */
  between(job: () => void): void {
    this.#apply.run(() => {
      if (!this.#driving) return job()
      // The core does not have the latest applied index yet: try again after this turn.
      this.#context.clock.defer(() => this.between(job))
    })
    if (!this.running) job()
  }

  /** The snapshot taker: the position of the state machine in the log. */
  position(): SnapshotPosition {
    return this.#core.appliedPosition()
  }

  /** The snapshot taker: a snapshot is in storage. */
  onSnapshotTaken(snapshot: SnapshotMeta): void {
    const compactTo = this.space.compactionIndex(snapshot.index)
    this.drive({ type: 'snapshotTaken', snapshot, compactTo })
    this.#discardIgnored(snapshot)
    // The core ignores a snapshot if it has a newer one, or if the state is being replaced.
    if (this.#taker.lastId !== snapshot.id) return
    this.#owner.onSnapshot({ index: snapshot.index, cause: 'taken' })
  }

  /** The snapshot taker: an automatic snapshot could not be taken. */
  onSnapshotFailed(error: unknown): void {
    if (!this.running) return
    this.#context.logger.warn({ group: this.group, error }, 'a snapshot could not be taken')
  }

  /** Prevents two concurrent writers of this group's snapshots. */
  exclusive<T>(job: () => Promise<T>): Promise<T> {
    return this.#snapshots.run(job)
  }

  /** Storage, state machine or core failed. */
  onFailed(error: QuorateError): void {
    if (this.running) this.#owner.onFailed(error)
  }
}
