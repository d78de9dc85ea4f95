// Tells the subscriptions of a replica that its host was removed from the group.
//
// The replica's own membership does not settle this. A host that was down during its removal may never receive that
// entry, and a host that was added again passes its earlier removal while it catches up. So a replica that has no
// leader, or is not among its own members, asks the connected hosts, and the membership with the highest version decides.
import { QuorateError, isMember } from '@quorate/core'
import type { Clock, Timer, Unsubscribe } from '@quorate/core'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import { includingProvisional } from '../replica/leadership-listener.ts'

const CHECK_MS = 1_000

export class RemovalWatch {
  readonly #replica: HostedReplica
  readonly #clock: Clock
  readonly #listeners = new Set<(error: QuorateError) => void>()
  #timer: Timer | undefined

  constructor(replica: HostedReplica, clock: Clock) {
    this.#replica = replica
    this.#clock = clock
    replica.on('membership', () => this.#schedule())
    replica.on(
      'leadership',
      includingProvisional(() => this.#schedule()),
    )
  }

  /** Without listeners, nothing is checked or sent. */
  listen(onRemoved: (error: QuorateError) => void): Unsubscribe {
    this.#listeners.add(onRemoved)
    this.#schedule()
    return () => {
      this.#listeners.delete(onRemoved)
      this.#schedule()
    }
  }

  get #isInDoubt(): boolean {
    const { id, leader, membership } = this.#replica.consensus()
    return membership.voters.length > 0 && (leader === undefined || !isMember(membership, id))
  }

  #schedule(): void {
    if (this.#listeners.size > 0 && this.#isInDoubt) {
      this.#timer ??= this.#clock.setTimer(CHECK_MS, () => void this.#check())
    } else {
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  async #check(): Promise<void> {
    const { id, group, memberChanges } = this.#replica
    this.#timer = undefined
    this.#schedule()
    if (this.#replica.consensus().isJoining === true) return
    const latest = await memberChanges.latestMembership(this.#replica, { timeoutMs: CHECK_MS })
    if (isMember(latest, id)) return
    const message = `host ${id} was removed from group "${group}"; subscribe on a member (${latest.voters.join(', ')}), or add this host again`
    for (const listener of this.#listeners)
      listener(new QuorateError('INVALID_MEMBERSHIP', message))
  }
}
