// The one verdict on whether a host makes progress, from its disk and its replicas (ADR 81).
import { QuorateError, isQuorateError } from '@quorate/core'
import type { Clock, ConsensusStatus, HostStorage, Logger, NodeId, Timer } from '@quorate/core'
import type { HostProgress } from '../api/host.ts'
import type { Meters } from '../metrics/metrics.ts'
import type { Calls } from '../rpc/calls.ts'
import { ignore } from '../time/waiting.ts'
import { DiskWatch } from './disk-watch.ts'
import { LATENCY_SERVICE, SlowDisk } from './slow-disk.ts'

const ROUND_MS = 1_000
/** A write that is pending for so long has stalled. */
const STALLED_MS = 5_000
/** An idle disk is probed after so many rounds. Otherwise it could hang unnoticed until the cluster depends on it. */
const PROBE_ROUNDS = 10
/** Without probes, the rounds end this long after the last write, by when its apply or snapshot is overdue. */
const IDLE_ROUNDS_MAX = 60
const PEERS_MAX = 6

/** What the monitor needs of a replica. */
export interface MonitoredReplica {
  /** What is wrong with its applies, reads or snapshots. */
  readonly progress: HostProgress | undefined
  /** `false` once it has failed, or only waits for its storage to close. */
  readonly isRunning: boolean
  consensus(): ConsensusStatus
  /** Transfers its leadership if another voter is better suited. */
  reconsiderLeading(): void
  /** Stops it for good. */
  fail(error: QuorateError): void
}

/** What the monitor needs of its host. */
export interface MonitorContext {
  readonly clock: Clock
  readonly logger: Logger
  readonly meters: Pick<Meters, 'slow' | 'stalled'>
  readonly calls: Pick<Calls, 'call' | 'serve'>
  /** The connected hosts. */
  readonly peers: ReadonlySet<NodeId>
  readonly replicas: ReadonlyMap<unknown, MonitoredReplica>
  readonly storage: Pick<HostStorage, 'awaitsResources'>
  readonly diskTimeoutMs: number
  /** Has a record that it can write again without a change. */
  readonly records: { readonly canProbe: boolean; probe(): Promise<void> }
}

export class ProgressMonitor {
  readonly disk: DiskWatch
  /** The verdict of the last round; `undefined` while the host is well. */
  progress: HostProgress | undefined
  /** The part of the verdict that affects every replica. */
  ofDisk: HostProgress | undefined
  /** Set once a write has hung, or a probe or the storage has failed. No replica may use the storage again. */
  failure: QuorateError | undefined
  readonly #context: MonitorContext
  readonly #slowDisk: SlowDisk
  #timer: Timer | undefined
  #idleRounds = 0
  #isClosed = false

  constructor(context: MonitorContext) {
    this.#context = context
    this.disk = new DiskWatch(context.clock, () => this.wake())
    this.#slowDisk = new SlowDisk(context.calls, () => this.#fellowVoters())
    context.calls.serve(LATENCY_SERVICE, () => this.#slowDisk.answer(this.disk.pendingMs))
  }

  /** Schedules the next round. */
  wake(): void {
    if (this.#timer !== undefined || this.#isClosed) return
    const { clock } = this.#context
    const dueAtMs = clock.now() + ROUND_MS
    this.#timer = clock.setTimer(ROUND_MS, () => this.#round(clock.now() - dueAtMs))
  }

  /** Stops the replicas after a failure that the storage has noticed by itself. */
  reportFailure(cause: unknown): void {
    if (this.#isClosed) return
    const reason = cause instanceof Error ? cause.message : String(cause)
    this.#fail(new QuorateError('STORAGE_FAILED', `the storage failed: ${reason}`, { cause }))
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #round(loopDelayMs: number): void {
    const { records, peers, storage, diskTimeoutMs } = this.#context
    this.#timer = undefined
    if (storage.awaitsResources === true) this.disk.pendingRounds = 0
    const latencyMs = this.disk.endRound()
    this.#idleRounds = latencyMs === undefined ? this.#idleRounds + 1 : 0
    const pendingMs = (this.disk.pendingRounds - 1) * ROUND_MS
    this.#slowDisk.judge(latencyMs, loopDelayMs).catch(ignore)
    this.#conclude(pendingMs)
    if (pendingMs >= diskTimeoutMs) this.#fail(hungWrite(pendingMs))
    const needsProbe = this.#slowDisk.isInDoubt || this.#idleRounds >= PROBE_ROUNDS
    if (needsProbe && this.disk.pendingRounds === 0 && peers.size > 0) this.#probe()
    if (records.canProbe || this.progress !== undefined || this.#idleRounds < IDLE_ROUNDS_MAX)
      this.wake()
  }

  #conclude(pendingMs: number): void {
    const { replicas, meters, logger } = this.#context
    const { reason } = this.#slowDisk
    if (pendingMs < STALLED_MS)
      this.ofDisk = reason === undefined ? undefined : { verdict: 'slow', reason }
    else
      this.ofDisk = {
        verdict: 'stalled',
        reason: `a disk write has been pending for ${pendingMs / 1_000} s`,
      }
    let worst = this.ofDisk
    for (const replica of replicas.values()) {
      const { progress } = replica
      if (worst === undefined || (worst.verdict === 'slow' && progress?.verdict === 'stalled'))
        worst = progress
      // Several stalled groups have a common cause, such as their database.
      else if (progress?.verdict === 'stalled') worst = { ...worst, group: undefined }
      if (this.ofDisk !== undefined || progress !== undefined) replica.reconsiderLeading()
    }
    const hasChanged = worst?.verdict !== this.progress?.verdict
    this.progress = worst
    if (!hasChanged) return
    meters.slow.set(Number(worst?.verdict === 'slow'))
    meters.stalled.set(Number(worst?.verdict === 'stalled'))
    if (worst === undefined) logger.warn({ alarmEnded: 'stall' }, 'this host makes progress again')
    else logger.warn({ alarm: 'stall', reason: worst.reason }, `this host is ${worst.verdict}`)
  }

  #probe(): void {
    this.#context.records.probe().catch((error: unknown) => {
      if (isQuorateError(error, 'STORAGE_FAILED') && !this.#isClosed) this.#fail(error)
    })
  }

  #fail(error: QuorateError): void {
    // Without a running replica, nothing depends on the write, and nothing would report the failure.
    if (![...this.#context.replicas.values()].some(({ isRunning }) => isRunning)) return
    this.failure = error
    this.close()
    for (const replica of this.#context.replicas.values()) replica.fail(error)
  }

  /** Some connected hosts that write the same entries. Other hosts may be fast only because they are idle. */
  #fellowVoters(): readonly NodeId[] {
    const { replicas, peers } = this.#context
    const found = new Set<NodeId>()
    for (const replica of replicas.values()) {
      if (found.size >= Math.min(PEERS_MAX, peers.size)) break
      for (const id of replica.consensus().membership.voters) if (peers.has(id)) found.add(id)
    }
    return [...found]
  }
}

function hungWrite(pendingMs: number): QuorateError {
  const message = `a disk write has not completed in ${pendingMs / 1_000} s; check the volume, then restart the host`
  return new QuorateError('STORAGE_FAILED', message, { details: { pendingMs } })
}
