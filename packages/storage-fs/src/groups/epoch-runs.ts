// The epochs of a log, run-length encoded: one pair of numbers per leadership instead of one number per entry.
import type { Epoch, EpochRun, LogIndex } from '@quorate/core'

/** The epochs of every index from a first one on. */
export class EpochRuns {
  #runs: EpochRun[]

  constructor(from: LogIndex, epoch: Epoch) {
    this.#runs = [{ from, epoch }]
  }

  /** The epoch at an index that the runs cover. */
  at(index: LogIndex): Epoch {
    return (this.#runs[this.#find(index)] as EpochRun).epoch
  }

  /** Sets the epoch from `index` on. */
  push(index: LogIndex, epoch: Epoch): void {
    // After `put` of the last index, a run of the epoch around it begins here.
    if (this.#runs.length > 1 && this.#runs.at(-1)?.from === index) this.#runs.pop()
    if (this.#runs.at(-1)?.epoch !== epoch) this.#runs.push({ from: index, epoch })
  }

  /** Sets the epoch of a single index. */
  put(index: LogIndex, epoch: Epoch): void {
    if (this.at(index) === epoch) return
    const at = this.#find(index)
    const { from, epoch: around } = this.#runs[at] as EpochRun
    const next = this.#runs[at + 1]
    const pieces: EpochRun[] = []
    if (from < index) pieces.push({ from, epoch: around })
    pieces.push({ from: index, epoch })
    if (next === undefined || next.from > index + 1) pieces.push({ from: index + 1, epoch: around })
    this.#runs.splice(at, 1, ...pieces)
    this.#merge()
  }

  #merge(): void {
    this.#runs = this.#runs.filter((run, at, runs) => at === 0 || runs[at - 1]?.epoch !== run.epoch)
  }

  /** Removes every index from `from` on. */
  truncate(from: LogIndex): void {
    while (this.#runs.length > 1 && (this.#runs.at(-1) as EpochRun).from >= from) this.#runs.pop()
    const [first] = this.#runs as [EpochRun]
    // Replay can meet a truncation before the first known index, if earlier segments were collected.
    if (first.from >= from) this.#runs[0] = { from: from - 1, epoch: first.epoch }
  }

  /** Removes every index before `from`. */
  dropBefore(from: LogIndex): void {
    const at = this.#find(from)
    this.#runs.splice(0, at)
    const first = this.#runs[0] as EpochRun
    this.#runs[0] = { from, epoch: first.epoch }
  }

  /** Covers indexes before the first, back to `from`, with an epoch. */
  extendFront(from: LogIndex, epoch: Epoch): void {
    if (from < (this.#runs[0] as EpochRun).from) this.#runs.unshift({ from, epoch })
    else this.put(from, epoch)
    this.#merge()
  }

  /** Replaces all by one run. */
  reset(from: LogIndex, epoch: Epoch): void {
    this.#runs = [{ from, epoch }]
  }

  /** The runs that cover a range of indexes. Runs after the end of the log are stale, and are left out. */
  between(index: LogIndex, last: LogIndex): readonly EpochRun[] {
    const runs = this.#runs.slice(this.#find(index), this.#find(last) + 1)
    runs[0] = { from: index, epoch: (runs[0] as EpochRun).epoch }
    return runs
  }

  #find(index: LogIndex): number {
    let low = 0
    let high = this.#runs.length - 1
    while (low < high) {
      const middle = Math.ceil((low + high) / 2)
      if ((this.#runs[middle] as EpochRun).from <= index) low = middle
      else high = middle - 1
    }
    return low
  }
}
