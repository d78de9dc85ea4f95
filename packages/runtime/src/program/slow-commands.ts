// Runs a command or timer that has exceeded the short limit: alone, under a permit and a claim. Also ends the claims that
// failed hosts have left behind.
import { QuorateError } from '@quorate/core'
import type { LogIndex } from '@quorate/core'
import type { Change } from '../json/changes.ts'
import { Recent } from '../time/recent.ts'
import { retry } from '../time/retry.ts'
import { Batch } from './batch.ts'
import { checkNoSlowClaim, slowClaimOf } from './claims.ts'
import type { SlowClaim, Subject } from './claims.ts'
import type { ProgramContext } from './context.ts'
import { lineOf } from './entries.ts'
import { interruptionChange, wasInterrupted } from './interruptions.ts'
import type { CallRequest, MigrateRequest } from './messages.ts'
import { reportOutcomes } from './outcomes.ts'
import { keyOf } from './permits.ts'
import { catchUp, propose, proposeLines } from './proposer.ts'
import { withStack } from './stacks.ts'
import { GRACE_MS, interruptedError, runWithin, stoppedError } from './time-limits.ts'
import type { TimeLimits } from './time-limits.ts'
import type { TimerId } from './timers.ts'

/** A single stop may be due to garbage collection, or to a pause of the process. */
const STOPS_UNTIL_SLOW = 2
const STOPS_TTL_MS = 60_000

/** What runs a function of the application in a batch. */
export type Work = CallRequest | MigrateRequest | (TimerId & { readonly type: 'timer' })

/** What ends a claim. */
type Effects = Pick<Batch, 'outcomes'> & { lines(): Iterable<string> }

export class SlowCommands {
  readonly #context: ProgramContext
  /** How often each call or timer was stopped at the short limit. */
  readonly #stops: Recent<number>
  #isRunning = false
  /** A claim that this host has proposed without running its function. It may still be applied. */
  #unusedClaim: string | undefined
  /** The revision of the last claim whose function this host has stopped, in case the failure could not be logged in time. */
  #stoppedAt: LogIndex | undefined
  /** When this host first saw the ledger. Each staged page makes a new one. */
  #progress: { readonly ledger: unknown; readonly atMs: number } | undefined

  constructor(context: ProgramContext) {
    this.#context = context
    this.#stops = new Recent(context.host.clock, STOPS_TTL_MS)
  }

  countStop(work: Work): void {
    this.#stops.set(idOf(work), (this.#stops.get(idOf(work)) ?? 0) + 1)
  }

  isSlow(work: Work): boolean {
    return !this.#stops.isEmpty && (this.#stops.get(idOf(work)) ?? 0) >= STOPS_UNTIL_SLOW
  }

