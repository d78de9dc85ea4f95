// Tests the migration of a store with `perKey` before the store's shards switch to a new version
// (ADR 106). In this test, called the trial, a host runs the migration on copies of all its
// records. Until the trial has passed, the host does not report itself ready, and does not count
// toward the majority that a shard needs to switch.
//
// The trial passes or fails for all of the store's shards on the host together, because the
// deployment cannot be rolled back once any shard has switched.
import { newFields } from '../../../json/new-fields.ts'
import { applyBacklogOf } from '../../../lanes/apply-backlog.ts'
import { stackOf } from '../../calls/stacks.ts'
import { isStop } from '../../limits/time-limits.ts'
import { migrationsAfter } from '../../program.ts'
import type { Program } from '../../program.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { tryRecords } from '../records/trial-migration.ts'
import type { TrialFailure } from '../records/trial-migration.ts'
import { defaultsHint } from './migration.ts'

const NAMED_MAX = 5
/**
 * The trial waits until all of the store's shards on this host have caught up with their logs. A
 * shard without a quorum cannot catch up, so after this long without progress, the trial starts
 * without the shards that are still behind.
 */
const ABSENT_SHARD_MS = 30_000
/**
 * A failed trial is retried, because commands may have corrected the records in the meantime. The
 * delay before the retry is `factor` times the duration of the trial, and at least `msMin`.
 * There is no retry if a record has hit the migration's time limit.
 */
const RETRY = { msMin: 60_000, factor: 10 }

/**
 * The numbers of records by trial result. `stopped` records are failed records that hit the time
 * limit. `named` holds the first few failures, for the error message.
 */
type Tally = Record<'passed' | 'failed' | 'stopped', number> & {
  readonly named: TrialFailure[]
}

const trials = new WeakMap<object, WeakMap<Program, StoreTrial>>()

/** Returns the trial of a store on a host. All of the store's shards on that host share it. */
export function trialOf({ host, machine: { program } }: ProgramContext): StoreTrial {
  const ofHost = trials.get(host) ?? new WeakMap<Program, StoreTrial>()
  const trial = ofHost.get(program) ?? new StoreTrial()
  trials.set(host, ofHost.set(program, trial))
  return trial
}

export class StoreTrial {
  /** The error message of the last trial, if it failed. */
  failure: string | undefined
  /** The records that the running trial has tried, of all that it must try. */
  progress: { done: number; readonly total: number } | undefined
  /** The store's replicas on this host that have caught up with their logs. */
  readonly #shards = new Set<ProgramContext>()
  /** The replicas whose records are already counted in `#tally`. */
  #counted = new WeakSet<ProgramContext>()
  #tally = newTally()
  #progressAtMs = Infinity
  #retryAtMs = 0
  #running: Promise<void> | undefined

  add(shard: ProgramContext): void {
    this.#shards.add(shard)
    this.#progressAtMs = shard.host.clock.now()
  }

  remove(shard: ProgramContext): void {
    this.#shards.delete(shard)
  }

