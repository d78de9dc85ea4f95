// An in-memory priority queue that finds the timers that are due. It is only an index: the timers
// themselves are stored in the replicated state.

/** Identifies a timer within its shard. `key` is set only if the timer belongs to a record. */
export interface TimerId {
  readonly id: string
  readonly key?: string | undefined
}

type Timed = { readonly at: number }

interface Slot extends TimerId {
  readonly at: number
  /** The position of this slot in the heap array. */
  index: number
}

/**
 * A binary min-heap of timers, ordered by due time. Before you change or delete a timer in the
 * replicated state, call `remove`. After you change a timer, call `add`.
 */
export class TimerQueue {
  readonly #heap: Slot[] = []
  readonly #slots = new Map<Timed, Slot>()

  get size(): number {
    return this.#heap.length
  }

  /** The earliest due time, or `Infinity` if the queue is empty. */
  get nextAt(): number {
    return this.#heap[0]?.at ?? Infinity
  }

  add(timer: Timed, id: string, key?: string, delayMs: number = 0): void {
    const slot = { at: timer.at + delayMs, id, key, index: 0 }
    this.#slots.set(timer, slot)
    this.#settle(slot, this.#heap.length)
  }

  /** Returns whether the timer was in the queue. */
  remove(timer: Timed): boolean {
    const slot = this.#slots.get(timer)
    if (slot === undefined) return false
    this.#slots.delete(timer)
    this.#take(slot.index)
    return true
  }

  /** Returns up to `countMax` due timers, earliest first. They stay in the queue. */
  due(nowMs: number, countMax: number): readonly TimerId[] {
    const found: Slot[] = []
    while (found.length < countMax && this.#heap.length > 0 && this.nextAt <= nowMs)
      found.push(this.#take(0))
    for (const slot of found) this.#settle(slot, this.#heap.length)
    return found.map(({ id, key }) => ({ id, key }))
  }

  #slot(index: number): Slot {
    return this.#heap[index] as Slot
  }

  #take(index: number): Slot {
    const [slot, last] = [this.#slot(index), this.#heap.pop() as Slot]
    if (last !== slot) this.#settle(last, index)
    return slot
  }

  /**
   * Inserts a slot at the vacant position `free`, and sifts it up or down to restore heap order.
   */
  #settle(slot: Slot, free: number): void {
    let index = free
    for (; index > 0 && this.#slot((index - 1) >> 1).at > slot.at; index = (index - 1) >> 1)
      this.#place(this.#slot((index - 1) >> 1), index)
    const { length } = this.#heap
    for (let child = 2 * index + 1; child < length; index = child, child = 2 * child + 1) {
      if (child + 1 < length && this.#slot(child + 1).at < this.#slot(child).at) child++
      if (this.#slot(child).at >= slot.at) break
      this.#place(this.#slot(child), index)
    }
    this.#place(slot, index)
  }

  #place(slot: Slot, index: number): void {
    this.#heap[index] = slot
    slot.index = index
  }
}
