// Schedules repair, garbage collection and scrubbing on one host, and reports their results.
import type { NodeId } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import { Exclusive } from '@quorate/runtime/internal'
import type { MaintenanceReport, ScrubReport } from '../blobs.ts'
import type { BlobsContext } from '../context.ts'
import { abortable, checkSignal } from '../tasks.ts'
import type { Census } from './census.ts'
import { collectMetadata } from './collect.ts'
import { MoveGate } from './move-gate.ts'
import type { PassReport } from './reconcile.ts'
import { reconcile } from './reconcile.ts'

const RETRY_MS = 1000
const WATCH_MS = 500
const REPLACE_AFTER_MS = 600_000
const FIRST_SCRUB_MS = 60_000
const SCRUB_PAUSE_MS = 86_400_000
/** A smaller file costs a disk about as much as one of this size. */
const SEEK_BYTES = 65_536

const COUNTERS = {
  copied: ['quorate_blobs_copied_total', 'Blocks copied to this host by repair.'],
  deleted: ['quorate_blobs_deleted_total', 'Garbage and surplus blocks deleted on this host.'],
  damaged: ['quorate_blobs_damaged_total', 'Damaged blocks found on this host.'],
  failures: [
    'quorate_blobs_failed_passes_total',
    'Background passes that failed or left blocks missing.',
  ],
} as const

const GAUGES = {
  underReplicated: [
    'quorate_blobs_under_replicated',
    'Blocks with too few replicas; reported by one host.',
  ],
  unavailable: ['quorate_blobs_unavailable', 'Blocks without a replica; reported by one host.'],
  stuck: [
    'quorate_blobs_moves_stuck',
    '1 while block copies make no progress; reported by one host.',
  ],
  suspended: [
    'quorate_blobs_gc_suspended',
    '1 while garbage collection is suspended because the metadata may be older than the blocks.',
  ],
} as const

/** The background work of one host. */
export class Maintenance {
  /** See `HostedBlobs.isCaughtUp`. */
  isCaughtUp: boolean
  readonly #context: BlobsContext
  readonly #census: Census
  readonly #gate: MoveGate
  #wasFull = false
  /** Whether this was the first running host at the last pass. */
  #isCoordinator = false
  readonly #mutex = new Exclusive()
  #downSinceMs: ReadonlyMap<NodeId, number> = new Map()
  /** Aborted to end the pause after the current pass. */
  #wake = new AbortController()

  constructor(context: BlobsContext, census: Census) {
    this.isCaughtUp = context.maintainEveryMs === 0
    this.#census = census
    this.#gate = new MoveGate(context)
    this.#context = context
    for (const kind of Object.keys(COUNTERS)) this.#count(kind as keyof typeof COUNTERS, 0)
    for (const kind of Object.keys(GAUGES)) this.#set(kind as keyof typeof GAUGES, 0)
    context.exchange.onPassNeeded = () => this.#wake.abort()
    context.local.onDamage = (hash) => {
      context.host.logger.warn(
        { hash, directory: context.directory },
        'a replica of a block is damaged',
      )
      this.#count('damaged', 1)
      this.#wake.abort()
    }
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#wake.abort(), { once: true })
    await Promise.all([
      this.#maintainRegularly(signal),
      this.#watch(signal),
      this.#scrubRegularly(signal),
    ])
  }

  /** See `Blobs.maintain`. */
  async maintain(signal: AbortSignal): Promise<MaintenanceReport> {
    const { copied, missing, deleted, error } = await this.#enqueuePass(true, signal)
    if (error !== undefined) throw error
    return { copied, missing, deleted }
  }

  /** Unless the pass `isRequested`, only the coordinator collects the metadata. */
  #enqueuePass(isRequested: boolean, signal: AbortSignal): Promise<PassReport> {
    const pass = (): Promise<PassReport> =>
      this.#context.tasks.run(signal, (own) => this.#pass(isRequested, own))
    return abortable(this.#mutex.run(pass), signal)
  }

