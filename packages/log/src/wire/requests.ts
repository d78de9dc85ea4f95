// What clients ask of hosts, and the replies. A host checks every field of a request.
import type { Membership } from '@quorate/core'
import { isId, QuorateError } from '@quorate/core'
import { isInteger } from '@quorate/core/internal'
import {
  BATCH_BYTES_MAX,
  isTopicName,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  TOPIC_PARTITIONS_MAX,
} from '../checks.ts'
import type { RetentionChange, Topic, TopicOptions } from '../log.ts'
import type { Message } from './message.ts'
import { unpack } from './message.ts'

/** How long a leader holds a fetch that has no records yet. */
export const POLL_MS = 2_000
/** How long a host works on one request, besides that. */
export const ATTEMPT_MS = 3_000

/** A partition, by the id of its topic. */
export interface Address {
  readonly topic: number
  readonly partition: number
  /** The name that the client expects. Logs on fixed hosts reuse ids after a restore. */
  readonly topicName?: string | undefined
}

/** Names the directory of a partition, and its group after the name of the log. */
export function keyOf({ topic, partition }: Address): string {
  return `${topic}-${partition}`
}

export interface Member extends Address {
  readonly group: string
  readonly member: string
}

/** The last append of a producer. */
export interface LastAppend {
  readonly sequence: number
  readonly offset: number
  readonly checksum: number
}

/** The last sequences of evicted producers. */
export interface SavedEvictions {
  readonly newer: readonly (readonly [fingerprint: number, sequence: number])[]
  readonly older: SavedEvictions['newer']
  readonly rotatedMs: number
}

interface GroupOffsets {
  readonly first: number
  readonly next: number
  readonly committed: readonly (readonly [group: string, offset: number])[]
}

/** What a backup has of a partition besides its records. */
export interface ImportedState extends GroupOffsets {
  readonly producers: readonly (readonly [string, LastAppend])[]
  readonly evictions?: SavedEvictions | undefined
  /** Later fences are greater. */
  readonly fence: number
}

/** The fields of each request. */
export interface Requests {
  createTopic: { readonly name: string; readonly options: TopicOptions }
  changeTopic: { readonly topic: number; readonly retention: RetentionChange }
  deleteTopic: { readonly topic: number }
  topic: { readonly name: string }
  topics: object
  endpoint: object
  hosts: object
  /** The body has the records. `since`: an offset that the partition had reached before they could be appended. */
  append: Address & {
    readonly producer: string
    readonly named: boolean
    readonly sequence: number
    readonly since: number
  }
  fetch: Address & { readonly offset: number; readonly wait: boolean }
  seek: Address & { readonly timeMs: number }
  offsets: Address
  lag: Address & { readonly group: string }
  groups: Address & { readonly withDetails?: boolean | undefined }
  /** The body has batches of a backup. `state` completes the partition. */
  import: Address & { readonly state?: ImportedState | undefined }
  /** Verifies records of the receiving host's replica. */
  scrub: Address & { readonly offset: number }
  /** `owned`: the member's partitions. */
  heartbeat: Member & {
    readonly leaseMs: number
    readonly fromNext: boolean
    readonly owned: readonly number[]
  }
  commit: Address & { readonly group: string; readonly fence: number; readonly offset: number }
  release: Address & { readonly group: string; readonly fence: number }
  leave: Member
  resetGroup: Address & { readonly group: string; readonly offset: number }
  deleteGroup: Address & { readonly group: string }
}

/** The ownership of a partition. */
export interface Grant {
  readonly fence: number
  readonly offset: number
  /** Whether the owner is to release the partition to another member. */
  readonly revoked: boolean
}

/** A host as remote clients see it. */
export interface Endpoint {
  /** A random id of this run of its log. Unlike its name, no host of another cluster has it. */
  readonly instance: string
  /** A random id that survives restarts. */
  readonly diskId?: string | undefined
  /** Its advertised address. */
  readonly address?: string | undefined
}

/** The endpoint of a host, with the host's name. */
export interface NamedEndpoint extends Endpoint {
  readonly id: string
}

/** Sent to a client whose request was forwarded, under the call number {@link HINT_CALL}. */
export interface LeaderHint extends Address, NamedEndpoint {}

/** The number of a hint, which no call has. */
export const HINT_CALL = 0

/** The number of a client's first request, which asks who the host is. */
export const HELLO_CALL: number = Number.MAX_SAFE_INTEGER

