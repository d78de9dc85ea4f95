// The guards of a host, and the protection that remains for groups without a guard.
import { membersOf, membershipOf } from '@quorate/core'
import type { GroupId, NodeId, Random } from '@quorate/core'
import type { GroupGuard, GuardHandle } from '../api/guard.ts'
import type { HealthReason, HostOptions, ReplicaOptions } from '../api/host.ts'
import type { HostRecords } from './record-storage.ts'

/** The guards of one host. */
export class Guards {
  readonly #options: HostOptions
  readonly #random: Random
  readonly #records: HostRecords
  readonly #guards = new Set<GroupGuard>()
  readonly #byGroup = new Map<GroupId, GroupGuard>()
  /** Shared groups without a guard that were given members: on a new disk they would vote at once. */
  readonly #unguarded = new Set<GroupId>()
  #wasEmpty = false
  #hasLostDisk = false

  /** @param random - different at each start of the host */
  constructor(options: HostOptions, random: Random, records: HostRecords) {
    this.#records = records
    this.#options = options
    this.#random = random
  }

  /** Whether peers can accept this host with any disk, because no replica votes unchecked. */
  get coversAll(): boolean {
    return this.#guards.size > 0 && this.#unguarded.size === 0
  }

  storageOpened(): void {
    this.#wasEmpty = this.#options.storage.groups().length === 0
  }

  record(name: string): Pick<GuardHandle, 'read' | 'write'> {
    return {
      read: () => this.#records.read(name),
      write: (record) => this.#records.write(name, record),
    }
  }

  add(guard: GroupGuard, admitted: (peer: NodeId) => void): GuardHandle {
    const { storage, transport, rejoin = false } = this.#options
    const word = (): string => this.#random.uint32().toString(16).padStart(8, '0')
    this.#guards.add(guard)
    transport.reconnect?.()
    return {
      diskId: storage.identity?.()?.store ?? word() + word(),
      rejoin,
      ...this.record(guard.name),
      admitted,
      reportLoss: () => {
        this.#hasLostDisk = this.#wasEmpty
        return this.#wasEmpty ? [...this.#unguarded] : []
      },
      close: () => void this.#guards.delete(guard),
    }
  }

  /**
   * Registers a replica that is being opened, and returns the members to bootstrap it with: none if other members
   * may rely on votes that were lost with a disk or in a repair.
   */
  enter({ group, members, isNew }: ReplicaOptions): ReplicaOptions['members'] {
    const { id, storage } = this.#options
    const guard = [...this.#guards].find((each) => each.owns(group))
    if (guard === undefined) this.#byGroup.delete(group)
    else this.#byGroup.set(group, guard)
    if (!members || isNew) return members
    if (membersOf(membershipOf(members)).every((member) => member === id)) return members
    if (guard === undefined && this.#hasLostDisk) return undefined
    if (storage.mayLackGroups && !storage.groups().some((each) => each.id === group))
      return undefined
    if (guard === undefined) this.#unguarded.add(group)
    return members
  }

  /** The replica of a group has closed, or has failed to open. */
  leave(group: GroupId): void {
    this.#byGroup.delete(group)
    this.#unguarded.delete(group)
  }

  ownerOf(group: GroupId): GroupGuard | undefined {
    return this.#byGroup.get(group)
  }

  admits(group: GroupId, peer: NodeId): boolean {
    const owner = this.#byGroup.get(group)
    if (owner !== undefined) return owner.admits(peer, group)
    for (const guard of this.#guards) if (guard.isolates?.(peer) === true) return false
    return true
  }

  /** The services that remember a peer, each as `NAME:CLUSTER`. */
  sharedWith(peer: NodeId): readonly string[] {
    return [...this.#guards].flatMap((guard) => {
      const cluster = guard.remembers(peer)
      return cluster === undefined ? [] : `${guard.name}:${cluster}`
    })
  }

  onUnknownPeer(peer: NodeId, services: readonly string[]): void {
    for (const [name, cluster = ''] of services.map((service) => service.split(':'))) {
      for (const guard of this.#guards) if (guard.name === name) guard.onUnknownPeer(peer, cluster)
    }
  }

  onUnlisted(peer: NodeId): void {
    for (const guard of this.#guards) guard.onUnlisted?.(peer)
  }

  obstacles(): readonly HealthReason[] {
    return [...this.#guards].flatMap((guard): HealthReason[] => {
      const [failure, message] = [guard.failure?.(), guard.obstacle()]
      if (failure !== undefined)
        return [{ code: 'REPLICA_FAILED', message: `${failure.code}: ${failure.message}` }]
      return message === undefined ? [] : [{ code: 'NOT_OPEN', message }]
    })
  }
}