  /** Verifies every block. It begins at a random place, so that frequent restarts leave none unchecked. */
  async scrub(bytesPerSecond: number, signal: AbortSignal): Promise<ScrubReport> {
    const { local, host } = this.#context
    const report = { blocks: 0, damaged: 0 }
    for await (const hash of local.hashes(host.random.fraction())) {
      checkSignal(signal)
      const { state, sizeBytes } = await local.verify(hash)
      if (state !== 'absent') report.blocks++
      if (state === 'damaged') report.damaged++
      const delayMs = (1000 * Math.max(sizeBytes, SEEK_BYTES)) / bytesPerSecond
      if (delayMs > 0) await sleep(host.clock, Math.min(delayMs, SCRUB_PAUSE_MS), signal)
    }
    if (local.listingError !== undefined) throw local.listingError
    return report
  }

  async #pass(isRequested: boolean, signal: AbortSignal): Promise<PassReport> {
    const { registry, exchange, host } = this.#context
    const layout = await registry.refresh(signal)
    const ids = layout.hosts.map(({ id }) => id)
    const isUp = await Promise.all(ids.map((id) => exchange.isUp(id, signal)))
    const nowMs = host.clock.now()
    const down = ids.filter((_, at) => !isUp[at])
    this.#downSinceMs = new Map(down.map((id) => [id, this.#downSinceMs.get(id) ?? nowMs]))
    this.#isCoordinator = ids[isUp.indexOf(true)] === host.id
    let report: PassReport
    try {
      await this.#updateMetadata(isRequested || this.#isCoordinator, signal)
    } finally {
      const isFull = await Promise.all(
        ids.map(async (id, at) => isUp[at] && exchange.isFull(id, signal)),
      )
      const full = ids.filter((_, at) => isFull[at])
      const live = layout.without((id) => this.#isReplaced(id))
      this.#gate.beginPass()
      // Repair writes nothing to kv, so it can succeed where collection has failed.
      report = await reconcile(this.#context, { layout, live, down, full }, this.#gate, signal)
      this.#count('copied', report.copied)
      this.#count('deleted', report.deleted)
      // A block that no host has, or that this disk cannot take, will not arrive by waiting.
      this.isCaughtUp ||=
        report.missing === 0 ||
        full.includes(host.id) ||
        (down.length === 0 && (await this.#census.recent()).unavailable >= report.missing)
    }
    return report
  }

  async #updateMetadata(collects: boolean, signal: AbortSignal): Promise<void> {
    const { catalog, host, name, registry, rollback } = this.#context
    const isSuspended = await rollback.isSuspended(signal)
    this.#set('suspended', Number(isSuspended))
    if (isSuspended) {
      host.logger.warn(
        { store: name },
        'blob metadata was restored or recovered, so garbage collection is suspended: check the blobs, then run "quorate blob resume-gc" or call resumeCollection()',
      )
    } else if (collects) await collectMetadata(catalog, signal)
    await registry.followCluster(signal)
  }

  /** The cluster detects lost hosts, but not a running host whose blob store is closed. */
  #isReplaced(id: NodeId): boolean {
    const { cluster, host, replaceAfterMs } = this.#context
    const member = cluster?.view().hosts.find((one) => one.id === id)
    if (member !== undefined && replaceAfterMs === undefined && !host.reachable(id))
      return member.isDead
    return (
      host.clock.now() - (this.#downSinceMs.get(id) ?? Infinity) >=
      (replaceAfterMs ?? REPLACE_AFTER_MS)
    )
  }

  /** Starts a pass when hosts change, and delivers requests for passes. It sends nothing while the cluster is stable. */
  async #watch(signal: AbortSignal): Promise<void> {
    const { exchange, host, registry } = this.#context
    let known = registry.topology
    // The other hosts learn of this one.
    this.#wakeOthers()
    while (!signal.aborted && host.status === 'open') {
      const { topology } = registry
      if (topology !== known || this.#census.deadline.expires()) this.#wake.abort()
      known = topology
      await exchange
        .requestPasses(signal)
        .catch((error: unknown) => this.#report({ error }, signal))
      await sleep(host.clock, WATCH_MS, signal)
    }
  }

  async #maintainRegularly(signal: AbortSignal): Promise<void> {
    const { host, maintainEveryMs } = this.#context
    if (maintainEveryMs === 0) return
    let retries = 0
    while (!signal.aborted && host.status === 'open') {
      const wake = (this.#wake = new AbortController()).signal
      const startMs = host.clock.now()
      const isSettled = await this.#backgroundPass(signal).catch((error: unknown) => {
        this.#report({ error }, signal)
        return false
      })
      const delayMs = isSettled ? maintainEveryMs : backoffMs(retries, RETRY_MS, maintainEveryMs)
      // A stream of requests must not keep the host scanning without a break.
      const restMs = Math.min(delayMs, RETRY_MS, host.clock.now() - startMs)
      await Promise.all([sleep(host.clock, delayMs, wake), sleep(host.clock, restMs, signal)])
      retries = isSettled || wake.aborted ? 0 : retries + 1
    }
  }

  /** Returns whether nothing is left to wait for. */
  async #backgroundPass(signal: AbortSignal): Promise<boolean> {
    const [pass] = await Promise.allSettled([this.#enqueuePass(false, signal)])
    const {
      underReplicated = 0,
      unavailable = 0,
      pending = 0,
    } = this.#isCoordinator ? await this.#census.recent() : {}
    this.#set('underReplicated', underReplicated)
    this.#set('unavailable', unavailable)
    this.#census.deadline.update(pending)
    this.#set('stuck', Number(this.#census.deadline.stuck !== undefined))
    if (pass.status === 'rejected') throw pass.reason
    const { copied, missing, surplus, error } = pass.value
    if (missing > 0) this.#report({ missing }, signal)
    // Other hosts can now drop their surplus replicas, and the coordinator's counts have changed.
    if (copied > 0) this.#wakeOthers()
    const isFull = await this.#context.local.isFull()
    if (isFull !== this.#wasFull) this.#wakeOthers()
    this.#wasFull = isFull
    if (this.#gate.hasBacklog) this.#wake.abort()
    if (error !== undefined) throw error
    // While a host is down, uploads can become under-replicated at any time.
    const isDegraded = this.#isCoordinator && this.#downSinceMs.size > 0
    return missing + surplus + underReplicated + pending === 0 && !isDegraded
  }

  #wakeOthers(): void {
    const { exchange, host, registry } = this.#context
    const { hosts } = registry.layout
    for (const { id } of hosts) if (id !== host.id) exchange.needsPass.add(id)
  }

  async #scrubRegularly(signal: AbortSignal): Promise<void> {
    const { host, scrubBytesPerSecond } = this.#context
    if (scrubBytesPerSecond === 0) return
    await sleep(host.clock, FIRST_SCRUB_MS, signal)
    while (!signal.aborted && host.status === 'open') {
      await this.scrub(scrubBytesPerSecond, signal).catch((error: unknown) =>
        this.#report({ error }, signal),
      )
      await sleep(host.clock, SCRUB_PAUSE_MS, signal)
    }
  }

  #report(problem: Readonly<Record<string, unknown>>, signal: AbortSignal): void {
    if (signal.aborted) return
    this.#count('failures', 1)
    this.#context.host.logger.warn(
      problem,
      'maintenance of blobs is incomplete and will be repeated',
    )
  }

  #set(kind: keyof typeof GAUGES, value: number): void {
    const [metric, help] = GAUGES[kind]
    this.#context.host.metrics.gauge(metric, help, { store: this.#context.name }).set(value)
  }

  #count(kind: keyof typeof COUNTERS, by: number): void {
    const [metric, help] = COUNTERS[kind]
    this.#context.host.metrics.counter(metric, help, { store: this.#context.name }).add(by)
  }
}
