// Runs the commands and timers of a group on this host, one batch at a time.
//
// The executor runs a batch on the applied state, undoes it, and proposes its effects. The state
// changes only when that entry is applied, here as on every other replica. If another entry has
// changed the revision first, the batch is ignored and its requests run again. Safety therefore
// depends neither on leadership nor on a fresh state: two executors at once only waste work.
// `machine.ts` has the whole argument.
//
// Only one batch is in flight, because the next must read the state that this batch produces.
import { QuorateError } from '@quorate/core'
import { ignore } from '../time/waiting.ts'
import { Batch } from './batch.ts'
import { checkNoSlowClaim } from './claims.ts'
import type { ProgramContext } from './context.ts'
import { pageLength } from './entries.ts'
import { NOT_MIGRATED, RESPONSES_LENGTH_MAX } from './messages.ts'
import type { BatchRequest, Request } from './messages.ts'
import { reportOutcomes } from './outcomes.ts'
import { catchUp, declare, proposeLines } from './proposer.ts'
import { SlowCommands } from './slow-commands.ts'
import type { Work } from './slow-commands.ts'
import type { TimerId } from './timers.ts'

const BATCH_TIMERS_MAX = 256
/** A batch blocks the event loop, so it takes no more requests after this time. */
const BATCH_MS_MAX = 20
const PROPOSAL_MS_MIN = 1_000

/** The response to a request, or why it has not run. */
export type Result = string | Error

/** Requests that arrived together. Without any, the job only runs due timers. */
interface Job {
  /** Parsed for each run, because a command may change its arguments. */
  readonly requests: readonly string[]
  readonly user: string | undefined
  readonly bytes: number
  readonly untilMs: number
  /** The results of the first requests, which are final. */
  readonly results: Result[]
  /** The length of all their responses, in characters. */
  length: number
  resolve(results: readonly Result[]): void
}

/** One attempt to fill a batch. */
interface Round {
  readonly batch: Batch
  /** The results that count once the batch is applied. */
  readonly pending: Map<Job, Result[]>
  /**
   * The function that started last. If the time limit stops the batch, the stop counts against it.
   */
  running?: Work | undefined
  /** A slow function that must run alone, instead of the batch; see `slow-commands.ts`. */
  alone?: { readonly work: Work; readonly job?: Job }
}

export class Executor {
  readonly slow: SlowCommands
  readonly #context: ProgramContext
  readonly #checkNoMigration: () => void
  #jobs: Job[] = []
  #requests = 0
  #bytes = 0
  #isRunning = false

  constructor(context: ProgramContext, checkNoMigration: () => void) {
    this.slow = new SlowCommands(context)
    this.#context = context
    this.#checkNoMigration = checkNoMigration
  }

