// Migrates a shard's state to this host's version of the store, once a majority of the voters runs
// that version. To find out, the host runs a "survey": it asks every member of the shard for its
// version.
//
// In a store with `perKey`, each host first runs a "trial", a dry run of the migration on copies of
// its records. The migrating host then only raises the shard's version, and the records are
// migrated one by one afterwards.
//
// In a store with `initial`, the host migrates the whole state:
//
// 1. It commits a "claim", a log entry that makes all hosts pause the shard's commands.
// 2. It runs the migrations on a copy of the state.
// 3. It uploads the resulting changes to the log, and the replicas apply them atomically.
//
// The claim is not needed for safety, because the replicas ignore an upload if the state has
// changed since it was copied. Without the claim, however, they would ignore every large upload on
// a busy shard.
import { QuorateError, isMember } from '@quorate/core'
import type { LogIndex, NodeId } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { Exclusive } from '../../../time/exclusive.ts'
import { retry } from '../../../time/retry.ts'
import { claimOf, holderOf } from '../../limits/claims.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { lineOf } from '../../state/entries.ts'
import type { Step } from '../../state/entries.ts'
import type { Ledger } from '../../state/machine.ts'
import { MigrationError, migrationSteps } from './migration.ts'
import { approvedVersion, majorityVersion, surveyMembers } from '../../replica/peers.ts'
import type { Report } from '../../replica/peers.ts'
import { Upload, catchUp, propose } from '../../batches/proposer.ts'
import { migrationCodeOf } from '../records/record-migration.ts'
import { recordRunOf } from '../records/trial-migration.ts'
import { trialOf } from './store-trial.ts'
import type { StoreTrial } from './store-trial.ts'
import type { Run } from '../../limits/slow-functions.ts'
import { stackOf } from '../../calls/stacks.ts'
import { isStop, stoppedError } from '../../limits/time-limits.ts'

/**
 * Another host's claim expires if its migration shows no progress for this long. The limit depends
 * on whether the claiming host is reachable. A slow migration can make its host seem unreachable.
 * The `unreachable` limit therefore doubles each time a claim expires, until it equals the
 * `reachable` limit.
 */
const CLAIM_MS = { unreachable: 4_000, reachable: 60_000 }
/**
 * The limits in `CLAIM_MS` grow by one millisecond for every `CLAIM_BYTES_PER_MS` bytes of state.
 * Copying and migrating a large state takes long, and other hosts see no progress during that time.
 */
const CLAIM_BYTES_PER_MS = 20_000
/** A failed migration is retried after this delay, because commands may have corrected the data. */
const RETRY_MS = 60_000
const COMMIT_MS = 60_000
/**
 * If voters do not respond, a survey may not show whether a majority runs this host's version.
 * After this many such surveys (about ten seconds), this host lets a rolling restart continue
 * without the migration.
 */
const SILENT_SURVEYS_MAX = 20
/**
 * How many times this host leaves the migration to a host with a lower id before it migrates the
 * shard itself. These deferrals take about three seconds in total. That is enough for the other
 * host to finish a quick migration or to announce a slow one.
 */
const DEFERRALS_MAX = 6

/**
 * The queue of migrations of each host. A host migrates one shard at a time, because each migration
 * holds a copy of the shard's state.
 */
const queues = new WeakMap<object, Exclusive>()

export class Migrator {
  readonly #context: ProgramContext
  /**
   * The trial of this host's records. A store with `initial` needs no trial, because a failed
   * migration leaves its shard unchanged.
   */
  readonly #trial: StoreTrial | undefined
  #failure: string | undefined
  #retryAtMs = 0
  #isMigrating = false
  /** How many times this host has deferred the migration to another host. */
  #deferrals = 0
  /**
   * Whether this replica has caught up with the log since it started. Until it has, the version of
   * its state may be out of date.
   */
  #hasCaughtUp = false
  /** Whether a survey has shown that this host's version does not have a majority of the voters. */
  #isEarly = false
  #silentSurveys = 0
  /** The log indexes of the claims that this host considers expired. */
  readonly #expired = new Set<LogIndex>()
  /**
   * The value of `machine.ledger` when the claiming host last made progress, and the time of that
   * progress. `machine.ledger` holds the state's metadata. Every log entry of an upload replaces
   * that object, so a different object means progress.
   */
  #progress: readonly [unknown, number] = [undefined, 0]

  constructor(context: ProgramContext) {
    const { form, program } = context.machine
    this.#context = context
    if (form.migrationEntry === 'raise' && program.version > 1) this.#trial = trialOf(context)
  }

