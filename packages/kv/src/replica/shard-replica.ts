// One shard's replica on this host, for requests: checks versions, stamps the time, and gives reads
// the requested consistency. It has no durable state of its own.
import { replyError } from '@quorate/cluster/internal'
import type { ClusterTime } from '@quorate/cluster/internal'
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type {
  CallOptions,
  Clock,
  NodeId,
  ReadMode,
  Replica,
  Timer,
  Unsubscribe,
} from '@quorate/core'
import { closeCaptures } from '../backup/captures.ts'
import { rawBound, rawKey } from '../key.ts'
import {
  encodeCommand,
  hasNewerVersion,
  hasPhaseVersion,
  isTransferStep,
  outlineOf,
} from '../machine/command.ts'
import { hexOf } from '../machine/key-range.ts'
import { kvLimits } from '../limits.ts'
import { UNMARKED_EPOCH } from '../machine/marks.ts'
import {
  beginAnswer,
  decodeQuery,
  isTransactionQuery,
  keyCountOfGet,
  revisionOfAnswer,
  timedQuery,
} from '../machine/query.ts'
import type { KvQuery } from '../machine/query.ts'
import type { ReplicaMachine } from '../machine/shard-machine.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import { shardTime } from '../time/shard-time.ts'
import type { ShardTime } from '../time/shard-time.ts'
import { appliedWaits } from './applied-waits.ts'
import type { AppliedWaits } from './applied-waits.ts'
import { askedKey } from './asked-key.ts'
import type { Feature } from './features.ts'
import { LeaderRevision } from './leader-revision.ts'
import { PendingCommands } from './pending-commands.ts'
import { ProposalBatcher } from './proposal-batcher.ts'
import type { Quota } from './quota.ts'
import { Stall } from './stall.ts'
import { changesAfter } from './watch-changes.ts'
import { encodeWatchPage } from '../protocol/watch-page.ts'
import { isLockedResult } from '../machine/result.ts'
import { TransactionGate, lockedError } from './transaction-gate.ts'
import { pause } from '../pause.ts'

const WATCH_WAIT_MS = 5_000
const WATCHES_MAX = 8_192
const READ_WAIT_MS = 5_000
const READS_MAX = 8_192
const DRAIN_WAIT_MS = 200
const DRAIN_POLL_MS = 2
const SAMPLE_EVERY = 64
const SAMPLES = 64
/** A prime above the number of keys in a get. */
const SAMPLE_STRIDE = 7_919
const TICK_RETRY_MS = 500
const TICK_MAX_MS = 60_000
/** Most concurrent commands that advance the time, if many keys have expired. */
const TICKS_MAX = 64
/** How long a read waits at most until keys that are due have gone. */
const DUE_WAIT_MS = 1_000
/** After this long a command no longer waits for keys that have expired since it came. */
const STARVED_MS = 250
/** Error codes that a leader itself returns for a barrier. */
const DECIDED: ReadonlySet<string> = new Set(['EPOCH_MISMATCH', 'LIMIT_EXCEEDED'])

/** What a shard's replica needs of its store. */
export interface ShardReplicaContext {
  /** Its member of the group. */
  readonly replica: Replica
  /** Its state. */
  readonly machine: ReplicaMachine
  readonly clock: Clock
  /** The time that most hosts agree on. */
  readonly time: ClusterTime
  /** Sends a request to another host. */
  send(to: NodeId, request: KvRequest, respond: (reply: KvReply) => void): void
  /** Whether the group may commit commands that do not reach this replica. */
  isCutOff(): boolean
  /** Most bytes of one command; a page of as many fits into a frame. Default: no limit. */
  readonly commandBytesMax?: number | undefined
  /** Admits commands that add data. Default: all are admitted. */
  readonly quota?: Quota | undefined
  /** Whether to sample requested keys. */
  readonly sampled: boolean
  /** The version of the map for replies. */
  mapVersion(): number
  /** Whether all hosts can apply log entries with several commands. Default: no. */
  mayBatch?(): boolean
  /** The feature that a command of a newer version needs; throws if it is over a limit. */
  featureOf(payload: Uint8Array): Feature
  /** Why a command that needs a feature cannot be proposed; `undefined`: it can. */
  refusal(feature: Feature, timeoutMs: number): Promise<QuorateError | undefined>
}

