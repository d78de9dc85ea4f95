// Runs commands on the applied state, collects their effects, and undoes them. A batch must be used and undone without
// an `await`. Its responses count only once its effects are applied at the revision that it has read.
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
  /** The responses of this batch by session and sequence number, for a retry that arrives in the same batch. */
  readonly #responses = new Map<string, Map<number, string>>()
  /** The floors that this batch gives to sessions. */
  readonly #floors = new Map<string, number>()
  #repeatedLength = 0
  /** The sessions that this batch ends, by end user. */
  readonly #ended = new Map<string, readonly string[]>()
  #opened = 0

  constructor(context: BatchContext, nowMs: number | undefined) {
    this.#runner = new CommandRunner(context, nowMs)
  }

  /** The length of the effects and repeated responses, in characters. */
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
   * Runs a request, unless it has run before, and returns its response. Throws if it cannot run now.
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

  /** Deletes expired receipts until the batch has the given length. */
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
   * Runs `work` and updates the users' charges. Every change passes through here, so that a user's bytes are released no
   * matter who deletes them.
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

  /** The user who has started a timer or task. */
  #ownerOf(timer: TimerId | undefined): Payer {
    const stored = timer && this.#runner.machine.timersOf(timer.key)[timer.id]
    return stored !== undefined && 'user' in stored ? { user: stored.user } : {}
  }

  /** Predicts the id that `Sessions.open` will assign. The revision check ensures that no other batch opens a session first. */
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
    // The client has given up this call, and a later call of its key may have run.
    if (seq < floor) return EXPIRED
    const isOpen = (other: number): boolean =>
      other >= floor && !responses.has(other) && sessions.awaits(session, other)
    if (isOpen(after)) return EARLY
    if (call.isEndUser && this.#endExcess(call.user ?? '').includes(session)) return EXPIRED
    const response =
      idempotencyKey === undefined
        ? this.#runner.invoke('command', call)
        : invokeOnce(this.#runner, call, idempotencyKey)
    // Store a response for each skipped call, so that it can never run. The client has given up the call and does not read
    // that response.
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
   * Ends the oldest sessions of a user who has too many stored responses, and returns their ids. A user who never
   * acknowledges responses would otherwise fill the session table and evict everyone else.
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

/** The response of a sealed shard. Its state never changes, so any replica knows for certain whether a call has run. */
export function sealedResponse({ sessions }: BatchContext['machine'], text: string): string {
  const request = JSON.parse(text) as BatchRequest
  if (request.type !== 'call') return MOVED
  const session = ownedBy(request.user, request.session)
  if (!sessions.accepts(session, request.seq)) return EXPIRED
  return sessions.responseTo(session, request.seq) ?? MOVED
}

/** The id under which a session is stored. It includes the user, so that a client cannot name another user's session. */
function ownedBy(user: string | undefined, id: string): string {
  return user === undefined ? id : `${id.replaceAll('@', '')}@${user}`
}
