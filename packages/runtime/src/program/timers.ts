// Finds the timers that are due. The timers themselves are part of the replicated tree.
import type { Invocation } from './messages.ts'

/** A command that runs at a time, in milliseconds since 1970. */
export interface StoredTimer extends Invocation {
  readonly at: number
}

/** The timers of a group, by id. */
export type StoredTimers = Record<string, StoredTimer | undefined>

/** The reserved id under which `failed-timers.ts` keeps its record. */
export const FAILURES_ID = '\0quorate.failures'

type Slot = readonly [at: number, id: string]

/** A binary heap of timers. A cancelled or replaced timer stays until it is first, or until the heap has doubled. */
export class TimerQueue {
  readonly #timers: StoredTimers
  #heap: Slot[] = []
  #rebuildAt = 0

  constructor(timers: StoredTimers) {
    this.#timers = timers
    this.#rebuild()
  }

  /** The time of the first timer; `Infinity` without one. */
  get nextAt(): number {
    while (this.#heap.length > 0 && !this.#isCurrent(this.#slot(0))) this.#pop()
    return this.#heap[0]?.[0] ?? Infinity
  }

  /** Called after a timer was set or deleted. */
  changed(id: string): void {
    const timer = this.#timers[id]
    if (timer !== undefined) this.#push([timer.at, id])
    if (this.#heap.length > this.#rebuildAt) this.#rebuild()
  }

  /** The ids of the first timers that are due, in order of time. */
  due(nowMs: number, countMax: number): readonly string[] {
    const found = new Map<string, Slot>()
    while (found.size < countMax && this.nextAt <= nowMs) {
      found.set(this.#slot(0)[1], this.#slot(0))
      this.#pop()
    }
    for (const slot of found.values()) this.#push(slot)
    return [...found.keys()]
  }

  #rebuild(): void {
    this.#heap = []
    for (const id in this.#timers) this.#push([(this.#timers[id] as StoredTimer).at, id])
    this.#rebuildAt = 1_024 + 2 * this.#heap.length
  }

  #isCurrent([at, id]: Slot): boolean {
    return id !== FAILURES_ID && this.#timers[id]?.at === at
  }

  #slot(index: number): Slot {
    return this.#heap[index] as Slot
  }

  #push(slot: Slot): void {
    let index = this.#heap.length
    for (; index > 0 && this.#slot((index - 1) >> 1)[0] > slot[0]; index = (index - 1) >> 1)
      this.#heap[index] = this.#slot((index - 1) >> 1)
    this.#heap[index] = slot
  }

  #pop(): void {
    const last = this.#heap.pop() as Slot
    const { length } = this.#heap
    let index = 0
    for (let child = 1; child < length; index = child, child = 2 * child + 1) {
      if (child + 1 < length && this.#slot(child + 1)[0] < this.#slot(child)[0]) child++
      if (this.#slot(child)[0] >= last[0]) break
      this.#heap[index] = this.#slot(child)
    }
    if (length > 0) this.#heap[index] = last
  }
}