  /**
   * The error message of the last migration or trial on this host, if that migration or trial
   * failed.
   */
  get failure(): string | undefined {
    if (this.heldAt !== undefined) return this.#trial?.failure
    return this.hasWork ? this.#failure : undefined
  }

  /**
   * The older version that surveys use for this host until its trial has passed. This keeps the
   * host out of the majority for the new version. The value is `undefined` if the trial has passed
   * or is not needed.
   */
  get heldAt(): number | undefined {
    return this.#trial?.heldAt(this.#context)
  }

  /**
   * Whether this replica must still catch up with the log to learn if a migration is needed. This
   * is never the case at version 1, which has no migration.
   */
  get isCatchingUp(): boolean {
    return this.#context.machine.program.version > 1 && !this.#hasCaughtUp
  }

  /** Whether {@link Migrator.step} has work, now or once other hosts are upgraded. */
  get hasWork(): boolean {
    const { ledger, program, handover } = this.#context.machine
    if (handover !== undefined) return false
    if (this.isCatchingUp) return true
    if (ledger === undefined) return false
    return ledger.version < program.version || this.#hasClaim
  }

  /**
   * Whether a rolling restart must wait for this host before restarting the next host. The shard
   * keeps its old version until it is migrated, and the next host may be the only one that can
   * still serve that version.
   *
   * The restart may continue if a survey shows that more hosts must be upgraded first, or if voters
   * have not responded for too long. This host begins its surveys only after the trial has passed,
   * so the restart always waits for the trial.
   */
  get isAwaited(): boolean {
    return this.hasWork && !this.#isEarly && this.#silentSurveys < SILENT_SURVEYS_MAX
  }

