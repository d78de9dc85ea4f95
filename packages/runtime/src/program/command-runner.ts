// Runs the application's functions within a batch. Each either succeeds and fits the quota, or changes nothing.
import type { QuorateError } from '@quorate/core'
import { valueAt, watchErasure } from '../json/new-fields.ts'
import type { Field } from '../json/new-fields.ts'
import { copyOf } from '../json/values.ts'
import type { Container } from '../json/values.ts'
import { BatchWrites } from './batch-writes.ts'
import type { Savepoint } from './batch-writes.ts'
import { BuiltInGuard } from './built-in-guard.ts'
import { commandContext, timersOf, unknownTimeError } from './command-context.ts'
import type { Run, Scope } from './command-context.ts'
import type { ProgramContext } from './context.ts'
import type { Step } from './entries.ts'
import { errorText } from './failed-timers.ts'
import type { ProgramMachine } from './machine.ts'
import { errorResponse, isErrorResponse } from './messages.ts'
import type { Invocation } from './messages.ts'
import { invoke } from './program.ts'
import {
  isStopped,
  migratedCopy,
  migrationCodeOf,
  notMigratedError,
} from './records/record-migration.ts'
import { RecordWrites } from './records/record-writes.ts'
import { needsMigration } from './records/record.ts'
import type { StoredRecord } from './records/record.ts'
import { derivedIdentities, identityOf, randomIdentities } from './tasks/identities.ts'
import type { Identities } from './tasks/identities.ts'
import { isTask } from './tasks/stored-task.ts'
import type { StoredTimer, StoredTimers, TimerId } from './timers.ts'

type Kind = 'command' | 'timer'

/** A command or timer that has run, or a record's migration that has failed. */
export interface Outcome {
  readonly kind: Kind | 'migration'
  /** The name of the command, or the key of the record. */
  readonly name: string
  /** The response, if the function has thrown. */
  readonly failure: string | undefined
  readonly thrown?: unknown
}

/** What a batch needs of its replica. */
export type BatchContext = Pick<ProgramContext, 'machine' | 'checkGrowth' | 'store'>

interface Result {
  response: string
  hasChanged: boolean
  isDeleted: boolean
}

export class CommandRunner {
  readonly machine: ProgramMachine
  readonly writes: BatchWrites
  readonly outcomes: Outcome[] = []
  /** The keys whose timers wait for the next batch; see `timer-firing.ts`. */
  readonly deferredKeys: Set<string | undefined> = new Set()
  /** What every function throws instead of running. */
  readonly failure: Error | undefined
  /** How many functions were refused for lack of space. */
  refusals = 0
  readonly #context: BatchContext
  readonly #records: RecordWrites
  readonly #nowMs: number | undefined
  readonly #builtIns: BuiltInGuard
  readonly #randomIdentities: Identities
  readonly #erased: Field[] = []
  /** Set if the current function has asked for the time while it is unknown. */
  #timeError: QuorateError | undefined

  constructor(context: BatchContext, nowMs: number | undefined, failure: Error | undefined) {
    this.machine = context.machine
    this.writes = new BatchWrites(this.machine)
    this.failure = failure
    this.#context = context
    this.#records = new RecordWrites(this.machine, this.writes)
    this.#nowMs = nowMs
    this.#randomIdentities = randomIdentities(this.now, this.machine.random)
    this.#builtIns = new BuiltInGuard(this.machine.program)
  }

  shareComparisons(): void {
    this.#builtIns.isShared = true
  }

