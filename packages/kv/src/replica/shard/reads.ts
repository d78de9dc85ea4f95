// The read path of one replica: provides the requested consistency, waits for locks, and hides expired keys.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { ReadMode } from '@quorate/core'
import {
  decodeQuery,
  isTransactionQuery,
  revisionOfAnswer,
  timedQuery,
} from '../../machine/query.ts'
import type { DirectGet, GetAnswer } from '../../machine/query.ts'
import { CONFIRMED, isForAnyReplica, isUnconfirmed } from '../../protocol/wire.ts'
import type { KvRequest, Respond } from '../../protocol/wire.ts'
import type { AppliedWaits } from '../applied-waits.ts'
import { closureOf } from '../closed-keys.ts'
import type { PendingCommands } from '../pending-commands.ts'
import type { Stall } from '../stall.ts'
import { lockedError } from '../transaction-gate.ts'
import type { TransactionGate } from '../transaction-gate.ts'
import type { ShardBackups } from './backups.ts'
import type { ShardReplicaContext } from './context.ts'
import type { Expiry } from './expiry.ts'
import { Replies, cutOffError } from './replies.ts'
import type { RequestStats } from './request-stats.ts'
import type { ShardReservations } from './reservations.ts'

const READ_WAIT_MS = 5_000
const READS_MAX = 8_192
/** The longest wait of a read for the removal of expired keys. */
const EXPIRY_WAIT_MS = 1_000
/** A log time this long after the end of a restore proves that a replica has applied all of the restore. */
const PAST_RESTORE_MS = 60_000
/** Error codes that a leader itself returns for a barrier. */
const DECIDED: ReadonlySet<string> = new Set(['EPOCH_MISMATCH', 'LIMIT_EXCEEDED'])

/** A query to a replica. */
export type Query = KvRequest & {
  readonly kind: 'query'
  /** Takes over once the replica is as fresh as the read requires. Only an earlier error gets a response. */
  readonly onReady?: ((read: ReadyRead) => void) | undefined
}

/** A read of a range that has passed its barrier. */
export interface ReadyRead {
  readonly machine: ShardReplicaContext['machine']
  /** Whether a cursor of the machine gives the right result at this moment. */
  isDirect(): boolean
  /** Continues as an ordinary query. */
  finish(respond: Respond): void
}

/** What reads depend on. */
export interface ShardReadsContext extends ShardReplicaContext {
  readonly backups: ShardBackups
  readonly expiry: Expiry
  readonly gate: TransactionGate
  readonly pending: PendingCommands
  readonly reservations: ShardReservations
  readonly stall: Stall
  readonly stats: RequestStats
  readonly waits: AppliedWaits
}

/** Serves the reads of one replica. */
export class ShardReads {
  readonly #context: ShardReadsContext
  readonly #replies: Replies
  /** The number of reads that wait for this replica to catch up. */
  #readsWaiting = 0
  /** The version of the restore state at which this replica last caught up with its leader. */
  #restoreVersion = 0

  constructor(context: ShardReadsContext) {
    this.#context = context
    this.#replies = new Replies(context)
  }

