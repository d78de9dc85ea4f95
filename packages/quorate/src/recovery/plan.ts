// The recovery plan of a data directory: that of the cluster, with the keys and with topics on fixed hosts.
import type { Choice, MapPlan, PlanPart, RecoveryPlan } from '@quorate/cluster/internal'
import { choose, completePlan, planMap } from '@quorate/cluster/internal'
import type { NodeId } from '@quorate/core'
import { membersOf } from '@quorate/core'
import type { KeyPlan, KvReport } from '@quorate/kv/internal'
import { planKeys } from '@quorate/kv/internal'
import type { LogRecoveryPlan, StoredPartition } from '@quorate/log/internal'
import type { SurvivingReplica } from '@quorate/runtime'
import { areTopicsMigrated } from '../stored-formats/topic-migration.ts'
import { shownRange } from '../output/keys.ts'

/** The kind of the topics of a host. */
const TOPICS = 'topics'

/** The replicas of one stopped host. Its `peers` and `reshards` are those of its address table. */
export interface SurvivorReport extends KvReport {
  /** Whether the cluster has topics, on any host. */
  readonly hasTopics: boolean
  readonly catalog?:
    | (SurvivingReplica & { readonly partitions: readonly StoredPartition[] })
    | undefined
}

export interface StorePlan extends RecoveryPlan, Pick<KeyPlan, 'kv' | 'maySplitTransactions'> {
  readonly log: LogRecoveryPlan | undefined
}

/**
 * Plans a recovery.
 *
 * @throws QuorateError as `planMap` does
 */
export function planRecovery(
  reports: readonly SurvivorReport[],
  lost: readonly NodeId[],
): StorePlan {
  const base = planMap(reports, lost)
  const keys = planKeys(base, shownRange)
  const topics = planTopics(base)
  const { kv, maySplitTransactions } = keys
  return { ...completePlan(base, keys, topics), maySplitTransactions, kv, log: topics.plan }
}

/** Plans the topics that have not been migrated to the shard map. */
function planTopics({
  reports,
  map,
  sets,
}: MapPlan<SurvivorReport>): PlanPart & { readonly plan?: LogRecoveryPlan } {
  const catalog = areTopicsMigrated(map.replica ?? {})
    ? undefined
    : choose(reports, 'topic catalog', (report) => report.catalog, '')
  if (catalog?.replica === undefined) {
    // The kind gets its settings once the shard map lists all topics.
    const mapHasTopics = map.replica?.kinds?.some(
      ({ name, settings }) => name === TOPICS && settings !== undefined,
    )
    const areLost = !mapHasTopics && reports.some(({ hasTopics }) => hasTopics)
    return { choices: [], lost: areLost ? ['all topics'] : [] }
  }
  const choices: Choice[] = [catalog]
  const own = catalog.replica.partitions.filter(({ group }) => !sets.has(group))
  const partitions = own.map((stored) => {
    const name = `topic ${stored.topic} partition ${stored.partition}`
    const choice = choose(
      reports,
      name,
      (report) => report.partitions[stored.group],
      catalog.group.host,
    )
    choices.push(choice)
    return { ...stored, hosts: ledBy(choice.group.host, stored.hosts) }
  })
  return {
    choices,
    covers: partitions.map(({ group }) => group),
    plan: {
      catalog: ledBy(catalog.group.host, membersOf(catalog.replica.memberships[1])),
      partitions,
    },
  }
}

/** As many hosts, with `first` in front. */
function ledBy(first: NodeId, hosts: readonly NodeId[]): readonly NodeId[] {
  return [...new Set([first, ...hosts])].slice(0, hosts.length)
}
