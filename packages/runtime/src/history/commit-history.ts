// A bounded summary of the entries that one replica has committed, and the proof that two summaries conflict (ADR 82).
import type { DurableState, Entry, Epoch, LogIndex } from '@quorate/core'
import { proposerOf } from '../lanes/envelope.ts'

/** An election adds up to two spans. */
const SPANS_MAX = 16

/** Consecutive committed entries with one epoch and one proposer, which is 0 if unknown. */
export type Span = readonly [first: LogIndex, last: LogIndex, epoch: Epoch, proposer: number]

/** A position in a log. */
export type Position = readonly [index: LogIndex, epoch: Epoch]

/** The newest spans of one replica. They outlive log compaction. */
export class CommitHistory {
  /** Increases with each new span. */
  version = 0
  readonly #spans: [...Span][] = []

  /** @param recorded - a position that was committed, which can be later than the core's stored commit index */
  constructor(stored: DurableState, commitIndex: LogIndex, recorded?: Position) {
    const { snapshot, epochs, tail, faulty, lastIndex } = stored
    // The epochs of unreadable entries are estimates.
    if (faulty.length === 0) {
      const [index, epoch] = recorded ?? [0, 0]
      const isInLog =
        index <= lastIndex && epochs.findLast(({ from }) => from <= index)?.epoch === epoch
      const committed = Math.max(commitIndex, isInLog ? index : 0)
      const beforeTail = Math.min(committed, lastIndex - tail.length)
      for (const [at, run] of epochs.entries()) {
        const last = Math.min(beforeTail, (epochs[at + 1]?.from ?? Infinity) - 1)
        this.add(Math.max(run.from, stored.firstIndex), last, run.epoch, 0)
      }
      this.addEntries(tail.filter((entry) => entry.index <= committed))
    }
    if (snapshot !== undefined) this.add(snapshot.index, snapshot.index, snapshot.epoch, 0)
  }

  get spans(): readonly Span[] {
    return this.#spans
  }

  /** The last committed position. */
  get end(): Position {
    const [, index = 0, epoch = 0] = this.#spans.at(-1) ?? []
    return [index, epoch]
  }

  addEntries(entries: readonly Entry[]): void {
    for (const entry of entries) this.add(entry.index, entry.index, entry.epoch, proposerOf(entry))
  }

  /** Adds a range, unless it is empty or replayed. */
  add(first: LogIndex, last: LogIndex, epoch: Epoch, proposer: number): void {
    const newest = this.#spans[this.#spans.length - 1]
    if (last < first || first <= (newest?.[1] ?? 0)) return
    if (newest?.[1] === first - 1 && newest[2] === epoch && newest[3] === proposer) newest[1] = last
    else {
      if (this.#spans.push([first, last, epoch, proposer]) > SPANS_MAX) this.#spans.shift()
      this.version++
    }
  }
}

/** Two spans that cannot belong to one log. A history that is merely shorter or compacted has none. */
export function conflictingSpans(
  ours: readonly Span[],
  theirs: readonly Span[],
): readonly [Span, Span] | undefined {
  for (const own of ours) {
    const other = theirs.find((span) => contradict(own, span))
    if (other !== undefined) return [own, other]
  }
  return undefined
}

function contradict(
  [first, last, epoch, proposer]: Span,
  [otherFirst, otherLast, otherEpoch, otherProposer]: Span,
): boolean {
  if (epoch < otherEpoch) return last >= otherFirst
  if (epoch > otherEpoch) return otherLast >= first
  // A host that has forgotten its vote can elect a second leader in one epoch.
  const overlap = first <= otherLast && otherFirst <= last
  return overlap && proposer !== 0 && otherProposer !== 0 && proposer !== otherProposer
}
