// Makes a command take effect at most once per idempotency key. The command's response is stored in
// an entry called a receipt, and a retry gets the stored response. The receipt is committed
// atomically with the command's changes.
//
// A receipt expires after the store's window. The receipt of a task's call also names that task,
// and outlasts the window until the task has ended; see `task-receipts.ts`.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { isContainer } from '../../../json/values.ts'
import type { CommandRunner } from '../../batches/command-runner.ts'
import { errorResponse, isErrorResponse, isFaultResponse } from '../../calls/messages.ts'
import type { CallRequest } from '../../calls/messages.ts'
import { sha256 } from '../tasks/sha256.ts'
import { chargeOf, rowId } from './caller-tables.ts'
import type { Receipt } from './caller-tables.ts'

const MINUTE_MS = 60_000
const DEFAULT_WINDOW_MS = 24 * 60 * MINUTE_MS
/** If more tasks share one idempotency key, its receipt names only the latest. */
const TASKS_MAX = 16

/** Returns the addresses of the tasks that have used a receipt, which holds one in each line. */
export function tasksOf(receipt: Receipt): string[] {
  return receipt[3]?.split('\n') ?? []
}

/**
 * Returns the response stored for the idempotency key, or runs the command if no response is
 * stored. Throws if this host does not know the cluster's time, which is needed to decide when a
 * receipt expires.
 */
export function invokeOnce(
  runner: CommandRunner,
  call: CallRequest,
  idempotencyKey: string,
): string {
  const rows = runner.callers
  const id = rowId(call.key ?? null, call.user ?? null, idempotencyKey)
  const [nowMs, digest] = [runner.requireTime(), digestOf(call)]
  const stored = rows.get('receipts', id) as Receipt | null
  const { task } = call
  const isValid =
    stored !== null && (stored[0] > nowMs || (task !== undefined && stored[3] !== undefined))
  const known = isValid ? tasksOf(stored) : []
  const isNewTask = task !== undefined && !known.includes(task)
  const tasks = (isNewTask ? [...known, task] : known).slice(-TASKS_MAX).join('\n')
  if (isValid) {
    if (stored[1] !== digest) return conflict()
    if (isNewTask) rows.put('receipts', id, [stored[0], digest, stored[2], tasks])
    if (call.repeatsRefusal !== true || !isErrorResponse(stored[2])) return stored[2]
  }
  const expiresAt = expiryOf(runner)
  const receiptOf = (given: string): Receipt =>
    tasks === '' ? [expiresAt, digest, given] : [expiresAt, digest, given, tasks]
  const response = runner.invoke('command', call, 0, (given) =>
    isFinal(given) ? chargeOf(id, receiptOf(given)) : 0,
  )
  if (isFinal(response)) rows.put('receipts', id, receiptOf(response))
  return response
}

/**
 * Returns the end of a window that begins now, and lasts at most `windowMsMax`. A receipt stores
 * this absolute time, so all replicas agree on it even if their hosts have different values of
 * `idempotencyWindowMs`.
 */
export function expiryOf(runner: CommandRunner, windowMsMax: number = Infinity): number {
  const { idempotencyWindowMs = DEFAULT_WINDOW_MS } = runner.machine.program
  const windowMs = Math.min(idempotencyWindowMs, windowMsMax)
  return Math.ceil((runner.requireTime() + windowMs) / MINUTE_MS) * MINUTE_MS
}

/**
 * Whether a response should be stored in a receipt. Errors caused by a bug or by a limit are not
 * stored: the command has changed nothing, and a retry may succeed once the cause is fixed.
 */
function isFinal(response: string): boolean {
  return !isFaultResponse(response)
}

/**
 * Hashes a call's name and arguments. The hash ignores the order of object properties, because many
 * JSON libraries do not preserve that order.
 */
function digestOf({ name, args }: CallRequest): string {
  const json = JSON.stringify([name, args], (_, value: unknown) =>
    isContainer(value) && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value,
  )
  return sha256(encodeUtf8(json)).slice(0, 32)
}

function conflict(): string {
  const message =
    'this idempotency key was used for another command or other arguments; use a new key for each operation'
  return errorResponse(new QuorateError('CONFLICT', message))
}
