// What a state refuses, and what it survives: invalid values, interruptions, shared constants, depth and size.
import { Readable } from 'node:stream'
import { expect, test, vi } from 'vitest'
import { diff } from '../../src/json/diff.ts'
import { Draft } from '../../src/json/draft.ts'
import { missingFields, newFields, watchErasure } from '../../src/json/new-fields.ts'
import { copyTree, decodeTree } from '../../src/json/snapshot.ts'
import type { Tree } from '../../src/json/tree.ts'
import { copyOf, emptyLike } from '../../src/json/values.ts'
import { invoke, programOf } from '../../src/program/program.ts'
import { linesOf, run, stateOf, treeOf } from './trees.ts'
import type { Untyped } from './trees.ts'

const { getPrototypeOf } = Object
const INITIAL = { list: [{ n: 1 }, { n: 2 }], map: { a: { n: 1 }, b: 2 } }

function chain(levels: number): Untyped {
  let top = emptyLike({})
  for (let level = 1; level < levels; level++) top = Object.assign(emptyLike({}), { next: top })
  return top
}
function lastOf(top: Untyped): Untyped {
  let node = top
  while (node.next !== undefined) node = node.next
  return node
}
function migrate(tree: Tree, migration: (state: Untyped) => unknown): string[] {
  const copy: Untyped = {}
  Array.from(tree.captured((capture) => copyTree(capture, tree.root, copy)))
  migration(copy.state)
  return [...tree.captured((capture) => diff(capture, ['state'], stateOf(tree), copy.state))].flat()
}

test.for<[string, string, (state: Untyped) => unknown]>([
  ['a Map', '(Map); convert it', ({ map }) => (map.c = { members: new Map() })],
  ['a symbol key', 'string keys', ({ map }) => (map[Symbol.iterator] = 1)],
  ['a name in an array', 'use indexes', ({ list }) => (list.total = 1)],
  ['a deleted element', 'with splice', ({ list }) => delete list[0]],
  ['a gap', 'with splice', ({ list }) => (list[5] = 1)],
  ['freezing', 'on a copy', ({ map }) => Object.preventExtensions(map)],
  ['a prototype', 'on a copy', ({ map }) => Object.setPrototypeOf(map, {})],
  ['a descriptor', 'on a copy', ({ map }) => Object.defineProperty(map, 'b', { value: 3 })],
])('a command is refused with a remedy for %s', ([, remedy, command]) => {
  const tree = treeOf(INITIAL)
  expect(() => run(tree, command)).toThrow(remedy)
  expect(stateOf(tree)).toEqual(INITIAL)
})

test('a migration is refused for a cycle or a Date, but may share an object', () => {
  const tree = treeOf(INITIAL)
  expect(() => migrate(tree, (state) => (state.self = state))).toThrow('circular')
  expect(() => migrate(tree, (state) => (state.map = new Date(0)))).toThrow('(Date)')
  expect(migrate(tree, ({ list }) => (list[1] = list[0]))).toHaveLength(1)
})

test('a finished command cannot change the state while its batch runs', () => {
  const draft = new Draft(treeOf({}).root, new Map())
  const state: Untyped = stateOf(draft)
  state.job = {}
  draft.finish()
  expect(() => (state.job.late = 1)).toThrow('only a running command')
})

test('a failed command cannot change the state later', () => {
  const draft = new Draft(treeOf({}).root, new Map())
  draft.undo()
  expect(() => (stateOf(draft)['late'] = 1)).toThrow('only a running command')
})

