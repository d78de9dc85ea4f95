// Records the last hour of the whole cluster on every host, so that charts and events survive a reload and the loss
// of the host that served them.
//
// The history is in memory, because history in the store would use quota, wake shards and be unreadable during an
// outage. In exchange, each sample takes n² calls for n hosts, and the history is lost when all hosts stop.
import type { Clock, Timer } from '@quorate/core'
import { quantileMs } from '../monitor/activity.ts'
import type { Change, Member } from './events.ts'
import { EventMerger, memberChanges, reportChanges } from './events.ts'
import type { AskReport, HostReport } from './host-reports.ts'
import type { ClusterEvent, History, Point } from './view.ts'

const TICK_MS = 1_000
const POINT_MS = 5_000
const POINTS_MAX = 720
const EVENTS_MAX = 200

/** What a recorder observes. */
export interface RecorderContext {
  readonly id: string
  readonly clock: Clock
  readonly ask: AskReport
  members(): readonly Member[]
  onError(error: unknown): void
}

/** The history of a cluster, from this host's point of view. */
export class Recorder {
  /** When the last event was recorded, by `clock.now()`. */
  changedMs = 0
  readonly #context: RecorderContext
  /** Each host's latest report, and its report at the latest point. */
  readonly #latest = new Map<string, HostReport>()
  readonly #counted = new Map<string, { readonly report: HostReport; readonly atMs: number }>()
  readonly #merger = new EventMerger()
  #members: readonly Member[]
  #points: readonly Point[] = []
  #events: readonly ClusterEvent[] = []
  #pointMs = -Infinity
  #isDue = false
  #isBackfilled = false
  #timer: Timer | undefined

  constructor(context: RecorderContext) {
    this.#context = context
    this.#members = context.members()
    this.#note([['good', `Host ${context.id} started`]])
    this.#schedule()
  }

  /** All events, and the points after a time. */
  history(sinceMs: number = -Infinity): History {
    return { points: this.#points.filter(({ atMs }) => atMs > sinceMs), events: this.#events }
  }

  /** Continues the history of a cluster that this one replaces. The requests of the restore are not counted. */
  async inherit({ points, events }: History): Promise<void> {
    this.#isBackfilled = true
    // Only sets the counters that the next point subtracts.
    this.#addPoint(await this.collect(), this.#context.clock.now())
    this.#points = points.slice(-POINTS_MAX)
    this.#events = events.slice(-EVENTS_MAX)
  }

  /** Requests reports at the next tick, because something has changed. */
  wake(): void {
    this.#isDue = true
  }

  /** Requests a report from every host, and records the changes in them. */
  async collect(): Promise<ReadonlyMap<string, HostReport>> {
    const reports = new Map<string, HostReport>()
    await Promise.all(
      this.#context.members().map(async ({ id }) => {
        const report = await this.#context.ask(id)
        if (report === undefined) return
        this.#note([...reportChanges(id, this.#latest.get(id) ?? report, report)])
        this.#latest.set(id, report)
        reports.set(id, report)
      }),
    )
    return reports
  }

  async close(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #schedule(): void {
    const { clock, onError } = this.#context
    this.#timer = clock.setTimer(TICK_MS, () => {
      this.#tick()
        .catch(onError)
        .then(() => this.#timer && this.#schedule(), onError)
    })
  }

  async #tick(): Promise<void> {
    const members = this.#context.members()
    this.#note([...memberChanges(this.#members, members)])
    this.#members = members
    const nowMs = this.#context.clock.now()
    const isPoint = nowMs - this.#pointMs > POINT_MS - TICK_MS / 2
    if (!isPoint && !this.#isDue) return
    this.#isDue = false
    const reports = await this.collect()
    // `inherit` may have counted meanwhile.
    if (isPoint && this.#pointMs < nowMs) this.#addPoint(reports, nowMs)
    if (!this.#isBackfilled && reports.size > 1) await this.#backfill(reports)
  }

  #note(changes: readonly Change[]): void {
    if (changes.length === 0) return
    const { clock } = this.#context
    const atMs = Math.round(clock.wallNow())
    for (const change of changes)
      this.#events = this.#merger.append(this.#events, change, atMs).slice(-EVENTS_MAX)
    this.changedMs = clock.now()
    this.wake()
  }

  #addPoint(reports: ReadonlyMap<string, HostReport>, nowMs: number): void {
    this.#pointMs = nowMs
    const rates = { reads: 0, writes: 0, errors: 0 }
    const latencies: number[] = []
    for (const [id, report] of reports) {
      const [before, now] = [this.#counted.get(id), report.activity]
      this.#counted.set(id, { report, atMs: nowMs })
      if (before === undefined) continue
      const base = before.report.startedMs === report.startedMs ? before.report.activity : undefined
      for (const name of ['reads', 'writes', 'errors'] as const)
        rates[name] += ((now[name] - (base?.[name] ?? 0)) * 1_000) / (nowMs - before.atMs)
      for (const [at, count] of now.latencies.entries())
        latencies[at] = (latencies[at] ?? 0) + count - (base?.latencies[at] ?? 0)
    }
    const highest = (size: (report: HostReport) => number): number =>
      Math.max(0, ...Array.from(reports.values(), size))
    const point: Point = {
      atMs: Math.round(this.#context.clock.wallNow()),
      ...rates,
      p50Ms: quantileMs(latencies, 0.5),
      p99Ms: quantileMs(latencies, 0.99),
      memoryBytes: highest(({ memoryBytes }) => memoryBytes),
      dataBytes: highest(({ activity }) => activity.dataBytes ?? 0),
      diskBytes:
        highest(({ activity }) => (activity.diskBytes ?? 0) - (activity.diskFreeBytes ?? 0)) ||
        null,
    }
    // Points stay in order when the wall clock is set back.
    this.#points = joined(this.#points, [point], POINTS_MAX)
  }

  /** Copies the time before this host started from the peer that has run longest. */
  async #backfill(reports: ReadonlyMap<string, HostReport>): Promise<void> {
    const [oldest] = [...reports]
      .filter(([id]) => id !== this.#context.id)
      .toSorted(([, a], [, b]) => b.upSeconds - a.upSeconds)
    const history = oldest && (await this.#context.ask(oldest[0], true))?.history
    if (history === undefined) return
    this.#isBackfilled = true
    // This host's first point has no rates, because it has nothing to subtract.
    if (history.points.length > 0)
      this.#points = joined(history.points, this.#points.slice(1), POINTS_MAX)
    this.#events = joined(history.events, this.#events, EVENTS_MAX)
  }
}

function joined<T extends { readonly atMs: number }>(
  earlier: readonly T[],
  later: readonly T[],
  max: number,
): readonly T[] {
  const cutMs = later[0]?.atMs ?? Infinity
  return [...earlier.filter(({ atMs }) => atMs < cutMs), ...later].slice(-max)
}
