// Migrates a state to this host's version, once a majority of the voters runs that version.
//
// The host claims the state, which pauses commands; runs the migrations on a copy; and proposes the difference as one
// batch. The claim is not needed for safety. Without it, a busy group would change before any large migration is uploaded.
import { QuorateError } from '@quorate/core'
import type { LogIndex } from '@quorate/core'
import { diff } from '../json/diff.ts'
import { missingFields, newFields, valueAt } from '../json/new-fields.ts'
import type { Field } from '../json/new-fields.ts'
import { copyTree } from '../json/snapshot.ts'
import { copyOf, isContainer } from '../json/values.ts'
import type { Container } from '../json/values.ts'
import { Exclusive } from '../time/exclusive.ts'
import { ignore, isPromise } from '../time/waiting.ts'
import type { ProgramContext } from './context.ts'
import { lineOf } from './entries.ts'
import type { Step } from './entries.ts'
import { majorityVersion, surveyMembers } from './peers.ts'
import type { Program } from './program.ts'
import { Upload, catchUp, propose } from './proposer.ts'

/** A claim ends after this long without progress. A slow migration can make its host seem unreachable for a while. */
const CLAIM_MS = { unreachable: 4_000, reachable: 60_000 }
/** A failed migration is tried again after this long, since commands may have corrected the data. */
const RETRY_MS = 60_000
const COMMIT_MS = 60_000

/** A host migrates one state at a time, because each needs a copy. */
const queues = new WeakMap<object, Exclusive>()

/** A migration function has thrown, or has left a state that is not JSON. */
class MigrationError extends Error {}

export class Migrator {
  /** Why the last migration on this host has failed. */
  failure: string | undefined
  readonly #context: ProgramContext
  #retryAtMs = 0
  #isMigrating = false
  /** The ledger when progress was last seen, and the time. */
  #progress: readonly [unknown, number] = [undefined, 0]

  constructor(context: ProgramContext) {
    this.#context = context
  }

  /** Whether {@link Migrator.step} has work, now or once other hosts are upgraded. */
  get hasWork(): boolean {
    const { ledger, program } = this.#context.machine
    if (ledger === undefined) return false
    return ledger.version < program.version || ledger.migrator === this.#context.host.id
  }

  /** Whether a host is migrating the state. */
  get isClaimed(): boolean {
    const { machine, host } = this.#context
    const migrator = machine.ledger?.migrator
    if (migrator === undefined) return false
    if (migrator === host.id) return this.#isMigrating
    const nowMs = host.clock.now()
    if (this.#progress[0] !== machine.ledger) this.#progress = [machine.ledger, nowMs]
    const limitMs = host.reachable(migrator) ? CLAIM_MS.reachable : CLAIM_MS.unreachable
    return nowMs - this.#progress[1] < limitMs
  }

  /** Ends a claim that this host has left behind, and migrates if it is time. */
  async step(): Promise<void> {
    const { host } = this.#context
    await this.#release()
    if (!(await this.#isDue())) return
    const queue = queues.get(host) ?? new Exclusive()
    queues.set(host, queue)
    try {
      await queue.run(() => this.#migrate())
    } catch (error) {
      if (!(error instanceof MigrationError)) throw error
      this.failure = `${error.message}; deploy a corrected migration, or the previous version`
      this.#retryAtMs = host.clock.now() + RETRY_MS
      host.logger.error({ ...this.#context.logFields, error: error.cause }, this.failure)
      await this.#release()
    }
  }

  async #release(): Promise<void> {
    const { machine, host } = this.#context
    if (machine.ledger?.migrator === host.id)
      await new Upload(this.#context, machine.ledger.revision).commit({})
  }

  async #isDue(): Promise<boolean> {
    const { machine, host } = this.#context
    const { version } = machine.program
    const isWanted = (): boolean => machine.version < version && !this.isClaimed
    if (host.clock.now() < this.#retryAtMs || !isWanted()) return false
    const survey = await surveyMembers(this.#context)
    return majorityVersion(this.#context, survey) >= version && isWanted()
  }

  async #migrate(): Promise<void> {
    const { machine, host, logFields } = this.#context
    await catchUp(this.#context)
    if (!(await this.#isDue()) || machine.ledger === undefined) return
    const { version, revision } = machine.ledger
    this.#isMigrating = true
    try {
      const claim = { type: 'claim', host: host.id, version, base: revision } as const
      if (!(await propose(this.#context, claim, undefined, {}))) return
      await catchUp(this.#context)
      const { ledger } = machine
      if (ledger?.migrator !== host.id || !(await this.#upload(ledger))) return
      this.failure = undefined
      const fields = { ...logFields, from: version, to: machine.program.version }
      host.logger.info(fields, 'a shard of a store was migrated')
      await catchUp(this.#context, { timeoutMs: COMMIT_MS })
    } finally {
      this.#isMigrating = false
    }
  }

  /** Resolves with whether the migrated state was applied. */
  async #upload(from: NonNullable<ProgramContext['machine']['ledger']>): Promise<boolean> {
    const { tree, state, program } = this.#context.machine
    const upload = new Upload(this.#context, from.revision)
    const copy: Container = {}
    for (const _ of tree.captured((capture) => copyTree(capture, { state }, copy)))
      await this.#nextTurn(from.revision)
    const steps = tree.captured(function* (capture) {
      try {
        runMigrations(program, from.version, from.initial, copy['state'] as Container)
        yield* diff(capture, ['state'], state, copy['state'] as Container)
      } catch (cause) {
        const reason = cause instanceof Error ? cause.message : String(cause)
        const message = `the migration from version ${from.version} to ${program.version} has failed: ${reason.slice(0, 1_024)}`
        throw new MigrationError(message, { cause })
      }
    })
    for (const changes of steps) {
      if (!(await upload.write(lineOf(changes)))) return false
      await this.#nextTurn(from.revision)
    }
    const last = JSON.stringify(['version', program.version, program.initial] satisfies Step)
    return (await upload.write(lineOf([last]))) && upload.commit({ timeoutMs: COMMIT_MS })
  }

  async #nextTurn(revision: LogIndex): Promise<void> {
    const { machine, host, replica } = this.#context
    await new Promise<void>((resolve) => host.clock.defer(resolve))
    if (machine.ledger?.revision !== revision || replica.status !== 'open')
      throw new QuorateError('CONFLICT', 'the migration was interrupted')
  }
}

/** New top-level fields are added first. Nested ones wait, since their parent may still have its old meaning. */
function runMigrations(program: Program, from: number, known: Container, state: Container): void {
  const fields = newFields(known, program.initial)
  const add = (missing: readonly Field[]): void => {
    for (const [path, key, value] of missing)
      (valueAt(state, path) as Container)[key] = copyOf(value, key)
  }
  add(missingFields(state, fields).filter(([path]) => path.length === 0))
  for (let version = from + 1; version <= program.version; version++) {
    const result = program.migrations[version]?.(state as never)
    if (isPromise(result)) result.then(ignore, ignore)
    if (isContainer(result) && result !== state)
      throw new TypeError(
        'a migration must change the state in place, synchronously, and return nothing',
      )
  }
  add(missingFields(state, fields))
}
