// The calls of a log, on the broker of the same process or on remote hosts.
import type { AbortOptions, CallOptions, Key, KeyPart } from '@quorate/core'
import { QuorateError, checkId } from '@quorate/core'
import { activeCalls, checkInteger, rejectUnknownOptions } from '@quorate/core/internal'
import { checkTopicName, retentionChange, topicSettings } from '../checks.ts'
import type {
  AppendOptions,
  BatchHandler,
  ConsumeOptions,
  Consumer,
  ConsumerGroup,
  Log,
  NewRecord,
  PartitionLag,
  PartitionOffsets,
  Position,
  ReadOptions,
  ResetGroupOptions,
  StoredRecord,
  Topic,
  TopicChange,
  TopicOptions,
} from '../log.ts'
import { Resource } from '../resource.ts'
import { settleAll } from '../tasks.ts'
import type { Address } from '../wire/requests.ts'
import { GroupConsumer } from './consumer.ts'
import { Producer } from './producer.ts'
import { readPartition } from './reader.ts'
import type { LogCalls } from './log-calls.ts'
import { resetGroup } from './reset-group.ts'

const CALL = ['signal', 'timeoutMs']
const APPEND = [...CALL, 'partition', 'producer']

/** Checks the option `bufferBytes`, which has room for the largest append. */
export function bufferBytesOf(given = 33_554_432): number {
  return checkInteger('bufferBytes', given, 2_097_152)
}

export class LogClient extends Resource implements Log {
  readonly #calls: LogCalls
  readonly #producer: Producer
  readonly #consumers = new Set<GroupConsumer>()
  readonly #active = activeCalls(this)

  constructor(calls: LogCalls, bufferBytes: number) {
    super()
    this.#calls = calls
    this.#producer = new Producer(this.#calls, bufferBytes)
    this.#active.stopCallers = (options) =>
      this.#consumers.size > 0 ? this.#closeConsumers(options) : undefined
    this.#active.onFailure = (error) => {
      calls.failure = error
      for (const consumer of this.#consumers) consumer.fail(error)
    }
  }

