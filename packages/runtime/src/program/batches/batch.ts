// A batch runs commands on the replica's state, and collects their effects (changes and responses)
// for the log. It then undoes the changes. There must be no `await` between the first command and
// the undo, so that no other code sees the uncommitted changes.
//
// The batch's responses are valid only after its log entry has been applied. Replicas ignore that
// entry if the state has changed since the batch ran.
//
// A client's calls belong to a session, and each call has a sequence number. The session stores the
// responses, so that a retried call does not run again.
import type { Clock } from '@quorate/core'
import { CommandRunner } from './command-runner.ts'
import type { BatchContext } from './command-runner.ts'
import type { Step } from '../state/entries.ts'
import { EARLY, EXPIRED, MIGRATED, MOVED, NOT_MIGRATED, valueResponse } from '../calls/messages.ts'
import type { BatchRequest, CallRequest, OpenRequest } from '../calls/messages.ts'
import { ENDED_FLOOR } from '../state/sessions.ts'
import { withStack } from '../calls/stacks.ts'
import { writeRecords } from '../store/records/record-admin.ts'
import type { WriteRequest } from '../store/records/record-admin.ts'
import { charge, chargedBytes } from '../store/callers/charges.ts'
import type { Payer } from '../store/callers/charges.ts'
import type { Receipt } from '../store/callers/caller-tables.ts'
import { invokeOnce } from '../store/callers/receipts.ts'
import { findTask, reviewReceipt } from '../store/callers/task-receipts.ts'
import type { FindTaskRequest, ReviewRequest } from '../store/callers/task-receipts.ts'
import type { TimerId } from '../store/timers/timers.ts'
import { runTaskRequest } from '../store/tasks/task-request.ts'
import type { TaskRequest } from '../store/tasks/task-steps.ts'
import { resolveFailure } from '../store/timers/resolve-failure.ts'
import { cancelByOperator, fireTimer } from '../store/timers/timer-firing.ts'
import type { Outcome } from '../calls/stacks.ts'

/** So many bytes of index entries count as one character of a batch, whose commands may be short. */
const ENTRY_BYTES_PER_CHARACTER = 8

export class Batch {
  readonly #runner: CommandRunner
  /**
   * The responses of this batch, by session and sequence number. If a retry arrives in the same
   * batch as the original call, it gets its response from here.
   */
  readonly #responses = new Map<string, Map<number, string>>()
  /**
   * The new floor of each session in this batch. The floor is the lowest sequence number that the
   * session's client still waits for.
   */
  readonly #floors = new Map<string, number>()
  #repeatedLength = 0
  /** The ids of the sessions that this batch ends, by the end user who owns them. */
  readonly #ended = new Map<string, readonly string[]>()
  #opened = 0
  readonly #clock: Pick<Clock, 'now'> | undefined

  constructor(
    context: BatchContext & { readonly host?: { readonly clock: Pick<Clock, 'now'> } },
    nowMs: number | undefined,
  ) {
    this.#clock = context.host?.clock
    this.#runner = new CommandRunner(context, nowMs)
  }

  /**
   * The size of the batch in characters. It includes the batch's effects, the index entries that they
   * change, and the stored responses that the batch returns for retried calls.
   */
  get length(): number {
    const { length, entryBytes } = this.#runner.writes
    return length + entryBytes / ENTRY_BYTES_PER_CHARACTER + this.#repeatedLength
  }

  /** Whether the batch shrinks the state, or opens a session, without which a client cannot delete. */
  get helpsToFreeSpace(): boolean {
    return this.#runner.writes.growth < 0 || this.#opened > 0
  }

  get outcomes(): readonly Outcome[] {
    return this.#runner.outcomes
  }

  /** The effects, split into lines that are short enough to apply quickly. */
  lines(): Generator<string> {
    return this.#runner.writes.lines()
  }

  /**
   * Runs a request and returns its response. A call that has already run gets its stored response
   * instead. Throws if the request cannot run at present.
   *
   * @param failure - if given, the request fails with this error, and its command does not run
   */
  run(
    request: BatchRequest | TaskRequest | WriteRequest | FindTaskRequest | ReviewRequest,
    failure?: Error,
  ): string {
    this.#runner.failure = failure
    return this.#charging(this.#payerOf(request), () => this.#run(request))
  }

