// Enforces the concurrency limits of one store's tasks on a host. Each running task takes a slot.
import type { TaskSettings } from './task-attempt.ts'

/**
 * The default concurrency limit. It applies to each task name separately, so that an unresponsive
 * service delays only the tasks that call it.
 */
const SLOTS_PER_NAME = 64

export class TaskSlots {
  readonly #settings: () => TaskSettings | undefined
  readonly #used = new Map<string, number>()
  #total = 0

  constructor(settings: () => TaskSettings | undefined) {
    this.#settings = settings
  }

  /** Returns how many more tasks with this name may start. */
  free(name: string): number {
    const { concurrency, concurrencyByName } = this.#settings() ?? {}
    const limit = concurrencyByName?.get(name) ?? concurrency ?? SLOTS_PER_NAME
    return Math.min(limit - (this.#used.get(name) ?? 0), (concurrency ?? Infinity) - this.#total)
  }

  /** Takes a slot, and returns a function that frees it. */
  take(name: string): () => void {
    const count = (change: number): void => {
      this.#total += change
      this.#used.set(name, (this.#used.get(name) ?? 0) + change)
    }
    count(1)
    return () => count(-1)
  }
}
