// Keeps the receipts of a task's calls until the task has ended. A task can be retried for longer
// than any window, by Quorate or by an operator, and must not repeat a command then.
//
// The task is usually in another shard or store than its receipts. So when such a receipt expires,
// the leader of its shard asks the task's shard whether the task can still run, and keeps the
// receipt for another window unless the answer is no. No task has to report its end, so a crash or
// a cancellation leaves no receipt behind.
//
// A receipt is deleted only after the second no in a row. The pause between the two covers an
// attempt that is still running after its task has ended, and a restore that has not reached the
// task's store yet.
//
// Only the resulting rows are replicated. A replica of release 0.8.0 stores them unchanged, and
// answers both requests of this file with `EXPIRED`.
import type { CallOptions, ShardId } from '@quorate/core'
import type { CommandRunner } from '../../batches/command-runner.ts'
import type { BackgroundWork } from '../../replica/background.ts'
import type { ProgramMachine } from '../../state/machine.ts'
import type { StoredTask } from '../tasks/stored-task.ts'
import { failureLogIn, isTask } from '../timers/stored-timers.ts'
import type { TimerId } from '../timers/timers.ts'
import type { Receipt } from './caller-tables.ts'
import { expiryOf, tasksOf } from './receipts.ts'

/** The longest time until a task's shard is asked again, unless it has said that the task exists. */
const RECHECK_MS_MAX = 3_600_000
const REVIEWS_MAX = 512
const PAUSE_MS = 500
const WITHIN: CallOptions = { timeoutMs: 5_000 }

/**
 * Where a task is stored. A receipt holds this tuple as JSON. `place` is the key of the task's
 * record, which survives a reshard, or the shard of a store with `initial`.
 */
type TaskAddress = readonly [
  store: string,
  place: string | ShardId,
  idempotencyKey: string,
  id?: string,
]

/** Asks whether a task is waiting, is running, or has failed and can be retried. */
export interface FindTaskRequest extends TimerId {
  readonly type: 'find-task'
  readonly idempotencyKey: string
}

/** Renews or deletes the receipt that expired at `at`. `exists` is absent if nobody has answered. */
export interface ReviewRequest {
  readonly type: 'review'
  readonly id: string
  readonly at: number
  readonly exists?: boolean | undefined
}

/** Sends a request to a shard of any store, and resolves with its response. */
export type AskStore = (
  store: string,
  place: string | ShardId,
  request: string,
  options: CallOptions,
) => Promise<string>

export function taskAddress(
  store: string,
  shard: ShardId,
  { id, key }: TimerId,
  idempotencyKey: string,
): string {
  const address: TaskAddress = [store, key ?? shard, idempotencyKey]
  return JSON.stringify(id === idempotencyKey ? address : [...address, id])
}

export function findTask(
  machine: ProgramMachine,
  { id, key, idempotencyKey }: FindTaskRequest,
): boolean {
  const timers = machine.timersOf(key)
  const work = failureLogIn(timers)?.failures[id]?.work
  const found = work?.type === 'task' ? (JSON.parse(work.json) as StoredTask) : timers[id]
  return isTask(found) && found.task.idempotencyKey === idempotencyKey
}

/** Returns whether the request took effect. */
export function reviewReceipt(runner: CommandRunner, { id, at, exists }: ReviewRequest): boolean {
  const [expiresAt, digest, response, task, wasMissed] =
    (runner.callers.get('receipts', id) as Receipt | null) ?? []
  if (expiresAt !== at || task === undefined) return false
  const until = expiryOf(runner, exists === true ? Infinity : RECHECK_MS_MAX)
  const kept = [until, digest as string, response as string, task] as const
  runner.callers.put('receipts', id, exists !== false ? kept : wasMissed ? null : [...kept, true])
  return true
}

interface ReviewContext {
  readonly machine: ProgramMachine
  readonly askStore: AskStore
  isLeader(): boolean
  timeMs(): number | undefined
  /** Sends a request to the leader of the receipts' shard. */
  send(request: string, options: CallOptions): Promise<string>
}

/** The background job that reviews the expired receipts of tasks in one shard. */
export class ReceiptReview implements BackgroundWork {
  readonly #context: ReviewContext

  constructor(context: ReviewContext) {
    this.#context = context
  }

  dueInMs(): number {
    const { machine, isLeader, timeMs } = this.#context
    const { nextExpiry } = machine.callers
    if (nextExpiry === Infinity || machine.handover !== undefined || !isLeader()) return Infinity
    return nextExpiry - (timeMs() ?? 0)
  }

  async run(): Promise<number> {
    const { machine, timeMs } = this.#context
    const reviews: Promise<boolean>[] = []
    try {
      for (const id of machine.applying ? [] : machine.callers.expired(timeMs() ?? 0)) {
        const receipt = machine.callers.get('receipts', id) as Receipt
        if (receipt[3] !== undefined) reviews.push(this.#review(id, receipt).catch(() => false))
        if (reviews.length === REVIEWS_MAX) break
      }
    } catch {
      // A failed read of the disk stops the replica.
    }
    return (await Promise.all(reviews)).includes(true) ? 0 : PAUSE_MS
  }

  async #review(id: string, receipt: Receipt): Promise<boolean> {
    let exists: boolean | undefined = false
    for (const task of tasksOf(receipt)) if (exists === false) exists = await this.#exists(task)
    const review: ReviewRequest = { type: 'review', id, at: receipt[0], exists }
    return valueOf(await this.#context.send(JSON.stringify(review), WITHIN)) === true
  }

  #exists(task: string): Promise<boolean | undefined> {
    const [store, place, idempotencyKey, id = idempotencyKey] = JSON.parse(task) as TaskAddress
    const key = typeof place === 'string' ? place : undefined
    const find: FindTaskRequest = { type: 'find-task', id, key, idempotencyKey }
    return this.#context
      .askStore(store, place, JSON.stringify(find), WITHIN)
      .then(valueOf, () => undefined)
  }
}

function valueOf(response: string): boolean | undefined {
  return response.length > 1 ? (JSON.parse(response) as { value?: boolean }).value : undefined
}