  /**
   * Returns an older version that stands in for this host's version, so that the host does not
   * count toward the majority that `shard` needs to switch. Returns `undefined` if the trial no
   * longer holds back the switch.
   *
   * The trial also holds back a shard that has never been used. Otherwise, the shard's first
   * command would give the shard the new version, and the deployment could not be rolled back.
   */
  heldAt(shard: ProgramContext): number | undefined {
    const { version } = shard.machine.program
    if (shard.machine.version >= version) return undefined
    const shards = [shard, ...this.#shards]
    const old = shards.filter(isOld)
    const isOpen = this.failure !== undefined || this.#running !== undefined
    if (old.some((each) => isOpen || !this.#counted.has(each))) return old[0]?.machine.version
    const isInUse = shards.some(({ machine }) => machine.version >= version)
    return isInUse || this.#hasAllShards(shard) ? undefined : version - 1
  }

  /**
   * Runs the trial on the shards that have not passed yet. The trial does not start while shards on
   * this host are still catching up, or before the retry delay has elapsed.
   */
  async run(shard: ProgramContext): Promise<void> {
    const { clock } = shard.host
    if (applyBacklogOf(clock).isBehind && !this.#hasAllShards(shard))
      this.#progressAtMs = clock.now()
    if (!this.#counted.has(shard) && clock.now() >= this.#retryAtMs && this.#hasAllShards(shard))
      this.#running ??= this.#tryAll(shard).finally(
        () => (this.#running = this.progress = undefined),
      )
    await this.#running
  }

  #hasAllShards({ host, localShards }: ProgramContext): boolean {
    const hasWaited = host.clock.now() - this.#progressAtMs > ABSENT_SHARD_MS
    return hasWaited || this.#shards.size >= (localShards?.() ?? 0)
  }

  async #tryAll({ host, store, machine }: ProgramContext): Promise<void> {
    const { program } = machine
    const beganMs = host.clock.now()
    const tally = { ...this.#tally, named: [...this.#tally.named] }
    const shards = [...this.#shards].filter((shard) => !this.#counted.has(shard))
    const tried = shards.filter(needsTrial)
    const total = tried.reduce((sum, shard) => sum + shard.machine.records.size, 0)
    const progress = { done: 0, total }
    if (total > 0) this.progress = progress
    for (const shard of tried) if (!isHopeless(tally, program)) await count(shard, tally, progress)
    const { passed, failed, stopped, named } = tally
    const [first] = named
    const fields = { store, passed, failed, error: first?.thrown, stack: stackOf(first?.thrown) }
    const keys = named.map(({ key }) => JSON.stringify(key)).join(', ')
    const summary = `the migration to version ${program.version} has failed for ${failed} of ${passed + failed} records that were tried, such as ${keys}: ${first?.error}`
    if (isTolerated(tally, program)) {
      if (failed > 0)
        host.logger.warn(
          fields,
          `${summary}; the deployment continues, and these records will be unusable`,
        )
      for (const shard of shards) this.#counted.add(shard)
      this.#tally = tally
      this.failure = undefined
      return
    }
    const hint = defaultsHint(newFields(machine.ledger?.initial, program.initial), first?.thrown)
    this.failure = `${summary}${hint}; the trial has changed nothing: correct the migration, raise migrationFailuresMax, or roll this host back and correct the records`
    host.logger.error(fields, this.failure)
    const pauseMs = Math.max(RETRY.msMin, RETRY.factor * (host.clock.now() - beganMs))
    this.#retryAtMs = stopped > 0 ? Infinity : host.clock.now() + pauseMs
    this.#counted = new WeakSet()
    this.#tally = newTally()
  }
}

function newTally(): Tally {
  return { passed: 0, failed: 0, stopped: 0, named: [] }
}

function isOld({ machine }: ProgramContext): boolean {
  const { handover, version, program } = machine
  return handover === undefined && version > 0 && version < program.version
}

function needsTrial(shard: ProgramContext): boolean {
  const { program, version } = shard.machine
  return isOld(shard) && migrationsAfter(program, version).length > 0
}

function isTolerated({ failed }: Tally, program: Program): boolean {
  return failed <= (program.migrationFailuresMax ?? 0)
}

/** A failing trial ends early once a record has hit the time limit, because each such record blocks the host. */
function isHopeless(tally: Tally, program: Program): boolean {
  return tally.stopped > 0 && !isTolerated(tally, program)
}

/** Tries the migration on a shard's records, and adds the results to the tally. */
async function count(
  shard: ProgramContext,
  tally: Tally,
  progress: NonNullable<StoreTrial['progress']>,
): Promise<void> {
  const { program } = shard.machine
  if (!needsTrial(shard)) return
  for await (const results of tryRecords(shard)) {
    progress.done = Math.min(progress.total, progress.done + results.length)
    for (const result of results) {
      if (result === 'passed') tally.passed++
      if (typeof result === 'string') continue
      if (++tally.failed <= NAMED_MAX) tally.named.push(result)
      if (isStop(result.thrown)) tally.stopped++
    }
    if (isHopeless(tally, program)) return
  }
}