type Respond = (reply: KvReply) => void
type Query = KvRequest & { readonly kind: 'query' }
type Watch = KvRequest & { readonly kind: 'watch' }

/** The request behind a command. */
interface CommandCall {
  readonly epoch: number
  readonly timeoutMs: number
  readonly respond: Respond
  /** Whether other commands wait for its response. It is then refused instead of queued for a lock. */
  readonly isBatched: boolean
}

/** A shard's replica that answers requests. */
export class ShardReplica {
  readonly replica: Replica
  readonly machine: ReplicaMachine
  readonly #context: ShardReplicaContext
  readonly #waits: AppliedWaits
  readonly #time: ShardTime
  readonly #pending: PendingCommands
  readonly #batcher: ProposalBatcher
  readonly #stall: Stall
  readonly #gate: TransactionGate
  readonly #leader: LeaderRevision
  #tick: Timer | undefined
  /** The log time for which the timer is set, infinity where none is: no key is due before it. */
  #tickMs = Number.POSITIVE_INFINITY
  /** Whether there are pending commands that advance the time. */
  #isPassing = false
  /**
   * Whether the state has all commands of earlier leaders, while this replica leads. Before that,
   * the number of expired keys at a new command is unknown.
   */
  #isCurrent = false
  #closed = false
  /** How many commands and questions have come. */
  #requests = 0
  /** How many reads wait for what their callers have seen already. */
  #readsWaiting = 0
  readonly #samples: string[] = []
  readonly #cleanup: Unsubscribe[] = []

  constructor(context: ShardReplicaContext) {
    this.#context = context
    this.replica = context.replica
    this.machine = context.machine
    this.#waits = appliedWaits(context.machine, context.clock)
    this.#time = shardTime(context.clock)
    this.#pending = new PendingCommands(context.replica, context.machine)
    this.#batcher = new ProposalBatcher(context)
    this.#stall = new Stall(context.replica)
    this.#leader = new LeaderRevision(context)
    this.#gate = new TransactionGate(context.machine, context.clock, () => this.#now())
    const onApplied = (): void => {
      this.#gate.queue.changed()
      this.#pending.applied()
      context.quota?.changed(this.machine.shard)
      this.#time.applied(this.machine.timeMs, context.time.now())
      this.#scheduleTick()
    }
    this.#cleanup.push(
      context.machine.onApplied(onApplied),
      context.time.onFound((laterMs) => this.#time.found(context.time.now(), laterMs)),
      context.time.onFound(() => this.#lookAgain()),
      context.replica.on('leadership', () => {
        this.#isCurrent = false
        this.#pending.leadershipChanged()
        this.#gate.queue.clear()
      }),
    )
    onApplied()
  }

  /** How many commands and questions have come. */
  get requests(): number {
    return this.#requests
  }

  /** A random sample of recently requested keys, in hexadecimal digits. */
  asked(): readonly string[] {
    return this.#samples
  }

  /** A get counts once for each key, since it may combine that many calls. */
  #count(kind: 'command' | 'query', payload: Uint8Array): void {
    const first = this.#requests
    this.#requests += (kind === 'query' && keyCountOfGet(payload)) || 1
    const sample = Math.ceil(first / SAMPLE_EVERY)
    if (!this.#context.sampled || sample * SAMPLE_EVERY >= this.#requests) return
    // The position rotates, or gets of equal size would always be sampled at the same one.
    const key = askedKey(kind, payload, (sample * SAMPLE_STRIDE) % (this.#requests - first))
    if (key !== undefined) this.#samples[sample % SAMPLES] = hexOf(rawKey(key))
  }

  /**
   * Proposes a command in its own memory.
   *
   * @param nowMs - {@link nowMs}, if the caller has just read it
   */
  command(
    payload: Uint8Array,
    epoch: number,
    timeoutMs: number,
    respond: Respond,
    isBatched = false,
    nowMs?: number,
  ): void {
    this.#count('command', payload)
    const call = { epoch, timeoutMs, respond, isBatched }
    const needed = hasNewerVersion(payload) ? this.#context.featureOf(payload) : undefined
    if (needed === undefined && this.#gate.isOpen) return this.#take(payload, call, nowMs)
    this.#withFeature(needed, timeoutMs, respond, () =>
      this.#gate.admit(payload, (admitted) => this.#takeAdmitted(admitted, call), !isBatched),
    )
  }

  /** Proposes a command of this host that carries a time. It must not overtake commands with an earlier one. */
  proposeTimed(payload: Uint8Array, options?: CallOptions): Promise<Uint8Array> {
    this.#batcher.flush()
    return this.replica.propose(payload, options)
  }

  /** Continues if all hosts have a feature. They had it when this shard applied the first such command. */
  #withFeature(
    needed: Feature | undefined,
    timeoutMs: number,
    respond: Respond,
    go: () => void,
  ): void {
    if (needed === undefined || (needed === 'lifetimes' && this.machine.hasNewerCommands))
      return go()
    if (needed === 'transactions' && this.machine.transactions.isUsed) return go()
    // Also where another host leads: the runtime could hand the command to it.
    this.#context.refusal(needed, timeoutMs).then(
      (refusal) => {
        if (refusal !== undefined) this.#refuse(respond, refusal)
        else go()
      },
      (error: unknown) => this.#refuse(respond, error),
    )
  }

  #takeAdmitted(payload: Uint8Array | undefined, call: CommandCall): void {
    if (payload === undefined) this.#refuse(call.respond, lockedError())
    else this.#take(payload, call)
  }

