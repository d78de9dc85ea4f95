// A Merkle tree in an array: node 1 is the root, and node n has the children 2n and 2n + 1.
import { createHash } from 'node:crypto'

const LEAVES = 256

/** The leaf that covers a key. */
export function leafOf(key: string): number {
  return LEAVES + createHash('sha256').update(key).digest().readUint8()
}

/** The hashes of all nodes. */
export function merkleTree(entries: readonly (readonly [string, unknown])[]): readonly string[] {
  const contents = Array.from({ length: 2 * LEAVES }, (): string[] => [])
  for (const entry of entries) contents[leafOf(entry[0])]?.push(JSON.stringify(entry))
  const tree: string[] = []
  for (let node = 2 * LEAVES - 1; node > 0; node--) {
    const parts = node >= LEAVES ? contents[node]?.sort() : [tree[2 * node], tree[2 * node + 1]]
    tree[node] = createHash('sha256').update(String(parts)).digest('base64')
  }
  return tree
}

/** Descends a level at a time, only into subtrees whose hashes differ from those of a peer. */
export async function differingLeaves(
  tree: readonly string[],
  askPeer: (nodes: readonly number[]) => Promise<readonly unknown[]>,
): Promise<readonly number[]> {
  for (let nodes = [1]; ; nodes = nodes.flatMap((node) => [2 * node, 2 * node + 1])) {
    const theirs = await askPeer(nodes)
    nodes = nodes.filter((node, at) => tree[node] !== theirs[at])
    if (nodes.every((node) => node >= LEAVES)) return nodes
  }
}
