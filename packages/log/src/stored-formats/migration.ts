// Migrates the topics of release 0.1.0 to the shard map, without copying records: seal the catalog, adopt each topic, record
// the completion, drop the catalog. Any host can retry any step. See ADR 61.
// tests/integration/test/upgrade/topics.long.test.ts migrates such data.
import type { Cluster, KindHandle } from '@quorate/cluster'
import type { NodeId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { Topic } from '../log.ts'
import type { HostContext } from '../replica/context.ts'
import { ATTEMPT_MS } from '../wire/requests.ts'
import { CATALOG_IDS_END, catalogGroupOf } from './catalog.ts'
import { dropPartitions } from '../placement/directory.ts'
import { FixedPlacement } from '../placement/fixed-placement.ts'
import type { KindSettings, TopicSets } from '../placement/topic-sets.ts'

/** What a host knows about the log before the cluster placed it. */
export interface Origin {
  /** The hosts that would have its catalog. */
  readonly members: readonly NodeId[]
  readonly rejoin: () => boolean
}

interface MigrationContext extends HostContext, Origin {
  readonly cluster: Cluster
  readonly handle: KindHandle
  readonly sets: TopicSets
  readonly markManaged: () => Promise<void>
}

export class Migration {
  /** The placement to migrate from, while this host runs it. */
  fixed: FixedPlacement | undefined
  readonly #context: MigrationContext

  constructor(context: MigrationContext, fixed: FixedPlacement | undefined) {
    this.#context = context
    this.fixed = fixed
  }

  /** Whether the shard map lists all topics. A catalog that is discovered late is migrated too. */
  get isComplete(): boolean {
    const { catalog } = (this.#context.handle.settings() ?? {}) as Partial<KindSettings>
    return catalog === 'migrated' || (catalog === 'none' && this.fixed === undefined)
  }

  /** Takes the next steps, and resolves with whether none remain on this host. Rejects with the reason for a delay. */
  async advance(signal: AbortSignal): Promise<boolean> {
    if (!this.isComplete) {
      if (this.fixed === undefined) await this.#findCatalog(signal)
      else await this.#migrate(this.fixed, signal)
    }
    if (!this.isComplete) return false
    await this.#context.markManaged()
    if (this.fixed !== undefined) await this.#dropCatalog(this.fixed)
    return true
  }

  /** A host without a catalog must not report that there are no topics while other hosts have some. */
  async #findCatalog(signal: AbortSignal): Promise<void> {
    const { host, cluster, peers, sets, handle, members, rejoin, newId } = this.#context
    const call = { signal, timeoutMs: ATTEMPT_MS }
    await cluster.refresh(call)
    const hosts = sets.hosts()
    const replies = await Promise.all(
      hosts.map((id) =>
        peers.ask(id, 'endpoint', {}).then(
          ({ hasCatalog }) => hasCatalog,
          () => undefined,
        ),
      ),
    )
    if (this.isComplete) return
    const catalogHosts = hosts.filter((_, at) => replies[at] === true)
    if (catalogHosts.length > 0) {
      if (!members.includes(host.id))
        throw blockedError(
          `until the topics are migrated, only ${catalogHosts.join(', ')} serve them`,
        )
      this.fixed = await FixedPlacement.open(this.#context, members, rejoin())
      return
    }
    const present = members.filter((id) => hosts.includes(id))
    const unresponsive = present.filter((id) => replies[hosts.indexOf(id)] === undefined)
    if (unresponsive.length > 0 && unresponsive.length * 2 >= present.length)
      throw blockedError(`start a majority of ${present.join(', ')} with topics enabled`)
    const settings: KindSettings = { catalog: 'none', generation: newId() }
    await handle.configure(settings, { ...call, expected: null })
  }

  async #migrate(fixed: FixedPlacement, signal: AbortSignal): Promise<void> {
    const { host, cluster, sets, handle } = this.#context
    const call = { signal, timeoutMs: ATTEMPT_MS }
    await cluster.refresh(call)
    if (this.isComplete) return
    await fixed.catchUp()
    if (!fixed.leadsCatalog) return
    if (!fixed.isSealed) {
      const voters: Record<number, Topic['hosts']> = {}
      for (const topic of fixed.topics.values())
        voters[topic.id] = await Promise.all(
          topic.hosts.map((_, partition) => this.#votersOf(topic, partition)),
        )
      await fixed.seal(voters)
      await fixed.catchUp()
    }
    for (const topic of fixed.topics.values()) {
      // After another host has completed the migration, a missing topic is a deleted topic.
      await cluster.refresh(call)
      if (this.isComplete) return
      if (sets.setOf(topic.id) === undefined) await sets.adopt(topic, fixed.ownReplicas(topic))
    }
    await handle.configure({ catalog: 'migrated' } satisfies KindSettings, call)
    host.logger.info(
      { topics: fixed.topics.size },
      'the topics have been migrated to the shard map',
    )
  }

  /** Asks the leader. The cluster never bootstraps an adopted group, so each must have started before the seal. */
  async #votersOf(
    { id: topic, name, hosts }: Topic,
    partition: number,
  ): Promise<readonly NodeId[]> {
    const { host, peers } = this.#context
    for (const id of hosts[partition] ?? []) {
      const reply = await peers
        .ask(id, 'groups', { topic, partition, withDetails: true })
        .catch(() => undefined)
      // A running learner is about to be promoted.
      if (reply?.details?.learners.every((learner) => !host.reachable(learner)))
        return reply.details.voters
    }
    throw blockedError(
      `partition ${partition} of topic "${name}" has no leader or is being rebuilt; start its hosts, or delete the topic`,
    )
  }

  async #dropCatalog(fixed: FixedPlacement): Promise<void> {
    const { host, name, sets } = this.#context
    await fixed.close()
    await dropPartitions(
      this.#context,
      (topic) => topic < CATALOG_IDS_END && !sets.topics.has(topic),
    )
    await host.dropReplica(catalogGroupOf(name))
    this.fixed = undefined
  }
}

function blockedError(reason: string): QuorateError {
  return new QuorateError('UNAVAILABLE', reason)
}
