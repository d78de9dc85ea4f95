// Runs commands on the applied state, collects their effects, and undoes them. A batch must be used and undone without
// an `await`. Its responses count only once its effects are applied at the revision that it has read.
//
// A time limit can stop a batch anywhere. Each draft is therefore listed before its first write, and `undo` still works.
import { QuorateError } from '@quorate/core'
import { Draft } from '../json/draft.ts'
import type { AddedKeys } from '../json/draft.ts'
import { valueAt, watchErasure } from '../json/new-fields.ts'
import type { Field } from '../json/new-fields.ts'
import { copyOf } from '../json/values.ts'
import type { Container } from '../json/values.ts'
import { BuiltInGuard } from './built-in-guard.ts'
import type { ProgramContext } from './context.ts'
import { lineOf } from './entries.ts'
import type { Step } from './entries.ts'
import { cancelTimer, forgetFailure, recordFailure } from './failed-timers.ts'
import { EXPIRED, errorResponse, isErrorResponse, valueResponse } from './messages.ts'
import type { CallRequest, CancelRequest, Invocation, OpenRequest, Request } from './messages.ts'
import { invoke } from './program.ts'
import { withStack } from './stacks.ts'
import { FAILURES_ID } from './timers.ts'
import type { StoredTimer, StoredTimers } from './timers.ts'

/** A timer has no caller who could retry. It waits this long for free space, or for a host that has its command. */
const POSTPONE_MS = 5_000

/** A command or timer that has run. */
export interface Outcome {
  readonly kind: 'command' | 'timer'
  readonly name: string
  /** The response, if the function has thrown. */
  readonly failure: string | undefined
  readonly thrown?: unknown
}

export class Batch {
  /** The length of the effects and repeated responses, in characters. */
  length = 0
  readonly outcomes: Outcome[] = []
  readonly #context: Pick<ProgramContext, 'machine' | 'checkGrowth'>
  readonly #nowMs: number | undefined
  readonly #failure: Error | undefined
  readonly #builtIns: BuiltInGuard
  readonly #steps: string[] = []
  readonly #drafts: Draft[] = []
  readonly #added: AddedKeys = new Map()
  /** For a retry that arrives in the same batch. */
  readonly #responses = new Map<string, string>()
  readonly #erased: Field[] = []
  #opened = 0
  #growth = 0
  /** How many functions were refused for lack of space. */
  #refusals = 0
  /** Set if the current command has asked for the time while it is unknown. */
  #timeError: QuorateError | undefined

  /** @param failure - what every function throws instead of running */
  constructor(
    context: Pick<ProgramContext, 'machine' | 'checkGrowth'>,
    nowMs: number | undefined,
    failure?: Error,
  ) {
    this.#failure = failure
    this.#context = context
    this.#nowMs = nowMs
    this.#builtIns = new BuiltInGuard(context.machine.program)
  }

  /** The effects, in lines that are quick to apply. */
  *lines(): Generator<string> {
    for (let at = 0; at < this.#steps.length; at += 2_048)
      yield lineOf(this.#steps.slice(at, at + 2_048))
  }

  /** Runs a request, unless it has run before, and returns its response. Throws if it cannot run now. */
  run(request: Request | CancelRequest): string {
    if (request.type === 'cancel') return this.#cancel(request)
    return request.type === 'open' ? this.#open(request) : this.#call(request)
  }

  /** The response to a call in the applied state, whichever batch has run it. */
  appliedResponseTo({ user, session, seq }: CallRequest): string | undefined {
    return this.#context.machine.sessions.responseTo(ownedBy(user, session), seq)
  }

  /** Deletes a timer and runs its command, unless the batch has cancelled or postponed it. */
  fire(id: string): void {
    const { tree, program } = this.#context.machine
    const timer = (tree.root['timers'] as StoredTimers)[id]
    if (timer === undefined || timer.at > this.#now()) return
    const freed = -this.#setTimer(id, undefined)
    const refusals = this.#refusals
    // The command may change its arguments, which are part of the applied state.
    const response = this.#invoke('timer', JSON.parse(JSON.stringify(timer)) as StoredTimer, freed)
    const isUnknown = this.#failure === undefined && !Object.hasOwn(program.commands, timer.name)
    if (this.#refusals > refusals || isUnknown)
      this.#setTimer(id, { ...timer, at: this.#now() + POSTPONE_MS })
    else if (isErrorResponse(response))
      this.#changeTimers((timers) =>
        recordFailure(timers, id, { ...timer, at: this.#now() }, response),
      )
  }

  /** Restores the state. It then throws if the batch must not be proposed; see {@link BuiltInGuard}. */
  undo(): void {
    this.#builtIns.repair()
    for (const draft of this.#drafts.splice(0).reverse()) draft.undo()
    this.#builtIns.end()
  }

  /** `state.stats = { count: 0 }` in old code drops a new `stats.max`. The release that has the field must add it again. */
  #undeclare(fields: readonly Field[]): void {
    if (fields.length === 0) return
    this.#erased.push(...fields)
    const { version, ledger } = this.#context.machine
    const initial = copyOf(ledger?.initial as Container, 'initial')
    for (const [path, key] of this.#erased) delete (valueAt(initial, path) as Container)[key]
    this.#add(JSON.stringify(['version', version, initial] satisfies Step))
  }

  /** Returns the growth of the state. */
  #setTimer(id: string, timer: StoredTimer | undefined): number {
    return this.#changeTimers((timers) => void (timers[id] = timer))
  }

  #changeTimers(change: (timers: StoredTimers) => void): number {
    const draft = new Draft(this.#context.machine.tree.root, this.#added)
    this.#drafts.push(draft)
    change(timersOf(draft))
    const { changes, growth } = draft.finish()
    for (const change of changes) this.#add(change)
    return growth
  }

  #cancel({ id }: CancelRequest): string {
    let existed = false
    this.#changeTimers((timers) => {
      const hadFailed = forgetFailure(timers, id)
      existed = cancelTimer(timers, id) || hadFailed
    })
    return valueResponse(existed)
  }

  #open({ nonce, user }: OpenRequest): string {
    this.#add(JSON.stringify(['open', ownedBy(user, `${nonce}`)] satisfies Step))
    return valueResponse(`${this.#context.machine.sessions.opened + ++this.#opened}-${nonce}`)
  }

  #call(call: CallRequest): string {
    const { sessions } = this.#context.machine
    const { seq, floor } = call
    const session = ownedBy(call.user, call.session)
    if (!sessions.accepts(session, seq)) return EXPIRED
    const id = `${seq}/${session}`
    const earlier = sessions.responseTo(session, seq) ?? this.#responses.get(id)
    this.length += earlier?.length ?? 0
    if (earlier !== undefined) return earlier
    const response = this.#invoke('command', call)
    this.#responses.set(id, response)
    this.#add(JSON.stringify(['respond', session, seq, floor, response] satisfies Step))
    return withStack(response, call, this.outcomes.at(-1)?.thrown)
  }