  /**
   * Whether commands must pause, because a host is migrating the state or running a slow command.
   */
  get isClaimed(): boolean {
    const { machine, host } = this.#context
    if (holderOf(this.#context) !== undefined) {
      this.#progress = [machine.ledger, host.clock.now()]
      return true
    }
    const migrator = claimOf(machine)?.host
    if (migrator === undefined) return false
    if (migrator === host.id) return this.#isMigrating
    const nowMs = host.clock.now()
    if (this.#progress[0] !== machine.ledger) this.#progress = [machine.ledger, nowMs]
    const { revision } = machine.requireLedger()
    // If the claiming host is no longer a member of the shard, it still responds, but it can
    // neither finish the migration nor release the claim. Treat such a host as unreachable.
    const { membership } = this.#context.replica.consensus()
    const limitMs =
      host.reachable(migrator) && isMember(membership, migrator)
        ? CLAIM_MS.reachable
        : backoffMs(this.#expired.size, CLAIM_MS.unreachable, CLAIM_MS.reachable)
    const workMs = machine.tree.footprint / CLAIM_BYTES_PER_MS
    if (nowMs - this.#progress[1] >= limitMs + workMs) this.#expired.add(revision)
    return !this.#expired.has(revision)
  }

  /**
   * Releases any claim that remains from an earlier attempt of this host. Then migrates the shard
   * if a migration is due.
   */
  async step(): Promise<void> {
    const { host } = this.#context
    if (!this.#hasCaughtUp) await this.#catchUp()
    await this.#release()
    if (this.hasWork) await this.#trial?.run(this.#context)
    if (!this.hasWork || !(await this.#isDue())) return
    const queue = queues.get(host) ?? new Exclusive()
    queues.set(host, queue)
    try {
      await queue.run(() => this.#migrate())
    } catch (error) {
      if (!(error instanceof MigrationError)) throw error
      this.#failure = `${error.message}; keep the hosts of the previous version running, and correct the cause`
      this.#retryAtMs = isStop(error.cause) ? Infinity : host.clock.now() + RETRY_MS
      const fields = { ...this.#context.logFields, error: error.cause, stack: stackOf(error.cause) }
      host.logger.error(fields, this.#failure)
      await this.#release()
    }
  }

  close(): void {
    this.#trial?.remove(this.#context)
  }

  async #catchUp(): Promise<void> {
    await catchUp(this.#context)
    this.#hasCaughtUp = true
    this.#trial?.add(this.#context)
  }

  async #release(): Promise<void> {
    const { ledger } = this.#context.machine
    if (ledger && this.#hasClaim) await new Upload(this.#context, ledger.revision).commit({})
  }

  get #hasClaim(): boolean {
    const claim = claimOf(this.#context.machine)
    return claim?.kind === 'migration' && claim.host === this.#context.host.id
  }

  get #run(): Run {
    const { machine, runOf } = this.#context
    return runOf('migration', 'migration', migrationCodeOf(machine.program))
  }

  get #isWanted(): boolean {
    const { machine, slow } = this.#context
    if (slow.mustWait(this.#run) || slow.mustWait(recordRunOf(this.#context, ''))) return false
    return machine.version < machine.program.version && !this.isClaimed && this.heldAt === undefined
  }

  async #isDue(): Promise<boolean> {
    const { machine, host } = this.#context
    const { version } = machine.program
    if (host.clock.now() < this.#retryAtMs || !this.#isWanted) return false
    const survey = await surveyMembers(this.#context)
    const majority = majorityVersion(this.#context, survey)
    this.#isEarly ||= majorityVersion(this.#context, survey, version) < version
    // Count the surveys that show no majority, instead of giving up at the first. A voter that has
    // not responded may already be upgraded and about to connect.
    this.#silentSurveys = majority < version ? this.#silentSurveys + 1 : 0
    if (approvedVersion(this.#context, survey) < version || !this.#isWanted) return false
    // Among the hosts that are ready to migrate, let the host with the lowest id go first. A slow
    // migration blocks its host. If several hosts migrated different shards at once, a majority of
    // the hosts could be blocked.
    const isAhead = ([id, report]: [NodeId, Report]): boolean =>
      id < host.id && (report.heldAt ?? report.version) === version && report.failure === undefined
    return ![...survey].some(isAhead) || ++this.#deferrals > DEFERRALS_MAX
  }

  async #migrate(): Promise<void> {
    const { machine } = this.#context
    await catchUp(this.#context)
    if (!(await this.#isDue())) return
    if (machine.form.migrationEntry === 'raise') return this.#raiseVersion()
    await this.#claimAndUpload()
  }

  async #runLimited(work: () => void): Promise<void> {
    const { limits } = this.#context.machine.program
    if (!(await this.#context.slow.runOne(this.#run, limits.migrationTimeoutMs, work)))
      throw stoppedError('its function', limits, 'migrationTimeoutMs')
  }

  /**
   * Raises the shard's version in a store with `perKey`. The records are migrated one by one
   * afterwards.
   */
  async #raiseVersion(): Promise<void> {
    const { machine, host, logFields } = this.#context
    const { version, initial } = machine.program
    while (machine.applying !== undefined) await machine.applying
    if (machine.ledger === undefined || !this.#isWanted) return
    const fields = { ...logFields, from: machine.version, to: version }
    if (await propose(this.#context, { type: 'raise', version, initial }, undefined, {}))
      host.logger.info(fields, 'a shard of a store has a new version, and migrates its records')
    await catchUp(this.#context)
  }

  async #claimAndUpload(): Promise<void> {
    const { machine, host, logFields } = this.#context
    if (machine.ledger === undefined || !this.#isWanted) return
    const { version, revision } = machine.ledger
    this.#isMigrating = true
    try {
      const claim = { type: 'claim', host: host.id, version, base: revision } as const
      if (!(await propose(this.#context, claim, undefined, {}))) return
      await catchUp(this.#context)
      const { ledger } = machine
      if (!ledger || !this.#hasClaim || !(await this.#upload(ledger))) return
      this.#failure = undefined
      const fields = { ...logFields, from: version, to: machine.program.version }
      host.logger.info(fields, 'a shard of a store was migrated')
    } finally {
      this.#isMigrating = false
    }
  }

  /**
   * Runs the migrations and uploads their changes. Resolves with whether the changes were applied.
   */
  async #upload(from: Ledger): Promise<boolean> {
    const { version, initial } = this.#context.machine.program
    const upload = new Upload(this.#context, from.revision)
    const due: (() => void)[] = []
    const steps = migrationSteps(this.#context, from, (work) => due.push(work))
    for (const changes of steps) {
      for (const work of due.splice(0))
        await this.#runLimited(work).catch((error: unknown) => steps.throw(error))
      if (!(await upload.write(lineOf(changes)))) return false
      await this.#nextTurn(from.revision)
    }
    const last = JSON.stringify(['version', version, initial] satisfies Step)
    if (!(await upload.write(lineOf([last])))) return false
    // This host may have lost its leadership during a slow migration, so the commit can fail. Retry
    // only the commit, so that the migration does not have to run again.
    return retry(
      this.#context.host.clock,
      'the migration',
      { timeoutMs: COMMIT_MS },
      async (left) => {
        const isApplied = await upload.commit(left)
        await catchUp(this.#context, left)
        return isApplied || this.#context.machine.version === version
      },
    )
  }

  async #nextTurn(revision: LogIndex): Promise<void> {
    const { machine, host, replica } = this.#context
    await new Promise<void>((resolve) => host.clock.defer(resolve))
    if (machine.ledger?.revision !== revision || replica.status !== 'open')
      throw new QuorateError('CONFLICT', 'the migration was interrupted')
  }
}
