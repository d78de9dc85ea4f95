// The subscriptions of all streams at one replica. Each is either synced, and waits in an index for a matching write, or
// pending, and waits for its stream to read the history. Neither holds any changes.
import type { Clock, Timer, Unsubscribe } from '@quorate/core'
import type { ShardMachine } from '../../machine/shard-machine.ts'
import { PrefixIndex } from './prefix-index.ts'
import type { Scanned } from './scan-history.ts'

const HEALTH_CHECK_MS = 2_500

type WatchedMachine = Pick<ShardMachine, 'shard' | 'history' | 'revision' | 'onApplied'>

/** A subscription on its host. */
export interface Registration extends Scanned {
  readonly id: number
  readonly group: SubscriptionGroup
  /** Not updated while the subscription is synced. */
  after: number
}

/** The subscriptions of one stream at one replica. */
export interface SubscriptionGroup {
  readonly replica: ReplicaSubscriptions
  readonly all: Map<number, Registration>
  readonly pending: Set<Registration>
  /** The highest revision from which the client has subscribed. */
  highestAfter: number
  /** The revision of the last progress record. */
  reported: number
  onPending(): void
  /** The replica is closed, cut off or stalled. Must call {@link ReplicaSubscriptions.leave}. */
  onUnavailable(): void
}

/** Matches the writes of one replica with subscriptions. */
export class ReplicaSubscriptions {
  readonly machine: WatchedMachine
  readonly #clock: Clock
  readonly #isStuck: (after: number) => boolean
  readonly #groups = new Set<SubscriptionGroup>()
  readonly #synced = new PrefixIndex<Registration>()
  readonly #stopListening: Unsubscribe
  /** Synced subscriptions have no changes up to this revision. */
  #revision: number
  #healthCheck: Timer | undefined

  /** @param isStuck - whether a watch at revision `after`, which has waited without progress, should move */
  constructor(machine: WatchedMachine, clock: Clock, isStuck: (after: number) => boolean) {
    this.machine = machine
    this.#clock = clock
    this.#isStuck = isStuck
    this.#revision = machine.revision
    this.#stopListening = machine.onApplied(() => {
      if (!this.#synced.isEmpty) this.#matchWrites()
      this.#revision = machine.revision
    })
  }

  /** An upper bound of `progressOf` for all groups. */
  get revision(): number {
    return this.#revision
  }

  join(group: SubscriptionGroup): void {
    this.#groups.add(group)
    if (this.#groups.size === 1) this.#checkHealthLater()
  }

  leave(group: SubscriptionGroup): void {
    this.#groups.delete(group)
    if (this.#groups.size === 0) this.#healthCheck?.cancel()
  }

  /** Records that a pending subscription has no changes up to `revision`. */
  advance(registration: Registration, revision: number): void {
    registration.after = Math.max(registration.after, revision)
    const { pending } = registration.group
    pending.delete(registration)
    if (registration.after < this.machine.revision) pending.add(registration)
    else this.#synced.add(registration)
  }

  remove(registration: Registration): void {
    const { all, pending } = registration.group
    all.delete(registration.id)
    if (!pending.delete(registration)) this.#synced.delete(registration)
  }

  /** The revision up to which no subscription of a group has changes. */
  progressOf({ pending }: SubscriptionGroup): number {
    let revision = this.#revision
    for (const { after } of pending) revision = Math.min(revision, after)
    return revision
  }

  /** Makes all subscriptions of a group pending. */
  wakeGroup({ all, pending }: SubscriptionGroup): void {
    for (const one of all.values()) if (!pending.has(one)) this.#wake(one, this.#revision)
  }

  close(): void {
    this.#stopListening()
    for (const group of this.#groups) group.onUnavailable()
  }

  #matchWrites(): void {
    const { history, revision: newest } = this.machine
    // A snapshot or a very large command has replaced the history.
    if (this.#revision < history.compacted || this.#revision > newest) return this.#wakeAll()
    history.read(this.#revision, (changes) => {
      for (const { key, revision, handover } of changes) {
        if (handover !== undefined) this.#wakeAll()
        else this.#synced.match(key, (one) => this.#wake(one, revision - 1))
      }
      return !this.#synced.isEmpty
    })
  }

  #wakeAll(): void {
    for (const group of this.#groups) this.wakeGroup(group)
  }

  #wake(registration: Registration, after: number): void {
    registration.after = Math.max(registration.after, after)
    this.#synced.delete(registration)
    registration.group.pending.add(registration)
    registration.group.onPending()
  }

  #checkHealthLater(): void {
    const { revision } = this.machine
    this.#healthCheck = this.#clock.setTimer(HEALTH_CHECK_MS, () => {
      this.#checkHealthLater()
      if (this.machine.revision !== revision) return
      const isStuck = this.#isStuck(revision)
      // A client's revision may be wrong, so it moves only that client.
      for (const group of this.#groups) {
        if (isStuck || (group.highestAfter > revision && this.#isStuck(group.highestAfter)))
          group.onUnavailable()
      }
    })
  }
}
