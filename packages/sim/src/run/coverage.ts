// What runs have reached: coverage marks, and pairs of marks that one host hit shortly after one another.
import type { NodeId } from '@quorate/core'

/** Two marks are a pair if the second follows within so many simulated milliseconds. */
const PAIR_WINDOW_MS = 1_000

/** Where a run first reached a mark or a pair. */
export interface Reached {
  readonly atMs: number
  readonly host: NodeId
}

/** The name of two marks, the second after the first. */
export function pairOf(first: string, second: string): string {
  return `${first} > ${second}`
}

/** The marks and pairs of one run. */
export class RunCoverage {
  /** By the name of the mark or pair. */
  readonly reached: Map<string, Reached> = new Map()
  /** When each host last hit each mark. */
  readonly #lastMs = new Map<NodeId, Map<string, number>>()

  /** A host has hit a mark. */
  hit(mark: string, host: NodeId, atMs: number): void {
    const lastMs = this.#lastMs.get(host) ?? new Map<string, number>()
    this.#lastMs.set(host, lastMs)
    this.#add(mark, host, atMs)
    for (const [earlier, earlierMs] of lastMs) {
      if (atMs - earlierMs > PAIR_WINDOW_MS) lastMs.delete(earlier)
      else if (earlier !== mark) this.#add(pairOf(earlier, mark), host, atMs)
    }
    lastMs.set(mark, atMs)
  }

  #add(name: string, host: NodeId, atMs: number): void {
    if (!this.reached.has(name)) this.reached.set(name, { atMs, host })
  }
}
