// A radix tree that finds the watches of a key, in time proportional to the key's length and the number of matches.
import type { RawKey } from '../../key.ts'

/** Ends the path of an exact watch. No raw key contains this character. */
const END = '\u0100'

/** What the index needs of a watch. */
export interface Indexed {
  readonly prefix: RawKey
  readonly exact: boolean
}

interface Node<Item> {
  /** The whole path from the root. */
  readonly path: string
  /** By the character after `path`. */
  children: Map<number, Node<Item>> | undefined
  /** Most paths have one item, for which a set would triple the memory. */
  items: Item | Set<Item> | undefined
}

/** A set of watches, indexed by prefix. */
export class PrefixIndex<Item extends Indexed> {
  readonly #root: Node<Item> = nodeOf('')

  get isEmpty(): boolean {
    return this.#root.items === undefined && this.#root.children === undefined
  }

  add(item: Item): void {
    const path = pathOf(item)
    let node = this.#root
    while (node.path.length < path.length) {
      let child = node.children?.get(path.charCodeAt(node.path.length)) ?? nodeOf<Item>(path)
      const shared = sharedLength(child.path, path, node.path.length)
      if (shared < child.path.length) {
        const fork = nodeOf<Item>(path.slice(0, shared))
        link(fork, child)
        child = fork
      }
      link(node, child)
      node = child
    }
    if (node.items instanceof Set) node.items.add(item)
    else node.items = node.items === undefined ? item : new Set([node.items, item])
  }

  delete(item: Item): void {
    const nodes = this.#nodesAlong(pathOf(item))
    let node = nodes.pop() as Node<Item>
    const { items } = node
    if (items instanceof Set ? items.delete(item) && items.size === 0 : items === item)
      node.items = undefined
    // A node without items stays only as a fork.
    for (const parent of nodes.reverse()) {
      if (node.items !== undefined || (node.children?.size ?? 0) > 1) return
      const [only] = node.children?.values() ?? []
      if (only !== undefined) return link(parent, only)
      parent.children?.delete(node.path.charCodeAt(parent.path.length))
      if (parent.children?.size === 0) parent.children = undefined
      node = parent
    }
  }

  /** Visits the items that match a key. `visit` may delete its item. */
  match(key: RawKey, visit: (item: Item) => void): void {
    for (const { items } of this.#nodesAlong(key + END)) {
      if (items instanceof Set) for (const item of items) visit(item)
      else if (items !== undefined) visit(items)
    }
  }

  /** The nodes whose paths are prefixes of `path`, from the root. */
  #nodesAlong(path: string): Node<Item>[] {
    const nodes = [this.#root]
    for (let node = this.#root; ;) {
      const child = node.children?.get(path.charCodeAt(node.path.length))
      if (
        child === undefined ||
        sharedLength(child.path, path, node.path.length) < child.path.length
      )
        return nodes
      nodes.push(child)
      node = child
    }
  }
}

function pathOf({ prefix, exact }: Indexed): string {
  return exact ? prefix + END : prefix
}

function nodeOf<Item>(path: string): Node<Item> {
  return { path, children: undefined, items: undefined }
}

function link<Item>(parent: Node<Item>, child: Node<Item>): void {
  parent.children ??= new Map()
  parent.children.set(child.path.charCodeAt(parent.path.length), child)
}

/** The length of the common prefix of two strings that are equal before `from`. */
function sharedLength(a: string, b: string, from: number): number {
  const end = Math.min(a.length, b.length)
  let at = from
  while (at < end && a.charCodeAt(at) === b.charCodeAt(at)) at++
  return at
}
