// The topics in a backup of the cluster: settings, records with their offsets and timestamps, group offsets and producers.
import type { Discarded, SectionRestoreOptions, SectionSummary } from '@quorate/cluster'
import { fromJson, toJson } from '@quorate/cluster/internal'
import type { PositionedSection } from '@quorate/cluster/internal'
import type { CallOptions } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { checkTopicName, countPartitions, isMissingTopic, partitionsExceeded } from '../checks.ts'
import type { LogCalls } from '../client/log-calls.ts'
import type { Topic, TopicOptions } from '../log.ts'
import type { Placement, TopicList } from '../placement/placement.ts'
import { kindOf } from '../placement/topic-sets.ts'
import type { HostContext } from '../replica/context.ts'
import { blocksOf, readBatch } from '../wire/batch.ts'
import { pack, unpack } from '../wire/message.ts'
import type { ImportedState } from '../wire/requests.ts'
import { exportPartition } from './export-partition.ts'
import type { BackupRecord, Manifest } from './format.ts'
import { FORMAT_VERSION } from './format.ts'
import { TopicsPreview } from './preview-topics.ts'

/** The offsets of the groups, by topic id and partition. */
type Positions = Partial<Record<number, readonly ImportedState['committed'][]>>

/** The name of the section of the log with this name. */
export function sectionOf(log: string): string {
  return log === 'log' ? 'topics' : `topics/${log}`
}

export class TopicsSection implements PositionedSection {
  readonly name: string
  readonly covers: string
  readonly #context: HostContext
  readonly #placement: Placement
  readonly #calls: LogCalls

  constructor(context: HostContext, placement: Placement, calls: LogCalls) {
    this.name = sectionOf(context.name)
    this.covers = kindOf(context.name)
    this.#context = context
    this.#placement = placement
    this.#calls = calls
  }

