// Runs all operations on a replica's state machine one after the other: entries, restores and
// snapshots. They run without a delay if the state machine is synchronous, and with a limit in each
// turn, so that other groups do not wait.
import type {
  Clock,
  Command,
  Entry,
  LogIndex,
  MaybePromise,
  SnapshotMeta,
  StateMachine,
} from '@quorate/core'
import { assert, entryBytes, QuorateError } from '@quorate/core'
import { flushRestored } from '../snapshot/checkpoint.ts'
import { applyBacklogOf } from './apply-backlog.ts'
import type { Origin } from './envelope.ts'
import { unwrapCommand } from './envelope.ts'
import type { Meters } from '../metrics/metrics.ts'
import { isPromise } from '../time/waiting.ts'

/** Most entries that one lane applies before other groups get a turn. */
const TURN_ENTRIES = 1_024
/** The most bytes of entries, above which the turn ends. */
const TURN_BYTES = 1_048_576
/** The least that a slow state machine applies in a turn. */
const TURN_BYTES_MIN = 65_536

/** The callbacks of the lane. */
export interface ApplyLaneHandlers {
  /** One of this replica's own commands has been applied. */
  onResult(sequence: number, result: Uint8Array): void
  /** Everything up to an index has been applied. A batch counts as one entry per operation. */
  onApplied(index: LogIndex, entries: number, bytes: number): void
  /** The state machine was restored from a snapshot. */
  onInstalled(snapshot: SnapshotMeta): void
  /** The lane has stopped for good. */
  onFailed(error: QuorateError): void
}

/** What a lane shares with the others of its host. */
export interface ApplyLaneContext {
  /** Time and turns. */
  readonly clock: Pick<Clock, 'now' | 'defer'>
  /** Where lags and sizes are recorded. */
  readonly meters: Pick<Meters, 'applySeconds' | 'applyEntries'>
}

type Item =
  | { readonly type: 'entries'; readonly entries: readonly Entry[]; readonly since: number }
  | {
      readonly type: 'install'
      readonly snapshot: SnapshotMeta
      readonly seq: number
      bytes(): AsyncIterable<Uint8Array>
    }
  | { readonly type: 'job'; job(): void }

function exceedsTurn(entries: readonly Entry[]): boolean {
  if (entries.length > TURN_ENTRIES) return true
  return entries.reduce((bytes, entry) => bytes + entryBytes(entry), 0) > TURN_BYTES
}

/** One replica's lane. */
export class ApplyLane {
  /** The last index that the state machine contains. */
  appliedIndex: LogIndex
  /** Whether the state machine may have only a part of a snapshot. */
  isRestoring: boolean = false
  /** How many restores have begun. */
  restores: number = 0
  /** Which entries are this replica's own; `undefined` while it has proposed none. */
  origin: Origin | undefined
  readonly #context: ApplyLaneContext
  readonly #stateMachine: StateMachine
  readonly #handlers: ApplyLaneHandlers
  #queue: Item[] = []
  #durableSeq = 0
  #busy: Promise<void> | undefined
  #dueAtMs = 0
  #begunAtMs = 0
  #stopped = false
  #pumping = false
  /** Whether the rest waits for the next turn. */
  #resting = false
  #turnEntries = 0
  #turnBytes = 0
  #turnBytesMax = TURN_BYTES

  /** The lane of a replica whose state machine contains everything up to `appliedIndex`. */
  constructor(
    context: ApplyLaneContext,
    stateMachine: StateMachine,
    appliedIndex: LogIndex,
    handlers: ApplyLaneHandlers,
  ) {
    this.#context = context
    this.#stateMachine = stateMachine
    this.appliedIndex = appliedIndex
    this.#handlers = handlers
  }

  /** How long the current apply has been due, its wait in the queue included, or a restore has taken; 0 without one. */
  get dueForMs(): number {
    return this.#busy === undefined ? 0 : this.#context.clock.now() - this.#dueAtMs
  }

