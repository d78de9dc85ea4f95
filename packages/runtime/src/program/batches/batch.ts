// A batch runs commands on the replica's state, collects their effects for the log, and then undoes
// them. It must be filled and undone without an `await` in between, so that no other code sees the
// uncommitted changes. Its responses are valid only once its log entry has been applied, which
// happens only if the state has not changed in the meantime.
import { CommandRunner } from './command-runner.ts'
import type { BatchContext } from './command-runner.ts'
import type { Step } from '../state/entries.ts'
import { EARLY, EXPIRED, MIGRATED, MOVED, NOT_MIGRATED, valueResponse } from '../calls/messages.ts'
import type { BatchRequest, CallRequest, OpenRequest } from '../calls/messages.ts'
import { ENDED_FLOOR } from '../state/sessions.ts'
import { withStack } from '../calls/stacks.ts'
import { writeRecords } from '../store/records/record-admin.ts'
import type { WriteRequest } from '../store/records/record-admin.ts'
import { charge } from '../store/callers/charges.ts'
import type { Payer } from '../store/callers/charges.ts'
import { invokeOnce } from '../store/callers/receipts.ts'
import type { TimerId } from '../store/timers/timers.ts'
import { runTaskRequest } from '../store/tasks/task-request.ts'
import type { TaskRequest } from '../store/tasks/task-steps.ts'
import { resolveFailure } from '../store/timers/resolve-failure.ts'
import { cancelByOperator, fireTimer } from '../store/timers/timer-firing.ts'
import type { Outcome } from '../calls/stacks.ts'

export class Batch {
  readonly #runner: CommandRunner
  /**
   * The responses of this batch, by session and sequence number. They answer a retry that arrives
   * in the same batch as the original call.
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

  constructor(context: BatchContext, nowMs: number | undefined) {
    this.#runner = new CommandRunner(context, nowMs)
  }

  /**
   * The size of the batch in characters: its effects, plus the stored responses that it returns to
   * retries.
   */
  get length(): number {
    return this.#runner.writes.length + this.#repeatedLength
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
   * @param failure - if given, the request's function does not run and fails with this error
   */
  run(request: BatchRequest | TaskRequest | WriteRequest, failure?: Error): string {
    this.#runner.failure = failure
    return this.#charging(this.#payerOf(request), () => this.#run(request))
  }

  #run(request: Parameters<Batch['run']>[0]): string {
    if (request.type === 'task') return valueResponse(runTaskRequest(this.#runner, request))
    if (request.type === 'cancel') return valueResponse(cancelByOperator(this.#runner, request))
    if (request.type === 'write') return JSON.stringify(writeRecords(this.#runner, request))
    if (request.type === 'resolve') return valueResponse(resolveFailure(this.#runner, request))
    if (request.type === 'migrate')
      return this.#runner.migrate(request.key) ? MIGRATED : NOT_MIGRATED
    return request.type === 'open' ? this.#open(request) : this.#call(request)
  }

  /** Runs a timer of the shard, or of a key in a store with `perKey`, if it is still due. */
  fire(id: string, key?: string, failure?: Error): void {
    this.#runner.failure = failure
    this.#charging(this.#ownerOf({ id, key }), () => fireTimer(this.#runner, { id, key }))
  }

  /**
   * Deletes expired receipts, which are the stored responses to idempotency keys. Stops once the
   * batch is longer than `lengthMax`.
   */
  expireReceipts(nowMs: number, lengthMax: number): void {
    for (const id of this.#runner.machine.callers.expired(nowMs)) {
      this.#runner.callers.put('receipts', id, null)
      if (this.length > lengthMax) return
    }
  }

  /** Restores the state, even if a time limit has stopped the batch. */
  undo(): void {
    this.#runner.writes.undo()
  }

  /**
   * Runs `work`, and updates the count of bytes that each user stores. Every request and timer runs
   * through this method, so a user's count goes down no matter who deletes the data.
   */
  #charging<T>(payer: Payer, work: () => T): T {
    const { writes, callers } = this.#runner
    if (payer.bytesMax === undefined && !callers.exist) return work()
    const before = writes.savepoint()
    const result = work()
    for (const [key, growth] of writes.growthsSince(before)) charge(callers, key, payer, growth)
    return result
  }

  #payerOf(request: Parameters<Batch['run']>[0]): Payer {
    if (request.type === 'call') return request
    if (request.type !== 'task') return {}
    return this.#ownerOf(this.#runner.machine.tasks.get(request.idempotencyKey))
  }

  /** Returns the user who started a timer or task, and who is charged for the data that it adds. */
  #ownerOf(timer: TimerId | undefined): Payer {
    const stored = timer && this.#runner.machine.timersOf(timer.key)[timer.id]
    return stored !== undefined && 'user' in stored ? { user: stored.user } : {}
  }

  /**
   * Adds the step that opens a session, and responds with the id that `Sessions.open` will assign.
   * The predicted id is correct, because this batch is ignored if another batch is applied first.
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
   * Ends the least recently used sessions of a user who has too many stored responses, and returns
   * their ids. Without this limit, a user who never acknowledges responses could fill the session
   * table and evict all other users' sessions.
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
 * Returns the response to a request for a sealed shard, which a reshard has permanently stopped.
 * The state of such a shard is final, so any replica knows for certain whether a call has run.
 */
export function sealedResponse({ sessions }: BatchContext['machine'], text: string): string {
  const request = JSON.parse(text) as BatchRequest
  if (request.type !== 'call') return MOVED
  const session = ownedBy(request.user, request.session)
  if (!sessions.accepts(session, request.seq)) return EXPIRED
  return sessions.responseTo(session, request.seq) ?? MOVED
}

/**
 * The id under which a session is stored. It includes the user, so that a client cannot name
 * another user's session.
 */
function ownedBy(user: string | undefined, id: string): string {
  return user === undefined ? id : `${id.replaceAll('@', '')}@${user}`
}