  readonly now = (): number => {
    if (this.#nowMs !== undefined) return this.#nowMs
    throw (this.#timeError = unknownTimeError())
  }

  identityOf({ id, key }: TimerId, timer: StoredTimer): string {
    return identityOf(timer, id, this.#context.store, key ?? this.machine.shard)
  }

  /**
   * Runs a command and returns its response. Throws if it needs the time, which is unknown.
   *
   * @param freed - the bytes that the command may use even on a full host
   */
  invoke(kind: Kind, call: Invocation, freed: number = 0): string {
    const { machine, writes } = this
    const before = writes.savepoint()
    let response: string
    let thrown: unknown
    try {
      if (this.failure !== undefined) throw this.failure
      if (kind === 'command') machine.checkKey(call.key)
      const { state, unknownFields, program } = machine
      const erased = unknownFields.length > 0 ? watchErasure(state, unknownFields) : undefined
      response = program.isPerKey
        ? this.#runOnRecord(kind, call, before)
        : this.#run(kind, call, undefined).response
      if (writes.growth - before.growth > freed) this.#reserve()
      if (erased !== undefined) this.#undeclare(erased())
    } catch (error) {
      thrown = error
      response = this.#abort(error, before)
    }
    const failure = isErrorResponse(response) ? response : undefined
    this.outcomes.push({ kind, name: call.name, failure, thrown })
    return response
  }

  /** Brings a record up to date, or stores why that fails. Returns `false` if there is no space for it. */
  migrate(kind: Kind, key: string): boolean {
    const { program, records } = this.machine
    const record = program.isPerKey ? records.get(key) : undefined
    if (record === undefined || isStopped(record, program)) return true
    const [before, refusals] = [this.writes.savepoint(), this.refusals]
    try {
      if (!needsMigration(record, program.version)) this.#records.complete(key, record)
      else if (this.failure === undefined) this.#storeMigrated(kind, key, record)
      else throw this.failure
      if (this.writes.growth > before.growth) this.#reserve()
    } catch (thrown) {
      const failure = this.#abort(thrown, before)
      if (this.refusals > refusals) return false
      const stoppedCode = this.failure && migrationCodeOf(program)
      if (this.#records.noteFailure(key, { error: errorText(failure), stoppedCode }))
        this.outcomes.push({ kind: 'migration', name: key, failure, thrown })
    }
    return true
  }

  /** Changes the timers of the shard, or of a key in a store with `perKey`. Returns the growth of the state. */
  changeTimers(key: string | undefined, change: (timers: StoredTimers) => void): number {
    const { program, records, version } = this.machine
    const { growth } = this.writes
    const isRecord = program.isPerKey && key !== undefined
    // The last task of a deleted key takes the record with it, but may then fail or be postponed.
    if (isRecord && records.get(key) === undefined) this.writes.putRecord(key, { version })
    this.writes.change(key, (scope) => change(timersOf(scope)))
    if (isRecord) this.#records.dropIfEmpty(key)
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

  /** Restores the state. It then throws if the batch must not be proposed; see {@link BuiltInGuard}. */
  undo(): void {
    this.#builtIns.repair()
    this.writes.undo()
    this.#builtIns.end()
  }

  /** The quota sees the migration and the command together, so that a full host can still delete an old record. */
  #runOnRecord(kind: Kind, call: Invocation, before: Savepoint): string {
    const { program, records } = this.machine
    const key = call.key as string
    let [record, beforeCreation] = [records.get(key), before]
    if (needsMigration(record, program.version)) {
      try {
        this.#storeMigrated(kind, key, record as StoredRecord)
      } catch (cause) {
        return this.#runWithoutState(kind, call, notMigratedError(call, program.version, cause))
      }
      record = records.get(key)
      beforeCreation = this.writes.savepoint()
    }
    const exists = record?.state !== undefined
    if (exists) this.#records.complete(key, record as StoredRecord)
    else this.#records.create(key)
    const { response, hasChanged, isDeleted } = this.#run(kind, call, exists)
    if (!exists && !hasChanged) this.writes.rollBack(beforeCreation)
    else if (isDeleted) this.#records.delete(key)
    else if (hasChanged) this.#records.noteRemovedFields(key)
    return response
  }

  /** A command that deletes its key without looking at the state needs no migration. Any other fails with `error`. */
  #runWithoutState(kind: Kind, call: Invocation, error: Error): string {
    let hasLooked = false
    const refuse = (): never => {
      hasLooked = true
      throw error
    }
    // The inner proxy makes `refuse` every trap of the outer one.
    const unreadable = new Proxy({}, new Proxy({}, { get: () => refuse }))
    const { response, isDeleted } = this.#run(kind, call, true, unreadable)
    if (hasLooked || !isDeleted) throw error
    this.#records.delete(call.key as string)
    return response
  }

  /** @param standIn - what the command gets instead of its state */
  #run(kind: Kind, call: Invocation, exists: boolean | undefined, standIn?: object): Result {
    const { program, shard } = this.machine
    // A client must not choose an identity by adding it to its request.
    const parent = kind === 'timer' ? (call as StoredTimer).identity : undefined
    const identities = parent === undefined ? this.#randomIdentities : derivedIdentities(parent)
    const { user, key } = call
    const result = { response: '', hasChanged: false, isDeleted: false }
    const write = (scope: Scope): void => {
      const run: Run = {
        scope,
        user,
        key,
        shard,
        exists,
        now: this.now,
        identities,
        isDeleted: false,
      }
      const self = program.hasContext ? commandContext(program, run) : program.commands
      result.response = this.#builtIns.run(kind, () =>
        invoke(program, kind, call, standIn ?? scope.state, self),
      )
      result.isDeleted = run.isDeleted
      this.#checkTime()
    }
    result.hasChanged = this.writes.change(key, write, program.hasContext)
    return result
  }

  #storeMigrated(kind: Kind, key: string, record: StoredRecord): void {
    const { program, shard } = this.machine
    // A migration that schedules a stored timer again only converts it. The timer may have fired before a restore.
    const ofTimer = (id: string): string => {
      const stored = record.timers?.[id]
      return stored === undefined || isTask(stored)
        ? this.#randomIdentities.ofTimer(id)
        : this.identityOf({ id, key }, stored)
    }
    const where = { key, shard, now: this.now, identities: { ofTimer } }
    const migrated = this.#builtIns.run(kind, () => migratedCopy(program, record, where))
    this.#checkTime()
    this.writes.putRecord(key, migrated)
    if (migrated.state === undefined) this.#records.delete(key)
  }

  /** A function that has caught the error of `this.now()` must still run again later. */
  #checkTime(): void {
    if (this.#timeError !== undefined) throw this.#timeError
  }

  /** Undoes a function that has thrown, and returns its response. */
  #abort(thrown: unknown, before: Savepoint): string {
    this.#builtIns.repair()
    // The error's code may be a part of the draft.
    const response = errorResponse(thrown)
    this.writes.rollBack(before)
    const timeError = this.#timeError
    this.#timeError = undefined
    if (timeError !== undefined) throw timeError
    return response
  }

  #reserve(): void {
    try {
      this.#context.checkGrowth?.(this.writes.growth)
    } catch (error) {
      this.refusals++
      throw error
    }
  }

  /** `state.stats = { count: 0 }` in old code drops a new `stats.max`. The release that has the field must add it again. */
  #undeclare(fields: readonly Field[]): void {
    if (fields.length === 0) return
    this.#erased.push(...fields)
    const { version, ledger } = this.machine
    const initial = copyOf(ledger?.initial as Container, 'initial')
    for (const [path, key] of this.#erased) delete (valueAt(initial, path) as Container)[key]
    this.writes.add(JSON.stringify(['version', version, initial] satisfies Step))
  }
}
