// Where blocks are and belong during one pass. A host is asked only when it matters, and about a page of blocks at once.
import type { NodeId } from '@quorate/core'
import type { Reference } from '../catalog/records.ts'
import type { Layout } from '../catalog/layout.ts'
import { pagesOf } from '../catalog/table.ts'
import type { BlobsContext } from '../context.ts'

/** The hosts at the start of a pass. */
export interface PassHosts {
  readonly layout: Layout
  /** Without the hosts that have been down for so long that others take their place. */
  readonly live: Layout
  readonly down: readonly NodeId[]
  readonly full: readonly NodeId[]
}

/** Answers questions about the block that {@link Locations.references} has yielded last. */
export class Locations {
  readonly #context: BlobsContext
  readonly #hosts: PassHosts
  readonly #signal: AbortSignal
  readonly #down: Set<NodeId>
  readonly #held = new Map<NodeId, ReadonlySet<string>>()
  #page: readonly string[] = []

  constructor(context: BlobsContext, hosts: PassHosts, signal: AbortSignal) {
    this.#context = context
    this.#hosts = hosts
    this.#signal = signal
    this.#down = new Set(hosts.down)
  }

  /** All references, in the order of their hashes. */
  async *references(): AsyncGenerator<Reference> {
    for await (const page of pagesOf(
      this.#context.catalog.references.scan({ signal: this.#signal }),
    )) {
      this.#page = page.map(({ value }) => value.hash)
      this.#held.clear()
      for (const { value } of page) yield value
    }
  }

  /** A cordoned or full host remains an owner of the blocks that it has. The next host takes each block that it lacks. */
  async owners(hash: string): Promise<readonly NodeId[]> {
    const { live, full } = this.#hosts
    return live.ownersAvoiding(hash, await this.lacking(hash, [...live.cordoned, ...full]))
  }

  /** Whether a copy to this host would replace a replica on another host, rather than restore one that this host has missed. */
  async isMove(hash: string): Promise<boolean> {
    const others = this.#hosts.layout.without((id) => id === this.#context.host.id)
    const lacking = await this.lacking(
      hash,
      others.hosts.map(({ id }) => id),
    )
    const owners = this.#hosts.layout.owners(hash)
    // A host that is down may never have had the block, so it counts only if this host would take its place as an owner.
    const isSubstitute = !owners.includes(this.#context.host.id)
    const holders = others.hosts.filter(({ id }) =>
      this.#down.has(id) ? isSubstitute && owners.includes(id) : !lacking.includes(id),
    )
    return holders.length >= others.replicas
  }

  /** The hosts among `ids` that respond and have no replica. */
  async lacking(hash: string, ids: readonly NodeId[]): Promise<readonly NodeId[]> {
    for (const id of ids) {
      if (this.#down.has(id) || this.#held.has(id)) continue
      const held = await this.#context.exchange.has(id, this.#page, this.#signal)
      if (held === undefined) this.#down.add(id)
      else this.#held.set(id, held)
    }
    return ids.filter((id) => this.#held.get(id)?.has(hash) === false)
  }
}
