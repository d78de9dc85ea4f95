// The memory limits of other hosts, kept on disk. A host that is down must be able to catch up, even if its peers restart meanwhile.
import type { NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { StoredFact } from './stored-fact.ts'

/** The limits that each peer has last reported, as JSON values. */
export class PeerLimits<Limits> {
  readonly #fact: StoredFact<[NodeId, Limits][]>
  #limits = new Map<NodeId, Limits>()
  #isLoaded = false

  constructor(host: Host, store: string, fact: 'quotas' | 'limits') {
    this.#fact = new StoredFact(host, store, fact)
  }

  /** Adds the stored limits of the hosts that have not reported since this start. */
  async load(): Promise<void> {
    const stored = await this.#fact.load((all) => Array.isArray(all) && all.every(Array.isArray))
    this.#limits = new Map([...(stored ?? []), ...this.#limits])
    this.#isLoaded = true
  }

  get(host: NodeId): Limits | undefined {
    return this.#limits.get(host)
  }

  set(host: NodeId, limits: Limits): void {
    this.#limits.set(host, limits)
    if (this.#isLoaded) this.#fact.save([...this.#limits])
  }

  /** Waits for pending writes. */
  close(): Promise<void> {
    return this.#fact.close()
  }
}
