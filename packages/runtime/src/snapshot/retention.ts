// Decides how much of the log stays after a snapshot: a short tail, and the entries that a lagging or absent member
// needs while they are smaller than a copy of the state. See ADR 58.
import type { ConsensusStatus, LogIndex, LogStorage, NodeId } from '@quorate/core'
import { membersOf } from '@quorate/core'
import type { SnapshotPolicy } from '../api/host.ts'
import { numberOr } from '../time/number-or.ts'

const MIB = 1_048_576
const TAIL_ENTRIES = 1_000
const TAIL_BYTES_MIN = MIB
const TAIL_BYTES_MAX = 8 * MIB
/** A connected member lags by the entries in flight, however small the state is. */
const IN_FLIGHT_BYTES = 16 * MIB
/** A restart reads the whole log. */
const LAG_BYTES_MAX = 1_024 * MIB

/** What retention needs of its replica. */
export interface RetentionContext {
  readonly log: Pick<LogStorage, 'sizeOf'>
  status(): ConsensusStatus
  reachable(peer: NodeId): boolean
}

/** The last entry that a policy drops after a snapshot at `index`, by the number of entries alone. */
export function compactionIndex(policy: SnapshotPolicy, index: LogIndex): LogIndex {
  return Math.max(leastIndex(policy), index - Math.ceil(numberOr(policy.keepEntries, TAIL_ENTRIES)))
}

/** Without the first entry a new replica needs the snapshot, instead of the state from its own options. */
function leastIndex({ initial = false }: SnapshotPolicy): LogIndex {
  return initial ? 1 : 0
}

/** The log retention of one replica. */
export class Retention {
  readonly #context: RetentionContext
  readonly #policy: SnapshotPolicy
  /** For each member of unknown progress, where the log began when its absence was noticed. */
  #absent: Map<NodeId, LogIndex> | undefined

  constructor(context: RetentionContext, policy: SnapshotPolicy) {
    this.#context = context
    this.#policy = policy
  }

  /**
   * The last entry to drop after a snapshot at `index`.
   *
   * @param stateBytes - the size of a full copy
   * @param bytesMax - the most to keep, on a disk that is short of space
   */
  compactionIndex(index: LogIndex, stateBytes: number, bytesMax: number): LogIndex {
    const { keepEntries } = this.#policy
    const byCount = compactionIndex(this.#policy, index)
    if (this.#context.log.sizeOf === undefined) return byCount
    if (keepEntries !== undefined) return this.#within(byCount, index, bytesMax / 4)
    const tailBytes = Math.min(Math.max(stateBytes, TAIL_BYTES_MIN), TAIL_BYTES_MAX, bytesMax / 4)
    let to = this.#within(byCount, index, tailBytes)
    for (const { matchIndex, active } of this.#progress()) {
      const worth =
        active && bytesMax === Infinity ? Math.max(stateBytes, IN_FLIGHT_BYTES) : stateBytes
      const limit = Math.min(worth, LAG_BYTES_MAX, bytesMax)
      if (matchIndex < to && this.#bytesAfter(matchIndex, index) <= limit) to = matchIndex
    }
    return Math.max(leastIndex(this.#policy), to)
  }

  /** The members that the log can still bring up to date. A follower counts absent members, because it may lead next. */
  #progress(): readonly { readonly matchIndex: LogIndex; readonly active: boolean }[] {
    const { id, peers, membership, firstIndex } = this.#context.status()
    const before = this.#absent
    this.#absent = undefined
    const progress = membersOf(membership).flatMap((member) => {
      const peer = peers.find((each) => each.id === member)
      if (peer !== undefined && peer.matchIndex > 0) return [peer]
      if (member === id || (peer === undefined && this.#context.reachable(member))) return []
      const matchIndex = before?.get(member) ?? firstIndex - 1
      this.#absent ??= new Map()
      this.#absent.set(member, matchIndex)
      return [{ matchIndex, active: false }]
    })
    return progress.filter(({ matchIndex }) => matchIndex >= firstIndex - 1)
  }

  /** The lowest index, at least `from`, after which the entries up to `last` fit into `bytesMax`. */
  #within(from: LogIndex, last: LogIndex, bytesMax: number): LogIndex {
    let [low, high] = [from, last]
    while (low < high && bytesMax < Infinity) {
      const middle = Math.floor((low + high) / 2)
      if (this.#bytesAfter(middle, last) <= bytesMax) high = middle
      else low = middle + 1
    }
    return low
  }

  #bytesAfter(index: LogIndex, last: LogIndex): number {
    return this.#context.log.sizeOf?.({ first: index + 1, last }) ?? 0
  }
}