  /**
   * Proposes a command once its time is known, and no more keys have expired by then than it
   * removes itself. If more expire during each commit, it runs at last with the time at which it came.
   */
  #take(payload: Uint8Array, call: CommandCall, timeMs: number | undefined = this.#now()): void {
    const { epoch, timeoutMs, respond } = call
    if (epoch < this.machine.epoch) return this.#refuse(respond, this.#epochError())
    if (this.#awaitsKeys(payload, epoch)) return this.#refuse(respond, receivingError())
    const isReady = timeMs !== undefined && !this.#isCrowded(timeMs)
    if (isReady && this.#isCurrent) return this.#propose(payload, timeMs, call)
    const { role, appliedIndex, lastIndex } = this.replica.consensus()
    if (role !== 'leader') {
      // The core refuses it, and looks whether there still is a leader.
      if (isReady) return this.#propose(payload, timeMs, call)
      return this.#refuse(respond, this.#notLeaderError())
    }
    const again = (): void => this.#take(payload, call)
    if (timeMs === undefined) return this.#whenKnown(respond, again)
    if (!this.#isCurrent && appliedIndex < lastIndex)
      return this.#catchUp(timeoutMs, respond, again)
    this.#isCurrent = true
    if (isReady) return this.#propose(payload, timeMs, call)
    this.#passTime()
    const waiting = this.#pending.add(payload, timeMs)
    const check = (): boolean => {
      const now = this.#now() ?? timeMs
      const atMs = now - timeMs >= STARVED_MS && this.#isCrowded(now) ? timeMs : now
      if (this.#isCrowded(atMs)) return false
      this.#pending.end(waiting)
      this.#take(payload, call, atMs)
      return true
    }
    this.#waits.wait(timeoutMs, check, () => {
      this.#pending.end(waiting)
      const message = 'too many keys have expired at once; they are being removed'
      this.#refuse(respond, new QuorateError('UNAVAILABLE', message, { retryable: true }))
    })
  }

  /**
   * Whether a command may run behind the end of a transfer that another replica has applied first. The received keys
   * are not counted as due before that step is applied here, and could use up the removals of the command.
   */
  #awaitsKeys(payload: Uint8Array, epoch: number): boolean {
    if (epoch <= this.machine.epoch || isTransferStep(payload)) return false
    return this.machine.info().ownership.incoming !== undefined
  }