  query(request: Query, respond: Respond): void {
    const { mode } = request.level
    this.#context.stats.count('query', request.payload)
    if (request.epoch < this.#context.machine.epoch) return this.#replies.wrongEpoch(respond)
    const query = isTransactionQuery(request.payload) ? decodeQuery(request.payload) : undefined
    if (query?.type === 'reserve') return this.#context.reservations.handle(query, respond)
    if (query !== undefined && 'cut' in query && query.cut > 0)
      respond = this.#context.backups.resumeAfter(query.cut, respond)
    if (mode === 'follower') return this.#followerQuery(request, respond)
    if (isUnconfirmed(request.level)) return this.#unconfirmedQuery(request, respond)
    if (typeof mode === 'object' && this.#context.stall.blocksRead(mode.maxStalenessMs)) {
      return this.#replies.refuse(respond, cutOffError())
    }
    const isFresh = mode === 'quorum' || mode === 'lease'
    this.#whenCaughtUp(request, respond, () => this.#read(request, mode, isFresh, respond))
  }

  /** Serves a linearizable get that needs no wait. Otherwise returns `undefined`, and the caller sends a query. */
  tryGet(get: DirectGet): GetAnswer | undefined {
    const { replica, machine, stats } = this.#context
    if (replica.tryReadBarrier?.() !== true || !this.#isDirect(get)) return undefined
    const answer = machine.tryGet?.(get.key)
    if (answer !== undefined) stats.count('query', get.payload)
    return answer
  }

  /** Returns a leader's revision, after a quorum has confirmed its leadership. */
  barrier(epoch: number, timeoutMs: number, respond: Respond): void {
    if (epoch < this.#context.machine.epoch) return this.#replies.wrongEpoch(respond)
    this.#context.replica.readBarrier('quorum', { timeoutMs }).then(
      () => {
        const writer = new ByteWriter(8)
        writer.varint(this.#context.machine.revision)
        this.#replies.ok(respond, writer.finish())
      },
      (error: unknown) => this.#replies.refuse(respond, error),
    )
  }

  /**
   * Resolves once a revision is applied.
   *
   * @throws QuorateError `UNAVAILABLE` after `timeoutMs`
   */
  reached(revision: number, timeoutMs: number): Promise<void> {
    const check = (): boolean => this.#context.machine.revision >= revision
    if (check()) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const onApplied = (): boolean => {
        if (check()) resolve()
        return check()
      }
      this.#context.waits.wait(timeoutMs, onApplied, () => {
        const message = `the replica has not caught up with revision ${revision} in time`
        reject(new QuorateError('UNAVAILABLE', message, { retryable: true }))
      })
    })
  }

  /** Responds once the result contains no expired key; `isFresh` as for {@link #readUnexpired}. */
  #read(request: Query, mode: ReadMode, isFresh: boolean, respond: Respond): void {
    if (request.onReady !== undefined) return this.#handOver(request, mode, isFresh, respond)
    const { epoch, payload, timeoutMs } = request
    this.#context.replica.query(payload, { mode, timeoutMs }).then(
      (body) => {
        // A move may have been completed while the read was in flight.
        if (epoch < this.#context.machine.epoch) return this.#replies.wrongEpoch(respond)
        // The checks below use the current state, so the result must come from that state.
        if (revisionOfAnswer(body) !== this.#context.machine.revision) {
          return this.#read(request, 'local', isFresh, respond)
        }
        const closure = closureOf(this.#context.restores, request, request.pass)
        if (closure !== undefined) return this.#replies.refuse(respond, closure)
        if (this.#mayBeHalfRestored(request)) return this.#readAfterRestore(request, respond)
        if (this.#waitsForLock(request, isFresh, respond)) return
        if (this.#context.expiry.nextMs === Number.POSITIVE_INFINITY)
          return this.#replies.ok(respond, body)
        const timeMs = this.#context.expiry.now()
        if (timeMs === undefined) {
          return this.#context.expiry.whenTimeKnown(
            () => this.#read(request, 'local', isFresh, respond),
            (error) => this.#replies.refuse(respond, error),
          )
        }
        if (
          timeMs < this.#context.expiry.nextMs ||
          !this.#context.machine.showsDue(payload, timeMs)
        ) {
          return this.#replies.ok(respond, body)
        }
        this.#readUnexpired(request, timeMs, isFresh, respond)
      },
      (error: unknown) => this.#fail(mode, error, respond),
    )
  }

  /** Whether a read that may be stale could see a state from the middle of a restore that has ended since. */
  #mayBeHalfRestored({ level }: Pick<Query, 'level'>): boolean {
    const mark = this.#context.restores?.mark
    if (mark === undefined || mark.state.version === this.#restoreVersion) return false
    return isForAnyReplica(level) && this.#context.machine.timeMs <= mark.atMs + PAST_RESTORE_MS
  }

  #readAfterRestore(request: Query, respond: Respond): void {
    const version = this.#context.restores?.mark?.state.version ?? 0
    this.#context.replica.readBarrier('quorum', { timeoutMs: request.timeoutMs }).then(
      () => {
        this.#restoreVersion = version
        this.#read(request, 'local', true, respond)
      },
      (error: unknown) => this.#replies.refuse(respond, error),
    )
  }

  #fail(mode: ReadMode, error: unknown, respond: Respond): void {
    if (typeof mode === 'object') this.#context.stall.noteFailedRead(mode.maxStalenessMs)
    this.#replies.refuse(respond, error)
  }

  #handOver(request: Query, mode: ReadMode, isFresh: boolean, respond: Respond): void {
    const { replica, machine } = this.#context
    const read: ReadyRead = {
      machine,
      isDirect: () =>
        machine.hasCursors && this.#isDirect(request) && !this.#mayBeHalfRestored(request),
      finish: (then) => this.#read({ ...request, onReady: undefined }, 'local', isFresh, then),
    }
    replica.readBarrier(mode, { timeoutMs: request.timeoutMs }).then(
      () => request.onReady?.(read),
      (error: unknown) => this.#fail(mode, error, respond),
    )
  }

  /** Whether none of the checks of {@link #read} would refuse, delay or filter the result. */
  #isDirect({ epoch, payload }: Pick<Query, 'epoch' | 'payload'>): boolean {
    const { replica, machine, gate, expiry } = this.#context
    if (replica.status !== 'open' || epoch < machine.epoch) return false
    if (closureOf(this.#context.restores, { kind: 'query', payload }) !== undefined) return false
    if (machine.transactions.prepared.size > 0 && gate.lockedRead(payload) !== undefined)
      return false
    return expiry.nextMs === Infinity || (expiry.now() ?? Infinity) < expiry.nextMs
  }

  /** Queues a read whose keys a transaction may have written. A `local` read may be stale, and does not wait. */
  #waitsForLock(request: Query, isFresh: boolean, respond: Respond): boolean {
    const { mode, revisionMin } = request.level
    if (
      this.#context.machine.transactions.prepared.size === 0 ||
      (mode === 'local' && revisionMin === 0)
    )
      return false
    const footprint = this.#context.gate.lockedRead(request.payload)
    if (footprint === undefined) return false
    this.#context.gate.queue.wait('read', footprint, (isReady) => {
      if (isReady) this.#read(request, 'local', isFresh, respond)
      else this.#replies.refuse(respond, lockedError())
    })
    return true
  }

  /**
   * Reads without the keys that have expired by `timeMs`.
   *
   * @param isFresh - whether no later read may find these keys. They are then removed first, since the clock of the next
   * leader can be slightly behind.
   */
  #readUnexpired(request: Query, timeMs: number, isFresh: boolean, respond: Respond): void {
    const { payload, timeoutMs } = request
    const timed = { ...request, payload: timedQuery(payload, timeMs) }
    const read = (): void => this.#read(timed, 'local', false, respond)
    if (!isFresh) return read()
    this.#context.expiry.removeExpired()
    const check = (): boolean => {
      if (this.#context.machine.showsDue(payload, timeMs)) return false
      read()
      return true
    }
    this.#context.waits.wait(Math.min(EXPIRY_WAIT_MS, timeoutMs / 2), check, () => {
      // Reads continue while nothing can be committed, as on a full disk.
      const confirmed = this.#context.pending.confirmGone(payload, timeMs, timeoutMs)
      confirmed.then(read, (error: unknown) => this.#replies.refuse(respond, error))
    })
  }

  /**
   * Takes no lease, which would switch off fast failover (ADR 110). Only a leader skips the quorum: another replica may be
   * far behind, or be refilling a damaged state, whose wrong values would pass a validation by their versions.
   */
  #unconfirmedQuery(request: Query, respond: Respond): void {
    const { replica, machine } = this.#context
    const hasSeen = machine.revision >= request.level.revisionMin && machine.epoch >= request.epoch
    if (hasSeen && replica.consensus().role === 'leader')
      this.#read(request, 'local', true, respond)
    else this.#read({ ...request, level: CONFIRMED }, 'quorum', true, respond)
  }

  #followerQuery(request: Query, respond: Respond): void {
    const { leader } = this.#context.replica.consensus()
    const { shard, epoch, timeoutMs } = request
    const deadline = this.#context.clock.now() + timeoutMs
    // A read barrier of the core, which also notices another leader, or none.
    const readWithBarrier = (): void => {
      // It waits for the same as a read that allows no staleness.
      const wouldBlock = this.#context.stall.blocksRead(0) && this.#context.isCutOff()
      if (wouldBlock) return this.#replies.refuse(respond, cutOffError())
      const left = Math.max(1, deadline - this.#context.clock.now())
      const level = { ...request.level, mode: 'quorum' } as const
      this.query({ ...request, timeoutMs: left, level }, (reply) => {
        if (!reply.ok) this.#context.stall.noteFailedRead(0)
        respond(reply)
      })
    }
    if (leader === undefined || leader === this.#context.replica.id) return readWithBarrier()
    this.#context.send(leader, { kind: 'barrier', shard, epoch, timeoutMs }, (reply) => {
      if (!reply.ok) return DECIDED.has(reply.error.code) ? respond(reply) : readWithBarrier()
      let revisionMin: number
      try {
        const reader = new ByteReader(reply.body)
        revisionMin = Math.max(reader.varint(), request.level.revisionMin)
        reader.end()
      } catch (error) {
        return this.#replies.refuse(respond, error)
      }
      const local = { ...request, level: { mode: 'local', revisionMin } } as const
      this.#whenCaughtUp(local, respond, () => this.#read(local, 'local', true, respond))
    })
  }

  /** Continues once the replica has applied everything that the reader has seen of the shard. */
  #whenCaughtUp({ epoch, level, timeoutMs }: Query, respond: Respond, proceed: () => void): void {
    const { revisionMin } = level
    const { machine } = this.#context
    // Keys that were in another shard meanwhile may have changed there: a higher epoch of the
    // shard means that they are back, and only that state has their changes.
    const hasSeen = (): boolean =>
      revisionMin === 0 || (machine.revision >= revisionMin && machine.epoch >= epoch)
    if (hasSeen()) return proceed()
    if (this.#context.stall.holds(true)) return this.#replies.refuse(respond, cutOffError())
    if (this.#readsWaiting >= READS_MAX) {
      const message = `more than ${READS_MAX} reads wait for one replica to catch up`
      return this.#replies.refuse(
        respond,
        new QuorateError('LIMIT_EXCEEDED', message, { retryable: true }),
      )
    }
    this.#readsWaiting++
    const check = (): boolean => {
      if (!hasSeen()) return false
      this.#readsWaiting--
      proceed()
      return true
    }
    // After this time the caller should try another replica.
    this.#context.waits.wait(Math.min(READ_WAIT_MS, timeoutMs), check, () => {
      this.#readsWaiting--
      this.#context.stall.missed(true)
      const message = `the replica has not caught up with revision ${revisionMin} in time`
      this.#replies.refuse(respond, new QuorateError('UNAVAILABLE', message))
    })
  }
}
