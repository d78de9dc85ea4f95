// The list of topics in the cluster's shard map: a topic is a set whose shards are its partitions.
import type { Cluster, KindHandle, ShardSet } from '@quorate/cluster'
import type { NodeId } from '@quorate/core'
import { isQuorateError, QuorateError } from '@quorate/core'
import { murmur3 } from '@quorate/ring'
import {
  changedRetention,
  countPartitions,
  missingTopic,
  partitionsExceeded,
  settingsConflict,
  topicSettings,
} from '../checks.ts'
import type { RetentionChange, Topic, TopicOptions } from '../log.ts'
import type { HostContext } from '../replica/context.ts'
import { ATTEMPT_MS } from '../wire/requests.ts'
import { CATALOG_IDS_END } from '../stored-formats/catalog.ts'
import type { TopicList } from './placement.ts'

const ATTEMPT = { timeoutMs: ATTEMPT_MS }

/** The settings of a topic's set. `replicas` is the number at its creation. */
type SetSettings = Omit<Topic, 'name' | 'hosts'>

/** The settings of the kind. Until they are set, the shard map may lack topics. */
export interface KindSettings {
  readonly catalog: 'none' | 'migrated'
  readonly generation?: string | undefined
}

/** The kind of the sets of a log. */
export function kindOf(log: string): string {
  return log === 'log' ? 'topics' : `topics-${log}`
}

export function settingsOf(set: ShardSet): SetSettings {
  return set.settings as SetSettings
}

export class TopicSets implements TopicList {
  readonly #context: HostContext
  readonly #cluster: Cluster
  readonly #handle: KindHandle
  /** A set is a new object after any change, including a move. */
  readonly #described = new WeakMap<ShardSet, Topic>()
  #topics: ReadonlyMap<number, Topic> | undefined

  constructor(context: HostContext, cluster: Cluster, handle: KindHandle) {
    this.#context = context
    this.#cluster = cluster
    this.#handle = handle
  }

  get topics(): ReadonlyMap<number, Topic> {
    if (this.#topics !== undefined) return this.#topics
    const view = this.#cluster.view()
    const topics = new Map<number, Topic>()
    for (const set of this.#handle.sets()) topics.set(settingsOf(set).id, this.#topicOf(set, view))
    return (this.#topics = topics)
  }

  get generation(): string | undefined {
    return (this.#handle.settings() as KindSettings).generation
  }

  beginRestore(): Promise<void> {
    const expected = this.#handle.settings() as KindSettings
    const settings: KindSettings = { ...expected, generation: this.#context.newId() }
    return this.#handle.configure(settings, { ...ATTEMPT, expected })
  }

  /** Call it after each change of the shard map. */
  invalidate(): void {
    this.#topics = undefined
  }

  refresh(): Promise<unknown> {
    return this.#cluster.refresh(ATTEMPT)
  }

  hosts(): readonly NodeId[] {
    return this.#cluster.view().hosts.map(({ id }) => id)
  }

  ownReplicas({ id }: Topic): number | undefined {
    return this.setOf(id)?.replicas
  }

  setOf(topic: number): ShardSet | undefined {
    return this.#handle.sets().find((set) => settingsOf(set).id === topic)
  }

  async create(name: string, options: TopicOptions, restoring?: true): Promise<Topic> {
    const settings = {
      ...topicSettings(options, Math.min(this.hosts().length, this.#context.replicasMax)),
      ...(restoring && { restoring }),
    }
    const replicas = options.replicas ?? undefined
    let set = this.#handle.sets().find((each) => each.name === name)
    if (set === undefined) {
      const exceeded = partitionsExceeded(
        countPartitions(this.topics.values()),
        settings.partitions,
      )
      if (exceeded !== undefined) throw exceeded
      set = await this.#add(name, { id: this.#newTopicId(), ...settings }, replicas)
    }
    const topic = this.#topicOf(set)
    // The number of replicas may have changed with the cluster since the same call created the topic.
    const isSame = replicas === undefined || replicas === settingsOf(set).replicas
    const conflict = settingsConflict(
      topic,
      isSame ? { ...settings, replicas: topic.replicas } : settings,
    )
    if (conflict !== undefined) throw conflict
    return topic
  }

  /** Adds a topic of a sealed catalog, with its id and its groups. */
  async adopt({ name, hosts, ...settings }: Topic, own: number | undefined): Promise<void> {
    const replicas = settings.replicas > this.#cluster.view().replicas ? settings.replicas : own
    const set = await this.#add(name, settings, replicas, hosts)
    if (settingsOf(set).id === settings.id) return
    const renamed = `${name.slice(0, 180)}.${settings.id}`
    this.#context.host.logger.warn(
      { topic: name, renamed },
      'a migrated topic is renamed, because its name is in use',
    )
    if (renamed === name) throw new QuorateError('CONFLICT', `topic "${name}" exists; delete it`)
    await this.adopt({ ...settings, name: renamed, hosts }, own)
  }

  change(topic: number, change: RetentionChange): Promise<Topic> {
    return this.#update(topic, ({ retention }) => ({
      retention: changedRetention(retention, change),
    }))
  }

  finishRestore(topic: number): Promise<unknown> {
    return this.#update(topic, () => ({ restoring: undefined }))
  }

  async delete(topic: number): Promise<void> {
    await this.refresh()
    const set = this.setOf(topic)
    if (set !== undefined) await this.#handle.delete(set.id, ATTEMPT)
  }

  #add(
    name: string,
    settings: SetSettings,
    own: number | undefined,
    adopt?: Topic['hosts'],
  ): Promise<ShardSet> {
    const { replicasMax } = this.#context
    const replicas = own ?? (replicasMax < this.#cluster.view().replicas ? replicasMax : undefined)
    const group = `${this.#context.name}-${settings.id}-{shard}`
    return this.#handle.create(
      { name, shards: settings.partitions, replicas, settings, group, adopt },
      ATTEMPT,
    )
  }

  async #update(
    topic: number,
    change: (before: SetSettings) => Partial<SetSettings>,
  ): Promise<Topic> {
    const set = this.setOf(topic)
    if (set === undefined) throw missingTopic()
    const expected = settingsOf(set)
    const settings = { ...expected, ...change(expected) }
    await this.#handle
      .update(set.id, settings, { ...ATTEMPT, expected })
      .catch((cause: unknown) => {
        if (!isQuorateError(cause, 'CONFLICT')) throw cause
        throw new QuorateError('UNAVAILABLE', `topic "${set.name}" was changed concurrently`, {
          cause,
        })
      })
    return this.#topicOf({ ...set, settings })
  }

  /** Random, so that a client or a directory of an earlier cluster is never taken for that of another topic. */
  #newTopicId(): number {
    const unique = this.#context.newId()
    return CATALOG_IDS_END + murmur3.hash(unique) * 65_536 + (murmur3.hash(`/${unique}`) % 65_536)
  }

  #topicOf(set: ShardSet, view = this.#cluster.view()): Topic {
    const replicas = set.replicas ?? Math.min(view.replicas, view.hosts.length)
    const known = this.#described.get(set)
    if (known?.replicas === replicas) return known
    const topic = {
      name: set.name,
      ...settingsOf(set),
      replicas,
      hosts: Array.from(
        { length: set.shards },
        (_, shard) => this.#handle.locate(set.id, shard)?.voters ?? [],
      ),
    }
    this.#described.set(set, topic)
    return topic
  }
}
