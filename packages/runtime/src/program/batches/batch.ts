// Runs commands on the applied state, collects their effects, and undoes them. A batch must be used and undone without
// an `await`. Its responses count only once its effects are applied at the revision that it has read.
import { CommandRunner } from './command-runner.ts'
import type { BatchContext } from './command-runner.ts'
import type { Step } from '../state/entries.ts'
import { EXPIRED, MIGRATED, NOT_MIGRATED, valueResponse } from '../calls/messages.ts'
import type { BatchRequest, CallRequest, OpenRequest } from '../calls/messages.ts'
import { ENDED_FLOOR } from '../state/sessions.ts'
import { withStack } from '../calls/stacks.ts'
import { writeRecords } from '../store/records/record-admin.ts'
import type { WriteRequest } from '../store/records/record-admin.ts'
import { runTaskRequest } from '../store/tasks/task-request.ts'
import type { TaskRequest } from '../store/tasks/task-steps.ts'
import { cancelByOperator, fireTimer } from '../store/timers/timer-firing.ts'
import type { Outcome } from '../calls/stacks.ts'

export class Batch {
  readonly #runner: CommandRunner
  /** By session and number, for a retry that arrives in the same batch. */
  readonly #responses = new Map<string, Map<number, string>>()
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

  /** The effects, in lines that are quick to apply. */
  lines(): Generator<string> {
    return this.#runner.writes.lines()
  }

  /**
   * Runs a request, unless it has run before, and returns its response. Throws if it cannot run now.
   *
   * @param failure - what its function throws instead of running
   */
  run(request: BatchRequest | TaskRequest | WriteRequest, failure?: Error): string {
    this.#runner.failure = failure
    if (request.type === 'task') return valueResponse(runTaskRequest(this.#runner, request))
    if (request.type === 'cancel') return valueResponse(cancelByOperator(this.#runner, request))
    if (request.type === 'write') return JSON.stringify(writeRecords(this.#runner, request))
    if (request.type === 'migrate')
      return this.#runner.migrate(request.key) ? MIGRATED : NOT_MIGRATED
    return request.type === 'open' ? this.#open(request) : this.#call(request)
  }

  /** Runs a timer of the shard, or of a key in a store with `perKey`, if it is still due. */
  fire(id: string, key?: string, failure?: Error): void {
    this.#runner.failure = failure
    fireTimer(this.#runner, { id, key })
  }

  /** Restores the state, even if a time limit has stopped the batch. */
  undo(): void {
    this.#runner.writes.undo()
  }

  /** Predicts the id that `Sessions.open` will assign. The revision check ensures that no other batch opens a session first. */
  #open({ nonce, user }: OpenRequest): string {
    this.#add(['open', ownedBy(user, `${nonce}`)])
    return valueResponse(`${this.#runner.machine.sessions.opened + ++this.#opened}-${nonce}`)
  }

  #call(call: CallRequest): string {
    const { sessions } = this.#runner.machine
    const { seq, floor } = call
    const session = ownedBy(call.user, call.session)
    if (!sessions.accepts(session, seq)) return EXPIRED
    const responses = this.#responses.get(session) ?? new Map<number, string>()
    const earlier = sessions.responseTo(session, seq) ?? responses.get(seq)
    this.#repeatedLength += earlier?.length ?? 0
    if (earlier !== undefined) return earlier
    if (call.isEndUser && this.#endExcess(call.user ?? '').includes(session)) return EXPIRED
    const response = this.#runner.invoke('command', call)
    this.#responses.set(session, responses.set(seq, response))
    this.#add(['respond', session, seq, floor, response])
    return withStack(response, call, this.outcomes.at(-1)?.thrown)
  }

  /** A user who never acknowledges responses would otherwise fill the session table, and evict everyone else. */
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

/** The id under which a session is stored. A client cannot name another user's. */
function ownedBy(user: string | undefined, id: string): string {
  return user === undefined ? id : `${id.replaceAll('@', '')}@${user}`
}
