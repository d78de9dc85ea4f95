// The memory that all shards of a store share: pages that were used recently, and changes that are not written yet.

/** The pages of one tree in the cache. */
export interface CachedPages<Node> {
  /** Used since the last turn of the cache. */
  young: Map<number, Node>
  /** Used before it; the next turn drops them. */
  old: Map<number, Node>
}

/** Keeps pages in two generations, which needs no work for a page that is used again and again. */
export class PageCache {
  /** How many shards share it. */
  shards = 0
  readonly #bytesMax: number
  readonly #trees = new Set<CachedPages<unknown>>()
  #youngBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** The changes of one shard are written at this size. As much again may be on its way to the disk. */
  get changedBytesMax(): number {
    return this.#bytesMax / 4 / Math.max(1, this.shards)
  }

  /** Makes room for the pages of a tree. */
  join<Node>(): CachedPages<Node> {
    const pages = { young: new Map<number, Node>(), old: new Map<number, Node>() }
    this.#trees.add(pages)
    return pages
  }

  /** Drops the pages of a tree. A capture that still reads it gets no more room. */
  leave(pages: CachedPages<unknown>): void {
    this.#trees.delete(pages)
    pages.young.clear()
    pages.old.clear()
  }

  /** Keeps a page that takes so many bytes of memory. */
  add<Node>(pages: CachedPages<Node>, id: number, node: Node, bytes: number): void {
    if (!this.#trees.has(pages)) return
    pages.young.set(id, node)
    this.#youngBytes += bytes
    if (this.#youngBytes <= this.#bytesMax / 4) return
    this.#youngBytes = 0
    for (const tree of this.#trees) [tree.old, tree.young] = [tree.young, new Map()]
  }
}
