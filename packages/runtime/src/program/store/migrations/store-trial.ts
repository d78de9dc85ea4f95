// Decides whether a host's release may migrate a store with `perKey`, by a trial on all records of the host (ADR 106).
//
// The first shard that switches prevents a rollback, so there is one verdict for all local shards. Until the trial has
// passed, the host counts as a host of the previous version, and is not ready.
//
// A shard without a host of the previous version serves nothing during the trial, so a long trial settles for a sample.
import { membersOf } from '@quorate/core'
import { applyBacklogOf } from '../../../lanes/apply-backlog.ts'
import { stackOf } from '../../calls/stacks.ts'
import { isStop } from '../../limits/time-limits.ts'
import { migrationsAfter } from '../../program.ts'
import type { Program } from '../../program.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { surveyMembers } from '../../replica/peers.ts'
import { passesSample, tryRecords } from '../records/trial-migration.ts'
import type { TrialFailure } from '../records/trial-migration.ts'

const NAMED_MAX = 5
/** The trial may give up after this many stopped migrations, because each blocks the host for the whole time limit. */
const STOPS_MAX = 3
/** After this long without progress, a shard that has no quorum no longer holds up the others. */
const ABSENT_SHARD_MS = 30_000
/** A failed trial is repeated, since commands may have corrected the data. A long trial pauses for longer. */
const RETRY = { msMin: 60_000, factor: 10 }
const SAMPLE = { afterMs: 1_000, records: 128, perShardMin: 8 }

/** `presumed` counts the untried records that are assumed to pass because a sample has passed. */
type Tally = Record<'passed' | 'presumed' | 'failed' | 'stopped', number> & {
  readonly named: TrialFailure[]
}

const trials = new WeakMap<object, WeakMap<Program, StoreTrial>>()

/** All shards of a store on one host share a trial. */
export function trialOf({ host, machine: { program } }: ProgramContext): StoreTrial {
  const ofHost = trials.get(host) ?? new WeakMap<Program, StoreTrial>()
  const trial = ofHost.get(program) ?? new StoreTrial()
  trials.set(host, ofHost.set(program, trial))
  return trial
}

export class StoreTrial {
  /** Why the last trial has failed. */
  failure: string | undefined
  /** The local replicas that have caught up. */
  readonly #shards = new Set<ProgramContext>()
  /** The replicas that `#tally` includes. */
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

  /** The version that this host counts as for a shard, if that is not its own. An unused shard must wait too. */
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

  /** Tries the shards that have not passed yet, if it is time. */
  async run(shard: ProgramContext): Promise<void> {
    const { clock } = shard.host
    if (applyBacklogOf(clock).isBehind && !this.#hasAllShards(shard))
      this.#progressAtMs = clock.now()
    if (!this.#counted.has(shard) && clock.now() >= this.#retryAtMs && this.#hasAllShards(shard))
      this.#running ??= this.#tryAll(shard).finally(() => (this.#running = undefined))
    await this.#running
  }

  #hasAllShards({ host, localShards }: ProgramContext): boolean {
    const hasWaited = host.clock.now() - this.#progressAtMs > ABSENT_SHARD_MS
    return hasWaited || this.#shards.size >= (localShards?.() ?? 0)
  }

  async #tryAll({ host, store, machine: { program } }: ProgramContext): Promise<void> {
    const beganMs = host.clock.now()
    const tally = { ...this.#tally, named: [...this.#tally.named] }
    const shards = [...this.#shards].filter((shard) => !this.#counted.has(shard))
    const size = Math.max(SAMPLE.perShardMin, Math.ceil(SAMPLE.records / shards.length))
    const sample = { size, fromMs: beganMs + SAMPLE.afterMs }
    for (const shard of shards) if (!isHopeless(tally, program)) await count(shard, tally, sample)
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
    this.failure = `${summary}; the trial has changed nothing: correct the migration, raise migrationFailuresMax, or roll this host back and correct the records`
    host.logger.error(fields, this.failure)
    const pauseMs = Math.max(RETRY.msMin, RETRY.factor * (host.clock.now() - beganMs))
    this.#retryAtMs = stopped > 0 ? Infinity : host.clock.now() + pauseMs
    this.#counted = new WeakSet()
    this.#tally = newTally()
  }
}

function newTally(): Tally {
  return { passed: 0, presumed: 0, failed: 0, stopped: 0, named: [] }
}

function isOld({ machine }: ProgramContext): boolean {
  const { handover, version, program } = machine
  return handover === undefined && version > 0 && version < program.version
}

function isTolerated({ passed, presumed, failed }: Tally, program: Program): boolean {
  return failed <= (program.migrationFailuresMax ?? passed + presumed)
}

function isHopeless(tally: Tally, program: Program): boolean {
  const stopsMax = program.migrationFailuresMax === undefined ? STOPS_MAX : 1
  return tally.stopped >= stopsMax && !isTolerated(tally, program)
}

/**
 * Adds a shard's trial results to the tally. The records of shards that have already switched count as passed. Otherwise,
 * after a restart, one bad record in the last shard could be the majority.
 */
async function count(
  shard: ProgramContext,
  tally: Tally,
  sample: { readonly size: number; readonly fromMs: number },
): Promise<void> {
  const { program, records, version } = shard.machine
  if (!isOld(shard) || migrationsAfter(program, version).length === 0) {
    tally.passed += records.size - records.failed.size
    return
  }
  // An explicit `migrationFailuresMax` applies to all records, so a sample is not enough.
  let maySample = program.migrationFailuresMax === undefined
  let untried = records.size - records.failed.size
  for await (const results of tryRecords(shard)) {
    untried -= results.length
    for (const result of results) {
      if (result === 'passed') tally.passed++
      if (typeof result === 'string') continue
      if (++tally.failed <= NAMED_MAX) tally.named.push(result)
      if (isStop(result.thrown)) tally.stopped++
    }
    if (isHopeless(tally, program)) return
    if (!maySample || untried <= sample.size || shard.host.clock.now() < sample.fromMs) continue
    maySample = false
    if ((await isUnserved(shard)) && (await passesSample(shard, sample.size))) {
      tally.presumed += untried
      return
    }
  }
}

/** Whether all members are known to run other versions than the state has. */
async function isUnserved(shard: ProgramContext): Promise<boolean> {
  const survey = await surveyMembers(shard)
  return membersOf(shard.replica.consensus().membership).every(
    (id) => (survey.get(id)?.version ?? shard.machine.version) !== shard.machine.version,
  )
}
