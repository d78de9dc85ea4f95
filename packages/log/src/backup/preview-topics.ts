// Finds what existing topics lose when a restore replaces them: records, consumer offsets and settings.
import type { Discarded } from '@quorate/cluster'
import { Discards } from '@quorate/cluster/internal'
import type { CallOptions } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { LogCalls } from '../client/log-calls.ts'
import type { Topic, TopicOptions } from '../log.ts'
import { batchesOf } from '../wire/batch.ts'
import type { Batch } from '../wire/batch.ts'
import { unpack } from '../wire/message.ts'
import type { Message } from '../wire/message.ts'
import type { Address, ImportedState, Op, Replies, Requests } from '../wire/requests.ts'
import type { BackupRecord } from './format.ts'

const DESCRIPTIONS = {
  'newer-records': 'records that are not in the backup',
  'older-records': 'records before the first offset of the backup',
  offsets: 'consumer offsets that differ from the backup',
  settings: 'topic settings that differ from the backup',
  unknown: 'topics that could not be read, with any newer records',
}

type Offsets = Pick<ImportedState, 'first' | 'next' | 'committed'>

/** The comparison of one partition. */
interface Comparison {
  readonly current: Offsets
  /** The time of the backup's last batch. */
  lastTimeMs?: number
  /** Whether the first offset that both have holds different records, as in a topic that only shares its name. */
  isUnrelated?: boolean
}

/** Compares the topics of one backup with the existing topics. Counts are of offsets, including those compacted away. */
export class TopicsPreview {
  readonly #calls: LogCalls
  readonly #call: CallOptions
  readonly #discards: Discards<keyof typeof DESCRIPTIONS>
  #partition: Comparison | undefined

  constructor(section: string, calls: LogCalls, call: CallOptions) {
    this.#calls = calls
    this.#call = call
    this.#discards = new Discards(section, DESCRIPTIONS)
  }

  async run(
    existing: readonly Topic[],
    records: AsyncIterable<Uint8Array>,
  ): Promise<readonly Discarded[]> {
    let topic: Topic | undefined
    for await (const record of records) {
      const { head, body } = unpack<BackupRecord>(record)
      if (head.type === 'topic') {
        // A topic that an interrupted restore has left has accepted no appends.
        topic = existing.find(({ name, restoring }) => name === head.name && !restoring)
        this.#partition = undefined
      }
      if (topic === undefined) continue
      try {
        await this.#compare(topic, head, body)
      } catch (error) {
        if (!isQuorateError(error) || error.code === 'ABORTED') throw error
        // A restore is the remedy for a partition that cannot be read, so it must stay possible.
        this.#discards.add('unknown', 1, topic.name)
        topic = undefined
      }
    }
    return this.#discards.list()
  }

  async #compare(topic: Topic, head: BackupRecord, body: Uint8Array): Promise<void> {
    if (head.type === 'topic') {
      if (settingsOf(topic) !== settingsOf(head.options))
        this.#discards.add('settings', 1, topic.name)
      for (
        let partition = head.options.partitions ?? 1;
        partition < topic.partitions;
        partition++
      ) {
        const { head: current } = await this.#ask('groups', { topic: topic.id, partition })
        this.#count(topic.name, current, { first: 0, next: 0, committed: [] })
      }
      return
    }
    if (head.partition >= topic.partitions) return
    const address = { topic: topic.id, partition: head.partition }
    const found = (this.#partition ??= { current: (await this.#ask('groups', address)).head })
    if (head.type === 'batches') {
      for (const batch of batchesOf(body)) {
        found.lastTimeMs = batch.timeMs
        const offset = Math.max(batch.base, found.current.first)
        if (offset < Math.min(batch.end, found.current.next))
          found.isUnrelated ??= await this.#differs(address, offset, batch)
      }
      return
    }
    let next = found.isUnrelated === true ? 0 : head.state.next
    if (found.lastTimeMs !== undefined) {
      // After an earlier restore, or in a recreated topic, newer records reuse the offsets of the backup.
      const later = await this.#ask('seek', { ...address, timeMs: found.lastTimeMs + 1 })
      next = Math.min(next, later.head.offset)
    }
    this.#count(topic.name, found.current, { ...head.state, next })
    this.#partition = undefined
  }

  async #differs(address: Address, offset: number, saved: Batch): Promise<boolean> {
    const { body } = await this.#ask('fetch', { ...address, offset, wait: false })
    const batch = [...batchesOf(body)].find(({ base, end }) => base <= offset && offset < end)
    return batch !== undefined && batch.timeMs !== saved.timeMs
  }

  #count(name: string, current: Offsets, saved: Offsets): void {
    this.#discards.add('newer-records', current.next - Math.max(current.first, saved.next), name)
    this.#discards.add(
      'older-records',
      Math.min(saved.first, saved.next, current.next) - current.first,
      name,
    )
    const offsets = new Map(saved.committed)
    for (const [group, offset] of current.committed)
      if (offsets.get(group) !== offset) this.#discards.add('offsets', 1, `${group} of ${name}`)
  }

  #ask<O extends Op>(op: O, request: Requests[O]): Promise<Message<Replies[O]>> {
    return this.#calls.call(this.#call, (signal) => this.#calls.ask(op, request, signal))
  }
}

function settingsOf({ partitions, compact, segmentBytes, retention }: TopicOptions): string {
  const limits = Object.entries(retention ?? {}).filter(([, limit]) => limit !== undefined)
  return JSON.stringify([partitions, compact, segmentBytes, limits.map(String).toSorted()])
}
