// How a store served its clients in each second of the last minute, for the page's charts.

/** So many seconds are kept. */
const SECONDS_KEPT = 60

/** One second of a store's service. */
export interface ServedSecond {
  /** Simulated seconds since the start. */
  readonly second: number
  readonly answers: number
  /** How long the answered operations took; `undefined` where there was none. */
  readonly medianMs: number | undefined
  readonly p99Ms: number | undefined
}

/** The middle one, and the one that 99 of 100 do not exceed. */
export function quantiles(tookMs: readonly number[]): Pick<ServedSecond, 'medianMs' | 'p99Ms'> {
  const sorted = tookMs.toSorted((a, b) => a - b)
  return {
    medianMs: sorted[Math.floor(sorted.length / 2)],
    p99Ms: sorted[Math.floor(sorted.length * 0.99)],
  }
}

/** The last minute. */
export class History {
  /** What ended in each second, with its duration. */
  readonly #ended = new Map<number, number[]>()

  /** An operation was answered. */
  add(atMs: number, tookMs: number): void {
    const second = Math.floor(atMs / 1_000)
    const ended = this.#ended.get(second)
    if (ended !== undefined) return void ended.push(tookMs)
    this.#ended.set(second, [tookMs])
    for (const old of this.#ended.keys()) {
      if (old <= second - SECONDS_KEPT) this.#ended.delete(old)
    }
  }

  /** The seconds that are over, the oldest first. */
  seconds(nowMs: number): readonly ServedSecond[] {
    const end = Math.floor(nowMs / 1_000)
    const begin = Math.max(0, end - SECONDS_KEPT)
    return Array.from({ length: end - begin }, (_, at) => {
      const tookMs = this.#ended.get(begin + at) ?? []
      return { second: begin + at, answers: tookMs.length, ...quantiles(tookMs) }
    })
  }
}