test('a constant that is added at any depth is reset, and inherits nothing meanwhile', () => {
  const [basket, page, tree] = [{ items: [] }, { lines: [] }, treeOf({})]
  for (const name of ['ann', 'bob'])
    run(tree, (state) => {
      const user = (state[name] ??= { baskets: {}, pages: [] })
      user.baskets.constructor ??= basket
      user.baskets.constructor.items.push(name)
      user.pages.push(page)
      user.pages[0].lines.push(name, 'constructor' in page)
    })
  expect(JSON.stringify(stateOf(tree)['bob'])).toBe(
    '{"baskets":{"constructor":{"items":["bob"]}},"pages":[{"lines":["bob",false]}]}',
  )
  expect(Reflect.ownKeys(page.lines)).toEqual(['length'])
  expect(Object.getPrototypeOf).toBe(getPrototypeOf)
})

test('an argument that is pushed to a new array keeps its methods until it is assigned', () => {
  const place = (state: Untyped, [item]: Untyped): boolean[] => {
    const order: Untyped = (state.order = { items: [] })
    order.items.push(item)
    const pushed = [item.hasOwnProperty('gift'), item.gift.hasOwnProperty('to')]
    state.last = item
    return [...pushed, 'constructor' in item.gift]
  }
  const program = programOf({ initial: {}, commands: { place } })
  const call = { name: 'place', args: [[{ gift: { to: 'ann' } }]] }
  expect(run(treeOf({}), (state) => invoke(program, 'command', call, state, {}))).toBe(
    '{"value":[true,true,false]}',
  )
})

test('assigned objects are plain if Object.getPrototypeOf is read-only', ({ onTestFinished }) => {
  Object.defineProperty(Object, 'getPrototypeOf', { writable: false })
  onTestFinished(() => void Object.defineProperty(Object, 'getPrototypeOf', { writable: true }))
  const user = { prefs: {} }
  const prototypes = (): unknown[] => [user, user.prefs].map((one) => Object.getPrototypeOf(one))
  expect(run(treeOf({}), (state) => (state.user = user) && prototypes())).toEqual([null, null])
  expect(prototypes()).toEqual([Object.prototype, Object.prototype])
})

test('a command that assigns a cycle and removes it again succeeds', () => {
  const [tree, node]: [Tree, Untyped] = [treeOf({}), []]
  node.push(node)
  run(tree, (state) => (state.node = node).pop())
  expect(stateOf(tree)).toEqual({ node: [] })
})

test('a class instance that a command assigns is not reset', () => {
  const counter = new (class Counter {
    n = 0
  })()
  expect(() => run(treeOf({}), (state) => (state.counter = counter).n++)).toThrow('(Counter)')
  expect(counter.n).toBe(1)
})

/** Throws before or after one call of the methods that drafts keep their records with. Returns whether it has. */
function interrupted(point: number, work: () => void): boolean {
  const stop = new Error('interrupted')
  const methods: [Untyped, string][] = [
    [Map.prototype, 'set'],
    [Map.prototype, 'has'],
    [Array, 'isArray'],
    [Reflect, 'set'],
    [Reflect, 'setPrototypeOf'],
    [Reflect, 'defineProperty'],
    [Reflect, 'deleteProperty'],
  ]
  const originals = methods.map(([owner, name]) => owner[name])
  let left = point
  for (const [at, [owner, name]] of methods.entries())
    owner[name] = function (this: unknown, ...args: unknown[]): unknown {
      if (left-- === 0) throw stop
      const result = originals[at].apply(this, args)
      if (left-- === 0) throw stop
      return result
    }
  try {
    work()
  } catch (error) {
    if (error !== stop) throw error
  } finally {
    for (const [at, [owner, name]] of methods.entries()) owner[name] = originals[at]
  }
  return left < 0
}

test('undo is exact wherever a command, its finish or its undo is interrupted', () => {
  const [tree, constant] = [treeOf(INITIAL), { tags: [1] }]
  let point = 0
  for (let isInterrupted = true; isInterrupted; point++) {
    const draft = new Draft(tree.root, new Map(), true)
    isInterrupted = interrupted(point, () => {
      const { list, map }: Untyped = stateOf(draft)
      list.unshift(map.a)
      delete map.a
      map.c = constant
      map.c.tags.push((map.c.more = {}))
      list.length = 1
      list[0].n++
      draft.finish()
      draft.undo()
    })
    draft.undo()
    expect(JSON.stringify(stateOf(tree), (_key, value) => value ?? null)).toBe(
      JSON.stringify(INITIAL),
    )
    expect(constant).toStrictEqual({ tags: [1] })
    expect(Object.getPrototypeOf).toBe(getPrototypeOf)
  }
  expect(point).toBeGreaterThan(100)
})

