// The limits of a log, and the checks of arguments that both clients and hosts make.
import { isQuorateError, QuorateError } from '@quorate/core'
import { checkInteger, rejectUnknownOptions } from '@quorate/core/internal'
import type { Retention, RetentionChange, Topic, TopicOptions, TopicSettings } from './log.ts'

/** Most encoded bytes in one append, and in one command. */
export const BATCH_BYTES_MAX = 1_000_000
/** Most records in one append, and in one command. */
export const BATCH_RECORDS_MAX = 10_000
export const TOPIC_PARTITIONS_MAX = 256
/** Most partitions of all topics together. */
const PARTITIONS_MAX = 4_096
export const LEASE_MS_MIN = 100
export const LEASE_MS_MAX = 600_000

export function isTopicName(name: unknown): name is string {
  return typeof name === 'string' && /^[\w.-]{1,200}$/.test(name)
}

export function checkTopicName(name: string): void {
  if (isTopicName(name)) return
  throw new QuorateError(
    'INVALID_ARGUMENT',
    'the name of a topic must be 1 to 200 characters of A-Z, a-z, 0-9, ".", "_" and "-"',
  )
}

/** Checks the options of a topic in a log of so many hosts, and fills in the defaults. */
export function topicSettings(options: TopicOptions, hosts: number): TopicSettings {
  const known = ['partitions', 'replicas', 'retention', 'compact', 'tombstoneMs', 'segmentBytes']
  rejectUnknownOptions(options, known, 'createTopic')
  const { retention = {}, compact = false } = options
  if (typeof compact !== 'boolean' || typeof retention !== 'object' || retention === null) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      'compact must be a boolean, and retention an object such as { ms: 60000 }',
    )
  }
  rejectUnknownOptions(retention, ['bytes', 'ms'], 'retention')
  const limit = (name: 'bytes' | 'ms'): number | undefined =>
    retention[name] === undefined
      ? undefined
      : checkInteger(`retention.${name}`, retention[name], 1)
  return {
    partitions: checkInteger('partitions', options.partitions ?? 1, 1, TOPIC_PARTITIONS_MAX),
    replicas: checkInteger('replicas', options.replicas ?? Math.min(3, hosts), 1, hosts),
    retention: { bytes: limit('bytes'), ms: limit('ms') },
    compact,
    tombstoneMs: checkInteger('tombstoneMs', options.tombstoneMs ?? 86_400_000, 0),
    segmentBytes: checkInteger(
      'segmentBytes',
      options.segmentBytes ?? 16_777_216,
      1_024,
      268_435_456,
    ),
  }
}

/** Checks new limits of retention. */
export function retentionChange(given: RetentionChange): RetentionChange {
  if (typeof given !== 'object' || given === null) {
    throw new QuorateError('INVALID_OPTIONS', 'retention must be an object such as { ms: 60000 }')
  }
  rejectUnknownOptions(given, ['bytes', 'ms'], 'retention')
  const limit = (name: 'bytes' | 'ms'): number | null | undefined => {
    const value = given[name]
    return value === undefined || value === null
      ? value
      : checkInteger(`retention.${name}`, value, 1)
  }
  return { bytes: limit('bytes'), ms: limit('ms') }
}

export function changedRetention(before: Retention, change: RetentionChange): Retention {
  const { bytes = before.bytes, ms = before.ms } = change
  return { bytes: bytes ?? undefined, ms: ms ?? undefined }
}

/** The error for creating an existing topic with other settings, if they differ. */
export function settingsConflict(
  existing: Topic,
  settings: TopicSettings,
): QuorateError | undefined {
  const keys = Object.keys(settings) as (keyof TopicSettings)[]
  const other = keys.find((key) => JSON.stringify(existing[key]) !== JSON.stringify(settings[key]))
  if (other === undefined) return undefined
  return new QuorateError(
    'CONFLICT',
    `topic "${existing.name}" exists with ${other} ${JSON.stringify(existing[other])}; use the same settings or another name`,
  )
}

export function countPartitions(topics: Iterable<Pick<Topic, 'partitions'>>): number {
  return [...topics].reduce((sum, { partitions }) => sum + partitions, 0)
}

/** The error for adding partitions, if they exceed the limit. */
export function partitionsExceeded(used: number, added: number): QuorateError | undefined {
  if (used + added <= PARTITIONS_MAX) return undefined
  return new QuorateError(
    'LIMIT_EXCEEDED',
    `a log has at most ${PARTITIONS_MAX} partitions, and ${used} are in use`,
  )
}

/** The error for a topic that does not exist; without a name, for one that was deleted while in use. */
export function missingTopic(name?: string, generation?: string): QuorateError {
  const message =
    name === undefined
      ? 'the topic has been deleted'
      : `there is no topic "${name}"; call createTopic first`
  return new QuorateError('INVALID_ARGUMENT', message, {
    details: { missing: 'topic', ...(generation !== undefined && { generation }) },
  })
}

export function isMissingTopic(error: unknown): boolean {
  return isQuorateError(error) && error.details['missing'] === 'topic'
}
