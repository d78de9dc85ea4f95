// What clients ask of hosts, and the replies. A host checks every field of a request.
import { isId, QuorateError } from '@quorate/core'
import { BATCH_BYTES_MAX, isInteger, isTopicName, LEASE_MS_MAX, LEASE_MS_MIN } from '../checks.ts'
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
}

export interface Member extends Address {
  readonly group: string
  readonly member: string
}

/** The fields of each request. */
export interface Requests {
  createTopic: { readonly name: string; readonly options: TopicOptions }
  changeTopic: { readonly topic: number; readonly retention: RetentionChange }
  deleteTopic: { readonly topic: number }
  topic: { readonly name: string }
  topics: object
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
  groups: Address
  heartbeat: Member & { readonly leaseMs: number; readonly fromNext: boolean }
  commit: Address & { readonly group: string; readonly fence: number; readonly offset: number }
  release: Address & { readonly group: string; readonly fence: number }
  leave: Member
  deleteGroup: Address & { readonly group: string }
}

/** The ownership of a partition. */
export interface Grant {
  readonly fence: number
  readonly offset: number
  /** Whether the owner is to release the partition to another member. */
  readonly revoked: boolean
}

/** The head of each reply. */
export interface Replies extends Record<keyof Requests, object> {
  createTopic: Topic
  changeTopic: Topic
  topic: Topic
  topics: { readonly topics: readonly Topic[] }
  append: { readonly offset: number }
  /** The body has batches, with all records from the requested offset up to `end`. */
  fetch: { readonly end: number }
  seek: { readonly offset: number }
  offsets: { readonly first: number; readonly next: number; readonly bytes: number }
  lag: { readonly committed?: number | undefined; readonly behind: number }
  groups: {
    readonly first: number
    readonly next: number
    readonly committed: readonly (readonly [group: string, offset: number])[]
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

const FIELDS: { readonly [O in Op]: Record<keyof Requests[O], Check> } = {
  createTopic: { name: isTopicName, options: isObject },
  changeTopic: { topic: isInteger, retention: isObject },
  deleteTopic: { topic: isInteger },
  topic: { name: isTopicName },
  topics: {},
  append: { ...address, producer: isId, named: isBoolean, sequence: isInteger, since: isInteger },
  fetch: { ...address, offset: isInteger, wait: isBoolean },
  seek: { ...address, timeMs: isInteger },
  offsets: address,
  lag: group,
  groups: address,
  heartbeat: {
    ...group,
    member: isId,
    leaseMs: (value) => isInteger(value, LEASE_MS_MIN, LEASE_MS_MAX),
    fromNext: isBoolean,
  },
  commit: { ...group, fence: isInteger, offset: isInteger },
  release: { ...group, fence: isInteger },
  leave: { ...group, member: isId },
  deleteGroup: group,
}

/** Checks a request, and drops unknown fields so that they reach no command. */
export function readRequest(bytes: Uint8Array): Message<Request> {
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
  return { head: request as Request, body }
}
