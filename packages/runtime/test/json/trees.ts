// Trees with a state, and commands on them, for the tests of this folder.
import type { Change } from '../../src/json/changes.ts'
import { Draft } from '../../src/json/draft.ts'
import { encodeTree } from '../../src/json/snapshot.ts'
import { Tree } from '../../src/json/tree.ts'
import { copyOf } from '../../src/json/values.ts'
import type { Container } from '../../src/json/values.ts'

/** A state of any shape, as a program in JavaScript sees it. */
// oxlint-disable-next-line typescript/no-explicit-any -- the tests use keys that no type allows
export type Untyped = any

export function treeOf(state: unknown): Tree {
  const tree = new Tree()
  tree.put(tree.root, 'state', copyOf(state, 'state'))
  return tree
}
export const stateOf = ({ root }: Pick<Tree, 'root'>): Container => root['state'] as Container
export const linesOf = (tree: Tree, saved: object = { ...tree.root }): Generator<Uint8Array> =>
  tree.captured((capture) => encodeTree(capture, saved))
export const applyAll = (tree: Tree, changes: readonly string[]): void =>
  changes.forEach((text) => tree.apply(JSON.parse(text) as Change))

/** Runs a command as an executor does: it is undone, and then its changes are applied. */
export function run<T>(tree: Tree, command: (state: Untyped) => T): T {
  const draft = new Draft(tree.root, new Map(), true, tree.index)
  let changes: readonly string[] = []
  try {
    const result = command(stateOf(draft))
    changes = draft.finish().changes
    return result
  } finally {
    draft.undo()
    applyAll(tree, changes)
  }
}
