// The caller's side of two-phase commit (ADR 64): prepare all shards but one, decide on that one, and resolve the others.
// A remote client first asks a host to do that, and continues from wherever the host has stopped.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { phaseBody } from '../machine/command.ts'
import type { TransactionBody } from '../machine/command.ts'
import type { Outcome, Phase } from '../machine/phase.ts'
import type { DelegatedCommand } from '../routing/commit-delegation.ts'
import type { DoneResult } from '../routing/router.ts'
import { isUncertain } from '../uncertain.ts'
import { WHAT } from './attempts.ts'
import type { Attempt } from './attempts.ts'
import { checkPartSize, checkTotal, mayWrite } from './parts.ts'
import type { Parts } from './parts.ts'
import { hasReservations } from './reservations.ts'

const GRACE_MIN_MS = 1_000
const RECOVERY_POLL_MS = 250
/** In the place of another command, it returns that command's result or prevents it from ever running. */
const REJECT = /* @__PURE__ */ phaseBody({ type: 'reject' })

/** What a shard has done. */
type ShardResult = Pick<DoneResult, 'revision' | 'results'>

/** A transaction that has committed one of its branches. */
export interface Committed {
  readonly succeeded: boolean
  /** The revision of the shard that decided. */
  readonly revision: number
  /** Each resolves once its shard has applied the branch; complete only with `needsResults`. Later reads wait by themselves. */
  readonly shards: ReadonlyMap<ShardId, Promise<ShardResult>>
}

/**
 * Commits a transaction; `undefined`: it has met another one, and has no effect.
 *
 * @param primary - the shard that decides, which must have writes. Default: the first such shard
 */
export async function commit(
  attempt: Attempt,
  parts: Parts,
  needsResults = false,
  primary?: ShardId,
): Promise<Committed | undefined> {
  let bytes = 0
  // A decide lists the other shards.
  for (const part of parts.values())
    bytes += checkPartSize(part, attempt.commandBytesMax - 3 * (parts.size - 1))
  checkTotal('bytes', bytes)
  const running = new Commit(attempt, parts, primary)
  try {
    return await running.run(bytes, needsResults)
  } catch (error) {
    if (isUncertain(error) && ![...parts.values()].some(mayWrite)) return undefined
    throw error
  } finally {
    running.release()
  }
}

class Commit {
  readonly #attempt: Attempt
  readonly #parts: Parts
  readonly #primary: ShardId
  readonly #others: readonly ShardId[]
  readonly #since: number
  /** An empty failure branch needs no commit: one condition that does not hold is enough. */
  readonly #otherwise: Outcome
  /** The shards that may have prepared. */
  readonly #prepared = new Set<ShardId>()
  readonly #votes = new Map<ShardId, DoneResult>()
  /** The prepares and the decide that a host has sent, until this client takes them over. */
  readonly #delegated = new Map<ShardId, DelegatedCommand>()
  readonly #delegatedResolves = new Map<ShardId, DelegatedCommand>()