  async readPositions(call: CallOptions): Promise<Uint8Array> {
    const positions: Positions = {}
    for (const { id, hosts } of await this.#withList(call, (list) => [...list.topics.values()])) {
      try {
        const replies = await this.#calls.call(call, (signal) =>
          Promise.all(
            hosts.map((_, partition) =>
              this.#calls.ask('groups', { topic: id, partition }, signal),
            ),
          ),
        )
        positions[id] = replies.map(({ head }) => head.committed)
      } catch (error) {
        if (!isMissingTopic(error)) throw error
      }
    }
    return toJson(positions)
  }

  exportAt(positions: Uint8Array, call: CallOptions): AsyncGenerator<Uint8Array, SectionSummary> {
    return this.#export(call, fromJson(positions) as Positions)
  }

  export(call: CallOptions): AsyncGenerator<Uint8Array, SectionSummary> {
    return this.#export(call)
  }

  async *#export(
    call: CallOptions,
    positions?: Positions,
  ): AsyncGenerator<Uint8Array, SectionSummary> {
    const topics = await this.#withList(call, (list) =>
      [...list.topics.values()].map((topic) => ({ ...topic, replicas: list.ownReplicas(topic) })),
    )
    const counts = { topics: 0, records: 0, groups: 0 }
    const listed: Manifest['topics'][number][] = []
    for (const { id, name, hosts, restoring: _, ...options } of topics) {
      if (!this.#placement.list().topics.has(id)) continue
      yield pack({ type: 'topic', name, options } satisfies BackupRecord)
      const groups = new Set<string>()
      try {
        for (const partition of hosts.keys()) {
          const earlier = positions && (positions[id]?.[partition] ?? [])
          const exported = yield* exportPartition(
            this.#calls,
            { topic: id, partition },
            call,
            earlier,
          )
          counts.records += exported.records
          for (const group of exported.groups) groups.add(group)
        }
      } catch (cause) {
        if (!isMissingTopic(cause)) throw cause
        // With this code, the backup begins the section again.
        throw new QuorateError(
          'UNAVAILABLE',
          `topic "${name}" was deleted during its export: retry`,
          { cause },
        )
      }
      counts.topics++
      counts.groups += groups.size
      listed.push({ name, partitions: options.partitions })
    }
    return { counts, manifest: { version: FORMAT_VERSION, topics: listed } satisfies Manifest }
  }

  async previewImport(
    records: AsyncIterable<Uint8Array>,
    options: SectionRestoreOptions,
  ): Promise<readonly Discarded[]> {
    if (!options.overwrite) return []
    const existing = await this.#withList(options, (list) => [...list.topics.values()])
    return new TopicsPreview(this.name, this.#calls, options).run(existing, records)
  }

  async check({ manifest }: SectionSummary, options: SectionRestoreOptions): Promise<void> {
    const { version, topics } = manifest as Manifest
    if (version !== FORMAT_VERSION) {
      throw new QuorateError(
        'NOT_SUPPORTED',
        `the backup has topics in format ${version}, and this release reads format ${FORMAT_VERSION}; upgrade the hosts`,
      )
    }
    const names = new Set(topics.map(({ name }) => name))
    const existing = await this.#withList(options, (list) => [...list.topics.values()])
    const taken = existing.find(({ name }) => names.has(name))
    if (taken !== undefined && !options.overwrite) throw nameInUse(taken.name)
    const kept = existing.filter(({ name }) => !names.has(name))
    const exceeded = partitionsExceeded(countPartitions(kept), countPartitions(topics))
    if (exceeded !== undefined) throw exceeded
  }

  async import(records: AsyncIterable<Uint8Array>, options: SectionRestoreOptions): Promise<void> {
    const { time } = this.#context
    let topic: Topic | undefined
    await this.#withList(options, (list) => list.beginRestore?.())
    for await (const record of records) {
      const { head, body } = unpack<BackupRecord>(record)
      if (head.type === 'topic') {
        topic = await this.#recreate(head.name, head.options, options)
        continue
      }
      if (topic === undefined)
        throw new QuorateError('MALFORMED', 'the backup has records without a topic')
      // Replicas store the batches unchecked.
      for await (const block of blocksOf([body], 'the backup')) readBatch(block)
      const { id, partitions } = topic
      const { partition } = head
      // The source may have issued further fences after the backup, but fewer than one per microsecond.
      const floor = (time.agreed() ?? (await time.estimate(topic.hosts[partition] ?? []))) * 1_000
      const state =
        head.type === 'state'
          ? { ...head.state, fence: Math.max(head.state.fence, floor) }
          : undefined
      await this.#calls.call(options, (signal) =>
        this.#calls.ask('import', { topic: id, partition, state }, signal, body),
      )
      if (state !== undefined && partition === partitions - 1)
        await this.#withList(options, (list) => list.finishRestore(id))
    }
  }

  /** The topic gets a new id, so no client continues at a position of the topic that it replaces. */
  async #recreate(
    name: string,
    settings: TopicOptions,
    options: SectionRestoreOptions,
  ): Promise<Topic> {
    checkTopicName(name)
    await this.#withList(options, async (list) => {
      const existing = [...list.topics.values()].find((topic) => topic.name === name)
      if (existing === undefined) return
      // No client can have written to a topic that an interrupted attempt has left unfinished.
      if (!options.overwrite && !existing.restoring) throw nameInUse(name)
      await list.delete(existing.id)
    })
    return this.#withList(options, (list) => {
      const replicas =
        settings.replicas &&
        Math.min(settings.replicas, list.hosts().length, this.#context.replicasMax)
      return list.create(name, { ...settings, replicas }, true)
    })
  }

  /** Runs a job on the current list of topics, with retries. */
  #withList<T>(call: CallOptions, job: (list: TopicList) => Promise<T> | T): Promise<T> {
    const attempt = async (): Promise<T> => {
      const list = this.#placement.list()
      await list.refresh()
      return job(list)
    }
    return this.#calls.call(call, (signal) => this.#calls.retry(attempt, signal))
  }
}

function nameInUse(name: string): QuorateError {
  return new QuorateError('CONFLICT', `topic "${name}" exists`)
}
