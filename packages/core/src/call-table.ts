// A table for calls that come and go at a high rate. A long-lived `Map` is costly there: the engine
// leaves its discarded tables in the old generation, where they keep finished calls from being collected.

const SLOTS_MIN = 8
/** An empty table with more slots gives them back. */
const SLOTS_KEPT_MAX = 1_024

/** A call in a {@link CallTable}. */
export interface NumberedCall {
  /** A whole number from 0. */
  readonly id: number
}

/** Pending calls by their `id`, for ids that are counted upwards. */
export class CallTable<Call extends NumberedCall> {
  /** Each call is at the remainder of its id. */
  #slots: (Call | undefined)[] = slotsOf(SLOTS_MIN)
  /** Calls that were still pending when a later one needed their slot. */
  #overtaken: Map<number, Call> | undefined
  #size = 0

  /** How many calls there are. */
  get size(): number {
    return this.#size
  }

  /** Adds a call whose id is not in the table. */
  add(call: Call): void {
    if (2 * ++this.#size > this.#slots.length) {
      const calls = this.#slots
      this.#slots = slotsOf(2 * calls.length)
      for (const each of calls) if (each !== undefined) this.#place(each)
    }
    this.#place(call)
  }

  /** The call with an id. */
  get(id: number): Call | undefined {
    const call = this.#slots[id % this.#slots.length]
    return call?.id === id ? call : this.#overtaken?.get(id)
  }

  /** Removes a call that is in the table. */
  remove(call: Call): void {
    const at = call.id % this.#slots.length
    if (this.#slots[at] === call) this.#slots[at] = undefined
    else this.#overtaken?.delete(call.id)
    if (--this.#size > 0) return
    this.#overtaken = undefined
    if (this.#slots.length > SLOTS_KEPT_MAX) this.#slots = slotsOf(SLOTS_MIN)
  }

  /** The calls that match, in ascending order of their ids; one that is removed meanwhile is left out. */
  *matching(matches: (call: Call) => boolean = () => true): Generator<Call> {
    const calls = [...(this.#overtaken?.values() ?? []), ...this.#slots]
    const found = calls.filter((call): call is Call => call !== undefined && matches(call))
    for (const call of found.sort((a, b) => a.id - b.id)) if (this.get(call.id) === call) yield call
  }

  #place(call: Call): void {
    const at = call.id % this.#slots.length
    const earlier = this.#slots[at]
    if (earlier !== undefined) (this.#overtaken ??= new Map()).set(earlier.id, earlier)
    this.#slots[at] = call
  }
}

function slotsOf(length: number): undefined[] {
  return Array.from({ length })
}