  #propose(payload: Uint8Array, timeMs: number, call: CommandCall): void {
    const { timeoutMs, respond } = call
    const { quota } = this.#context
    const refusal = quota?.refusal(payload, this)
    if (refusal !== undefined) return this.#refuse(respond, refusal)
    quota?.reserve(payload.length)
    const { ttls, isBatchable } = outlineOf(payload)
    const pending = this.#pending.addProposed(payload, timeMs, ttls)
    this.#gate.queue.proposed(hasPhaseVersion(payload))
    const proposal = {
      payload,
      timeMs,
      timeoutMs,
      resolve: (body: Uint8Array) => {
        quota?.release(payload.length)
        this.#pending.end(pending)
        this.#gate.queue.settled()
        if (!isLockedResult(body)) return this.#reply(respond, body)
        if (call.isBatched) return this.#refuse(respond, lockedError())
        this.#gate.readmit(payload, (admitted) => this.#takeAdmitted(admitted, call))
      },
      reject: (error: unknown) => {
        quota?.release(payload.length)
        this.#pending.end(pending, error)
        this.#gate.queue.settled()
        this.#refuse(respond, error)
      },
    }
    this.#batcher.add(proposal, isBatchable)
  }

  /** Continues once all commands of earlier leaders are applied. */
  #catchUp(timeoutMs: number, respond: Respond, go: () => void): void {
    const { epoch } = this.replica.consensus()
    this.replica.readBarrier('quorum', { timeoutMs }).then(
      () => {
        const now = this.replica.consensus()
        this.#isCurrent = now.role === 'leader' && now.epoch === epoch
        go()
      },
      (error: unknown) => this.#refuse(respond, error),
    )
  }

  /** The time of the shard; `undefined` until it is known. */
  get nowMs(): number | undefined {
    return this.#now()
  }

  /** The time of the shard, once it is known. */
  timeMs(): Promise<number> {
    return new Promise((resolve, reject) => {
      const tell = (): void => {
        const timeMs = this.#closed ? undefined : this.#now()
        if (timeMs === undefined) reject(closedError())
        else resolve(timeMs)
      }
      this.#context.time.whenKnown(tell)
    })
  }

  /** The time for new commands; `undefined` until it is known. */
  #now(): number | undefined {
    const clusterMs = this.#context.time.now()
    return clusterMs === undefined ? undefined : this.#time.at(clusterMs)
  }

  /**
   * Whether more keys may have expired than a command of that time removes, so that it could see one
   * of them. A command with the same time as the previous one removes none.
   */
  #isCrowded(timeMs: number): boolean {
    if (timeMs < this.#tickMs && !this.#pending.mayEndBy(timeMs)) return false
    const max = timeMs > this.machine.timeMs ? kvLimits.expiredPerCommandMax : 0
    return this.#pending.dueBy(timeMs, max + 1) > max
  }

  #whenKnown(respond: Respond, go: () => void): void {
    this.#context.time.whenKnown(() => {
      if (this.#closed || this.#now() === undefined) this.#refuse(respond, closedError())
      else go()
    })
  }

  /** Answers a question. */
  query(request: Query, respond: Respond): void {
    const { mode } = request.level
    this.#count('query', request.payload)
    if (request.epoch < this.machine.epoch) return this.#refuse(respond, this.#epochError())
    const query = isTransactionQuery(request.payload) ? decodeQuery(request.payload) : undefined
    if (query?.type === 'reserve') {
      return this.#withFeature('transactions', request.timeoutMs, respond, () =>
        this.#reserve(query, respond),
      )
    }
    if (query?.type === 'prepared' && query.cut > 0) respond = this.#resuming(query.cut, respond)
    if (mode === 'follower') return this.#followerQuery(request, respond)
    if (typeof mode === 'object' && this.#stall.blocksRead(mode.maxStalenessMs)) {
      return this.#refuse(respond, cutOffError())
    }
    const isFresh = mode === 'quorum' || mode === 'lease'
    this.#afterSeen(request, respond, () => this.#read(request, mode, isFresh, respond))
  }

  #reserve(
    { id, action, footprint, waitedMs }: KvQuery & { readonly type: 'reserve' },
    respond: Respond,
  ): void {
    if (this.replica.consensus().role !== 'leader')
      return this.#refuse(respond, this.#notLeaderError())
    const { queue } = this.#gate
    const answer = (isGranted: boolean): void => {
      if (!isGranted && queue.isFull) return this.#refuse(respond, lockedError())
      const writer = beginAnswer('reserve', this.machine.revision)
      writer.uint8(Number(isGranted))
      this.#reply(respond, writer.finish())
    }
    if (action === 'acquire') return queue.wait('reservation', footprint, answer, id, waitedMs)
    queue[action](id)
    answer(true)
  }

  /** Pauses transactions across shards for the backup `cut`, and calls `capture` once no write is staged. */
  async betweenTransactions<T>(cut: number, timeoutMs: number, capture: () => T): Promise<T> {
    this.#gate.pause(cut)
    const isProposing = this.#gate.queue.phasesInFlight()
    const { clock } = this.#context
    const deadline = clock.now() + Math.min(DRAIN_WAIT_MS, timeoutMs / 2)
    while (this.machine.transactions.hasStagedWrites || isProposing()) {
      if (this.#closed || clock.now() >= deadline) throw lockedError()
      await pause(clock, DRAIN_POLL_MS)
    }
    return capture()
  }

  #resuming(cut: number, respond: Respond): Respond {
    return (reply) => {
      this.#gate.resume(cut)
      respond(reply)
    }
  }

  /** Queues a read whose keys a transaction may have written. A `local` read may be stale, and does not wait. */
  #waitsForLock(request: Query, isFresh: boolean, respond: Respond): boolean {
    const { mode, revisionMin } = request.level
    if (this.machine.transactions.prepared.size === 0 || (mode === 'local' && revisionMin === 0))
      return false
    const footprint = this.#gate.lockedRead(request.payload)
    if (footprint === undefined) return false
    this.#gate.queue.wait('read', footprint, (isReady) => {
      if (isReady) this.#read(request, 'local', isFresh, respond)
      else this.#refuse(respond, lockedError())
    })
    return true
  }

  /** Reads, and answers once nothing in the answer is due; `isFresh` as for {@link #removeDue}. */
  #read(request: Query, mode: ReadMode, isFresh: boolean, respond: Respond): void {
    const { epoch, payload, timeoutMs } = request
    this.replica.query(payload, { mode, timeoutMs }).then(
      (body) => {
        // A move may have been completed while the read was on its way.
        if (epoch < this.machine.epoch) return this.#refuse(respond, this.#epochError())
        // What follows asks the state about the answer, and a command may have removed its expired keys since.
        if (revisionOfAnswer(body) !== this.machine.revision) {
          return this.#read(request, 'local', isFresh, respond)
        }
        if (this.#waitsForLock(request, isFresh, respond)) return
        if (this.#tickMs === Number.POSITIVE_INFINITY) return this.#reply(respond, body)
        const timeMs = this.#now()
        if (timeMs === undefined) {
          return this.#whenKnown(respond, () => this.#read(request, 'local', isFresh, respond))
        }
        if (timeMs < this.#tickMs || !this.machine.showsDue(payload, timeMs)) {
          return this.#reply(respond, body)
        }
        this.#removeDue(request, timeMs, isFresh, respond)
      },
      (error: unknown) => {
        if (typeof mode === 'object') this.#stall.noteFailedRead(mode.maxStalenessMs)
        this.#refuse(respond, error)
      },
    )
  }

  /**
   * Answers a question as if keys that are due by a time were gone.
   *
   * @param isFresh - whether no later read may find them again: they are then removed first, since the
   * clock of the next leader can be a little behind
   */
  #removeDue(request: Query, timeMs: number, isFresh: boolean, respond: Respond): void {
    const { payload, timeoutMs } = request
    const timed = { ...request, payload: timedQuery(payload, timeMs) }
    const answer = (): void => this.#read(timed, 'local', false, respond)
    if (!isFresh) return answer()
    this.#passTime()
    const check = (): boolean => {
      if (this.machine.showsDue(payload, timeMs)) return false
      answer()
      return true
    }
    this.#waits.wait(Math.min(DUE_WAIT_MS, timeoutMs / 2), check, () => {
      // Reads go on while nothing can be committed, as on a full disk.
      const confirmed = this.#pending.confirmGone(payload, timeMs, timeoutMs)
      confirmed.then(answer, (error: unknown) => this.#refuse(respond, error))
    })
  }

  /** Returns a leader's revision, after a quorum has confirmed its leadership. */
  barrier(epoch: number, timeoutMs: number, respond: Respond): void {
    if (epoch < this.machine.epoch) return this.#refuse(respond, this.#epochError())
    this.replica.readBarrier('quorum', { timeoutMs }).then(
      () => {
        const writer = new ByteWriter(8)
        writer.varint(this.machine.revision)
        this.#reply(respond, writer.finish())
      },
      (error: unknown) => this.#refuse(respond, error),
    )
  }

  /** Answers a poll of a watch: with changes, or with how far there were none. */
  watch(request: Watch, respond: Respond): void {
    const { after, timeoutMs } = request
    if (after === undefined) {
      if (request.epoch < this.machine.epoch) return this.#refuse(respond, this.#epochError())
      this.replica.readBarrier('quorum', { timeoutMs }).then(
        () => {
          if (request.epoch < this.machine.epoch) this.#refuse(respond, this.#epochError())
          else this.#reply(respond, encodeWatchPage(this.machine.revision, []))
        },
        (error: unknown) => this.#refuse(respond, error),
      )
      return
    }
    const prefix = rawBound(request.prefix)
    let from = after
    const check = (): boolean => {
      const page = changesAfter(this.machine, from, prefix, request, this.#context.commandBytesMax)
      if (page instanceof QuorateError) this.#refuse(respond, page)
      else if (request.checkOnly === true) this.#reply(respond, encodeWatchPage(after, []))
      else if (page.changes.length > 0 || page.hasMore) {
        this.#reply(respond, encodeWatchPage(page.revision, page.changes, request.before))
      } else {
        from = page.revision
        return false
      }
      return true
    }
    if (check()) return
    if (this.#closed) return this.#refuse(respond, closedError())
    const mayLack = (): boolean => after > this.machine.revision || this.#leader.isAhead
    // After an empty page the watch would poll here again, for as long as this replica is cut off or stalled.
    const hasNoNews = (): boolean =>
      from === after && (this.#context.isCutOff() || this.#stall.holds(mayLack()))
    if (after > this.machine.revision && hasNoNews()) return this.#refuse(respond, cutOffError())
    if (this.#waits.size - this.#readsWaiting >= WATCHES_MAX) {
      const message = `more than ${WATCHES_MAX} watches wait for one shard`
      return this.#refuse(respond, new QuorateError('LIMIT_EXCEEDED', message, { retryable: true }))
    }
    this.#waits.wait(Math.min(WATCH_WAIT_MS, timeoutMs / 2), check, () => {
      if (from === after) this.#stall.missed(mayLack())
      if (from === after && !this.#closed) this.#leader.ask()
      if (hasNoNews()) this.#refuse(respond, cutOffError())
      else this.#reply(respond, encodeWatchPage(from, []))
    })
  }

  /**
   * Resolves once a revision is applied.
   *
   * @throws QuorateError `UNAVAILABLE` where that takes longer
   */
  reached(revision: number, timeoutMs: number): Promise<void> {
    const check = (): boolean => this.machine.revision >= revision
    if (check()) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const look = (): boolean => {
        if (check()) resolve()
        return check()
      }
      this.#waits.wait(timeoutMs, look, () => {
        const message = `the replica has not caught up with revision ${revision} in time`
        reject(new QuorateError('UNAVAILABLE', message, { retryable: true }))
      })
    })
  }

  /** Stops answering; those that wait are answered. */
  close(): void {
    this.#closed = true
    this.#batcher.flush()
    this.machine.marks.drop()
    closeCaptures(this.machine)
    for (const cleanup of this.#cleanup.splice(0)) cleanup()
    this.#tick?.cancel()
    this.#waits.close()
    this.#gate.queue.clear()
  }

  /** Calls what is given when this ends. */
  onClose(...cleanup: readonly Unsubscribe[]): void {
    this.#cleanup.push(...cleanup)
  }

  #followerQuery(request: Query, respond: Respond): void {
    const { leader } = this.replica.consensus()
    const { shard, epoch, timeoutMs } = request
    const deadline = this.#context.clock.now() + timeoutMs
    // A read barrier of the core, which also notices another leader, or none.
    const askCore = (): void => {
      // It waits for the same as a read that allows no staleness.
      const isInVain = this.#stall.blocksRead(0) && this.#context.isCutOff()
      if (isInVain) return this.#refuse(respond, cutOffError())
      const left = Math.max(1, deadline - this.#context.clock.now())
      const level = { ...request.level, mode: 'quorum' } as const
      this.query({ ...request, timeoutMs: left, level }, (reply) => {
        if (!reply.ok) this.#stall.noteFailedRead(0)
        respond(reply)
      })
    }
    if (leader === undefined || leader === this.replica.id) return askCore()
    this.#context.send(leader, { kind: 'barrier', shard, epoch, timeoutMs }, (reply) => {
      if (!reply.ok) return DECIDED.has(reply.error.code) ? respond(reply) : askCore()
      let revisionMin: number
      try {
        const reader = new ByteReader(reply.body)
        revisionMin = Math.max(reader.varint(), request.level.revisionMin)
        reader.end()
      } catch (error) {
        return this.#refuse(respond, error)
      }
      const local = { ...request, level: { mode: 'local', revisionMin } } as const
      this.#afterSeen(local, respond, () => this.#read(local, 'local', true, respond))
    })
  }

  /** Continues once the replica has applied everything that the reader has seen of the shard. */
  #afterSeen({ epoch, level, timeoutMs }: Query, respond: Respond, go: () => void): void {
    const { revisionMin } = level
    const { machine } = this
    // Keys that were in another shard meanwhile may have changed there: a greater version of the
    // shard means that they are back, and only that state has their changes.
    const hasSeen = (): boolean =>
      revisionMin === 0 || (machine.revision >= revisionMin && machine.epoch >= epoch)
    if (hasSeen()) return go()
    if (this.#stall.holds(true)) return this.#refuse(respond, cutOffError())
    if (this.#readsWaiting >= READS_MAX) {
      const message = `more than ${READS_MAX} reads wait for one replica to catch up`
      return this.#refuse(respond, new QuorateError('LIMIT_EXCEEDED', message, { retryable: true }))
    }
    this.#readsWaiting++
    const check = (): boolean => {
      if (!hasSeen()) return false
      this.#readsWaiting--
      go()
      return true
    }
    // After this time the caller should try another replica.
    this.#waits.wait(Math.min(READ_WAIT_MS, timeoutMs), check, () => {
      this.#readsWaiting--
      this.#stall.missed(true)
      const message = `the replica has not caught up with revision ${revisionMin} in time`
      this.#refuse(respond, new QuorateError('UNAVAILABLE', message))
    })
  }

  /** A leader advances the log's time if keys have expired and there are no writes. */
  #scheduleTick(): void {
    const { nextExpiryMs } = this.#pending
    // An earlier expiry resets the timer.
    if (this.#closed || nextExpiryMs >= this.#tickMs) return
    this.#tickMs = nextExpiryMs
    const timeMs = this.#now()
    // Once the time is known, this is called again.
    if (timeMs !== undefined) this.#passTimeIn(nextExpiryMs - timeMs)
  }

  #passTimeIn(delayMs: number): void {
    if (this.#closed) return
    this.#tick?.cancel()
    const delay = Math.min(Math.max(1, delayMs), TICK_MAX_MS)
    this.#tick = this.#context.clock.setTimer(delay, () => this.#passTime())
  }

  /** Has keys removed that are due, if this replica leads and time has passed since the last command. */
  #passTime(): void {
    const { machine, replica } = this
    if (this.#closed || this.#isPassing) return
    const timeMs = this.#now()
    if (timeMs === undefined) return
    if (this.#pending.dueBy(timeMs, 1) === 0) return this.#lookAgain()
    // Only the leader does it; if this replica becomes the leader, it checks again.
    if (replica.consensus().role !== 'leader') return this.#passTimeIn(TICK_RETRY_MS)
    const passedMs = timeMs - machine.timeMs
    if (passedMs <= 0) return this.#passTimeIn(1)
    // Each removes a limited number of keys, and the next one only if its time is later.
    const perTick = kvLimits.expiredPerCommandMax
    const due = this.#pending.dueBy(timeMs, TICKS_MAX * perTick)
    const count = Math.min(Math.ceil(due / perTick), passedMs)
    const tick = { type: 'tick', shard: machine.shard, epoch: UNMARKED_EPOCH } as const
    const ticks = Array.from({ length: count }, (_, at) =>
      this.proposeTimed(encodeCommand({ ...tick, timeMs: timeMs - count + 1 + at })),
    )
    this.#isPassing = true
    Promise.all(ticks).then(
      () => {
        this.#isPassing = false
        this.#lookAgain()
      },
      () => {
        this.#isPassing = false
        this.#passTimeIn(TICK_RETRY_MS)
      },
    )
  }

  #lookAgain(): void {
    this.#tickMs = Number.POSITIVE_INFINITY
    this.#scheduleTick()
    // A proposal ends after its command was applied: until then its keys were counted as pending.
    this.#waits.checkAll()
  }

  #notLeaderError(): QuorateError {
    const { leader } = this.replica.consensus()
    const details = leader === undefined ? {} : { leader }
    const message = `this replica does not lead shard ${this.machine.shard}`
    return new QuorateError('NOT_LEADER', message, { details })
  }

  #epochError(): QuorateError {
    const { epoch, shard } = this.machine
    const message = `shard ${shard} has epoch ${epoch}`
    return new QuorateError('EPOCH_MISMATCH', message, { details: { epoch } })
  }

  #reply(respond: Respond, body: Uint8Array): void {
    respond({ ok: true, mapVersion: this.#context.mapVersion(), body })
  }

  #refuse(respond: Respond, error: unknown): void {
    respond({ ok: false, mapVersion: this.#context.mapVersion(), error: replyError(error) })
  }
}

function cutOffError(): QuorateError {
  return new QuorateError(
    'UNAVAILABLE',
    'the replica is cut off from its group, or cannot follow it',
  )
}

function receivingError(): QuorateError {
  const message = 'the replica has not applied the end of a range transfer yet'
  return new QuorateError('UNAVAILABLE', message, { retryable: true })
}

function closedError(): QuorateError {
  return new QuorateError('CLOSED', 'the replica is closed')
}
