// Counts the requests in flight of one connection, and refuses requests above the limits before they use resources.
import type { PoolShare } from '@quorate/core'
import { LARGE_REQUEST_BYTES } from '@quorate/core/internal'
import type { RequestBudget, RequestTurn } from '@quorate/core/internal'
import type { ServedCall, ServerLimits } from './session.ts'

/** The requests in flight of one connection. */
export class Admission {
  /** The total weight of the requests. */
  inFlight = 0
  /** How many of the requests are polls. */
  polls = 0
  readonly #inFlightMax: number
  readonly #bytesMax: number
  readonly #shareBytes: number
  readonly #overheadBytes: number
  /** Outlives the connection: its requests keep running, so reconnecting must not free their part of the pool. */
  readonly #share: PoolShare | undefined
  readonly #budget: RequestBudget
  /** While large requests run, the host's listeners delay further ones. */
  #turns: WeakMap<ServedCall, RequestTurn> | undefined
  #bytes = 0

  constructor(limits: ServerLimits, share: PoolShare | undefined, budget: RequestBudget) {
    this.#budget = budget
    this.#inFlightMax = limits.inFlightMax ?? Infinity
    this.#bytesMax = limits.inFlightBytesMax ?? Infinity
    this.#shareBytes = limits.requestPool?.connectionBytes ?? Infinity
    this.#overheadBytes = limits.requestPool?.overheadBytes ?? 0
    this.#share = share
  }

  /** Counts a request, or returns whose limit it exceeds. An exempt request may exceed the connection's limits. */
  admit(call: ServedCall, isExempt: boolean): 'connection' | 'server' | undefined {
    const bytes = call.bytes + this.#overheadBytes
    const isOverLimit =
      this.inFlight + call.weight > this.#inFlightMax ||
      this.#bytes + bytes > this.#bytesMax ||
      this.#bytes >= this.#shareBytes
    if (isOverLimit && !isExempt) return 'connection'
    if (this.#share?.request(bytes) === false) return 'server'
    this.inFlight += call.weight
    if (call.isPoll) this.polls++
    this.#bytes += bytes
    if (call.bytes > LARGE_REQUEST_BYTES && !call.isPoll) {
      this.#turns ??= new WeakMap()
      this.#turns.set(call, this.#budget.run(call.bytes))
    }
    return undefined
  }

  release(call: ServedCall): void {
    this.inFlight -= call.weight
    if (call.isPoll) this.polls--
    this.#bytes -= call.bytes + this.#overheadBytes
    this.#share?.set(this.#bytes)
    if (call.bytes > LARGE_REQUEST_BYTES) this.#turns?.get(call)?.close()
  }
}
