// What a replica derives from its stored failures. They rarely change, so the summary is computed on demand.
import { footprint } from '../../../json/values.ts'
import { failedTimers } from './failed-timers.ts'
import { FAILURES_ID, failureLogIn } from './stored-timers.ts'
import type { FailedTimer, StoredTimers } from './stored-timers.ts'
import type { TimerId } from './timers.ts'

/** About what the record of a deleted key takes in addition to its only failure. */
const RECORD_BYTES = 1_024

/** Numbers of failures, by kind and function. */
export type FailureCounts = Readonly<Record<'timer' | 'task', Map<string, number>>>

export interface IndexedFailure extends TimerId {
  readonly failed: FailedTimer
  readonly bytes: number
}

interface Summary {
  readonly all: readonly IndexedFailure[]
  readonly counts: FailureCounts
  readonly bytes: number
  /** The bytes that dropping failures is sure to free. The latest failure of each function is kept whatever its size. */
  readonly droppableBytes: number
}

/** The failures of a shard. */
export class FailureIndex {
  /** Replaced whenever a failure may have changed. */
  stamp: object = {}
  /** The timers of each scope that has a failure log, by the key of its record. */
  readonly #scopes = new Map<string | undefined, StoredTimers>()
  readonly #entries = new WeakMap<FailedTimer, IndexedFailure>()
  #summary: Summary | undefined

  get isEmpty(): boolean {
    return this.#scopes.size === 0
  }

  get summary(): Summary {
    return (this.#summary ??= this.#summarize())
  }

  /** Call it after the member `id` of a scope has changed. */
  update(key: string | undefined, timers: StoredTimers, id: string = FAILURES_ID): void {
    const log = failureLogIn(timers)
    if (log === undefined) return this.remove(key)
    this.#scopes.set(key, timers)
    if (id === FAILURES_ID || id in log.failures) this.#invalidate()
  }

  remove(key: string | undefined): void {
    if (this.#scopes.delete(key)) this.#invalidate()
  }

  #invalidate(): void {
    this.#summary = undefined
    this.stamp = {}
  }

  #summarize(): Summary {
    const all: IndexedFailure[] = []
    const counts: FailureCounts = { timer: new Map(), task: new Map() }
    for (const [key, timers] of this.#scopes)
      for (const [id, failed] of failedTimers(timers)) {
        const { kind = 'timer', name } = failed
        const entry = this.#entries.get(failed) ?? {
          id,
          key,
          failed,
          bytes: RECORD_BYTES + footprint({}, id, failed),
        }
        this.#entries.set(failed, entry)
        all.push(entry)
        counts[kind].set(name, (counts[kind].get(name) ?? 0) + 1)
      }
    const bytes = all.reduce((sum, one) => sum + one.bytes, 0)
    return { all, counts, bytes, droppableBytes: droppableBytesOf(all) }
  }
}

/**
 * The group with which a failure shares its space. Each function has one group for failures that can be retried, and one for
 * the rest.
 */
export function shareOf({ failed: { work, kind, name } }: IndexedFailure): string {
  return `${work === undefined}/${kind}/${name}`
}

function droppableBytesOf(all: readonly IndexedFailure[]): number {
  const latest = new Map<string, IndexedFailure>()
  let bytes = 0
  for (const one of all) {
    bytes += one.bytes - RECORD_BYTES
    const share = shareOf(one)
    if (one.failed.at > (latest.get(share)?.failed.at ?? -Infinity)) latest.set(share, one)
  }
  for (const one of latest.values()) bytes -= one.bytes - RECORD_BYTES
  return bytes
}
