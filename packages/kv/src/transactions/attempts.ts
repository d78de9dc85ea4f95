// Repeats a transaction after conflicts, within one deadline: first optimistically, then with its keys reserved.
import { DEFAULT_TIMEOUT_MS } from '@quorate/cluster/internal'
import {
  QuorateError,
  abortError,
  createRandom,
  isQuorateError,
  offAbort,
  onAbort,
} from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { backoffMs, checkSignal, randomSeed, sleep } from '@quorate/core/internal'
import type { AtomicallyOptions } from '../kv-transaction.ts'
import type { Footprint } from '../machine/footprint.ts'
import { retryIfKeysMoved } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { Reservations, merged } from './reservations.ts'
import { turnsOf } from './turns.ts'

const BACKOFF_MAX_MS = 200
/** How long an aborted call may take to prevent its commit. */
const ABORTED_WAIT_MS = 250
export const WHAT = 'the transaction'

/** What transactions need of a store or client. */
export interface TransactionContext {
  readonly router: Router
  /** Most bytes of one command. */
  readonly commandBytesMax: number
  /** A name that was never used. */
  newName(): string
  /** Whether transaction IDs must be unguessable. Otherwise they follow the seed, so that simulations repeat. */
  hasSecretIds?(): boolean
}

/** One attempt of a transaction. */
export interface Attempt
  extends Omit<TransactionContext, 'newName' | 'hasSecretIds'>, Pick<AtomicallyOptions, 'onPhase'> {
  readonly id: string
  /** When the first attempt began, on the monotonic clock. */
  readonly startMs: number
  readonly reservations: Reservations
  /** The options of the next request; throws once the transaction has timed out or was aborted. */
  left(): CallOptions & { readonly timeoutMs: number }
  /** The same options without throwing, for a commit that may have happened. After an abort, a short timeout replaces the signal. */
  leftAnyway(): CallOptions
  timeoutError(): QuorateError
  /** Whether to commit. If not, another transaction of this process uses the keys, and the attempt must end with `awaitsTurn`. */
  takesTurn(footprint: Footprint): boolean
  /** Ends the turn once the transaction has committed: later requests follow its resolves. */
  endTurn(): void
}

/** The result of an attempt, or the keys and ranges of one that had no effect. */
export type Attempted<T> =
  | { readonly value: T }
  | { readonly conflict: Footprint; readonly awaitsTurn?: boolean }

/** Calls `run` until it has a result. */
export async function untilCommitted<T>(
  context: TransactionContext,
  { signal, timeoutMs = DEFAULT_TIMEOUT_MS, onPhase }: AtomicallyOptions,
  run: (attempt: Attempt) => Promise<Attempted<T>>,
): Promise<T> {
  checkSignal(signal)
  const { router, commandBytesMax } = context
  const { clock } = router
  const startMs = clock.now()
  let conflicts = 0
  let wanted: Footprint | undefined
  const timeoutError = (cause?: QuorateError): QuorateError => {
    const bypass =
      conflicts > 1 ? ', and check that its function writes its keys only through tx' : ''
    const last = cause?.cause instanceof Error ? ` (last error: ${cause.cause.message})` : ''
    const message = `${WHAT} did not commit within ${timeoutMs} ms, after ${conflicts} conflicts${last}; shorten it or raise timeoutMs${bypass}`
    return new QuorateError('TIMEOUT', message, { cause, details: { conflicts } })
  }
  const left: Attempt['left'] = () => {
    if (signal?.aborted === true) throw abortError(signal, WHAT)
    const leftMs = Math.ceil(startMs + timeoutMs - clock.now())
    if (leftMs <= 0) throw timeoutError()
    return { signal, timeoutMs: leftMs }
  }
  const leftAnyway = (): CallOptions => {
    const leftMs = Math.max(1, Math.ceil(startMs + timeoutMs - clock.now()))
    if (signal?.aborted === true) return { timeoutMs: Math.min(leftMs, ABORTED_WAIT_MS) }
    return { signal, timeoutMs: leftMs }
  }
  const optionsFor = async (shard: ShardId): Promise<CallOptions> => {
    await onPhase?.('reserve', shard)
    return left()
  }
  const turns = turnsOf(router)
  const turn = { hasStarted: false }
  const takesTurn = (footprint: Footprint): boolean =>
    (turn.hasStarted ||= turns.tryStart(turn, footprint))
  const endTurn = (): void => turns.end(turn)
  const attempt = async (): Promise<Attempted<T>> => {
    // A restarted process may have the same seed.
    const name = Math.floor(clock.wallNow()).toString(36) + context.newName()
    const id = context.hasSecretIds?.() === true ? secretId() : name
    const reservations = new Reservations(router, id)
    try {
      if (conflicts > 1) {
        const delayMs = Math.min(backoffMs(conflicts, 1, BACKOFF_MAX_MS), left().timeoutMs)
        await sleep(clock, delayMs * createRandom(0).fork(name).fraction(), signal)
      }
      if (wanted !== undefined) await reservations.acquire(wanted, commandBytesMax, optionsFor)
      return await run({
        router,
        commandBytesMax,
        id,
        startMs,
        reservations,
        onPhase,
        left,
        leftAnyway,
        timeoutError,
        takesTurn,
        endTurn,
      })
    } finally {
      reservations.release()
    }
  }
  try {
    for (;;) {
      const outcome = await retryIfKeysMoved(router, left(), WHAT, attempt)
      if ('value' in outcome) return outcome.value
      if (outcome.awaitsTurn === true) {
        await withinDeadline({ router, left, timeoutError }, () =>
          turns.wait(turn, outcome.conflict),
        )
        turn.hasStarted = true
      } else {
        wanted = merged(outcome.conflict, wanted)
        conflicts++
      }
    }
  } catch (error) {
    // A request knows only the time that was left for it. An earlier timeout is an error of the caller's function.
    const isOver = clock.now() + 1 >= startMs + timeoutMs
    const isInner = isQuorateError(error, 'TIMEOUT') && !('conflicts' in error.details)
    throw isOver && isInner ? timeoutError(error) : error
  } finally {
    endTurn()
  }
}

/** 128 bits of the platform's entropy: any user who knows the ID of a transaction can decide it. */
function secretId(): string {
  return Array.from({ length: 4 }, () => randomSeed().toString(36).padStart(7, '0')).join('')
}

/** Waits for work that has no time limit of its own, until the transaction times out, is aborted or the store closes. */
export function withinDeadline<T>(
  attempt: Pick<Attempt, 'router' | 'left' | 'timeoutError'>,
  work: () => T | Promise<T>,
): Promise<T> {
  const { signal, timeoutMs } = attempt.left()
  const { clock, closed } = attempt.router
  return new Promise((resolve, reject) => {
    const cleanUp = (): void => {
      timer.cancel()
      offAbort(closed, stop)
      if (signal !== undefined) offAbort(signal, stop)
    }
    const stop = (): void => {
      cleanUp()
      if (isQuorateError(closed.reason)) reject(closed.reason)
      else if (closed.aborted) reject(new QuorateError('CLOSED', 'the store is closed'))
      else reject(signal?.aborted === true ? abortError(signal, WHAT) : attempt.timeoutError())
    }
    const timer = clock.setTimer(Math.min(timeoutMs, 2 ** 31 - 1), stop)
    if (closed.aborted) return stop()
    onAbort(closed, stop)
    if (signal !== undefined) onAbort(signal, stop)
    Promise.resolve().then(work).finally(cleanUp).then(resolve, reject)
  })
}
