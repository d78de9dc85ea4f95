// Rewrites the catalog and the partitions of a stopped host, for recovery from quorum loss. This covers logs on fixed hosts:
// all but the chosen survivor stay in each group as learners, and become voters again once they have caught up.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { GroupId, NodeId } from '@quorate/core'
import type { OfflineGroups } from '@quorate/runtime'
import { nodeFiles } from '../disk/node-files.ts'
import { Catalog, catalogGroupOf } from '../stored-formats/catalog.ts'

/** A partition of a topic. */
export interface StoredPartition {
  /** The name of the topic. */
  readonly topic: string
  /** The number of the partition. */
  readonly partition: number
  /** Its consensus group. */
  readonly group: GroupId
  /** The hosts of its replicas. */
  readonly hosts: readonly NodeId[]
}

/**
 * The placement of a log after recovery.
 *
 * The first host of each list becomes the only voter.
 */
export interface LogRecoveryPlan {
  /** All hosts of the log. */
  readonly catalog: readonly NodeId[]
  /** The partitions of every topic, with their hosts after recovery. */
  readonly partitions: readonly StoredPartition[]
}

/** A log in the storage of a stopped host. */
export interface OfflineLog {
  /** The group of the topic catalog. */
  readonly catalogGroup: GroupId
  /** The groups of the partitions that this host stores. */
  readonly partitionGroups: readonly GroupId[]
  /** The partitions in this host's catalog. */
  readPartitions(): Promise<readonly StoredPartition[]>
  /**
   * Makes this host the only voter of its groups in the plan, and empties its other replicas.
   *
   * Safe to retry.
   */
  apply(plan: LogRecoveryPlan): Promise<void>
}

/**
 * Gives offline access to a log; `directory` and `name` are those of `createLog`.
 *
 * `recoverStore` of `quorate` is built on it.
 */
export function offlineLog(
  groups: OfflineGroups,
  directory: string,
  name: string = 'log',
): OfflineLog {
  const catalogGroup = catalogGroupOf(name)
  const own = resolve(directory, groups.host, name)
  async function replayCatalog(): Promise<Catalog> {
    const catalog = new Catalog()
    await groups.replay(catalogGroup, catalog)
    return catalog
  }
  async function forceCatalog({ catalog: members, partitions }: LogRecoveryPlan): Promise<void> {
    const catalog = await replayCatalog()
    for (const [id, topic] of catalog.topics) {
      const planned = partitions.filter((partition) => partition.topic === topic.name)
      catalog.topics.set(id, { ...topic, hosts: planned.map(({ hosts }) => hosts) })
    }
    await groups.force(catalogGroup, {
      learners: members.slice(1),
      snapshot(foundsFrom) {
        // No host must bootstrap a partition of an existing topic again.
        for (const id of members)
          catalog.hosts.set(id, { disk: '', ...catalog.hosts.get(id), foundsFrom })
        return catalog.snapshot()
      },
    })
  }
  return {
    catalogGroup,
    partitionGroups: groups.storage
      .groups()
      .map(({ id }) => id)
      .filter((id) => id.replace(/-\d+-\d+$/, '') === name),
    async readPartitions() {
      const { topics } = await replayCatalog()
      return [...topics.values()].flatMap(({ name: topic, id, hosts: all }) =>
        all.map((hosts, partition) => ({
          topic,
          partition,
          group: `${name}-${id}-${partition}`,
          hosts,
        })),
      )
    },
    async apply(plan) {
      // A host that has never started the log has nothing to rewrite.
      if (!existsSync(own) && plan.catalog[0] !== groups.host) return
      for (const { group, hosts } of plan.partitions) {
        if (hosts[0] === groups.host) {
          await groups.force(group, { learners: hosts.slice(1) })
        } else {
          await groups.storage.drop(group)
          await nodeFiles.remove(resolve(own, group.slice(name.length + 1)))
        }
      }
      await nodeFiles.syncDirectory(own)
      if (plan.catalog[0] === groups.host) await forceCatalog(plan)
      else await groups.reset(catalogGroup)
    },
  }
}
