// An in-memory index of a shard's failed timers and tasks, which are called failures here.
//
// The shard and each of its records can have a `timers` object, which holds timers, tasks and a log
// of failures. Failures rarely change, so the summary of all these logs is computed on demand and
// cached until the next change.
import { footprint } from '../../../json/values.ts'
import { failedTimers } from './failed-timers.ts'
import { FAILURES_ID, failureLogIn } from './stored-timers.ts'
import type { FailedTimer, StoredTimers } from './stored-timers.ts'
import type { TimerId } from './timers.ts'

/**
 * The estimated size of an empty record. It is added to the size of every failure, because the
 * record of a deleted key may remain stored only to hold that failure.
 */
const RECORD_BYTES = 1_024

/** The number of failures for each function name, separately for timers and tasks. */
export type FailureCounts = Readonly<Record<'timer' | 'task', Map<string, number>>>

export interface IndexedFailure extends TimerId {
  readonly failed: FailedTimer
  readonly bytes: number
}

interface Summary {
  readonly all: readonly IndexedFailure[]
  readonly counts: FailureCounts
  readonly bytes: number
  /**
   * A lower bound on the bytes that can be freed by deleting failures. The newest failure of each
   * group (see `shareOf`) is not counted, because only an operator deletes it.
   */
  readonly droppableBytes: number
}

export class FailureIndex {
  /**
   * This object is replaced whenever a failure may have changed. To detect a change, keep the
   * object and later compare it with `===`.
   */
  stamp: object = {}
  /**
   * Each `timers` object that contains a failure log, by the key of its record. The shard's own
   * `timers` object has the key `undefined`.
   */
  readonly #scopes = new Map<string | undefined, StoredTimers>()
  readonly #entries = new WeakMap<FailedTimer, IndexedFailure>()
  #summary: Summary | undefined

  get isEmpty(): boolean {
    return this.#scopes.size === 0
  }

  get summary(): Summary {
    return (this.#summary ??= this.#summarize())
  }

  /** Updates the index. Call it after `timers[id]` has changed. */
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
 * Returns the name of a failure's group. When failures must be deleted to free space, the remaining
 * space is divided among the groups. Each timer command or task function has two groups: one for
 * failures that can be retried, and one for failures that cannot.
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
