// Bounded loads for current requests: each goes to the first member in the order of its key that is
// below its bound. The only object here that changes.
import { rejectMisspeltOptions } from '@quorate/core/internal'
import type { Key, NodeId } from '@quorate/core'
import { assert } from '@quorate/core'
import { checkEpsilon, loadBound } from './bounded-loads.ts'
import type { Placement } from '../placement.ts'

/** Options of {@link loadTracker}. */
export interface LoadTrackerOptions {
  /**
   * Fraction by which a member may exceed its fair share: above 0 and at most 1.
   *
   * @defaultValue `0.25`
   */
  readonly epsilon?: number | undefined
}

/** A unit of load on a member. */
export interface LoadLease {
  /** The member that carries the load. */
  readonly id: NodeId
  /** Removes the load; idempotent. */
  release(): void
}

/** Counts the requests in flight on each member, and keeps each count within a bound. */
export interface LoadTracker {
  /** Number of leases that have not been released. */
  readonly total: number
  /**
   * Adds one unit of load to the first member in the key's preference list with spare capacity.
   *
   * A member's capacity is `ceil((1 + epsilon) * total * weight / totalWeight)`, where `total`
   * includes the new unit.
   *
   * @returns The lease, or `undefined` if there are no members.
   */
  acquire(key: Key): LoadLease | undefined
  /** Returns the number of unreleased leases on a member. */
  load(id: NodeId): number
}

/**
 * Creates a load balancer that routes requests by key, and skips overloaded members.
 *
 * @throws `INVALID_OPTIONS` if `epsilon` is out of range.
 *
 * @example
 * ```ts
 * import { hashRing, loadTracker } from '@quorate/ring'
 *
 * const tracker = loadTracker(hashRing({ members: ['a', 'b', 'c'] }))
 * const lease = tracker.acquire('user/42')
 * console.log(lease?.id) // → a
 * lease?.release() // when the request has finished
 * ```
 */
export function loadTracker(placement: Placement, options: LoadTrackerOptions = {}): LoadTracker {
  rejectMisspeltOptions(options, ['epsilon'], 'loadTracker')
  return new Tracker(placement, checkEpsilon(options.epsilon ?? 0.25))
}

class Tracker implements LoadTracker {
  readonly #placement: Placement
  readonly #epsilon: number
  readonly #weight: ReadonlyMap<NodeId, number>
  readonly #weights: number
  readonly #load = new Map<NodeId, number>()
  #total = 0

  constructor(placement: Placement, epsilon: number) {
    this.#placement = placement
    this.#epsilon = epsilon
    this.#weight = new Map(placement.members.map((member) => [member.id, member.weight]))
    this.#weights = placement.members.reduce((sum, member) => sum + member.weight, 0)
  }

  get total(): number {
    return this.#total
  }

  load(id: NodeId): number {
    return this.#load.get(id) ?? 0
  }

  acquire(key: Key): LoadLease | undefined {
    if (this.#weight.size === 0) return undefined
    const first = this.#placement.locate(key)!
    const id = this.#hasRoom(first) ? first : this.#next(key)
    this.#total++
    this.#load.set(id, this.load(id) + 1)
    let held = true
    return {
      id,
      release: () => {
        if (!held) return
        held = false
        this.#total--
        this.#load.set(id, this.load(id) - 1)
      },
    }
  }

  #hasRoom(id: NodeId): boolean {
    const bound = loadBound(this.#total + 1, this.#epsilon, this.#weight.get(id)!, this.#weights)
    return this.load(id) < bound
  }

  #next(key: Key): NodeId {
    for (let n = 4; ; n *= 4) {
      const order = this.#placement.preferenceList(key, n)
      const found = order.find((id) => this.#hasRoom(id))
      if (found !== undefined) return found
      if (order.length < n) break
    }
    const any = [...this.#weight.keys()].find((id) => this.#hasRoom(id))
    // The bounds of all members together exceed the total, so one of them has room.
    assert(any !== undefined, 'no member has room for one more unit of load')
    return any
  }
}
