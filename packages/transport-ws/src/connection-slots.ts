// The limits on the connections of a listener, in total and per address. Users share both fairly (ADR 75).
import { fairPool, type Clock, type FairPool, type PoolShare } from '@quorate/core'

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

  /** Returns a slot, or the reason for a refusal. Only a known user can displace a connection. */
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