  /** Resolves with the result of a call, or with `undefined` if it has not started and should stay queued. */
  async run(work: Work): Promise<string | Error | undefined> {
    const { machine, replica, permits, host } = this.#context
    const subject = this.#subjectOf(work)
    const limitMs = machine.program.limits[this.#limitOf(subject)]
    const claim = { host: host.id, limitMs, subject }
    let result: string | Error | undefined
    // A host that is cut off would get a permit, since nobody could object.
    await catchUp(this.#context)
    // A restarted host may only now have applied its earlier claim, and must not take it for the new one.
    checkNoSlowClaim(this.#context)
    this.#isRunning = true
    try {
      await permits.run({ group: replica.group, limitMs }, async () => {
        if (await this.#claim(claim)) result = await this.#runClaimed(work, claim)
        return true
      })
    } finally {
      this.#isRunning = false
    }
    return result
  }

  /** The time until the current claim counts as abandoned; `Infinity` without one. */
  abandonedInMs(): number {
    const { machine, host } = this.#context
    const claim = slowClaimOf(machine)
    if (claim === undefined) return Infinity
    if (claim.host === host.id) return this.#isRunning ? 1_000 : 0
    // A blocked host looks like a dead one, so only the time tells them apart.
    if (this.#progress === undefined || this.#progress.ledger !== machine.ledger)
      this.#progress = { ledger: machine.ledger, atMs: host.clock.now() }
    return this.#progress.atMs + claim.limitMs + GRACE_MS - host.clock.now()
  }

  /**
   * Ends an abandoned claim. Unless its function fails here, the timer is still due, or the caller retries.
   *
   * This runs no code of the program, so a host of any version can do it.
   */
  async endAbandonedClaim(): Promise<void> {
    const { machine, host, logFields } = this.#context
    await catchUp(this.#context)
    if (this.abandonedInMs() > 0) return
    const { subject } = slowClaimOf(machine) as SlowClaim
    if (machine.ledger?.revision === this.#stoppedAt)
      return this.#commit(this.#stopped(subject), GRACE_MS)
    // An interrupted migration always runs again, because its record cannot be used without it.
    if (machine.ledger?.migrator === this.#unusedClaim || subject.type === 'migrate')
      return this.#commit(only([]), GRACE_MS)
    const timers = machine.timersOf(undefined)
    if (wasInterrupted(timers, subject)) {
      const error = interruptedError(`the command "${subject.name}"`)
      return this.#commit(this.#failure(subject, error), GRACE_MS)
    }
    const fields = { ...logFields, command: subject.name }
    host.logger.warn(fields, 'a slow command was interrupted, and may run once more')
    await this.#commit(only([interruptionChange(timers, subject)]), GRACE_MS)
  }

  /** Resolves with whether this host holds the claim. */
  async #claim(claim: SlowClaim): Promise<boolean> {
    const { machine } = this.#context
    const text = (this.#unusedClaim = JSON.stringify(claim))
    // No revision is 0, so this replaces no other claim.
    const entry = { type: 'claim', host: text, version: machine.program.version, base: 0 } as const
    await propose(this.#context, entry, undefined, {})
    await catchUp(this.#context)
    return machine.ledger?.migrator === text && machine.fitsProgram
  }

  async #runClaimed(work: Work, { subject, limitMs }: SlowClaim): Promise<string | Error> {
    const { machine, host, timeMs, logFields } = this.#context
    const fields = { ...logFields, command: subject.name, limitMs }
    host.logger.warn(fields, 'a slow command blocks this host and pauses its shard')
    let batch = new Batch(this.#context, timeMs?.())
    let hasFinished: boolean
    try {
      hasFinished = runWithin(host.clock, limitMs, () =>
        work.type === 'timer' ? batch.fire(work.id, work.key) : batch.run(work),
      )
    } finally {
      batch.undo()
    }
    this.#unusedClaim = undefined
    this.#stops.delete(idOf(work))
    if (!hasFinished) {
      this.#stoppedAt = machine.ledger?.revision
      batch = this.#stopped(subject)
    }
    const cause = await this.#commit(batch, limitMs + GRACE_MS).catch((error: unknown) => error)
    // Only the session knows whether this batch has ended the claim, or that of another host.
    const response = work.type === 'call' ? batch.appliedResponseTo(work) : undefined
    if (response !== undefined)
      return withStack(response, work as CallRequest, batch.outcomes[0]?.thrown)
    return new QuorateError('OUTCOME_UNKNOWN', 'a slow command has no result yet', { cause })
  }

  #stopped(subject: Subject): Batch {
    const what = subject.type === 'migrate' ? 'the migration' : `the command "${subject.name}"`
    const { limits } = this.#context.machine.program
    return this.#failure(subject, stoppedError(what, limits, this.#limitOf(subject)))
  }

  /** A batch in which the function throws `error` instead of running. */
  #failure(subject: Subject, error: Error): Batch {
    const { machine, host, logFields, timeMs } = this.#context
    host.logger.error({ ...logFields, command: subject.name }, error.message)
    const nowMs = Math.max(timeMs?.() ?? 0, subject.type === 'timer' ? subject.at : 0)
    const batch = new Batch(this.#context, nowMs, error)
    if (subject.type === 'call') batch.run({ ...subject, args: [] })
    else if (subject.type === 'migrate') batch.run(subject)
    else {
      const timers = machine.timersOf(subject.key)
      for (const id of Object.keys(timers))
        if (timers[id]?.at === subject.at && keyOf(id) === subject.idHash)
          batch.fire(id, subject.key)
    }
    batch.undo()
    return batch
  }

  /**
   * Proposes the batch that ends a claim, with retries: a slow function blocks heartbeats, so this host has probably lost
   * its leadership. Any leader can log the batch, and the revision check applies at most one copy.
   */
  async #commit(batch: Effects, timeoutMs: number): Promise<void> {
    const { machine, host } = this.#context
    const base = machine.ledger?.revision as LogIndex
    let attempts = 0
    await retry(host.clock, 'a slow command', { timeoutMs }, async (left) => {
      attempts++
      const isApplied = await proposeLines(this.#context, batch.lines(), base, left)
      await catchUp(this.#context, left)
      // An earlier attempt may have been applied without a response.
      if (isApplied || attempts > 1) reportOutcomes(this.#context, batch)
    })
  }

  /** One record must not hold its shard for the hour that the migration of a whole state may take. */
  #limitOf({ type }: Subject): keyof TimeLimits {
    const { functionTimeoutMs, migrationTimeoutMs } = this.#context.machine.program.limits
    const isLower = type === 'migrate' && migrationTimeoutMs < functionTimeoutMs
    return isLower ? 'migrationTimeoutMs' : 'functionTimeoutMs'
  }

  #subjectOf(work: Work): Subject {
    if (work.type === 'call') {
      const { type, name, session, seq, floor, user } = work
      return { type, name, session, seq, floor, user }
    }
    const { machine } = this.#context
    const { key } = work
    if (work.type === 'migrate' || machine.isOld(key))
      return { type: 'migrate', name: 'migration', key: key as string }
    const { name = '', at = 0 } = machine.timersOf(key)[work.id] ?? {}
    return { type: 'timer', name, at, idHash: keyOf(work.id), key }
  }
}

function only(changes: readonly Change[]): Effects {
  return { outcomes: [], lines: () => [lineOf(changes.map((change) => JSON.stringify(change)))] }
}

function idOf(work: Work): string {
  if (work.type === 'call') return `${work.session}/${work.seq}/${work.user}`
  return keyOf(JSON.stringify([work.key, work.type === 'timer' && work.id]))
}
