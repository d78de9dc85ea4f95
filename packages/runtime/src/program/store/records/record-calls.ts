// Implements `this.call`, with which a command runs a command or query of another record (ADR 122).
// The called function writes to the batch of its caller, so all changes commit together.
//
// A caller may catch what the called function throws, because that call is undone. Every other
// failure is a refusal, and fails the outermost command even if it is caught. Otherwise a command
// that reads an error as "the address is taken" would commit that answer because of a limit.
import { QuorateError, flatKey, isQuorateError } from '@quorate/core'
import { suspendAssigned } from '../../../json/assigned.ts'
import { withinGuard } from '../../../json/built-ins.ts'
import type { Draft } from '../../../json/draft.ts'
import { checkedJson } from '../../../json/values.ts'
import type { Invocation, Response } from '../../calls/messages.ts'
import { isCallKey } from '../../state/placement.ts'
import type { Runner } from '../../state/state-form.ts'
import { calleeIdentities } from '../tasks/identities.ts'
import type { Identities } from '../tasks/identities.ts'
import { recordForm } from './record-form.ts'
import { notMigratedError } from './record-migration.ts'
import { needsMigration } from './record.ts'

const DEPTH_MAX = 8
const RECORDS_MAX = 100
/** A batch keeps the writes of every call, so an endless loop would fill the heap. */
const CALLS_MAX = 1_000
/** Records on disk stay in the cache until the batch ends. */
const STORED_BYTES_MAX = 16_777_216

/** The parts of `CommandRunner` that a call uses. */
interface CallRunner extends Runner {
  readonly writes: Runner['writes'] & { readOnlyDraft(): Draft }
  readonly deferredKeys: Set<string | undefined>
  checkOpen(key: string): void
}

/** The outermost command, which a client or a timer has started. */
export interface Origin {
  readonly call: Invocation
  /** The identity of the timer that runs the command, if any. */
  readonly parent: string | undefined
  /** Whether `allowCall` must allow each call. */
  readonly isRestricted: boolean
}

/** The calls of one outermost command. */
export class RecordCalls {
  readonly origin: Origin
  /** The error with which the outermost command must fail. */
  refusal: Error | undefined
  readonly #runner: CallRunner
  /** The keys of the running functions, outermost first. */
  readonly #running: string[]
  /** The called keys. The value is set if a timer runs the outermost command. */
  readonly #called = new Map<string, Identities | undefined>()
  #calls = 0
  #storedBytes = 0

  constructor(runner: CallRunner, origin: Origin) {
    this.origin = origin
    this.#runner = runner
    this.#running = [origin.call.key as string]
  }

  /** Returns the derived identities of a called record, or `undefined` if they are random. */
  identitiesOf(key: string | undefined): Identities | undefined {
    return this.#called.get(key as string)
  }

  /** Runs a function of another record, and returns a copy of its result. */
  run(given: unknown, name: string, args: readonly unknown[]): unknown {
    if (this.refusal !== undefined) throw this.refusal
    const json = checkedJson(Object.assign({ length: args.length }, args), 'the arguments')
    let outcome: Response | { readonly thrown: unknown }
    try {
      const key = this.#admit(flatKey(given as string), name)
      const resume = suspendAssigned()
      this.#running.push(key)
      outcome = withinGuard(() => this.#attempt(key, name, JSON.parse(json) as Invocation['args']))
      this.#running.pop()
      resume()
    } catch (error) {
      // This may also be a stack overflow, which has left a call half undone.
      throw (this.refusal ??= error as Error)
    }
    if ('thrown' in outcome) throw outcome.thrown
    return outcome.value
  }

  /** Runs the function, and undoes it if it throws. Only refusals are thrown. */
  #attempt(
    key: string,
    name: string,
    args: Invocation['args'],
  ): Response | { readonly thrown: unknown } {
    const runner = this.#runner
    const { machine, writes } = runner
    const before = writes.savepoint()
    this.#migrate(key)
    // `isFromHost` lets the call reach an internal function.
    const call = { name, args, key, user: this.origin.call.user, isFromHost: true } as const
    try {
      const response = Object.hasOwn(machine.program.queries, name)
        ? recordForm.runQuery(machine, call, writes.readOnlyDraft())
        : recordForm.runCommand(runner, 'command', call)
      return JSON.parse(response) as Response
    } catch (thrown) {
      if (isQuorateError(thrown, 'LIMIT_EXCEEDED')) throw thrown
      writes.rollBack(before)
      return { thrown }
    }
  }

  #migrate(key: string): void {
    const runner = this.#runner
    const { program, records } = runner.machine
    const stored = records.get(key)
    if (stored === undefined || !needsMigration(stored, program.version)) return
    runner.deferredKeys.add(key)
    try {
      runner.storeMigrated(key, stored)
    } catch (cause) {
      throw notMigratedError(this.origin.call, program.version, cause, 'a called record')
    }
  }

  /** Returns the key, or throws if the running function must not call it. */
  #admit(key: unknown, name: string): string {
    const { program } = this.#runner.machine
    const { call, isRestricted } = this.origin
    const from = this.#running.at(-1) as string
    if (!isCallKey(key)) throw invalid('the key must be a string or tuple of at most 1024 bytes')
    const tag = program.tagOf?.(from)
    if (tag === null) {
      const message =
        'this.call: the partitioner of this store could separate the keys of a hash tag; use the option shards instead of partitioner'
      throw new QuorateError('NOT_SUPPORTED', message)
    }
    if (tag === undefined || program.tagOf?.(key) !== tag)
      throw invalid(
        `both keys must have the same hash tag, as in "{acme}/1" and "{acme}/2", got ${JSON.stringify(from)} and ${JSON.stringify(key)}; use a task for other keys`,
      )
    if (this.#running.includes(key))
      throw invalid(
        `a command of ${JSON.stringify(key)} is already running; return data to it instead of calling it`,
      )
    if (isRestricted && program.allowCall?.({ user: call.user, from, key, name }) !== true) {
      const message = `this.call: the store's option allowCall must allow "${name}" on another record for this caller`
      throw new QuorateError('UNAUTHORIZED', message)
    }
    if (this.#running.length > DEPTH_MAX) throw exceeded(`nest at most ${DEPTH_MAX} calls`)
    if (++this.#calls > CALLS_MAX) throw exceeded(`make at most ${CALLS_MAX} calls`)
    if (!this.#called.has(key)) this.#load(key)
    return key
  }

  #load(key: string): void {
    const { parent } = this.origin
    if (this.#called.size === RECORDS_MAX) throw exceeded(`call at most ${RECORDS_MAX} records`)
    if (this.#storedBytes > STORED_BYTES_MAX)
      throw exceeded(`load at most ${STORED_BYTES_MAX} bytes of records from disk`)
    this.#runner.checkOpen(key)
    this.#storedBytes += this.#runner.machine.records.storedBytesOf(key)
    this.#called.set(key, parent === undefined ? undefined : calleeIdentities(parent, key))
  }
}

function invalid(rule: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', `this.call: ${rule}`)
}

function exceeded(rule: string): QuorateError {
  const message = `this.call: a command must ${rule}; split the work into several commands`
  return new QuorateError('LIMIT_EXCEEDED', message)
}