/** The head of each reply. */
export interface Replies extends Record<keyof Requests, object> {
  createTopic: Topic
  changeTopic: Topic
  topic: Topic & { readonly generation?: string | undefined }
  endpoint: Endpoint & {
    readonly hasCatalog: boolean
    readonly wallMs: number
    /** A leader of release 0.8.0 evicts no producer until every host has reported this. */
    readonly evictsProducers: true
  }
  /** `endpoints` lacks the members that did not respond. */
  hosts: { readonly members: readonly string[]; readonly endpoints: readonly NamedEndpoint[] }
  scrub: { readonly end?: number | undefined }
  topics: { readonly topics: readonly Topic[] }
  append: { readonly offset: number }
  /**
   * The body has batches, with all records from the requested offset up to `end`. Compaction has seen those before
   * `cleaned`, and has removed no tombstone from `dropped` on.
   */
  fetch: { readonly end: number; readonly cleaned?: number; readonly dropped?: number }
  seek: { readonly offset: number }
  offsets: { readonly first: number; readonly next: number; readonly bytes: number }
  lag: { readonly committed?: number | undefined; readonly behind: number }
  /** `details` is present if the request has `withDetails`. */
  groups: GroupOffsets & {
    readonly details?: Pick<ImportedState, 'producers' | 'evictions' | 'fence'> &
      Pick<Membership, 'voters' | 'learners'>
  }
  heartbeat: { readonly grant?: Grant }
}

export type Op = keyof Requests
export type Request<O extends Op = Op> = { [K in O]: { readonly op: K } & Requests[K] }[O]
export type PartitionRequest = Extract<Request, Address>

type Check = (value: unknown) => boolean
const isBoolean: Check = (value) => typeof value === 'boolean'
const isObject: Check = (value) => typeof value === 'object' && value !== null
const address = { topic: isInteger, partition: isInteger }
const group = { ...address, group: isId }

const FIELDS: { readonly [O in Op]: Record<Exclude<keyof Requests[O], 'topicName'>, Check> } = {
  createTopic: { name: isTopicName, options: isObject },
  changeTopic: { topic: isInteger, retention: isObject },
  deleteTopic: { topic: isInteger },
  topic: { name: isTopicName },
  topics: {},
  endpoint: {},
  hosts: {},
  append: { ...address, producer: isId, named: isBoolean, sequence: isInteger, since: isInteger },
  fetch: { ...address, offset: isInteger, wait: isBoolean },
  seek: { ...address, timeMs: isInteger },
  offsets: address,
  lag: group,
  groups: { ...address, withDetails: (value) => isBoolean(value ?? false) },
  import: { ...address, state: (value) => value === undefined || isObject(value) },
  scrub: { ...address, offset: isInteger },
  heartbeat: {
    ...group,
    member: isId,
    leaseMs: (value) => isInteger(value, LEASE_MS_MIN, LEASE_MS_MAX),
    fromNext: isBoolean,
    owned: (value) =>
      Array.isArray(value) &&
      value.length <= TOPIC_PARTITIONS_MAX &&
      value.every((each) => isInteger(each)),
  },
  commit: { ...group, fence: isInteger, offset: isInteger },
  release: { ...group, fence: isInteger },
  leave: { ...group, member: isId },
  resetGroup: { ...group, offset: isInteger },
  deleteGroup: group,
}

/** Checks a request, and drops unknown fields so that they reach no command. */
export function readRequest(
  bytes: Uint8Array,
): Message<Request> & { readonly topicName: unknown; readonly user: string | undefined } {
  if (bytes.length > BATCH_BYTES_MAX + 1_024) {
    throw new QuorateError('LIMIT_EXCEEDED', `a request of ${bytes.length} bytes is too large`)
  }
  const { head, body } = unpack<Record<string, unknown>>(bytes)
  const { op } = head
  if (typeof op !== 'string' || !Object.hasOwn(FIELDS, op)) {
    throw new QuorateError('NOT_SUPPORTED', 'an unknown request; upgrade @quorate/log on the hosts')
  }
  const request: Record<string, unknown> = { op }
  for (const [name, check] of Object.entries<Check>(FIELDS[op as Op])) {
    if (!check(head[name]))
      throw new QuorateError('MALFORMED', `invalid ${name} in a request "${op}"`)
    request[name] = head[name]
  }
  const user = typeof head['user'] === 'string' ? head['user'] : undefined
  return { head: request as Request, body, topicName: head['topicName'], user }
}

/** Reads a hint; `undefined` if it is malformed. */
export function readHint(bytes: Uint8Array): LeaderHint | undefined {
  try {
    const { head } = unpack<LeaderHint>(bytes)
    return typeof head.instance === 'string' && typeof (head.address ?? '') === 'string'
      ? head
      : undefined
  } catch {
    return undefined
  }
}
