// The long operations that one host knows of, with their remaining time, and their merger for the status.
import type { Clock } from '@quorate/core'
import { RemainingTime } from '@quorate/core/internal'
import type { ClientOperation, ClusterStatus, OperationStatus } from '../api/status.ts'

/** A client may end without notice, so it repeats its report. */
const REPORT_LASTS_MS = 5_000
const REPORTS_MAX = 32

function nameOf({ kind, subject, host }: OperationStatus): string {
  return JSON.stringify([kind, subject, host])
}

export class Operations {
  readonly #clock: Pick<Clock, 'now'>
  readonly #reported = new Map<string, { readonly work: ClientOperation; readonly atMs: number }>()
  /** By name and step. */
  #times = new Map<string, RemainingTime>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Notes a client's operation. If there are too many, the status leaves the new one out. */
  report({ kind, subject, step, progress }: ClientOperation): void {
    const work = { kind, subject, step, progress }
    if (this.#reported.size < REPORTS_MAX || this.#reported.has(nameOf(work)))
      this.#reported.set(nameOf(work), { work, atMs: this.#clock.now() })
  }

  /** Returns the host's own operations and those of clients, with their estimates. Call it regularly, to learn their pace. */
  observe(own: readonly OperationStatus[]): readonly OperationStatus[] {
    const nowMs = this.#clock.now()
    for (const [name, { atMs }] of this.#reported)
      if (nowMs - atMs > REPORT_LASTS_MS) this.#reported.delete(name)
    const before = this.#times
    this.#times = new Map()
    return [...own, ...[...this.#reported.values()].map(({ work }) => work)].map((operation) => {
      const key = nameOf(operation) + operation.step
      const time = before.get(key) ?? new RemainingTime()
      this.#times.set(key, time)
      time.observe(nowMs, operation.progress)
      const remainingMs = time.estimate(nowMs)
      return remainingMs === undefined ? operation : { ...operation, remainingMs }
    })
  }
}

/** Lists each operation once, as the host reports it that has seen the most progress. A host may report no operations. */
export function operationsOf(reports: Iterable<Pick<ClusterStatus, 'operations'> | undefined>): {
  readonly operations?: readonly OperationStatus[]
} {
  const all = [...reports].flatMap((report) => report?.operations ?? [])
  all.sort((a, b) => (a.progress ?? 0) - (b.progress ?? 0))
  const byName = [...new Map(all.map((operation) => [nameOf(operation), operation]))]
  byName.sort(([a], [b]) => (a < b ? -1 : 1))
  return byName.length === 0 ? {} : { operations: byName.map(([, operation]) => operation) }
}
