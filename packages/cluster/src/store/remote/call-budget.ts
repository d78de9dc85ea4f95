// Bounds the heap that the remote calls of a host take while they run. Parsed JSON can be thirty times the size of its text,
// so a limit on request bytes is not enough. A call that does not fit waits unparsed, outside the heap.
import { QuorateError, fairPool, offAbort, onAbort } from '@quorate/core'
import type { Clock, FairPool, PoolShare } from '@quorate/core'
import { memoryLimits, spareBytes } from '@quorate/core/internal'

/**
 * Heap bytes per byte of JSON. The text is copied for the session, the batch and the leader's queue, at up to two bytes per
 * character.
 */
const TEXT_FACTOR = 6
const CONTAINER_BYTES = 56
const MEMBER_BYTES = 16
const [BRACE, BRACKET, COMMA] = [0x7b, 0x5b, 0x2c]
/** A waiting call is refused once only this much time is left, or half of its timeout if that is less. */
const RUN_MS = 2_000

const budgets = new WeakMap<object, CallBudget>()

/** A call before its arguments are parsed. */
interface PendingCall {
  readonly user: string | undefined
  readonly json: Uint8Array
  /** The heap that the call needs, if that does not follow from its arguments. */
  readonly heapBytes?: number
  readonly timeoutMs: number
  /** Returns a signal that aborts when the caller disconnects. Called only if the call must wait. */
  disconnection(): AbortSignal
}

/** Starts a waiting call if it fits, and returns whether it did. */
type TryStart = () => boolean

/** The budget that all stores and protocols of a host share: an eighth of its spare memory. */
export function callBudgetOf(host: { readonly clock: Clock }): CallBudget {
  const budget = budgets.get(host) ?? new CallBudget(host.clock, spareBytes(memoryLimits()) / 8)
  budgets.set(host, budget)
  return budget
}

/** Callers must limit the bytes of the calls that wait. */
export class CallBudget {
  readonly #clock: Clock
  readonly #pool: FairPool
  /**
   * The waiting calls in order of arrival, with one queue per user and size class (a power of two). Only the head of each
   * queue is tried, which keeps releasing memory cheap. No call waits behind another user's call or behind a much larger
   * call.
   */
  readonly #queues = new Map<string, Set<TryStart>>()

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock
    this.#pool = fairPool(bytesMax, clock)
  }

  /**
   * Calls `start` with the remaining time, as soon as the call fits.
   *
   * @throws QuorateError `LIMIT_EXCEEDED` (`retryable`) if the call has not started
   */
  async run<T>(call: PendingCall, start: (timeoutMs: number) => Promise<T>): Promise<T> {
    const share = this.#pool.open(call.user)
    // Cap the reservation, so that even the largest call fits the budget and leaves a part of it for small calls.
    const bytes = Math.min(
      call.heapBytes ?? heapBytesOf(call.json),
      Math.floor(0.75 * this.#pool.capacity),
    )
    // Commands share a batch only if their timeouts are equal, so a call that does not wait keeps its own.
    const leftMs = share.request(bytes) ? call.timeoutMs : await this.#wait(call, share, bytes)
    try {
      return await start(leftMs)
    } finally {
      share.close()
      if (this.#queues.size > 0) for (const queue of this.#queues.values()) startFitting(queue)
    }
  }

  /** Resolves with the call's remaining time once `share` holds `bytes`. */
  #wait(call: PendingCall, share: PoolShare, bytes: number): Promise<number> {
    const signal = call.disconnection()
    if (signal.aborted) return Promise.reject(noMemory())
    const untilMs = this.#clock.now() + call.timeoutMs
    const key = `${Math.clz32(bytes)}/${share.user}`
    const queue = this.#queues.get(key) ?? new Set()
    this.#queues.set(key, queue)
    return new Promise((resolve, reject) => {
      const dequeue = (): void => {
        timer.cancel()
        offAbort(signal, refuse)
        queue.delete(tryStart)
        if (queue.size === 0) this.#queues.delete(key)
      }
      const refuse = (): void => {
        dequeue()
        reject(noMemory())
      }
      const tryStart = (): boolean => {
        if (!share.request(bytes)) return false
        dequeue()
        // After a pause of the process, the deadline can have passed before the timer has fired.
        resolve(Math.max(1, Math.ceil(untilMs - this.#clock.now())))
        return true
      }
      const waitMs = call.timeoutMs - Math.min(RUN_MS, call.timeoutMs / 2)
      const timer = this.#clock.setTimer(waitMs, refuse)
      onAbort(signal, refuse)
      queue.add(tryStart)
    })
  }
}

function startFitting(queue: ReadonlySet<TryStart>): void {
  for (const tryStart of queue) if (!tryStart()) return
}

function noMemory(): QuorateError {
  const message = 'the host has no memory left for calls: retry, or send fewer large calls at once'
  return new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
}

/** Estimates the heap that a call needs. Punctuation within strings is counted too, which at worst makes a call wait sooner. */
function heapBytesOf(json: Uint8Array): number {
  let bytes = TEXT_FACTOR * json.length
  for (const byte of json) {
    if (byte === COMMA) bytes += MEMBER_BYTES
    else if (byte === BRACE || byte === BRACKET) bytes += CONTAINER_BYTES
  }
  return bytes
}
