// The client addresses of a store's hosts, which clients receive with the shard map.
import type { NodeId } from '@quorate/core'

/** A cache that fetches missing addresses from their hosts. */
export class ClientAddresses {
  readonly #own: NodeId
  readonly #fetch: (host: NodeId) => Promise<string | undefined>
  readonly #addresses = new Map<NodeId, string>()
  #fetching: Promise<unknown> | undefined

  constructor(own: NodeId, fetch: (host: NodeId) => Promise<string | undefined>) {
    this.#own = own
    this.#fetch = fetch
  }

  get known(): ReadonlyMap<NodeId, string> {
    return this.#addresses
  }

  /** Sets or removes the address of a host. */
  set(host: NodeId, address: string | undefined): void {
    if (address === undefined) this.#addresses.delete(host)
    else this.#addresses.set(host, address)
  }

  /** Forgets all other peers. Clients would otherwise dial a removed host, with their credentials. */
  retain(hosts: readonly NodeId[]): void {
    for (const id of this.#addresses.keys()) {
      if (id !== this.#own && !hosts.includes(id)) this.#addresses.delete(id)
    }
  }

  /** Concurrent callers share one round of requests. */
  fetchMissing(hosts: readonly NodeId[]): Promise<unknown> {
    const missing = hosts.filter((host) => !this.#addresses.has(host) && host !== this.#own)
    this.#fetching ??= Promise.all(
      missing.map(async (host) => {
        const address = await this.#fetch(host)
        if (address !== undefined) this.#addresses.set(host, address)
      }),
    ).finally(() => {
      this.#fetching = undefined
    })
    return this.#fetching
  }
}
