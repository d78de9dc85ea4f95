// The replicated state of a partition besides its records: offsets, producers and consumer groups. Commands change it
// deterministically, so its limits are part of the format.
import { crc32c } from '@quorate/core'
import type { Batch } from '../wire/batch.ts'
import { batchesOf, makeBatch } from '../wire/batch.ts'
import type { Message } from '../wire/message.ts'
import { pack, refusal, unknownCommand } from '../wire/message.ts'
import type { LastAppend, Request, Requests, SavedEvictions } from '../wire/requests.ts'
import { EvictedProducers } from './evicted-producers.ts'

const PRODUCERS_MAX = 4_096
export const GROUPS_MAX = 1_024

type Append = Request<'append'> & { readonly count: number; readonly timeMs: number }
/** Takes effect if the group still has the fence `fence`; 0 for a new group. */
type Acquire = Omit<Requests['heartbeat'], 'owned'> & {
  readonly op: 'acquire'
  readonly fence: number
}

export type PartitionCommand =
  | Append
  | Acquire
  | Request<'commit' | 'release' | 'deleteGroup' | 'resetGroup' | 'import'>
  /** Until this command, a partition at its limit refuses new named producers. */
  | { readonly op: 'enableEviction' }
  | { readonly op: 'trim'; readonly offset: number }

export interface Group {
  readonly offset: number
  /** Grows with each change of owner and each reset. */
  readonly fence: number
  /** The same object until the owner changes: the roster identifies an ownership by it. */
  readonly owner?: { readonly member: string; readonly leaseMs: number }
}

/** The state in a manifest or a snapshot. */
export interface SavedState {
  readonly index: number
  readonly first: number
  readonly next: number
  readonly timeMs: number
  readonly evicted: number
  readonly sessions: readonly (readonly [string, LastAppend])[]
  readonly producers: readonly (readonly [string, LastAppend])[]
  readonly groups: readonly (readonly [string, Group])[]
  readonly fenceBase?: number | undefined
  readonly evictions?: SavedEvictions | undefined
}

export class PartitionState {
  /** The log index of this state. */
  index: number
  first: number
  next: number
  readonly groups: Map<string, Group>
  #timeMs: number
  /** All appends of evicted sessions began before this offset. */
  #evicted: number
  /** Clients under their random ids, the least recently used first. */
  readonly #sessions: Map<string, LastAppend>
  /** Named producers, in the same order. */
  readonly #producers: Map<string, LastAppend>
  /** Absent until `enableEviction`, so that earlier commands keep their results. */
  #evictions: EvictedProducers | undefined
  /** Set by a restore from a backup, after which log indexes start again. */
  #fenceBase: number | undefined

  constructor(saved?: SavedState) {
    this.index = saved?.index ?? 0
    this.first = saved?.first ?? 0
    this.next = saved?.next ?? 0
    this.groups = new Map(saved?.groups)
    this.#timeMs = saved?.timeMs ?? 0
    this.#evicted = saved?.evicted ?? 0
    this.#sessions = new Map(saved?.sessions)
    this.#producers = new Map(saved?.producers)
    this.#fenceBase = saved?.fenceBase
    this.#evictions = saved?.evictions && new EvictedProducers(saved.evictions)
  }

  get evictsProducers(): boolean {
    return this.#evictions !== undefined
  }

