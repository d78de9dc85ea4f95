// Whether a peer keeps up with a log that grows (Ongaro, section 4.2.1). Under steady writes it always lacks the
// entries of a round trip, so its log is compared with where the leader's ended a short time ago.
import type { LogIndex } from '../ids.ts'
import type { ReplicaLog } from './replica-log.ts'

/** The part of a leader's state that is needed here. */
export interface CatchingUp {
  /** The time of the current step. */
  readonly now: number
  /** The options of the algorithm. */
  readonly options: { readonly electionTimeoutMs: number }
  /** Only its end is read. */
  readonly log: Pick<ReplicaLog, 'lastIndex'>
  /** The current round of catching up: where the log ended when it began, and until when it lasts. */
  catchUp?: { readonly index: LogIndex; readonly until: number } | undefined
}

/**
 * The index that a peer must reach to count as caught up: where the log ended at most an election timeout ago. Begins
 * another round if the last one is over.
 */
export function catchUpIndex(r: CatchingUp): LogIndex {
  if (r.catchUp === undefined || r.now > r.catchUp.until) {
    r.catchUp = { index: r.log.lastIndex, until: r.now + r.options.electionTimeoutMs }
  }
  return r.catchUp.index
}
