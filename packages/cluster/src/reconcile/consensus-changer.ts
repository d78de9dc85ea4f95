// Changes the groups that this host leads to the algorithm in the shard map, a few at a time (ADR 104).
//
// It compares states, and stores no progress. So the same loop continues after a crash, reverses an unfinished change, and
// converts the groups that splits and new topics create with the initial algorithm.
import { isVoter, membersOf } from '@quorate/core'
import type { CallOptions, Replica, ShardId } from '@quorate/core'
import type { ConsensusReport } from '../protocol/admin.ts'
import { groupName, placedGroups } from '../sets/jobs.ts'
import type { ReconcilerContext } from './context.ts'
import type { MapFollower } from './map-follower.ts'
import { replicaOf } from './replica-progress.ts'

/** Each change is an election, during which the group's calls wait. */
const CHANGES_MAX = 2
const TIMEOUT_MS = 5_000

/** One host's part in a change of algorithm. */
export class ConsensusChanger {
  readonly #context: ReconcilerContext
  readonly #follower: MapFollower
  readonly #stop = new AbortController()
  readonly #options: CallOptions = { timeoutMs: TIMEOUT_MS, signal: this.#stop.signal }
  readonly #changing = new Set<ShardId>()
  /** Why the last attempt for each group failed. */
  readonly #failures = new Map<ShardId, string>()
  #wanted: string | undefined
  #pass: Promise<void> | undefined

  constructor(context: ReconcilerContext, follower: MapFollower) {
    this.#context = context
    this.#follower = follower
  }

  /** Follows the algorithm of a newly installed map. */
  follow(algorithm: string | undefined): void {
    if (algorithm === undefined || algorithm === this.#wanted) return
    this.#wanted = algorithm
    this.#failures.clear()
    this.#context.recordAlgorithm(algorithm)
    this.update()
  }

  /** Tries once, in the background, to change every group that is due. */
  update(): void {
    if (this.#wanted === undefined || this.#pass !== undefined) return
    const due = this.#due().filter(
      ([, replica]) => obstacleOf(this.#context, replica) === undefined,
    )
    if (due.length === 0) return
    this.#pass = this.#changeAll(due, this.#wanted)
      .catch((error: unknown) =>
        this.#context.store.host.logger.debug({ error }, 'the change of algorithm will be retried'),
      )
      .finally(() => (this.#pass = undefined))
  }

  /** `undefined` in a cluster that has never changed its algorithm. */
  report(): ConsensusReport | undefined {
    const algorithm = this.#wanted
    if (algorithm === undefined) return undefined
    const done = this.#replicas().flatMap(([shard, replica]) => {
      const isChanging = this.#changing.has(shard) || replica.consensus().algorithmChange
      return !isChanging && this.#algorithmOf(replica) === algorithm ? shard : []
    })
    const [waitingFor] = this.#due().flatMap(([shard, replica]) => {
      const reason = obstacleOf(this.#context, replica) ?? this.#failures.get(shard)
      return reason === undefined ? [] : `${groupName(this.#follower.placement, shard)}: ${reason}`
    })
    return { algorithm, done, waitingFor }
  }

  /** Aborts the calls in flight. A group completes a change that is in its log by itself. */
  close(): void {
    this.#stop.abort()
  }

  #replicas(): (readonly [ShardId, Replica])[] {
    return placedGroups(this.#follower.placement).flatMap(([shard]) => {
      const replica = replicaOf(this.#context, shard)
      return replica?.status === 'open' ? [[shard, replica] as const] : []
    })
  }

  #algorithmOf(replica: Replica): string {
    return replica.consensus().algorithm ?? this.#context.consensus.name
  }

  /** An idle group may elect no leader before its next call, so any voter acts while there is none. */
  #due(): (readonly [ShardId, Replica])[] {
    return this.#replicas().filter(([, replica]) => {
      if (this.#algorithmOf(replica) === this.#wanted) return false
      const { id, leader = id, membership } = replica.consensus()
      return leader === id && isVoter(membership, id)
    })
  }

  async #changeAll(due: (readonly [ShardId, Replica])[], algorithm: string): Promise<void> {
    // With an outdated map, as after a restart, this host would undo the work of the others.
    await this.#follower.fetch(this.#options, false)
    const work = async (): Promise<void> => {
      for (let next = due.shift(); next !== undefined; next = due.shift()) {
        if (this.#wanted !== algorithm || this.#stop.signal.aborted) return
        await this.#change(...next, algorithm)
      }
    }
    await Promise.all(Array.from({ length: CHANGES_MAX }, work))
  }

  async #change(shard: ShardId, replica: Replica, algorithm: string): Promise<void> {
    if (replica.status !== 'open' || obstacleOf(this.#context, replica) !== undefined) return
    const { logger } = this.#context.store.host
    this.#changing.add(shard)
    try {
      await replica.changeConsensus?.(algorithm, this.#options)
      this.#failures.delete(shard)
      logger.info({ group: replica.group, algorithm }, 'changed the consensus algorithm')
    } catch (error) {
      this.#failures.set(shard, (error as Error).message)
    } finally {
      this.#changing.delete(shard)
    }
  }
}

/** An attempt that must fail would hold up the other groups until its timeout. */
function obstacleOf({ store: { host } }: ReconcilerContext, replica: Replica): string | undefined {
  const down = membersOf(replica.consensus().membership).find((id) => !host.reachable(id))
  return down && `host ${down} is unreachable`
}