  /** Resolves with a result for each request. No request starts after `timeoutMs`. */
  run(requests: readonly string[], bytes: number, timeoutMs: number): Promise<readonly Result[]> {
    const { clock, limits } = this.#context.host
    const [first = ''] = requests
    const user = first.includes('"user"') ? (JSON.parse(first) as Request).user : undefined
    const load = Math.max(
      this.#requests / limits.pendingCallsMax,
      this.#bytes / limits.uncommittedBytesMax,
    )
    // A full queue still admits one job of each other user, so that one user cannot lock out the
    // rest. Twice the limit bounds the queue, however many users there are.
    if (load >= 2 || (load >= 1 && this.#jobs.some((job) => job.user === user)))
      throw new QuorateError('LIMIT_EXCEEDED', 'too many commands are pending', { retryable: true })
    this.#requests += requests.length
    this.#bytes += bytes
    return new Promise((resolve) => {
      this.#jobs.push({
        requests,
        user,
        bytes,
        untilMs: clock.now() + timeoutMs,
        results: [],
        length: 0,
        resolve,
      })
      if (!this.#isRunning) this.#runAll().catch(ignore)
    })
  }

  async #runAll(): Promise<void> {
    const { machine, permits } = this.#context
    this.#isRunning = true
    // Requests that arrive together share the first batch.
    await Promise.resolve()
    while (this.#jobs.length > 0) {
      try {
        if (machine.applying !== undefined) await machine.applying
        else if (permits.resting !== undefined) await permits.resting
        else if (machine.fitsProgram) await this.#runBatch()
        else await this.#declareProgram()
      } catch (error) {
        for (const job of this.#jobs.splice(0)) this.#finish(job, notRun(error as Error))
      }
    }
    this.#isRunning = false
  }

  /**
   * Makes the state fit this host's program, or throws if their versions differ. It catches up
   * first, because the state may only seem unfit on a replica that lags.
   */
  async #declareProgram(): Promise<void> {
    const { machine, name, host } = this.#context
    await catchUp(this.#context)
    const { version, ledger, program } = machine
    if (machine.fitsProgram || machine.applying !== undefined) return
    if (version === 0 || ledger?.version === program.version) return declare(this.#context)
    const message = `${name} has version ${version}, and host ${host.id} cannot run it with version ${program.version}`
    throw new QuorateError('UNAVAILABLE', message)
  }

  /**
   * Runs and proposes one batch. The proposal has three possible outcomes:
   *
   * - `true`: the batch was applied, and its responses are final.
   * - `false`: the batch was ignored. Its responses are discarded, and its requests stay queued.
   * - An error: its requests fail with that error. After `OUTCOME_UNKNOWN` the batch may still be
   *   applied, so the clients retry in the same sessions.
   *
   * No response leaves earlier, not even that of a command that has thrown or changed nothing. A
   * deposed leader could otherwise respond "seat taken" from its old state, after the seat was
   * released. A batch with requests is therefore proposed even if it has no effects.
   */
  async #runBatch(): Promise<void> {
    const { machine, host } = this.#context
    checkNoSlowClaim(this.#context)
    this.#checkNoMigration()
    const base = machine.ledger?.revision as number
    const beganMs = host.clock.now()
    this.#finishWhere(({ untilMs }) => untilMs <= beganMs)
    const round = this.#execute(beganMs)
    if (round === undefined) return
    const { batch, pending, alone } = round
    if (alone !== undefined) return this.#runAlone(alone.work, alone.job)
    const untilMs = this.#jobs[pending.size - 1]?.untilMs ?? 0
    const timeoutMs = Math.max(PROPOSAL_MS_MIN, untilMs - beganMs)
    const isEmpty = batch.length === 0 && this.#requests === 0
    const outcome =
      isEmpty ||
      (await proposeLines(this.#context, batch.lines(), base, { timeoutMs }).catch(
        (error: Error) => error,
      ))
    if (outcome !== false) {
      for (const [job, results] of pending)
        for (const result of results) addResult(job, outcome === true ? result : outcome)
      this.#finishWhere((job) => pending.has(job) && job.results.length === job.requests.length)
    }
    this.#endTurnOf(pending.keys().next().value?.user)
    if (outcome === true) reportOutcomes(this.#context, batch)
    else if (outcome !== false) throw outcome
    // A follower gets the result from the leader before it has applied the entry itself. Without
    // this wait, its next batch would read the old revision and be ignored.
    if (!isEmpty && machine.ledger?.revision === base) await catchUp(this.#context, { timeoutMs })
  }

  /**
   * Fills a batch under the short time limit of `permits.ts`, and undoes it. Nothing is awaited in
   * between, so no query or snapshot sees the uncommitted changes.
   *
   * Returns `undefined` if the limit has stopped the batch, whose effects may then be incomplete.
   */
  #execute(beganMs: number): Round | undefined {
    const { machine, permits, timeMs } = this.#context
    const nowMs = machine.program.hasContext ? timeMs?.() : undefined
    // This reorders the timer queue, so it runs outside the time limit, which could stop it
    // halfway.
    const due = nowMs === undefined ? [] : machine.timers.due(nowMs, BATCH_TIMERS_MAX)
    const round: Round = { batch: new Batch(this.#context, nowMs), pending: new Map() }
    const fill = (): void => this.#fill(round, due, beganMs)
    try {
      if (permits.runBriefly(machine.program.limits.functionTimeoutMs, fill)) return round
    } finally {
      round.batch.undo()
    }
    if (round.running !== undefined) this.slow.countStop(round.running)
    return undefined
  }

  /**
   * Runs due timers and the first requests. Timers get at most half of the batch, so that requests never starve.
   *
   * A slow function runs alone once the timers, or the requests of its job, before it are applied. While it cannot get a
   * permit, other requests pass it.
   */
  #fill(round: Round, due: readonly TimerId[], beganMs: number): void {
    const { host, permits } = this.#context
    const { batch, pending } = round
    const lengthMax = pageLength(host.limits.commandBytesMax) * 0.75
    const isFull = (share: number): boolean =>
      host.clock.now() - beganMs > share * BATCH_MS_MAX || batch.length > share * lengthMax
    for (const timer of due) {
      const work = { type: 'timer', ...timer } as const
      if (this.slow.isSlow(work)) {
        if (timer !== due[0] || !permits.seemsFree) break
        round.alone = { work }
        return
      }
      round.running = work
      batch.fire(timer.id, timer.key)
      if (isFull(0.5)) break
    }
    for (const job of this.#jobs) {
      const results: Result[] = []
      pending.set(job, results)
      for (const request of job.requests.slice(job.results.length)) {
        const result = this.#resultOf(round, request)
        if (result === undefined) {
          if (results.length === 0) round.alone = { work: JSON.parse(request) as Work, job }
          return
        }
        results.push(result)
        if (round.running?.type === 'migrate' && isFull(0.5)) {
          // Commands must not queue behind background work. The sweep submits the rest again.
          while (job.results.length + results.length < job.requests.length)
            results.push(NOT_MIGRATED)
          break
        }
        if (isFull(1)) return
      }
    }
  }

  /** Returns `undefined` if the request must run alone. */
  #resultOf(round: Round, text: string): Result | undefined {
    try {
      round.running = undefined
      const request = JSON.parse(text) as BatchRequest
      if (request.type !== 'call' && request.type !== 'migrate') return round.batch.run(request)
      round.running = request
      if (!this.slow.isSlow(request)) return round.batch.run(request)
      // The retry of a slow call that has been applied only reads its response, and needs no
      // permit.
      if (request.type === 'call' && round.batch.appliedResponseTo(request) !== undefined)
        return round.batch.run(request)
      if (this.#context.permits.seemsFree) return undefined
      if (request.type === 'migrate') return NOT_MIGRATED
      return new QuorateError('UNAVAILABLE', `"${request.name}" waits for another slow function`)
    } catch (error) {
      return error as Error
    }
  }

  async #runAlone(work: Work, job: Job | undefined): Promise<void> {
    const result = await this.slow.run(work)
    if (job === undefined || result === undefined) return
    addResult(job, result)
    this.#finishWhere((each) => each === job && job.results.length === job.requests.length)
    this.#endTurnOf(job.user)
  }

  /** Users take turns at the front of a batch, so that one user's slow commands do not make the others' expire. */
  #endTurnOf(user: string | undefined): void {
    if (this.#jobs.length > 1)
      this.#jobs.sort((a, b) => Number(a.user === user) - Number(b.user === user))
  }

  #finishWhere(isOver: (job: Job) => boolean): void {
    this.#jobs = this.#jobs.filter((job) => !isOver(job) || this.#finish(job))
  }

  /** @param reason - why the remaining requests have not run. Default: the job's deadline. */
  #finish({ requests, results, bytes, resolve }: Job, reason?: Error): false {
    this.#requests -= requests.length
    this.#bytes -= bytes
    let error = reason
    while (results.length < requests.length)
      results.push((error ??= new QuorateError('PROPOSAL_DROPPED', 'the command waited too long')))
    resolve(results)
    return false
  }
}

/**
 * Adds a final result, but drops a response that will not fit the job's message. Otherwise one job
 * could hold hundreds of megabytes until it ends. The session has stored the response, so the
 * client gets it by a retry.
 */
function addResult(job: Job, result: Result): void {
  const isResponse = typeof result === 'string'
  if (isResponse) job.length += result.length
  const isDropped = isResponse && job.results.length > 0 && job.length > RESPONSES_LENGTH_MAX
  job.results.push(
    isDropped ? new QuorateError('OUTCOME_UNKNOWN', 'the response did not fit') : result,
  )
}

/**
 * The error for requests that were waiting behind a failed proposal. They were not in its entry, so
 * they have certainly not run, even if the outcome of that entry is unknown.
 */
export function notRun(cause: Error): Error {
  if ((cause as QuorateError).code !== 'OUTCOME_UNKNOWN') return cause
  return new QuorateError('PROPOSAL_DROPPED', `the command has not run: ${cause.message}`, {
    cause,
  })
}
