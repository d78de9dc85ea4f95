// The live members of consumer groups, as the leader of one partition sees them in one epoch. Members send heartbeats to
// every partition, so all leaders arrive at the same assignment without a coordinator. Only fences are replicated.
import { QuorateError } from '@quorate/core'
import type { Group } from '../disk/partition-state.ts'
import { GROUPS_MAX } from '../disk/partition-state.ts'
import type { Member, Requests } from '../wire/requests.ts'
import { assignPartitions } from './assignment.ts'

const MEMBERS_MAX = 256

/** What a member is to do with a partition. */
export type Verdict = 'keep' | 'release' | 'acquire' | 'wait'

interface Lease {
  /** Its end, in monotonic time. */
  readonly untilMs: number
  readonly owned: readonly number[]
}

export class Roster {
  readonly epoch: number
  /** Since when no earlier leader can have renewed a lease. */
  #sinceMs: number
  readonly #partitions: number
  /** By group and member. */
  readonly #groups = new Map<string, Map<string, Lease>>()
  /** Owners whose replacement was proposed. It may commit at any time, so their lease is never renewed. */
  readonly #replaced = new WeakSet<NonNullable<Group['owner']>>()

  constructor(epoch: number, nowMs: number, partitions = 1) {
    this.epoch = epoch
    this.#partitions = partitions
    this.#sinceMs = nowMs
  }

  /** Records whether the leader is provisional. Until that ends, its predecessor may still renew leases. */
  noteProvisional(isProvisional: boolean, nowMs: number): void {
    this.#sinceMs = isProvisional ? Infinity : Math.min(this.#sinceMs, nowMs)
  }

  heartbeat(
    { group, member, leaseMs, partition, owned }: Requests['heartbeat'],
    owner: Group['owner'],
    nowMs: number,
  ): Verdict {
    for (const name of this.#groups.has(group) ? [group] : this.#groups.keys())
      this.#expire(name, nowMs)
    const members = this.#groups.get(group) ?? new Map<string, Lease>()
    if (
      members.size === 0
        ? this.#groups.size >= GROUPS_MAX
        : !members.has(member) && members.size >= MEMBERS_MAX
    ) {
      throw new QuorateError(
        'LIMIT_EXCEEDED',
        `a topic has at most ${GROUPS_MAX} groups of ${MEMBERS_MAX} members`,
      )
    }
    this.#groups.set(group, members.set(member, { untilMs: nowMs + leaseMs, owned }))
    const isAssigned = this.#assignee(members, partition) === member
    if (owner === undefined || this.#replaced.has(owner)) return isAssigned ? 'acquire' : 'wait'
    // A lease of an earlier leader may still run, and not every member has found this one yet.
    const isEarly = nowMs < this.#sinceMs + owner.leaseMs
    if (owner.member === member) return isAssigned || isEarly ? 'keep' : 'release'
    if (!isAssigned || isEarly || members.has(owner.member)) return 'wait'
    this.#replaced.add(owner)
    return 'acquire'
  }

  leave({ group, member }: Member): void {
    this.#groups.get(group)?.delete(member)
  }

  #assignee(members: ReadonlyMap<string, Lease>, partition: number): string | undefined {
    const current = new Map([...members].map(([member, { owned }]) => [member, owned]))
    return assignPartitions(this.#partitions, current)[partition]
  }

  #expire(group: string, nowMs: number): void {
    const members = this.#groups.get(group)
    if (members === undefined) return
    for (const [member, { untilMs }] of members) if (untilMs <= nowMs) members.delete(member)
    if (members.size === 0) this.#groups.delete(group)
  }
}