  /** Like {@link ApplyLane.dueForMs}, without the wait in the queue. */
  get runningMs(): number {
    return this.#busy === undefined ? 0 : this.#context.clock.now() - this.#begunAtMs
  }

  /** Adds committed entries. */
  apply(entries: readonly Entry[]): void {
    if (entries.length === 0 || this.#stopped) return
    this.#queue.push({ type: 'entries', entries, since: this.#context.clock.now() })
    // After a restart, the logs of all groups can arrive in the same turn.
    if (!applyBacklogOf(this.#context.clock).isEmpty && exceedsTurn(entries)) this.#rest()
    this.#pump()
  }

  /** Adds a restore, which waits until {@link ApplyLane.durable} has reached `seq`. */
  install(snapshot: SnapshotMeta, seq: number, bytes: () => AsyncIterable<Uint8Array>): void {
    if (this.#stopped) return
    // A waiting job runs after it: the core already reports the snapshot's position.
    const jobs = this.#queue.filter((item) => item.type === 'job')
    if (jobs.length > 0) this.#queue = this.#queue.filter((item) => item.type !== 'job')
    this.#queue.push({ type: 'install', snapshot, seq, bytes }, ...jobs)
    this.#pump()
  }

  /** The batch `seq` is durable. */
  durable(seq: number): void {
    this.#durableSeq = Math.max(this.#durableSeq, seq)
    this.#pump()
  }

  /** Runs a job between two entries; for the capture of a snapshot. */
  run(job: () => void): void {
    if (this.#stopped) return
    this.#queue.push({ type: 'job', job })
    this.#pump()
  }

  /**
   * Stops after the current operation and drops the rest; resolves when the state machine is idle.
   */
  async close(): Promise<void> {
    this.#stopped = true
    this.#queue.length = 0
    await this.#busy
  }

  /**
   * Works off the queue until it is empty, the turn is over or something has to be waited for.
   *
   * @param continues - after a promise, which may have resolved in the same turn: the counts go on
   */
  #pump(continues = false): void {
    // What a handler causes is added to the queue and worked off by the loop that called it.
    if (this.#pumping || this.#resting || this.#busy || this.#queue.length === 0) return
    this.#pumping = true
    if (!continues) {
      this.#turnEntries = 0
      this.#turnBytes = 0
    }
    try {
      while (this.#busy === undefined && !this.#stopped) {
        const item = this.#queue[0]
        if (item === undefined) break
        if (item.type === 'install' && item.seq > this.#durableSeq) break
        if (this.#turnEntries >= TURN_ENTRIES || this.#turnBytes >= this.#turnBytesMax) {
          this.#rest()
          break
        }
        this.#queue.shift()
        const pending = this.#perform(item)
        if (pending === undefined) continue
        this.#begunAtMs = this.#context.clock.now()
        this.#dueAtMs = item.type === 'entries' ? item.since : this.#begunAtMs
        this.#busy = pending
          .then(undefined, (error: unknown) => this.#fail(error))
          .then(() => {
            this.#busy = undefined
            this.#pump(true)
          })
      }
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#pumping = false
      // Gives back the memory that the queue had: most lanes are idle most of the time.
      if (this.#queue.length === 0) this.#queue.length = 0
    }
  }

  #rest(): void {
    if (this.#resting) return
    this.#resting = true
    applyBacklogOf(this.#context.clock).add(() => {
      this.#resting = false
      this.#resume()
    })
  }

  /** A megabyte takes one state machine a millisecond and another a third of a second, so each turn sizes the next. */
  #resume(): void {
    const { clock } = this.#context
    const beganMs = clock.now()
    this.#pump()
    const share = applyBacklogOf(clock).turnMs / Math.max(1, clock.now() - beganMs)
    const bytes = this.#resting ? this.#turnBytesMax * share : TURN_BYTES
    this.#turnBytesMax = Math.min(TURN_BYTES, Math.max(TURN_BYTES_MIN, bytes))
  }

  #perform(item: Item): Promise<void> | undefined {
    if (item.type === 'job') {
      item.job()
      return undefined
    }
    if (item.type === 'install') return this.#restore(item.snapshot, item.bytes())
    return this.#performEntries(this.#fitting(item.entries, item.since), item.since)
  }

  /** As many entries as the turn has room for, at least one; the others stay first in the queue. */
  #fitting(entries: readonly Entry[], since: number): readonly Entry[] {
    let count = 0
    while (count < entries.length) {
      if (this.#turnEntries >= TURN_ENTRIES || this.#turnBytes >= this.#turnBytesMax) break
      this.#turnEntries++
      this.#turnBytes += entryBytes(entries[count] as Entry)
      count++
    }
    if (count === entries.length) return entries
    this.#queue.unshift({ type: 'entries', entries: entries.slice(count), since })
    return entries.slice(0, count)
  }

  #performEntries(entries: readonly Entry[], since: number): Promise<void> | undefined {
    const commands: Command[] = []
    const sequences: number[] = []
    let bytes = 0
    let operations = entries.length
    let next = this.appliedIndex
    for (const entry of entries) {
      assert(entry.index === ++next, 'entries apply in order, without gaps')
      bytes += entry.payload.length
      if (entry.kind !== 'command') continue
      const { sequence, command, batchSize = 1 } = unwrapCommand(this.origin, entry.payload)
      operations += batchSize - 1
      commands.push({ index: entry.index, payload: command })
      sequences.push(sequence)
    }
    const finish = (results: readonly Uint8Array[]): void => {
      if (this.#stopped) return
      if (results.length !== commands.length) {
        throw new QuorateError(
          'STATE_MACHINE_FAILED',
          `${commands.length} commands gave ${results.length} results`,
        )
      }
      const { clock, meters } = this.#context
      this.appliedIndex = next
      meters.applySeconds.record((clock.now() - since) / 1_000)
      meters.applyEntries.record(entries.length)
      for (let at = 0; at < sequences.length; at++) {
        const sequence = sequences[at] as number
        if (sequence >= 0) this.#handlers.onResult(sequence, results[at] as Uint8Array)
      }
      this.#handlers.onApplied(next, operations, bytes)
    }
    const results: MaybePromise<readonly Uint8Array[]> =
      commands.length === 0 ? [] : this.#stateMachine.apply(commands)
    if (isPromise(results)) return results.then(finish)
    finish(results)
    return undefined
  }

  #restore(snapshot: SnapshotMeta, bytes: AsyncIterable<Uint8Array>): Promise<void> {
    this.isRestoring = true
    this.restores++
    return this.#stateMachine.restore(bytes).then(
      async () => {
        const flushed = flushRestored(this.#stateMachine, snapshot)
        if (isPromise(flushed)) await flushed
        if (this.#stopped) return
        this.appliedIndex = snapshot.index
        this.isRestoring = false
        this.#handlers.onInstalled(snapshot)
      },
      (error: unknown) => {
        if (!this.#skipToNextInstall()) throw error
      },
    )
  }

  /** A snapshot that a newer one replaced may be gone from storage: the newer one is restored instead. */
  #skipToNextInstall(): boolean {
    const next = this.#queue.findIndex((item) => item.type === 'install')
    if (next < 0) return false
    const skipped = this.#queue.splice(0, next)
    // The newer snapshot includes the entries in between; jobs must still run.
    this.#queue.splice(1, 0, ...skipped.filter((item) => item.type === 'job'))
    return true
  }

  #fail(error: unknown): void {
    if (this.#stopped) return
    this.#stopped = true
    this.#queue.length = 0
    this.#handlers.onFailed(
      error instanceof QuorateError
        ? error
        : new QuorateError(
            'STATE_MACHINE_FAILED',
            'the state machine threw; its state is unknown',
            { cause: error },
          ),
    )
  }
}