  async createTopic(
    name: string,
    { signal, timeoutMs, ...options }: TopicOptions & CallOptions = {},
  ): Promise<Topic> {
    checkTopicName(name)
    // JSON would turn NaN into a default. The host checks the number of replicas.
    topicSettings(options, Number.MAX_SAFE_INTEGER)
    const { head } = await this.#call({ signal, timeoutMs }, (limit) =>
      this.#calls.ask('createTopic', { name, options }, limit),
    )
    await this.#producer.forget(name, head.id)
    return head
  }

  async changeTopic(name: string, change: TopicChange & CallOptions): Promise<Topic> {
    rejectUnknownOptions(change, [...CALL, 'retention'], 'changeTopic')
    const { retention: given, ...options } = change
    const retention = retentionChange(given)
    const { head } = await this.#withTopic('changeTopic', name, options, ({ id }, signal) =>
      this.#calls.ask('changeTopic', { topic: id, retention }, signal),
    )
    return head
  }

  async deleteTopic(name: string, options: CallOptions = {}): Promise<void> {
    await this.#withTopic('deleteTopic', name, options, ({ id }, signal) =>
      this.#calls.ask('deleteTopic', { topic: id }, signal),
    )
    await this.#producer.forget(name)
  }

  async topics(options: CallOptions = {}): Promise<readonly Topic[]> {
    rejectUnknownOptions(options, CALL, 'topics')
    return (await this.#call(options, (signal) => this.#calls.ask('topics', {}, signal))).head
      .topics
  }

  async append(
    topic: string,
    records: readonly NewRecord<Key | readonly KeyPart[]>[],
    options: AppendOptions = {},
  ): Promise<readonly Position[]> {
    checkTopicName(topic)
    rejectUnknownOptions(options, APPEND, 'append')
    return this.#active.run(() =>
      this.#calls.append(options, (call) => this.#producer.append(topic, records, options, call)),
    )
  }

  read(topic: string, partition: number, options: ReadOptions = {}): AsyncIterable<StoredRecord> {
    checkTopicName(topic)
    rejectUnknownOptions(options, [...CALL, 'from', 'follow', 'allowMissedDeletions'], 'read')
    return readPartition(this.#calls, topic, partition, options)
  }

  offsets(topic: string, options: CallOptions = {}): Promise<readonly PartitionOffsets[]> {
    return this.#eachPartition('offsets', topic, options, async (address, signal) => {
      const { head } = await this.#calls.ask('offsets', address, signal)
      return { partition: address.partition, ...head }
    })
  }

  consume(
    topic: string,
    group: string,
    handler: BatchHandler,
    options: ConsumeOptions = {},
  ): Consumer {
    checkTopicName(topic)
    this.#active.check()
    if (this.status !== 'open') throw new QuorateError('CLOSED', 'the log is closed')
    const consumer = new GroupConsumer(this.#calls, topic, group, handler, options)
    this.#consumers.add(consumer)
    const forget = (): boolean => this.#consumers.delete(consumer)
    consumer.ended.then(forget, forget)
    return consumer
  }

  async lag(
    topic: string,
    group: string,
    options: CallOptions = {},
  ): Promise<readonly PartitionLag[]> {
    checkId(group, 'the name of a group')
    return this.#eachPartition('lag', topic, options, async (address, signal) => {
      const { committed, behind } = (await this.#calls.ask('lag', { ...address, group }, signal))
        .head
      return { partition: address.partition, committed, behind }
    })
  }

  async groups(topic: string, options: CallOptions = {}): Promise<readonly ConsumerGroup[]> {
    const partitions = await this.#eachPartition(
      'groups',
      topic,
      options,
      async (address, signal) => {
        const { head } = await this.#calls.ask('groups', address, signal)
        return { ...head, committed: new Map(head.committed) }
      },
    )
    const names = new Set(partitions.flatMap(({ committed }) => [...committed.keys()]))
    return [...names].toSorted().map((name) => ({
      name,
      partitions: partitions.map(({ first, next, committed: offsets }, partition) => {
        const committed = offsets.get(name)
        return { partition, committed, behind: next - Math.max(first, committed ?? 0) }
      }),
    }))
  }

  async resetGroup(
    name: string,
    group: string,
    options: ResetGroupOptions,
  ): Promise<readonly Position[]> {
    checkId(group, 'the name of a group')
    rejectUnknownOptions(options, [...CALL, 'to', 'partition'], 'resetGroup')
    const { signal, timeoutMs } = options
    return this.#withTopic('resetGroup', name, { signal, timeoutMs }, (topic, limit) =>
      resetGroup(this.#calls, topic, group, options, limit),
    )
  }

  async deleteGroup(topic: string, group: string, options: CallOptions = {}): Promise<void> {
    checkId(group, 'the name of a group')
    await this.#eachPartition('deleteGroup', topic, options, (address, signal) =>
      this.#calls.ask('deleteGroup', { ...address, group }, signal),
    )
  }

  protected async release(options: AbortOptions): Promise<void> {
    await this.#closeConsumers(options)
    await this.#calls.close()
  }

  #closeConsumers(options: AbortOptions | undefined): Promise<unknown> {
    return Promise.all([...this.#consumers].map((consumer) => consumer.close(options)))
  }

  #call<T>(options: CallOptions, job: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#active.run(() => this.#calls.call(options, job))
  }

  async #withTopic<T>(
    call: string,
    name: string,
    options: CallOptions,
    job: (topic: Topic, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    checkTopicName(name)
    rejectUnknownOptions(options, CALL, call)
    return this.#call(options, async (signal) =>
      job((await this.#calls.ask('topic', { name }, signal)).head, signal),
    )
  }

  #eachPartition<T>(
    call: string,
    name: string,
    options: CallOptions,
    job: (address: Address, signal: AbortSignal) => Promise<T>,
  ): Promise<T[]> {
    return this.#withTopic(call, name, options, ({ id, hosts }, signal) =>
      settleAll(hosts.map((_, partition) => job({ topic: id, partition }, signal))),
    )
  }
}