test('commands and migrations can reach a depth of 1,000 levels, and no more', () => {
  const tree = treeOf({})
  run(tree, (state) => (state.next = chain(998)))
  for (const change of [migrate, run]) {
    expect(() => change(tree, (state) => (lastOf(state).next = [[]]))).toThrow('1000 levels')
    change(tree, (state) => (lastOf(state).next = { n: 1 }))
  }
  expect(migrate(tree, (state) => lastOf(state).n++)).toHaveLength(1)
  run(tree, (state) => (state.other = state.next))
  expect(() => run(tree, (state) => (state.other = [state.next]))).toThrow('1000 levels')
  expect(() => copyOf(chain(101), 'a result')).toThrow('100 levels')
})

test('a stored state beyond the depth limit can be saved, restored, changed and cut back', async () => {
  const tree = treeOf({})
  tree.put(stateOf(tree), 'next', chain(6_000))
  const lines = linesOf(tree)
  run(tree, (state) => (lastOf(state).n = 1))
  expect(() => run(tree, (state) => (lastOf(state).next = {}))).toThrow('1000 levels')
  const restored = await decodeTree(Readable.from(lines))
  expect(run(restored, (state) => (lastOf(state).n ??= 2))).toBe(2)
  expect(restored.footprint).toBe(tree.footprint)
  run(tree, (state) => delete state.next)
  expect(tree.bytes).toBe(treeOf({}).bytes)
})

test('a snapshot is restored without prototypes, and is refused if it is truncated', async () => {
  const bytes = Buffer.concat([...linesOf(treeOf(INITIAL))])
  expect('constructor' in stateOf(await decodeTree(Readable.from([bytes])))).toBe(false)
  await expect(decodeTree(Readable.from([bytes.subarray(0, -1)]))).rejects.toThrow('incomplete')
})

test('the keys of a large object come from its index, in the order of a plain object', () => {
  const [tree, plain]: [Tree, Untyped] = [treeOf({}), {}]
  for (let n = 6_000; n > 0; n--) {
    const key = n % 2 ? `k${n}` : `${n}`
    tree.apply(['set', ['state'], key, { n }])
    plain[key] = { n }
  }
  const command = (state: Untyped): string => {
    for (const key of ['k7', 'k9', '8', 'members']) delete state[key]
    Object.assign(state, { late: 1, k7: 2, 3: state.k1.n++, 4294967295: 'members' in state })
    return JSON.stringify(state)
  }
  using listed = vi.spyOn(tree.index, 'keysOf')
  expect(run(tree, command)).toBe(command(plain))
  const view = new Draft(stateOf(tree), undefined, false, tree.index).root
  expect(Reflect.ownKeys(view).join()).toBe(Object.keys(plain).join())
  run(tree, (state) => (state.more = state.k1.n++))
  expect(listed).toHaveBeenCalledTimes(2)
})

test('new fields exclude elements and present fields, and only a replaced parent erases them', () => {
  const fields = newFields({ list: [], a: {}, b: {} }, { list: [1], a: { n: 0 }, b: { n: 0 } })
  expect(fields.map(([path]) => path)).toEqual([['a'], ['b']])
  const state: Untyped = { a: { n: 1 }, b: { n: 1 } }
  expect(missingFields(state, fields)).toEqual([])
  const erased = watchErasure(state, fields)
  delete state.a.n
  state.b = {}
  expect(erased()).toEqual([fields[1]])
})
