// Runs the application's functions within a batch. Each either succeeds and fits the quota, or changes nothing.
import type { QuorateError } from '@quorate/core'
import { valueAt, watchErasure } from '../../json/new-fields.ts'
import type { Field } from '../../json/new-fields.ts'
import { copyOf } from '../../json/values.ts'
import type { Container } from '../../json/values.ts'
import { BatchWrites } from './batch-writes.ts'
import type { CommandKind, RunResult, Savepoint } from '../state/state-form.ts'
import { commandContext, timersOf, unknownTimeError } from '../store/command-context.ts'
import type { Run, Scope, Target } from '../store/command-context.ts'
import type { ProgramContext } from '../replica/context.ts'
import type { Step } from '../state/entries.ts'
import type { ProgramMachine } from '../state/machine.ts'
import { errorResponse, isErrorResponse } from '../calls/messages.ts'
import type { CallRequest, Invocation } from '../calls/messages.ts'
import { CallerRows } from '../store/callers/caller-rows.ts'
import { checkUserBytes } from '../store/callers/charges.ts'
import { invoke } from '../program.ts'
import { derivedIdentities, identityOf, randomIdentities } from '../store/tasks/identities.ts'
import type { Identities } from '../store/tasks/identities.ts'
import type { StoredTimer, StoredTimers } from '../store/timers/stored-timers.ts'
import type { TimerId } from '../store/timers/timers.ts'
import type { Outcome } from '../calls/stacks.ts'
import { isStopped, migratedCopy, migrationCodeOf } from '../store/records/record-migration.ts'
import { completeRecord, deleteRecord, noteFailure } from '../store/records/record-writes.ts'
import { needsMigration } from '../store/records/record.ts'
import type { StoredRecord } from '../store/records/record.ts'
import { errorText } from '../store/timers/failed-timers.ts'
import { isTimer } from '../store/timers/stored-timers.ts'

/** What a batch needs of its replica. */
export type BatchContext = Pick<
  ProgramContext,
  'machine' | 'checkGrowth' | 'checkOutcomeGrowth' | 'keepsWork' | 'store'
>

/** The members of a call that limit its growth. */
type Caller = Pick<CallRequest, 'user' | 'bytesMax'>

export class CommandRunner {
  readonly machine: ProgramMachine
  readonly writes: BatchWrites
  readonly callers: CallerRows
  readonly #randomIdentities: Identities
  readonly outcomes: Outcome[] = []
  /** The keys whose timers wait for the next batch; see `timer-firing.ts`. */
  readonly deferredKeys: Set<string | undefined> = new Set()
  /** While this error is set, functions do not run and fail with it instead. */
  failure: Error | undefined
  /** How many functions were refused for lack of space. */
  refusals = 0
  readonly #context: BatchContext
  readonly #nowMs: number | undefined
  readonly #erased: Field[] = []
  /** Set if the current function has asked for the time while it is unknown. */
  #timeError: QuorateError | undefined

  constructor(context: BatchContext, nowMs: number | undefined) {
    this.machine = context.machine
    this.writes = new BatchWrites(this.machine)
    this.callers = new CallerRows(this.machine.callers, this.writes)
    this.#context = context
    this.#nowMs = nowMs
    this.#randomIdentities = randomIdentities(this.now, this.machine.random)
  }