  /** The fence that the current command issues. */
  get fence(): number {
    return this.index + (this.#fenceBase ?? 0)
  }

  save(): SavedState {
    const { index, first, next } = this
    return {
      index,
      first,
      next,
      timeMs: this.#timeMs,
      evicted: this.#evicted,
      sessions: [...this.#sessions],
      producers: [...this.#producers],
      groups: [...this.groups],
      fenceBase: this.#fenceBase,
      evictions: this.#evictions?.save(),
    }
  }

  /** Applies a command and returns its reply. New records are added to `batches`. */
  apply(index: number, { head, body }: Message<PartitionCommand>, batches: Batch[]): Uint8Array {
    this.index = index
    switch (head.op) {
      case 'append':
        return this.#append(head, body, batches)
      case 'acquire':
        return this.#acquire(head)
      case 'commit':
      case 'release':
        return this.#asOwner(head)
      case 'deleteGroup':
        this.groups.delete(head.group)
        return pack({})
      case 'resetGroup':
        return this.#reset(head)
      case 'import':
        if (this.#fenceBase === undefined) this.#import(head, body, batches)
        return pack({})
      case 'enableEviction':
        this.#evictions ??= new EvictedProducers()
        return pack({})
      case 'trim':
        this.first = Math.max(this.first, Math.min(head.offset, this.next))
        return pack({})
      default:
        throw unknownCommand()
    }
  }

  #append(command: Append, records: Uint8Array, batches: Batch[]): Uint8Array {
    const { producer, named, sequence } = command
    const table = named ? this.#producers : this.#sessions
    const last = table.get(producer)
    const checksum = named ? crc32c(records) : 0
    if (last !== undefined && sequence <= last.sequence) {
      if (sequence === last.sequence && checksum === last.checksum)
        return pack({ offset: last.offset })
      return usedSequence(producer, last.sequence)
    }
    if (last === undefined && named && table.size >= PRODUCERS_MAX) {
      const refused = this.#evictFor(command)
      if (refused !== undefined) return refused
    }
    if (last === undefined && !named && command.since < this.#evicted) {
      return refusal(
        'SESSION_EXPIRED',
        'the partition no longer knows whether it has these records',
        { next: this.next },
      )
    }
    const offset = this.next
    this.next += command.count
    this.#timeMs = Math.max(this.#timeMs, command.timeMs)
    batches.push(makeBatch({ base: offset, end: this.next, timeMs: this.#timeMs, records }))
    table.delete(producer)
    table.set(producer, { sequence, offset, checksum })
    if (table.size > PRODUCERS_MAX) {
      const [id, oldest] = table.entries().next().value as [string, LastAppend]
      table.delete(id)
      this.#evicted = oldest.offset + 1
    }
    return pack({ offset })
  }

  /** Evicts the named producer that has been idle longest, or returns why the append is refused. */
  #evictFor({ producer, sequence, timeMs }: Append): Uint8Array | undefined {
    const evictions = this.#evictions
    if (evictions === undefined) {
      const message = `a partition has at most ${PRODUCERS_MAX} named producers; reuse their ids`
      return refusal('LIMIT_EXCEEDED', message)
    }
    const used = evictions.sequenceOf(producer) ?? -1
    if (sequence < used) return usedSequence(producer, used)
    if (sequence === used) {
      const message = `producer "${producer}" has already appended sequence ${used}, whose position is no longer known; continue with the next append`
      return refusal('COMPACTED', message, { sequence })
    }
    evictions.delete(producer)
    const [id, idle] = this.#producers.entries().next().value as [string, LastAppend]
    if (!evictions.add(id, idle.sequence, Math.max(this.#timeMs, timeMs))) {
      const message =
        'the partition has had too many new named producers within a day; reuse their ids, or retry later'
      return refusal('LIMIT_EXCEEDED', message)
    }
    this.#producers.delete(id)
    return undefined
  }

  /** Batches keep their offsets, so a retry adds nothing. */
  #import({ state }: Request<'import'>, body: Uint8Array, batches: Batch[]): void {
    for (const batch of batchesOf(body)) {
      if (batch.base < this.next) continue
      batches.push(batch)
      this.next = batch.end
      this.#timeMs = batch.timeMs
    }
    if (state === undefined) return
    this.first = state.first
    this.next = Math.max(this.next, state.next)
    this.#fenceBase = state.fence
    for (const [name, offset] of state.committed)
      this.groups.set(name, { offset, fence: this.fence })
    for (const [id, last] of state.producers) this.#producers.set(id, last)
    this.#evictions &&= new EvictedProducers(state.evictions)
  }

  #acquire({ group: name, member, leaseMs, fromNext, fence }: Acquire): Uint8Array {
    const group = this.groups.get(name)
    if (group === undefined && this.groups.size >= GROUPS_MAX) return tooManyGroups()
    if ((group?.fence ?? 0) !== fence) return pack({})
    const offset = group?.offset ?? (fromNext ? this.next : this.first)
    this.groups.set(name, { offset, fence: this.fence, owner: { member, leaseMs } })
    return pack({ grant: { offset, fence: this.fence, revoked: false } })
  }

  /** The owner keeps the partition. The new fence rejects its pending commit, and makes it restart at the offset. */
  #reset({ group: name, offset }: Request<'resetGroup'>): Uint8Array {
    const group = this.groups.get(name)
    if (group === undefined && this.groups.size >= GROUPS_MAX) return tooManyGroups()
    this.groups.set(name, { ...group, offset: Math.min(offset, this.next), fence: this.fence })
    return pack({})
  }

  #asOwner(command: Request<'commit' | 'release'>): Uint8Array {
    const group = this.groups.get(command.group)
    if (group?.owner === undefined || group.fence !== command.fence) {
      return refusal('CONFLICT', 'this member no longer owns the partition')
    }
    this.groups.set(
      command.group,
      command.op === 'release'
        ? { offset: group.offset, fence: this.fence }
        : { ...group, offset: Math.max(group.offset, Math.min(command.offset, this.next)) },
    )
    return pack({})
  }
}

function usedSequence(producer: string, sequence: number): Uint8Array {
  const message = `producer "${producer}" has appended other records with sequence ${sequence}; use a greater one`
  return refusal('CONFLICT', message, { sequence })
}

function tooManyGroups(): Uint8Array {
  return refusal(
    'LIMIT_EXCEEDED',
    `a topic has at most ${GROUPS_MAX} groups; call deleteGroup for unused ones`,
  )
}
