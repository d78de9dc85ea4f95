// Takes snapshots of one replica's state machine by policy, concurrently with commands.
import type {
  AbortOptions,
  Clock,
  LogIndex,
  LogStorage,
  SnapshotMeta,
  SnapshotPosition,
  StateMachine,
  Timer,
} from '@quorate/core'
import { abortError, isQuorateError, offAbort, onAbort, QuorateError } from '@quorate/core'
import type { SnapshotPolicy } from '../api/host.ts'
import { inTurns } from './in-turns.ts'
import type { Meters } from '../metrics/metrics.ts'
import { numberOr } from '../time/number-or.ts'
import { ignore } from '../time/waiting.ts'

/** The pause after a first snapshot that failed. */
const RETRY_MS = 5_000
/** A snapshot that is not written or restored any further for so long hangs. */
export const HUNG_MS = 30_000
/** How long a failed snapshot counts, unless a later one succeeds. */
const FAILURE_MS = 60_000
/** Errors that say nothing about the state machine or the health of the disk. */
const EXPECTED: ReadonlySet<string> = new Set(['ABORTED', 'CLOSED', 'CONFLICT', 'NO_SPACE'])
/** The least time between two replacements of an unreadable snapshot: the disk may damage each one. */
const REPLACE_MS = 30_000
/** By default, the number of entries causes a snapshot only once they have this many times the bytes of the last one. */
const LOG_RATIO_MIN = 2
/** That delay ends at this many entries, which a restart has to replay. */
const DELAYED_ENTRIES_MAX = 250_000
/** A log below both of these sizes is replayed too quickly to be worth a snapshot at a close. */
const CLOSING_MIN = { bytes: 1_048_576, entries: 10_000 }
/** So is a log with less than this part of the bytes of the last snapshot. */
const CLOSING_RATIO_MIN = 1 / 4
const NO_LOG = { bytes: 0, entries: 0 }

/** What a taker needs of its replica. */
export interface SnapshotTakerContext {
  /** The replica's log. */
  readonly log: LogStorage
  /** What is captured. */
  readonly stateMachine: StateMachine
  /** The last index that the state machine contains. */
  readonly appliedIndex: LogIndex
  /** Runs a job between two commands, when the core has the current applied index. */
  between(job: () => void): void
  /** The position of the state; called in such a job. */
  position(): SnapshotPosition
  /** Prevents two concurrent writers of one group's snapshots. */
  exclusive<T>(job: () => Promise<T>): Promise<T>
  /** The snapshot is in storage. */
  onSnapshotTaken(snapshot: SnapshotMeta): void
  /** An automatic snapshot could not be written; the log is not compacted. */
  onSnapshotFailed(error: unknown): void
}

/** What takers share with the others of their host. */
export interface SnapshotTakerHost {
  readonly clock: Clock
  /** Where sizes and durations are recorded. */
  readonly meters: Pick<Meters, 'snapshotBytesTaken' | 'snapshotSecondsTaken'>
}

interface Taking {
  readonly abort: AbortController
  readonly done: Promise<LogIndex>
  /** The number of callers that wait for it; without any it is cancelled. */
  waiters: number
}

interface Captured {
  readonly position: SnapshotPosition
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
}

/** Whether a policy requires a snapshot after this much was applied. */
export function isSnapshotDue(policy: SnapshotPolicy, entries: number, bytes: number): boolean {
  const everyBytes = numberOr(policy.everyBytes, 67_108_864)
  const everyEntries = numberOr(policy.everyEntries, 100_000)
  return entries >= everyEntries || bytes >= everyBytes
}

/** The error of a snapshot that cannot cover what is applied. */
export function beingRestored(): QuorateError {
  return new QuorateError('CONFLICT', 'the replica is being restored; try again later', {
    retryable: true,
  })
}

/** Lets the state machine release what it has captured: a generator runs its `finally` only once it has begun. */
async function abandon({ chunks }: Captured): Promise<void> {
  for await (const _ of chunks) return
}

/** Takes the snapshots of one replica. */
export class SnapshotTaker {
  readonly #host: SnapshotTakerHost
  readonly #context: SnapshotTakerContext
  readonly #policy: SnapshotPolicy
  #entriesSince = 0
  #bytesSince = 0
  /** The log that the last capture covers, until its snapshot is the group's. */
  #unrecorded = NO_LOG
  /** The index of the group's snapshot. One that the core has ignored, as during a refill, can be taken again. */
  #lastIndex: LogIndex
  #lastId: string | undefined
  #lastBytes: number
  /** Whether the group's snapshot is to be replaced, even at the same index. */
  #mustReplace = false
  #replaceAt = -Infinity
  /** Whether the first one is due, whatever its size. */
  #isFirstDue: boolean
  #taking: Taking | undefined
  #retry: Timer | undefined
  #closed = false
  /** When the snapshot that is being written has last made progress. */
  #progressAtMs: number | undefined
  #failedAtMs: number | undefined

