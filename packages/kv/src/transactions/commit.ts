// The caller's side of two-phase commit (ADR 64): prepare all shards but one, decide on that one, and resolve the others.
import { QuorateError, isQuorateError, sleep } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { phaseBody } from '../machine/command.ts'
import type { TransactionBody } from '../machine/command.ts'
import type { Outcome, Phase } from '../machine/phase.ts'
import type { DoneResult } from '../routing/router.ts'
import { isUncertain } from '../uncertain.ts'
import { WHAT } from './attempts.ts'
import type { Attempt } from './attempts.ts'
import { checkPartSize, checkTotal, mayWrite } from './parts.ts'
import type { Parts } from './parts.ts'
import { hasReservations } from './reservations.ts'

const GRACE_MIN_MS = 1_000
const RECOVERY_POLL_MS = 250

/** What a shard has done. */
type ShardResult = Pick<DoneResult, 'revision' | 'results'>

/** A transaction that has committed one of its branches. */
export interface Committed {
  readonly succeeded: boolean
  /** The revision of the shard that decided. */
  readonly revision: number
  /** Each resolves once its shard has applied the branch. The caller need not wait: later reads do. */
  readonly shards: ReadonlyMap<ShardId, Promise<ShardResult>>
}

/** Commits a transaction; `undefined`: it has met another one, and has no effect. */
export async function commit(attempt: Attempt, parts: Parts): Promise<Committed | undefined> {
  let bytes = 0
  // A decide lists the other shards.
  for (const part of parts.values())
    bytes += checkPartSize(part, attempt.commandBytesMax - 3 * (parts.size - 1))
  checkTotal('bytes', bytes)
  try {
    return await new Commit(attempt, parts).run()
  } catch (error) {
    if (isUncertain(error) && ![...parts.values()].some(mayWrite)) return undefined
    throw error
  }
}

class Commit {
  readonly #attempt: Attempt
  readonly #parts: Parts
  readonly #primary: ShardId
  readonly #since: number
  /** An empty failure branch needs no commit: one condition that does not hold is enough. */
  readonly #otherwise: Outcome
  /** The shards that may have prepared, with their votes where known. */
  readonly #prepared = new Map<ShardId, DoneResult | undefined>()

  constructor(attempt: Attempt, parts: Parts) {
    this.#attempt = attempt
    this.#parts = parts
    const shards = [...parts.keys()]
    this.#primary = shards.find((shard) => mayWrite(this.#part(shard))) ?? (shards[0] as ShardId)
    this.#since = attempt.router.seen?.(this.#primary) ?? 0
    this.#otherwise = shards.some((shard) => this.#part(shard).failure.length > 0)
      ? 'failure'
      : 'abort'
  }

  async run(): Promise<Committed | undefined> {
    if (this.#parts.size === 1) return this.#commitAlone()
    const others = [...this.#parts.keys()].filter((shard) => shard !== this.#primary)
    const settled = await Promise.allSettled(others.map((shard) => this.#prepare(shard)))
    const votes = settled.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
    if (votes.length === others.length && votes.every(({ vote }) => vote?.status === 'prepared')) {
      return this.#decide(
        votes,
        others.filter((shard) => mayWrite(this.#part(shard))),
      )
    }
    // No decide was sent, so even a prepare without a response cannot commit.
    this.#resolveAll('abort')
    for (const one of settled)
      if (one.status === 'rejected' && !isUncertain(one.reason)) throw one.reason
    const failed = votes.find(({ vote }) => vote?.status === 'abort')
    return failed && { succeeded: false, revision: failed.revision, shards: new Map() }
  }

  async #commitAlone(): Promise<Committed | undefined> {
    const { id, router } = this.#attempt
    // Engines and older hosts know no phases.
    const phase = hasReservations(router) ? ({ type: 'commit', id } as const) : undefined
    const result = await this.#sendPart(this.#primary, phase)
    if (result.vote?.status === 'rejected') return undefined
    throwIfInvalid(result.vote?.errors[0])
    const { succeeded, revision } = result
    return { succeeded, revision, shards: new Map([[this.#primary, Promise.resolve(result)]]) }
  }

  async #prepare(shard: ShardId): Promise<DoneResult> {
    const { id, router, startMs } = this.#attempt
    // On a slow link, each attempt that hosts abort gives the next one more time.
    const graceMs = Math.max(GRACE_MIN_MS, Math.ceil(router.clock.now() - startMs))
    this.#prepared.set(shard, undefined)
    const phase = {
      type: 'prepare',
      id,
      primary: this.#primary,
      since: this.#since,
      graceMs,
      otherwise: this.#otherwise,
    } as const
    const result = await this.#sendPart(shard, phase)
    if (result.vote?.status === 'prepared') this.#prepared.set(shard, result)
    else this.#prepared.delete(shard)
    return result
  }

  async #decide(
    votes: readonly DoneResult[],
    participants: readonly ShardId[],
  ): Promise<Committed | undefined> {
    const { id } = this.#attempt
    const since = this.#since
    const [successError, failureError] = [0, 1].map((branch) =>
      votes.map(({ vote }) => vote?.errors[branch]).find(Boolean),
    )
    const othersHold = votes.every(({ succeeded }) => succeeded)
    const otherwise = failureError ? 'abort' : this.#otherwise
    const ifHolds = !othersHold ? otherwise : successError ? 'abort' : 'success'
    let result: DoneResult
    try {
      result = await this.#sendPart(this.#primary, {
        type: 'decide',
        id,
        since,
        participants,
        ifHolds,
        otherwise,
      })
    } catch (error) {
      // A copy of the decide may still arrive, so only the primary can abort. If this fails too, hosts recover.
      this.#send(this.#primary, phaseBody({ type: 'abort', id, since }))
        .then(({ vote }) => this.#resolveAll(vote?.status as Outcome))
        .catch(() => {})
      throw error
    }
    const { vote, revision } = result
    const succeeded = othersHold && result.succeeded
    if (vote?.status === 'success' || vote?.status === 'failure') {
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
    for (const [shard, vote] of this.#prepared) {
      const resolved = this.#resolve(shard, outcome, vote)
      // Hosts finish what the caller cannot.
      resolved.catch(() => {})
      shards.set(shard, resolved)
    }
    return shards
  }

  async #resolve(
    shard: ShardId,
    outcome: Outcome,
    prepared: DoneResult | undefined,
  ): Promise<ShardResult> {
    const { id, router, onPhase } = this.#attempt
    if (onPhase !== undefined) await onPhase('resolve', shard)
    const body = phaseBody({ type: 'resolve', id, outcome })
    let done = await this.#send(shard, body)
    if (prepared === undefined || outcome === 'abort') return done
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
      const result = await this.#send(shard, { ...this.#part(shard), phase }, this.#attempt.left())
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

  #part(shard: ShardId): TransactionBody {
    return this.#parts.get(shard) as TransactionBody
  }
}

function throwIfInvalid(reason: string | undefined): void {
  if (reason) throw new QuorateError('INVALID_ARGUMENT', reason)
}
