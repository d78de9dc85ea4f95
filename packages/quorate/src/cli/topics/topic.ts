// topic: creates, shows, changes and deletes topics and their consumer groups.
import type { Command } from 'commander'
import { InvalidArgumentError } from 'commander'
import type { Retention, Topic } from '@quorate/log'
import { CommandEnd } from '../../process/exit-codes.ts'
import { counted, printResult, table } from '../../output/report.ts'
import { noSuchTopic, withTopics } from './connect-topics.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer, refuseUnknown, withClient } from '../options/options.ts'
import { addAppend } from './topic-append.ts'
import { addRead } from './topic-read.ts'
import { addReset } from './topic-reset.ts'

interface ChangeOptions extends ClientOptions {
  readonly retentionMs?: number | 'none'
  readonly retentionBytes?: number | 'none'
}

interface CreateOptions extends ChangeOptions {
  readonly partitions: number
  readonly replicas?: number
  readonly compact?: true
  readonly tombstoneMs?: number
  readonly segmentBytes?: number
}

/** Adds the command. */
export function addTopic(program: Command): void {
  const topic = withClient(
    program
      .command('topic')
      .description('list topics; subcommands change, append to and read them'),
  )
    .allowExcessArguments()
    .addHelpText('after', '\nHosts keep topics if they are started with --topics.')
    .action((options: ClientOptions, command: Command) => {
      refuseUnknown(command)
      return list(options)
    })
  const add = (name: string, text: string): Command =>
    withClient(topic.command(name).description(text)).allowExcessArguments(false)
  const named = (name: string, text: string): Command => add(name, text).argument('<topic>')
  add('list', 'print all topics').action(list)
  withRetention(named('create', 'create a topic; exit code 4 if it exists with other settings'))
    .option('--partitions <count>', 'number of partitions', integer(1, 256), 1)
    .option(
      '--replicas <count>',
      "replicas of each (default: the cluster's replication factor)",
      integer(1, 31),
    )
    .option('--compact', 'remove a record once a later one has its key')
    .option(
      '--tombstone-ms <ms>',
      'how long compaction keeps a deletion (default: a day)',
      integer(0, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--segment-bytes <bytes>',
      'the size of the files of a partition (default: 16777216)',
      integer(1_024, 268_435_456),
    )
    .action(create)
  named('describe', 'print the settings and partitions of a topic').action(describe)
  withRetention(named('change', 'change the retention of a topic')).action(change)
  named('delete', 'delete a topic with its records and groups')
    .option('--yes', 'confirm the deletion')
    .action(remove)
  addAppend(named('append', 'append records from arguments or standard input'))
  addRead(named('read', 'print records'))
  named('groups', 'print the consumer groups of a topic with their lag').action(groups)
  addReset(
    named('reset-group', 'set the offsets of a consumer group; running members restart there'),
  )
  named('delete-group', 'delete the offsets of a consumer group')
    .argument('<group>')
    .action(removeGroup)
}

function withRetention(command: Command): Command {
  return command
    .option('--retention-ms <ms>', 'delete records of this age; "none": no limit', parseLimit)
    .option(
      '--retention-bytes <bytes>',
      'delete old segments while this much remains in a partition; "none": no limit',
      parseLimit,
    )
}

function parseLimit(text: string): number | 'none' {
  if (text === 'none') return text
  if (/^[1-9]\d*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)
  throw new InvalidArgumentError('It must be a positive integer, or none.')
}

function limitOf(given: number | 'none' | undefined): number | null | undefined {
  return given === 'none' ? null : given
}

async function list(options: ClientOptions): Promise<void> {
  const topics = await withTopics(options, undefined, (log) =>
    log.topics({ timeoutMs: options.timeout }),
  )
  printResult(options, topics, () => {
    if (topics.length === 0) return 'there are no topics'
    const rows = topics.map(({ name, partitions, replicas, retention, compact }) =>
      [name, partitions, replicas, retentionText(retention), compact ? 'yes' : 'no'].map(cell),
    )
    return table([['topic', 'partitions', 'replicas', 'retention', 'compacted'], ...rows])
  })
}

async function create(name: string, options: CreateOptions): Promise<void> {
  const { partitions, replicas, compact, tombstoneMs, segmentBytes, timeout: timeoutMs } = options
  const retention = {
    ms: limitOf(options.retentionMs) ?? undefined,
    bytes: limitOf(options.retentionBytes) ?? undefined,
  }
  const settings = { partitions, replicas, retention, compact, tombstoneMs, segmentBytes }
  const topic = await withTopics(options, name, (log) =>
    log.createTopic(name, { ...settings, timeoutMs }),
  )
  printResult(options, topic, () => summary(topic))
}

async function change(name: string, options: ChangeOptions): Promise<void> {
  const retention = { ms: limitOf(options.retentionMs), bytes: limitOf(options.retentionBytes) }
  if (retention.ms === undefined && retention.bytes === undefined) {
    const message =
      'set --retention-ms or --retention-bytes; the other settings of a topic are fixed'
    throw new CommandEnd('usage', message)
  }
  const topic = await withTopics(options, name, (log) =>
    log.changeTopic(name, { retention, timeoutMs: options.timeout }),
  )
  printResult(options, topic, () => summary(topic))
}

async function describe(name: string, options: ClientOptions): Promise<void> {
  const call = { timeoutMs: options.timeout }
  const { topic, offsets } = await withTopics(options, name, async (log) => {
    const extents = await log.offsets(name, call)
    const found = (await log.topics(call)).find((one) => one.name === name)
    if (found === undefined) throw await noSuchTopic(log, name, options)
    return { topic: found, offsets: extents }
  })
  printResult(options, { ...topic, offsets }, () => {
    const rows = offsets.map(({ partition, first, next, bytes }) =>
      [partition, first, next, bytes, topic.hosts[partition]?.join(',')].map(cell),
    )
    return [summary(topic), table([['partition', 'first', 'next', 'bytes', 'hosts'], ...rows])]
  })
}

async function remove(name: string, options: ClientOptions & { yes?: true }): Promise<void> {
  if (options.yes !== true) {
    const message = 'nothing was changed; --yes deletes the topic with all of its records'
    throw new CommandEnd('usage', message)
  }
  await withTopics(options, name, (log) => log.deleteTopic(name, { timeoutMs: options.timeout }))
  printResult(options, { name, deleted: true }, () => `${name} is deleted`)
}

async function groups(name: string, options: ClientOptions): Promise<void> {
  const found = await withTopics(options, name, (log) =>
    log.groups(name, { timeoutMs: options.timeout }),
  )
  const all = found.map(({ name: group, partitions }) => ({
    group,
    lag: partitions.reduce((sum, { behind }) => sum + behind, 0),
    partitions: partitions.map(({ partition, committed = null, behind }) => ({
      partition,
      committed,
      lag: behind,
    })),
  }))
  printResult(options, all, () => {
    if (all.length === 0) return `${name} has no consumer groups`
    const rows = all.flatMap(({ group, partitions }) =>
      partitions.map(({ partition, committed, lag }) =>
        [group, partition, committed, lag].map(cell),
      ),
    )
    return table([['group', 'partition', 'committed', 'lag'], ...rows])
  })
}

async function removeGroup(name: string, group: string, options: ClientOptions): Promise<void> {
  const call = { timeoutMs: options.timeout }
  await withTopics(options, name, async (log) => {
    if ((await log.lag(name, group, call)).every(({ committed }) => committed === undefined))
      throw new CommandEnd('notFound', `${name} has no consumer group "${group}"`)
    await log.deleteGroup(name, group, call)
  })
  printResult(options, { name, group, deleted: true }, () => `${group} is deleted`)
}

function summary({ name, partitions, replicas, retention, compact }: Topic): string {
  const layout = `${counted(partitions, 'partition')} with ${counted(replicas, 'replica')}`
  const compacted = compact ? ', compacted' : ''
  return `${name}: ${layout}, retention ${retentionText(retention)}${compacted}`
}

function retentionText({ ms, bytes }: Retention): string {
  const limits = [ms && `${ms} ms`, bytes && `${bytes} bytes`].filter(Boolean)
  return limits.join(' or ') || 'unlimited'
}

function cell(value: string | number | null | undefined): string {
  return String(value ?? '-')
}
