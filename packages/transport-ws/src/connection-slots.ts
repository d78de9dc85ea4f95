// Limits the connections of a listener, both in total and per IP address. Each connection holds a
// slot. When a limit is reached, the user with the most slots loses a connection to make room for
// another user. Closing a connection for this reason is called eviction.
import { type Clock, type FairPool, type PoolShare } from '@quorate/core'
import { fairPool } from '@quorate/core/internal'

/** One connection's share of the total limit and of the per-address limit. */
export type Slot = Pick<PoolShare, 'assign' | 'close'>

/** Counts the connections of one listener. */
export class ConnectionSlots {
  readonly #clock: Clock
  readonly #perAddressMax: number
  readonly #all: FairPool
  readonly #byAddress = new Map<string, FairPool>()

  constructor(clock: Clock, totalMax: number, perAddressMax: number) {
    this.#clock = clock
    this.#perAddressMax = perAddressMax
    this.#all = fairPool(totalMax, clock)
  }

  /**
   * Reserves a slot for a new connection, or returns the reason for refusing the connection. If a
   * limit has been reached, only an authenticated user can get a slot, and another user's
   * connection is evicted to free that slot.
   *
   * @param evict - called if this connection is later evicted
   */
  take(address: string, user: string | undefined, evict: () => void): Slot | string {
    const shares: PoolShare[] = []
    const close = (): void => shares.forEach((share) => share.close())
    const enters = (pool: FairPool): boolean => {
      const share = pool.open(user, () => {
        close()
        evict()
      })
      shares.push(share)
      return (user !== undefined || pool.used < pool.capacity) && share.request(1)
    }
    if (!enters(this.#poolOf(address))) return 'too many connections of one address'
    if (enters(this.#all))
      return { close, assign: (name) => shares.forEach((share) => share.assign(name)) }
    close()
    return 'too many connections'
  }

  #poolOf(address: string): FairPool {
    const pool: FairPool =
      this.#byAddress.get(address) ??
      fairPool(this.#perAddressMax, this.#clock, {
        onChange: (used) =>
          void (used > 0 ? this.#byAddress.set(address, pool) : this.#byAddress.delete(address)),
      })
    return pool
  }
}