  readonly now = (): number => {
    if (this.#nowMs !== undefined) return this.#nowMs
    throw (this.#timeError = unknownTimeError())
  }

  /** Like `now`, for use outside the application's functions. */
  requireTime(): number {
    if (this.#nowMs === undefined) throw unknownTimeError()
    return this.#nowMs
  }

  get keepsWork(): boolean {
    return this.#context.keepsWork?.() === true
  }

  identityOf({ id, key }: TimerId, timer: StoredTimer): string {
    return identityOf(timer, id, this.#context.store, key ?? this.machine.shard)
  }

  /**
   * Runs a command and returns its response. Throws if it needs the time, which is unknown.
   *
   * @param freed - the bytes that the command may use even on a full host
   * @param receiptBytes - the space that storing a response will take
   */
  invoke(
    kind: CommandKind,
    call: Invocation & Caller,
    freed: number = 0,
    receiptBytes?: (response: string) => number,
  ): string {
    const { machine, writes, refusals } = this
    const before = writes.savepoint()
    let response: string
    let thrown: unknown
    try {
      if (this.failure !== undefined) throw this.failure
      if (kind === 'command') machine.form.checkKey(machine, call.key)
      const { state, unknownFields } = machine
      const erased = unknownFields.length > 0 ? watchErasure(state, unknownFields) : undefined
      response = machine.form.runCommand(this, kind, call)
      const extra = receiptBytes?.(response) ?? 0
      if (writes.growth + extra - before.growth > freed)
        this.#admit(call, before, extra, kind === 'timer')
      if (erased !== undefined) this.#undeclare(erased())
    } catch (error) {
      thrown = error
      response = this.#abort(error, before)
      try {
        const extra = receiptBytes?.(response) ?? 0
        if (extra > 0) this.#admit(call, before, extra)
      } catch (refusal) {
        response = errorResponse(refusal)
      }
    }
    const failure = isErrorResponse(response) ? response : undefined
    const isWaiting = kind === 'timer' && this.refusals > refusals
    this.outcomes.push({ kind, name: call.name, failure, thrown, isWaiting })
    return response
  }

  /** Brings a record up to date, or stores why that fails. Returns `false` if there is no space for it. */
  migrate(key: string): boolean {
    const { machine, writes, refusals } = this
    const { program } = machine
    const record = machine.form.recordOf(machine, key)
    if (record === undefined || isStopped(record, program)) return true
    const before = writes.savepoint()
    try {
      if (!needsMigration(record, program.version)) completeRecord(this, key)
      else if (this.failure === undefined) this.storeMigrated(key, record)
      else throw this.failure
      if (writes.growth > before.growth) this.#reserve()
    } catch (thrown) {
      const failure = this.#abort(thrown, before)
      if (this.refusals > refusals) return false
      const stoppedCode = this.failure && migrationCodeOf(program)
      if (noteFailure(this, key, { error: errorText(failure), stoppedCode }))
        this.outcomes.push({ kind: 'migration', name: key, failure, thrown })
    }
    return true
  }

  storeMigrated(key: string, record: StoredRecord): void {
    const { program, shard } = this.machine
    // A migration that schedules a stored timer again only converts it. The timer may have fired before a restore.
    const ofTimer = (id: string): string => {
      const stored = record.timers?.[id]
      return isTimer(stored)
        ? this.identityOf({ id, key }, stored)
        : this.#randomIdentities.ofTimer(id)
    }
    const where = { key, shard, now: this.now, identities: { ofTimer } }
    const migrated = this.#guarded(() => migratedCopy(program, record, where))
    this.writes.putRecord(key, migrated)
    if (migrated.state === undefined) deleteRecord(this, key)
  }

  /** Changes the timers of the shard, or of a key in a store with `perKey`. Returns the growth of the state. */
  changeTimers(key: string | undefined, change: (timers: StoredTimers) => void): number {
    const { growth } = this.writes
    this.machine.form.change(this, key, (scope) => change(timersOf(scope)))
    return this.writes.growth - growth
  }

  /** Makes changes that run no function of the application, or throws and makes none. */
  atomically(needsQuota: boolean, change: () => void): void {
    const before = this.writes.savepoint()
    try {
      change()
      if (needsQuota && this.writes.growth > before.growth) this.#reserve()
    } catch (error) {
      this.#abort(error, before)
      throw error
    }
  }

  /**
   * Calls a command's function on the scope of its key.
   *
   * @param standIn - an object to pass to the command instead of its state
   */
  run(kind: CommandKind, call: Invocation, target: Target, standIn?: object): RunResult {
    const { program, shard } = this.machine
    // A client must not choose an identity by adding it to its request.
    const parent = kind === 'timer' ? (call as StoredTimer).identity : undefined
    const identities = parent === undefined ? this.#randomIdentities : derivedIdentities(parent)
    const { user, key } = call
    let response = ''
    const write = (scope: Scope): void => {
      const run: Run = { scope, user, key, shard, target, now: this.now, identities }
      const self = program.hasContext ? commandContext(program, run) : program.commands
      response = this.#guarded(() => invoke(program, kind, call, standIn ?? scope.state, self))
    }
    const hasChanged = this.writes.change(key, write, program.hasContext)
    return { response, hasChanged }
  }

  /**
   * Runs code of the application. If `this.now()` has thrown because the time is unknown, this throws even if the code has
   * caught that error, so that the code runs again later.
   */
  #guarded<T>(code: () => T): T {
    const result = code()
    if (this.#timeError !== undefined) throw this.#timeError
    return result
  }

  /** Undoes a function that has thrown, and returns its response. */
  #abort(thrown: unknown, before: Savepoint): string {
    // Build the response before the rollback, because the error's `code` may refer to a part of the draft.
    const response = errorResponse(thrown)
    this.writes.rollBack(before)
    const timeError = this.#timeError
    this.#timeError = undefined
    if (timeError !== undefined) throw timeError
    return response
  }

  /** Throws unless the writes since `before`, and `extra` bytes, fit the caller's limit and the quota. */
  #admit(caller: Caller, before: Savepoint, extra: number, mayExceedQuota?: boolean): void {
    checkUserBytes(this.callers, caller, this.writes.growth + extra - before.growth)
    this.#reserve(extra, caller.bytesMax !== undefined, mayExceedQuota)
  }

  /** Throws unless the growth of the batch fits the quota. */
  #reserve(extra: number = 0, isLimitedUser?: boolean, mayExceedQuota: boolean = false): void {
    const { checkGrowth, checkOutcomeGrowth = checkGrowth } = this.#context
    const check: typeof checkGrowth = mayExceedQuota ? checkOutcomeGrowth : checkGrowth
    try {
      check?.(this.writes.growth + extra, isLimitedUser)
    } catch (error) {
      this.refusals++
      throw error
    }
  }

  /**
   * Removes erased fields from the declared `initial`, so that the release that has them adds them again. For example,
   * `state.stats = { count: 0 }` in old code erases a new field `stats.max`.
   */
  #undeclare(fields: readonly Field[]): void {
    if (fields.length === 0) return
    this.#erased.push(...fields)
    const { version, initial: declared } = this.machine.requireLedger()
    const initial = copyOf(declared, 'initial')
    for (const [path, key] of this.#erased) delete (valueAt(initial, path) as Container)[key]
    this.writes.add(JSON.stringify(['version', version, initial] satisfies Step))
  }
}