  constructor(attempt: Attempt, parts: Parts, primary: ShardId | undefined) {
    this.#attempt = attempt
    this.#parts = parts
    const shards = [...parts.keys()]
    this.#primary =
      primary ?? shards.find((shard) => mayWrite(this.#part(shard))) ?? (shards[0] as ShardId)
    this.#others = shards.filter((shard) => shard !== this.#primary)
    this.#since = attempt.router.seen?.(this.#primary) ?? 0
    this.#otherwise = shards.some((shard) => this.#part(shard).failure.length > 0)
      ? 'failure'
      : 'abort'
  }

  async run(bytes: number, needsResults: boolean): Promise<Committed | undefined> {
    if (this.#parts.size === 1) return this.#commitAlone()
    const { router, onPhase, startMs } = this.#attempt
    if (router.delegation === undefined || onPhase !== undefined) return this.#coordinate()
    const commands = this.#expectedCommands()
    const delegated = { commands, bytes, awaitsResolves: needsResults, startMs }
    const sent = await router.delegation.send(delegated, this.#attempt.left(), WHAT)
    sent.forEach((command, at) => {
      const [shard] = commands[at] as (typeof commands)[number]
      const byShard = at < this.#parts.size ? this.#delegated : this.#delegatedResolves
      byShard.set(shard, command)
      if (command.result !== undefined) this.#attempt.reservations.used(shard)
    })
    const decide = this.#delegated.get(this.#primary)
    if (decide?.result?.vote?.status === 'success' && !needsResults) {
      this.#doubtUnseen()
      return { succeeded: true, revision: decide.result.revision, shards: new Map() }
    }
    if (decide?.result === undefined && decide?.mayHaveRun !== true) return this.#coordinate()
    for (const shard of this.#others) this.#prepared.add(shard)
    // A host decides only if all other conditions hold and both branches can run.
    return this.#conclude(decide.result ?? (await this.#recoverDecide(decide)), true)
  }

  /** Releases the sequence numbers of commands that will not be repeated. */
  release(): void {
    for (const commands of [this.#delegated, this.#delegatedResolves]) {
      for (const command of commands.values()) command.release()
      commands.clear()
    }
  }

  /** The commands of a commit in which all conditions hold. */
  #expectedCommands(): (readonly [ShardId, TransactionBody])[] {
    const prepare = this.#preparePhase()
    const resolve = phaseBody({ type: 'resolve', id: this.#attempt.id, outcome: 'success' })
    return [
      ...this.#others.map((shard) => [shard, this.#body(shard, prepare)] as const),
      [this.#primary, this.#body(this.#primary, this.#decidePhase('success', this.#otherwise))],
      ...this.#others.map((shard) => [shard, resolve] as const),
    ]
  }

  /** The result of a decide that a host may have sent. It is `rejected` unless that decide came first. */
  async #recoverDecide(decide: DelegatedCommand): Promise<DoneResult> {
    try {
      return await decide.repeat(REJECT, this.#attempt.leftAnyway())
    } catch (cause) {
      this.#abortUnlessDecided()
      // The only error that a session records for a decide.
      const isRecorded = isQuorateError(cause, 'LIMIT_EXCEEDED') && !cause.retryable
      if (isUncertain(cause) || isRecorded) throw cause
      throw new QuorateError('OUTCOME_UNKNOWN', `${WHAT} got no response; it may have committed`, {
        cause,
      })
    }
  }

  /** Without the revision of a prepare, a `session` read could miss the transaction. */
  #doubtUnseen(): void {
    for (const shard of this.#others) {
      const vote = this.#votes.get(shard) ?? this.#delegated.get(shard)?.result
      if (vote === undefined) this.#attempt.router.routes.doubt(shard)
    }
  }

  async #coordinate(): Promise<Committed | undefined> {
    const others = this.#others
    const settled = await Promise.allSettled(others.map((shard) => this.#prepare(shard)))
    const votes = settled.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
    if (votes.length === others.length && votes.every(({ vote }) => vote?.status === 'prepared'))
      return this.#decide(votes)
    // Unless a host has sent the decide, even a prepare without a response cannot commit.
    if (this.#delegated.has(this.#primary)) this.#abortUnlessDecided()
    else this.#resolveAll('abort')
    for (const one of settled)
      if (one.status === 'rejected' && !isUncertain(one.reason)) throw one.reason
    const failed = votes.find(({ vote }) => vote?.status === 'abort')
    return failed && { succeeded: false, revision: failed.revision, shards: new Map() }
  }

  async #commitAlone(): Promise<Committed | undefined> {
    const { id, router } = this.#attempt
    // The phase ends a reservation. Engines grant none, and know no phases.
    const phase = hasReservations(router) ? ({ type: 'commit', id } as const) : undefined
    const result = await this.#sendPart(this.#primary, phase)
    if (result.vote?.status === 'rejected') return undefined
    throwIfInvalid(result.vote?.errors[0])
    const { succeeded, revision } = result
    return { succeeded, revision, shards: new Map([[this.#primary, Promise.resolve(result)]]) }
  }

  #preparePhase(): Phase {
    const { id, router, startMs } = this.#attempt
    // On a slow link, each attempt that hosts abort gives the next one more time.
    const graceMs = Math.max(GRACE_MIN_MS, Math.ceil(router.clock.now() - startMs))
    return {
      type: 'prepare',
      id,
      primary: this.#primary,
      since: this.#since,
      graceMs,
      otherwise: this.#otherwise,
    }
  }

  #decidePhase(ifHolds: Outcome, otherwise: Outcome): Phase {
    const participants = this.#others.filter((shard) => mayWrite(this.#part(shard)))
    return {
      type: 'decide',
      id: this.#attempt.id,
      since: this.#since,
      participants,
      ifHolds,
      otherwise,
    }
  }

  async #prepare(shard: ShardId): Promise<DoneResult> {
    this.#prepared.add(shard)
    const result = await this.#sendPart(shard, this.#preparePhase())
    if (result.vote?.status === 'prepared') this.#votes.set(shard, result)
    else this.#prepared.delete(shard)
    return result
  }

  async #decide(votes: readonly DoneResult[]): Promise<Committed | undefined> {
    const [successError, failureError] = [0, 1].map((branch) =>
      votes.map(({ vote }) => vote?.errors[branch]).find(Boolean),
    )
    const othersHold = votes.every(({ succeeded }) => succeeded)
    const otherwise = failureError ? 'abort' : this.#otherwise
    const ifHolds = !othersHold ? otherwise : successError ? 'abort' : 'success'
    let result: DoneResult
    try {
      result = await this.#sendPart(this.#primary, this.#decidePhase(ifHolds, otherwise))
    } catch (error) {
      this.#abortUnlessDecided()
      throw error
    }
    return this.#conclude(result, othersHold, successError, failureError)
  }

  /** A copy of the decide may still arrive, so only the primary can abort. If this fails too, hosts recover. */
  #abortUnlessDecided(): void {
    this.#send(
      this.#primary,
      phaseBody({ type: 'abort', id: this.#attempt.id, since: this.#since }),
    )
      .then(({ vote }) => this.#resolveAll(vote?.status as Outcome))
      .catch(() => {})
  }

  /** Acts on the result of the decide. */
  #conclude(
    result: DoneResult,
    othersHold: boolean,
    successError?: string,
    failureError?: string,
  ): Committed | undefined {
    const { vote, revision } = result
    const succeeded = othersHold && result.succeeded
    if (vote?.status === 'success' || vote?.status === 'failure') {
      this.#doubtUnseen()
      const shards = this.#resolveAll(vote.status).set(this.#primary, Promise.resolve(result))
      return { succeeded, revision, shards }
    }
    this.#resolveAll('abort')
    if (vote?.status === 'rejected') return undefined
    throwIfInvalid(vote?.errors[0] ?? (succeeded ? successError : failureError))
    return { succeeded, revision, shards: new Map() }
  }

  #resolveAll(outcome: Outcome): Map<ShardId, Promise<ShardResult>> {
    const shards = new Map<ShardId, Promise<ShardResult>>()
    for (const shard of this.#prepared) {
      const resolved = this.#resolve(shard, outcome)
      // Hosts finish what the caller cannot.
      resolved.catch(() => {})
      shards.set(shard, resolved)
    }
    return shards
  }

  async #resolve(shard: ShardId, outcome: Outcome): Promise<ShardResult> {
    const { id, router, onPhase } = this.#attempt
    if (onPhase !== undefined) await onPhase('resolve', shard)
    const body = phaseBody({ type: 'resolve', id, outcome })
    const [prepared, first] = await Promise.all([
      this.#votes.get(shard) ?? takeOver(this.#delegated, shard, REJECT, {}),
      takeOver(this.#delegatedResolves, shard, body, {}) ?? this.#send(shard, body),
    ])
    if (prepared === undefined || outcome === 'abort') return first
    let done = first
    // The session has changed since the prepare, so a host has to resolve.
    while (done.vote?.status === 'rejected') {
      await sleep(router.clock, RECOVERY_POLL_MS, router.closed)
      done = await this.#send(shard, body, this.#attempt.left())
    }
    const part = this.#part(shard)
    if (done.vote?.status === 'abort' && mayWrite(part)) {
      throw new QuorateError(
        'COMPACTED',
        `shard ${shard} no longer knows the version of the writes`,
      )
    }
    const { revision } = done
    const from = outcome === 'success' ? 0 : prepared.results.length - part.failure.length
    const results = prepared.results.slice(from, from + part[outcome].length).map((result) =>
      // A read of a staged write has the revision of the prepare.
      result.type === 'get' && result.found?.version === prepared.revision
        ? { ...result, found: { ...result.found, version: revision } }
        : result,
    )
    return { revision, results }
  }

  async #sendPart(shard: ShardId, phase: Phase | undefined): Promise<DoneResult> {
    const { onPhase, reservations } = this.#attempt
    if (onPhase !== undefined)
      await onPhase(phase?.type === 'prepare' ? 'prepare' : 'decide', shard)
    try {
      const [body, options] = [this.#body(shard, phase), this.#attempt.left()]
      const result = await (takeOver(this.#delegated, shard, body, options) ??
        this.#send(shard, body, options))
      reservations.used(shard)
      return result
    } catch (cause) {
      if (this.#parts.size === 1 || !isQuorateError(cause, 'NOT_SUPPORTED')) throw cause
      const message = `the keys are in ${this.#parts.size} shards, and ${cause.message}`
      throw new QuorateError('NOT_SUPPORTED', message, { cause, retryable: cause.retryable })
    }
  }

  #send(shard: ShardId, body: TransactionBody, options: CallOptions = {}): Promise<DoneResult> {
    return this.#attempt.router.transact(shard, body, options, WHAT)
  }

  #body(shard: ShardId, phase: Phase | undefined): TransactionBody {
    const { comparisons, success, failure, ranges } = this.#part(shard)
    return { comparisons, success, failure, ranges, phase }
  }

  #part(shard: ShardId): TransactionBody {
    return this.#parts.get(shard) as TransactionBody
  }
}

/** The result of the command that a host has sent to a shard, if there is such a command. */
function takeOver(
  commands: Map<ShardId, DelegatedCommand>,
  shard: ShardId,
  body: TransactionBody,
  options: CallOptions,
): DoneResult | Promise<DoneResult> | undefined {
  const command = commands.get(shard)
  commands.delete(shard)
  return command?.result ?? command?.repeat(body, options)
}

function throwIfInvalid(reason: string | undefined): void {
  if (reason) throw new QuorateError('INVALID_ARGUMENT', reason)
}