  /** For a replica whose log names the snapshot `newest`. */
  constructor(
    host: SnapshotTakerHost,
    context: SnapshotTakerContext,
    policy: SnapshotPolicy,
    newest: SnapshotMeta | undefined,
  ) {
    this.#host = host
    this.#context = context
    this.#policy = policy
    this.#lastIndex = newest?.index ?? 0
    this.#lastId = newest?.id
    this.#lastBytes = newest?.sizeBytes ?? 0
    this.#isFirstDue = policy.initial === true && this.#lastIndex === 0
  }

  /** The id of the group's snapshot. */
  get lastId(): string | undefined {
    return this.#lastId
  }

  /** Why peers cannot expect a snapshot from this replica. */
  get problem(): 'hangs' | 'has failed' | undefined {
    if (this.#progressAtMs === undefined && this.#failedAtMs === undefined) return undefined
    const nowMs = this.#host.clock.now()
    if (nowMs - (this.#progressAtMs ?? nowMs) >= HUNG_MS) return 'hangs'
    return nowMs - (this.#failedAtMs ?? -Infinity) < FAILURE_MS ? 'has failed' : undefined
  }

  /** Whether a snapshot is being taken. */
  get isTaking(): boolean {
    return this.#taking !== undefined
  }

  /** Whether the policy requires a snapshot that has not begun. */
  get isDue(): boolean {
    if (this.#taking !== undefined || this.#entriesSince === 0) return false
    const isEarly =
      this.#policy.everyEntries === undefined &&
      this.#entriesSince < DELAYED_ENTRIES_MAX &&
      this.#bytesSince < LOG_RATIO_MIN * this.#lastBytes
    return isSnapshotDue(this.#policy, isEarly ? 0 : this.#entriesSince, this.#bytesSince)
  }

  /** Whether a snapshot would shorten the next start noticeably. A policy with its own thresholds gets no extra snapshot. */
  get isDueAtClose(): boolean {
    const { everyBytes, everyEntries } = this.#policy
    if (everyBytes !== undefined || everyEntries !== undefined) return false
    const bytes = this.#bytesSince + this.#unrecorded.bytes
    const entries = this.#entriesSince + this.#unrecorded.entries
    if (bytes < CLOSING_RATIO_MIN * this.#lastBytes) return false
    return bytes >= CLOSING_MIN.bytes || entries >= CLOSING_MIN.entries
  }

  /**
   * Entries have been applied: takes a snapshot if the policy requires it.
   *
   * @param isDeferred - whether the host's compactor starts that snapshot instead
   */
  applied(entries: number, bytes: number, isDeferred: boolean): void {
    this.#entriesSince += entries
    this.#bytesSince += bytes
    if (this.#closed) return
    if (this.#isFirstDue) this.#takeFirst()
    if (isDeferred || !this.isDue) return
    this.take().catch((error: unknown) => this.#context.onSnapshotFailed(error))
  }

  /** The core has made a snapshot the group's. */
  recorded({ index, id, sizeBytes }: SnapshotMeta): void {
    this.#lastIndex = index
    this.#lastId = id
    this.#lastBytes = sizeBytes
    this.#unrecorded = NO_LOG
    this.#mustReplace = false
  }

  /**
   * A snapshot could not be read for a peer; returns whether to take it again now. A core orders a later one where
   * there can be one, but the next commit may depend on that peer.
   */
  unreadable(id: string): boolean {
    const now = this.#host.clock.now()
    if (id !== this.#lastId || !this.#hasSameState() || now < this.#replaceAt) return false
    this.#replaceAt = now + REPLACE_MS
    this.#mustReplace = true
    return true
  }

  /** Takes a snapshot of the current state, even if it has one: only a snapshot makes a core truncate its log. */
  async retake(): Promise<void> {
    await this.#taking?.done.catch(ignore)
    this.#mustReplace = true
    await this.take()
  }

  /** Not by the core's position, which is also the snapshot's if the state machine is ahead of a damaged log. */
  #hasSameState(): boolean {
    return this.#context.appliedIndex === this.#lastIndex
  }

  /** Repeated by time until there is one: an idle group applies no further entry, and a busy one too many. */
  #takeFirst(): void {
    this.#isFirstDue = false
    this.take().catch((error: unknown) => {
      this.#context.onSnapshotFailed(error)
      if (!this.#closed) this.#retry = this.#host.clock.setTimer(RETRY_MS, () => this.#takeFirst())
    })
  }

  /**
   * Takes one now, or waits for the current one; resolves with the index of the group's snapshot.
   *
   * @throws QuorateError `CONFLICT` if the core ignores it and has no later one
   */
  async take({ signal }: AbortOptions = {}): Promise<LogIndex> {
    if (signal?.aborted) throw abortError(signal, 'the snapshot')
    const taking = (this.#taking ??= this.#begin())
    taking.waiters++
    if (!signal) return taking.done
    return new Promise((resolve, reject) => {
      const aborted = (): void => {
        taking.waiters--
        if (taking.waiters === 0) taking.abort.abort()
        reject(abortError(signal, 'the snapshot'))
      }
      onAbort(signal, aborted)
      taking.done
        .then(resolve, reject)
        .finally(() => offAbort(signal, aborted))
        .catch(ignore)
    })
  }

  /** Starts no more, and waits for the end of the current one. */
  async close(): Promise<void> {
    this.stop()
    await this.#taking?.done.catch(ignore)
  }

  /** Starts no more, and cancels the current one. */
  stop(): void {
    this.#closed = true
    this.#retry?.cancel()
    this.#taking?.abort.abort()
  }

  #begin(): Taking {
    const abort = new AbortController()
    const done = this.#context
      .exclusive(() => this.#write(abort.signal))
      .finally(() => {
        this.#progressAtMs = undefined
        if (this.#taking === taking) this.#taking = undefined
      })
    done.catch((error: unknown) => {
      if (!isQuorateError(error) || !EXPECTED.has(error.code))
        this.#failedAtMs = this.#host.clock.now()
    })
    const taking: Taking = { abort, done, waiters: 0 }
    // Later callers do not join a cancelled snapshot.
    onAbort(abort.signal, () => {
      if (this.#taking === taking && !this.#closed) this.#taking = undefined
    })
    return taking
  }

  async #write(signal: AbortSignal): Promise<LogIndex> {
    this.#check(signal)
    const started = this.#host.clock.now()
    const captured = await this.#capture(signal)
    if (captured === undefined) return this.#lastIndex
    this.#progressAtMs = this.#host.clock.now()
    const writer = await this.#context.log
      .snapshotWriter(captured.position)
      .catch(async (error: unknown) => {
        await abandon(captured).catch(ignore)
        throw error
      })
    try {
      for await (const chunk of inTurns(this.#host.clock, captured.chunks)) {
        this.#check(signal)
        await writer.write(chunk)
        this.#progressAtMs = this.#host.clock.now()
      }
      this.#check(signal)
      const snapshot = await writer.finish()
      this.#failedAtMs = undefined
      const { meters, clock } = this.#host
      meters.snapshotBytesTaken.add(snapshot.sizeBytes)
      meters.snapshotSecondsTaken.record((clock.now() - started) / 1_000)
      this.#context.onSnapshotTaken(snapshot)
      if (this.#lastIndex >= snapshot.index) return this.#lastIndex
      this.#check(signal)
      throw beingRestored()
    } finally {
      await writer.close()
    }
  }

  #capture(signal: AbortSignal): Promise<Captured | undefined> {
    return new Promise((resolve, reject) => {
      // A lane that has stopped runs no more jobs.
      const aborted = (): void => reject(abortError(signal, 'the snapshot'))
      onAbort(signal, aborted)
      this.#context.between(() => {
        offAbort(signal, aborted)
        try {
          this.#check(signal)
          const position = this.#context.position()
          const isAgain =
            this.#mustReplace && this.#hasSameState() && position.index === this.#lastIndex
          if (position.index <= this.#lastIndex && !isAgain) return resolve(undefined)
          const chunks = this.#context.stateMachine.snapshot()
          this.#unrecorded = { bytes: this.#bytesSince, entries: this.#entriesSince }
          this.#entriesSince = 0
          this.#bytesSince = 0
          resolve({ position, chunks })
        } catch (error) {
          reject(error)
        }
      })
    })
  }

  #check(signal: AbortSignal): void {
    if (this.#closed) throw new QuorateError('CLOSED', 'the replica is closed')
    if (signal.aborted) throw abortError(signal, 'the snapshot')
  }
}
