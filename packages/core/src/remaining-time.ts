// Estimates the remaining time of long work from its recent pace, and gives no estimate that could mislead.

const SAMPLE_MS = 500
const SAMPLES_MAX = 60
/** The pace is known after two intervals between advances. */
const SAMPLES_MIN = 3
/** Work has paused if it has not advanced for this long, and for so many of its usual intervals. */
const PAUSE = { ms: 5_000, intervals: 4 }

interface Sample {
  readonly atMs: number
  readonly progress: number
}

/** The remaining time of one piece of work. Work before a pause or a restart does not count for its pace. */
export class RemainingTime {
  /** The progress at the last sample, or else at the first observation. The work may have reached that long before. */
  #progress: number | undefined
  #samples: readonly Sample[] = []

  /** Notes the progress from 0 to 1. If it is unknown or has fallen, the estimate begins anew. */
  observe(atMs: number, progress: number | undefined): void {
    const before = this.#progress
    if (before === undefined || progress === undefined || progress < before || progress >= 1)
      this.#samples = []
    else if (progress > before && atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) >= SAMPLE_MS)
      this.#samples = [...this.#samples.slice(1 - SAMPLES_MAX), { atMs, progress }]
    else return
    this.#progress = progress
  }

  /** The remaining milliseconds; `undefined` during a pause, and until the pace is known. */
  estimate(nowMs: number): number | undefined {
    const samples = this.#samples
    const intervals = samples.map(({ atMs }, at) => (samples[at + 1]?.atMs ?? nowMs) - atMs)
    const ended = intervals.slice(0, -1).sort((a, b) => a - b)
    const pauseMs = Math.max(PAUSE.ms, PAUSE.intervals * (ended[(ended.length - 1) >> 1] ?? 0))
    const recent = samples.slice(intervals.findLastIndex((ms) => ms > pauseMs) + 1)
    if (recent.length < SAMPLES_MIN) return undefined
    const [first, last] = [recent[0], recent.at(-1)] as [Sample, Sample]
    const perMs = (last.progress - first.progress) / (last.atMs - first.atMs)
    return Math.round((1 - last.progress) / perMs)
  }
}