  #run(request: Parameters<Batch['run']>[0]): string {
    if (request.type === 'task') return valueResponse(runTaskRequest(this.#runner, request))
    if (request.type === 'cancel') return valueResponse(cancelByOperator(this.#runner, request))
    if (request.type === 'write')
      return JSON.stringify(writeRecords(this.#runner, request, this.#clock))
    if (request.type === 'resolve') return valueResponse(resolveFailure(this.#runner, request))
    if (request.type === 'find-task') return valueResponse(findTask(this.#runner.machine, request))
    if (request.type === 'review') return valueResponse(reviewReceipt(this.#runner, request))
    if (request.type === 'migrate')
      return this.#runner.migrate(request.key) ? MIGRATED : NOT_MIGRATED
    return request.type === 'open' ? this.#open(request) : this.#call(request)
  }

  /**
   * Runs a timer if it is still due. In a store with `perKey`, `key` names the record that owns the
   * timer.
   */
  fire(id: string, key?: string, failure?: Error): void {
    this.#runner.failure = failure
    this.#charging(this.#ownerOf({ id, key }), () => fireTimer(this.#runner, { id, key }))
  }

  /**
   * Deletes expired receipts. A receipt is the stored response to a call that has an idempotency
   * key. This method stops when the batch is longer than `lengthMax`, and at the receipt of a
   * task, which `ReceiptReview` must renew or delete first.
   */
  expireReceipts(nowMs: number, lengthMax: number): void {
    for (const id of this.#runner.machine.callers.expired(nowMs)) {
      if ((this.#runner.callers.get('receipts', id) as Receipt)[3] !== undefined) return
      this.#runner.callers.put('receipts', id, null)
      if (this.length > lengthMax) return
    }
  }

  /**
   * Undoes the batch's changes to the state. This works even if a command was stopped halfway
   * because it exceeded its time limit.
   */
  undo(): void {
    this.#runner.undo()
  }

  /**
   * Runs `work`, and updates the count of bytes that each user stores. Every request and timer runs
   * through this method, so a user's count goes down no matter who deletes the data.
   */
  #charging<T>(payer: Payer, work: () => T): T {
    const { machine, writes, callers } = this.#runner
    if (payer.bytesMax === undefined && !callers.exist) return work()
    const before = writes.savepoint()
    const result = work()
    for (const [key, growth] of writes.growthsSince(before)) {
      // The charges of a deleted record may include the entries of an index that has been dropped.
      const isGone = growth < 0 && key !== null && machine.records.get(key) === undefined
      charge(callers, key, payer, isGone ? -Infinity : growth)
    }
    return result
  }

  #payerOf(request: Parameters<Batch['run']>[0]): Payer {
    if (request.type === 'call') return request
    if (request.type !== 'task') return {}
    return this.#ownerOf(this.#runner.machine.tasks.get(request.idempotencyKey))
  }

  /**
   * Returns the user who started a timer or task. Any data that the timer or task adds counts
   * toward that user's stored bytes.
   */
  #ownerOf(timer: TimerId | undefined): Payer {
    const { machine, callers } = this.#runner
    const stored = timer && machine.timersOf(timer.key)[timer.id]
    if (stored === undefined || !('user' in stored)) return {}
    const { user } = stored
    // A user who pays for the timer's record also pays for the records that its command calls.
    const key = timer?.key
    const pays = key !== undefined && callers.exist && chargedBytes(callers, key, user) > 0
    return pays ? { user, bytesMax: Infinity } : { user }
  }

  /**
   * Adds the effect that opens a session. Responds with the id that `Sessions.open` will assign
   * when that effect is applied. The predicted id is correct, because replicas ignore this batch if
   * another batch is applied first.
   */
  #open({ nonce, user }: OpenRequest): string {
    this.#add(['open', ownedBy(user, `${nonce}`)])
    return valueResponse(`${this.#runner.machine.sessions.opened + ++this.#opened}-${nonce}`)
  }

  #call(call: CallRequest): string {
    const { sessions } = this.#runner.machine
    const { seq, skips, idempotencyKey } = call
    const after = (skips === undefined ? call.after : call.follows) ?? -1
    const session = ownedBy(call.user, call.session)
    if (!sessions.accepts(session, seq)) return EXPIRED
    const responses = this.#responses.get(session) ?? new Map<number, string>()
    const earlier = sessions.responseTo(session, seq) ?? responses.get(seq)
    this.#repeatedLength += earlier?.length ?? 0
    if (earlier !== undefined) return earlier
    const floor = Math.max(call.floor, this.#floors.get(session) ?? 0)
    // The client has abandoned this call. It must not run, because a later call to the same key may
    // already have run.
    if (seq < floor) return EXPIRED
    const isOpen = (other: number): boolean =>
      other >= floor && !responses.has(other) && sessions.awaits(session, other)
    if (isOpen(after)) return EARLY
    if (call.isEndUser && this.#endExcess(call.user ?? '').includes(session)) return EXPIRED
    const response =
      idempotencyKey === undefined
        ? this.#runner.invoke('command', call)
        : invokeOnce(this.#runner, call, idempotencyKey)
    // `skips` lists earlier calls that the client has abandoned. Store a placeholder response for
    // each of them, so that they can never run after this call.
    for (const skipped of skips ?? []) {
      if (!isOpen(skipped)) continue
      responses.set(skipped, EXPIRED)
      this.#add(['respond', session, skipped, floor, EXPIRED])
    }
    this.#floors.set(session, floor)
    this.#responses.set(session, responses.set(seq, response))
    this.#add(['respond', session, seq, floor, response])
    return withStack(response, call, this.outcomes.at(-1)?.thrown)
  }

  /**
   * Ends a user's least recently used sessions if the user has too many stored responses. Returns
   * the ids of the ended sessions. A response is stored until the client acknowledges it. Without a
   * limit for each user, a user who never acknowledges responses could fill the session table and
   * evict all other users' sessions.
   */
  #endExcess(user: string): readonly string[] {
    const known = this.#ended.get(user)
    if (known !== undefined) return known
    const ids = this.#runner.machine.sessions.excessOf(user)
    for (const id of ids) this.#add(['respond', id, ENDED_FLOOR, ENDED_FLOOR, EXPIRED])
    this.#ended.set(user, ids)
    return ids
  }

  #add(step: Step): void {
    this.#runner.writes.add(JSON.stringify(step))
  }
}

/**
 * Returns the response to a request for a sealed shard. A shard is sealed when a reshard has
 * permanently stopped it. The state of such a shard is final, so any replica knows for certain
 * whether a call has run.
 */
export function sealedResponse({ sessions }: BatchContext['machine'], text: string): string {
  const request = JSON.parse(text) as BatchRequest
  if (request.type !== 'call') return MOVED
  const session = ownedBy(request.user, request.session)
  if (!sessions.accepts(session, request.seq)) return EXPIRED
  return sessions.responseTo(session, request.seq) ?? MOVED
}

/**
 * The id under which a session is stored. It includes the user's name, so that a client cannot use
 * another user's session.
 */
function ownedBy(user: string | undefined, id: string): string {
  return user === undefined ? id : `${id.replaceAll('@', '')}@${user}`
}
