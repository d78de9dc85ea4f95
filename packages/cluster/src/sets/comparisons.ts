// What the comparisons of replicas share between keys and custom stores: the schedule, the log and the metric. Without them,
// a defect or damage in memory would stay unnoticed until that replica leads.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { Counter, NodeId, Replica, ShardId, Timer, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { VerifyProblem } from '../api/status.ts'

const COMPARE_EVERY_MS = 3_600_000
/** How long the periodic comparison of one shard may take. */
const TIMEOUT_MS = 300_000

/** A store on one host. */
interface ComparedStore {
  readonly name: string
  readonly host: Pick<Host, 'clock' | 'logger' | 'metrics'>
}

/** The outcome of one shard's comparison. */
export interface Comparison {
  readonly shard: ShardId
  /** The position in the log at which the replicas were compared. */
  readonly revision: number
  readonly replicas: readonly {
    readonly host: NodeId
    readonly result: VerifyProblem['result'] | 'equal'
    readonly error?: string | undefined
  }[]
}

/** The shards of a store on one host. */
interface ComparedShards<Shard> {
  locals(): Iterable<Shard>
  /** Changes with each write. `undefined` while the shard must not be compared. */
  revisionOf(shard: Shard): number | undefined
  /** Compares and restores the replicas. Resolves with a revision at which all of them were equal, if there is one. */
  compare(shard: Shard, timeoutMs: number): Promise<number | undefined>
}

const counters = new WeakMap<ComparedStore, Counter>()

/** The option `compareEveryMs` with its default. Throws if it is invalid. */
export function comparisonInterval(everyMs: number = COMPARE_EVERY_MS): number {
  if (everyMs >= 1) return everyMs
  const message = `compareEveryMs must be at least 1, or Infinity, got ${String(everyMs)}`
  throw new QuorateError('INVALID_OPTIONS', message)
}

/** Compares the changed shards that this host leads every `everyMs` milliseconds, until the returned function is called. */
export function scheduleComparisons<Shard extends { readonly replica: Pick<Replica, 'consensus'> }>(
  store: ComparedStore,
  everyMs: number,
  shards: ComparedShards<Shard>,
): Unsubscribe {
  const { clock, logger } = store.host
  /** Where each shard was equal: without a write since then it still is, and may keep hibernating. */
  const equalAt = new WeakMap<Shard, number | undefined>()
  let timer: Timer | undefined
  let isClosed = false
  const compare = async (shard: Shard): Promise<void> => {
    const revision = shards.revisionOf(shard)
    if (shard.replica.consensus().role !== 'leader') return
    if (revision === undefined || revision === equalAt.get(shard)) return
    try {
      equalAt.set(shard, await shards.compare(shard, TIMEOUT_MS))
    } catch (error) {
      // It leads no longer, or has no quorum: the next leader compares, or the next round.
      if (!isQuorateError(error)) throw error
      logger.debug({ error, store: store.name }, 'replicas are not compared')
    }
  }
  const round = async (): Promise<void> => {
    for (const shard of shards.locals()) {
      if (isClosed) return
      await compare(shard)
    }
  }
  const again = (): void => {
    if (isClosed || everyMs === Infinity) return
    timer = clock.setTimer(everyMs, () => void round().finally(again))
  }
  // An alert sees the first increase only of a counter that was at 0 before.
  differingReplicas(store)
  again()
  return () => {
    isClosed = true
    timer?.cancel()
  }
}

/** Logs and counts what a comparison has found, whether it was periodic or requested. */
export function reportDifferences(store: ComparedStore, found: Comparison): void {
  const { logger } = store.host
  const { shard, revision, replicas } = found
  logger.debug({ store: store.name, shard, revision, replicas }, 'replicas are compared')
  for (const { host, result, error } of replicas) {
    if (result === 'equal' || result === 'unknown') continue
    differingReplicas(store).add(1)
    const fields = { store: store.name, shard, revision, host }
    if (result === 'restored') logger.warn(fields, 'a replica differed and was restored')
    else logger.error({ ...fields, reason: error }, 'a replica differs from the others')
  }
}

/** Whether all replicas were compared, and none differed. */
export function areEqual({ replicas }: Comparison): boolean {
  return replicas.every(({ result }) => result === 'equal')
}

/** The counter of a store, which the first call registers. */
export function differingReplicas(store: ComparedStore): Counter {
  const counter =
    counters.get(store) ??
    store.host.metrics.counter(
      'kv_replicas_differing_total',
      'replicas whose state differed from the majority of their shard',
      { store: store.name },
    )
  counters.set(store, counter)
  return counter
}
