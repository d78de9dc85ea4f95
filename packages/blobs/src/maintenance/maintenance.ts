// Schedules repair, garbage collection and scrubbing on one host, and reports their results.
import type { NodeId } from '@quorate/core'
import type { MaintenanceReport, ScrubReport } from '../blobs.ts'
import type { BlobsContext } from '../context.ts'
import { KeyedMutex, abortable, checkSignal, pause } from '../tasks.ts'
import { collectMetadata } from './collect.ts'
import { reconcile } from './reconcile.ts'

const RETRY_MS = 1000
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

/** The background work of one host. */
export class Maintenance {
  readonly #context: BlobsContext
  readonly #mutex = new KeyedMutex()
  #downSinceMs: ReadonlyMap<NodeId, number> = new Map()
  /** Aborted to end the pause after the current pass. */
  #wake = new AbortController()

  constructor(context: BlobsContext) {
    this.#context = context
    for (const kind of Object.keys(COUNTERS)) this.#count(kind as keyof typeof COUNTERS, 0)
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
    await Promise.all([this.#maintainRegularly(signal), this.#scrubRegularly(signal)])
  }

  /** One pass. Unless it `isRequested`, only the first host that is up collects the metadata. */
  maintain(isRequested: boolean, signal: AbortSignal): Promise<MaintenanceReport> {
    const pass = (): Promise<MaintenanceReport> =>
      this.#context.tasks.run(signal, (own) => this.#pass(isRequested, own))
    return abortable(this.#mutex.run('pass', pass), signal)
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
      if (delayMs > 0) await pause(host.clock, Math.min(delayMs, SCRUB_PAUSE_MS), signal)
    }
    return report
  }

  async #pass(isRequested: boolean, signal: AbortSignal): Promise<MaintenanceReport> {
    const { registry, catalog, exchange, host, replaceAfterMs } = this.#context
    const layout = await registry.refresh(signal)
    const ids = layout.hosts.map(({ id }) => id)
    const isUp = await Promise.all(ids.map((id) => exchange.isUp(id, signal)))
    const nowMs = host.clock.now()
    const down = ids.filter((_, at) => !isUp[at])
    this.#downSinceMs = new Map(down.map((id) => [id, this.#downSinceMs.get(id) ?? nowMs]))
    const isReplaced = (id: NodeId): boolean =>
      nowMs - (this.#downSinceMs.get(id) ?? Infinity) >= replaceAfterMs
    let report: MaintenanceReport
    try {
      if (isRequested || ids[isUp.indexOf(true)] === host.id) await collectMetadata(catalog, signal)
    } finally {
      // Repair writes nothing to kv, so it can succeed where collection has failed.
      report = await reconcile(this.#context, layout, isReplaced, signal)
      this.#count('copied', report.copied)
      this.#count('deleted', report.deleted)
    }
    return report
  }

  async #maintainRegularly(signal: AbortSignal): Promise<void> {
    const { host, maintainEveryMs } = this.#context
    if (maintainEveryMs === 0) return
    let failed = 0
    while (!signal.aborted && host.status === 'open') {
      this.#wake = new AbortController()
      const problem = await this.maintain(false, signal).then(
        ({ missing }) => (missing > 0 ? { missing } : undefined),
        (error: unknown) => ({ error }),
      )
      let delayMs = maintainEveryMs
      if (problem === undefined) failed = 0
      else {
        this.#report(problem, signal)
        delayMs = Math.min(delayMs, RETRY_MS * 2 ** failed++)
      }
      await pause(host.clock, delayMs, this.#wake.signal)
    }
  }

  async #scrubRegularly(signal: AbortSignal): Promise<void> {
    const { host, scrubBytesPerSecond } = this.#context
    if (scrubBytesPerSecond === 0) return
    await pause(host.clock, FIRST_SCRUB_MS, signal)
    while (!signal.aborted && host.status === 'open') {
      await this.scrub(scrubBytesPerSecond, signal).catch((error: unknown) =>
        this.#report({ error }, signal),
      )
      await pause(host.clock, SCRUB_PAUSE_MS, signal)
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

  #count(kind: keyof typeof COUNTERS, by: number): void {
    const [metric, help] = COUNTERS[kind]
    this.#context.host.metrics.counter(metric, help, { store: this.#context.name }).add(by)
  }
}