  /** @param freed - the bytes that the command may use even on a full host */
  #invoke(kind: Outcome['kind'], call: Invocation, freed: number = 0): string {
    const { tree, program, state, unknownFields } = this.#context.machine
    const erased = unknownFields.length > 0 ? watchErasure(state, unknownFields) : undefined
    const draft = new Draft(tree.root, this.#added, program.hasContext, tree.index)
    this.#drafts.push(draft)
    const self = program.hasContext ? this.#thisOf(draft, call.user) : program.commands
    let response: string
    let thrown: unknown
    try {
      if (this.#failure !== undefined) throw this.#failure
      response = this.#builtIns.run(kind, () =>
        invoke(program, kind, call, draft.root['state'], self),
      )
      if (this.#timeError !== undefined) throw this.#timeError
      const { changes, growth } = draft.finish()
      if (growth > freed) this.#reserve(growth)
      this.#growth += growth - freed
      for (const change of changes) this.#add(change)
      if (erased !== undefined) this.#undeclare(erased())
    } catch (error) {
      this.#builtIns.repair()
      thrown = error
      // The error's code may be a part of the draft.
      response = errorResponse(error)
      draft.undo()
      this.#drafts.pop()
      const timeError = this.#timeError
      this.#timeError = undefined
      if (timeError !== undefined) throw timeError
    }
    const failure = isErrorResponse(response) ? response : undefined
    this.outcomes.push({ kind, name: call.name, failure, thrown })
    return response
  }

  #reserve(bytes: number): void {
    try {
      this.#context.checkGrowth?.(this.#growth + bytes)
    } catch (error) {
      this.#refusals++
      throw error
    }
  }

  #thisOf(draft: Draft, user: string | undefined): object {
    const { commands } = this.#context.machine.program
    return {
      user,
      now: (): number => this.#now(),
      schedule: (id: string, delayMs: number, name: string, ...given: unknown[]): void => {
        if (typeof id !== 'string' || !Number.isFinite(delayMs) || !Object.hasOwn(commands, name)) {
          const message = `schedule needs a string id, a delay in milliseconds and the name of a command, got ${typeof id}, ${delayMs} and "${name}"`
          throw new QuorateError('INVALID_ARGUMENT', message)
        }
        if (id === FAILURES_ID)
          throw new QuorateError('INVALID_ARGUMENT', 'this timer id is reserved; use another id')
        forgetFailure(timersOf(draft), id)
        const args = Object.assign({ length: given.length }, given)
        timersOf(draft)[id] = { at: Math.ceil(this.#now() + delayMs), name, args, user }
      },
      cancel: (id: string): boolean => cancelTimer(timersOf(draft), id),
    }
  }

  #now(): number {
    if (this.#nowMs !== undefined) return this.#nowMs
    const message = 'the hosts do not agree on the time yet; check their clocks'
    throw (this.#timeError = new QuorateError('UNAVAILABLE', message))
  }

  #add(step: string): void {
    this.#steps.push(step)
    this.length += step.length
  }
}

function timersOf(draft: Draft): StoredTimers {
  return draft.root['timers'] as StoredTimers
}

/** The id under which a session is stored. A client cannot name another user's. */
function ownedBy(user: string | undefined, id: string): string {
  return user === undefined ? id : `${id.replaceAll('@', '')}@${user}`
}
