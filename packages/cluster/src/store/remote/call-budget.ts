// Bounds the heap that the remote calls of a host take while they run. Parsed JSON can be thirty times the size of its text,
// so a limit on request bytes is not enough. A call that does not fit waits unparsed, outside the heap.
import { QuorateError, backoffMs, fairPool, memoryLimits, sleep, spareBytes } from '@quorate/core'
import type { Clock, FairPool } from '@quorate/core'

/** The text is copied for the session, the batch and the leader's queue, with up to two bytes per character. */
const TEXT_FACTOR = 6
const CONTAINER_BYTES = 56
const MEMBER_BYTES = 16
const [BRACE, BRACKET, COMMA] = [0x7b, 0x5b, 0x2c]
/** A call stops waiting while it still has this long to run, or half of its timeout. */
const RUN_MS = 2_000
const PAUSE_MS = { min: 10, max: 100 }

const budgets = new WeakMap<object, CallBudget>()

/** A call before its arguments are parsed. */
interface PendingCall {
  readonly user: string | undefined
  readonly json: Uint8Array
  readonly timeoutMs: number
  /** Whether the caller has disconnected. */
  isAbandoned(): boolean
}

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
    // The largest call fits any budget, and leaves a part of it to small calls.
    const bytes = Math.min(heapBytesOf(call.json), Math.floor(0.75 * this.#pool.capacity))
    const untilMs = this.#clock.now() + call.timeoutMs
    // Commands share a batch only if their timeouts are equal, so a call that does not wait keeps its own.
    let leftMs = call.timeoutMs
    for (let waits = 0; !share.request(bytes); waits++) {
      await sleep(this.#clock, backoffMs(waits, PAUSE_MS.min, PAUSE_MS.max))
      leftMs = Math.ceil(untilMs - this.#clock.now())
      if (leftMs > Math.min(RUN_MS, call.timeoutMs / 2) && !call.isAbandoned()) continue
      const message =
        'the host has no memory left for calls: retry, or send fewer large calls at once'
      throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
    }
    try {
      return await start(leftMs)
    } finally {
      share.close()
    }
  }
}

/** An estimate. Punctuation within strings counts too, which only makes a call wait sooner. */
function heapBytesOf(json: Uint8Array): number {
  let bytes = TEXT_FACTOR * json.length
  for (const byte of json) {
    if (byte === COMMA) bytes += MEMBER_BYTES
    else if (byte === BRACE || byte === BRACKET) bytes += CONTAINER_BYTES
  }
  return bytes
}
