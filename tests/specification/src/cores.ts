// The real cores of a replay. They have no network: each message comes from the trace.
import type {
  ConsensusFactory,
  MembershipTarget,
  NodeId,
  Random,
  SnapshotMeta,
} from '@quorate/core'
import { defined, noTracer } from '@quorate/core'
import type { LogImage } from '@quorate/sim'
import { CoreCluster, steadyRandom } from '@quorate/sim'

/** No timeout expires during all the heartbeats of a trace, unless the replay moves the clock. */
export const TIMING = {
  electionTimeoutMs: 1_000_000,
  readTimeoutMs: 1_000_000,
  heartbeatIntervalMs: 1,
  hibernateAfterMs: 0,
} as const

const IDS = [1, 2, 3, 4]

/** The name of a replica of a specification. */
export function nameOf(id: number): NodeId {
  return `n${id}`
}

/** The names of a set of replicas, in order. */
export function namesOf(ids: readonly number[]): NodeId[] {
  return ids.map(nameOf).toSorted()
}

/** A core that draws its incarnation from this gets the number that the specification gives it. */
export function randomOf(incarnation: number): Random {
  const random: Random = { ...steadyRandom, uint32: () => incarnation, fork: () => random }
  return random
}

/** Four cores, of which `members` found the group. */
export class Cores<M> extends CoreCluster<M> {
  readonly #snapshots = new Map<number, SnapshotMeta>()
  readonly #emptyDisk: LogImage

  /** @param marks - collects the branches that the cores reach */
  constructor(consensus: ConsensusFactory<M>, members: MembershipTarget, marks: Set<string>) {
    super({
      consensus,
      members,
      randomOf: (_, start) => randomOf(start + 1),
      tracer: () => ({ ...noTracer, mark: (name) => void marks.add(name) }),
      // A disk may be lost while its acknowledgement is in flight. The trace says what is committed.
      promises: { commitQuorum: () => 1 },
    })
    this.#emptyDisk = this.replica(nameOf(1)).durable
    for (const id of namesOf(IDS).filter((name) => !this.ids.includes(name))) {
      this.join(id)
      this.#storeLoss(id)
    }
  }

  /** Moves the clock of one replica, without a tick. */
  skip(id: NodeId, timeouts: number): void {
    this.replica(id).now += timeouts * TIMING.electionTimeoutMs
  }

  /** Restarts a replica, and skips the time in which it gives no vote. */
  reboot(id: NodeId): void {
    this.crash(id)
    this.restart(id)
    // Any input makes it apply what is committed.
    this.step(id, { type: 'peerUnreachable', peer: id })
    this.skip(id, 1)
  }

  /** Restarts a replica on an empty disk. */
  override loseDisk(id: NodeId): void {
    this.crash(id)
    Object.assign(this.replica(id), {
      durable: this.#emptyDisk,
      finished: [],
      bootstrap: undefined,
    })
    this.restart(id)
    this.#storeLoss(id)
  }

  /** Takes a snapshot that others can fetch, and keeps the log. */
  publishSnapshot(id: NodeId): void {
    const snapshot = this.snapshot(id, Number.POSITIVE_INFINITY)
    this.#snapshots.set(snapshot.index, snapshot)
  }

  /** The snapshot that was published at an index. */
  snapshotAt(index: number): SnapshotMeta {
    return defined(this.#snapshots.get(index), 'an offered snapshot was taken')
  }

  /** Delivers a message, and the snapshot if the core asks for one. */
  receive(id: NodeId, from: NodeId, message: M): void {
    this.step(id, { type: 'receive', from, message })
    const replica = this.replica(id)
    if (replica.wish === undefined) return
    // Its source may have lost its disk since the offer.
    replica.finished = [...replica.finished, replica.wish.snapshot]
    this.fetchSnapshot(id, id)
  }

  #storeLoss(id: NodeId): void {
    this.wake(id)
    this.persist(id)
  }
}
