// Random commands on drafts, compared with the same commands on plain objects: changes, undo, captures and diffs.
import { createRandom, decodeUtf8 } from '@quorate/core'
import type { Random } from '@quorate/core'
import { expect, test, vi } from 'vitest'
import { diff } from '../../src/json/diff.ts'
import { Draft } from '../../src/json/draft.ts'
import type { AddedKeys } from '../../src/json/draft.ts'
import { copyOf, footprint, isContainer } from '../../src/json/values.ts'
import type { Container } from '../../src/json/values.ts'
import { applyAll, linesOf, stateOf, treeOf } from './trees.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const KEYS = ['a', 'b', 'c', '2', '10', 'constructor', 'length']

/** Makes a few writes that depend only on the seed and on what it reads. */
function mutate(state: Container, random: Random): void {
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)] as T
  const somewhere = (from: Container): Container => {
    const children = Object.values(from).filter(isContainer)
    return children.length > 0 && random.below(4) > 0 ? somewhere(pick(children)) : from
  }
  const value = (): unknown =>
    pick([0, 1, 'x', null, { b: 1, a: [] }, [{ a: 1 }, 1, 1, [2]], {}, somewhere(somewhere(state))])
  for (let writes = 1 + random.below(6); writes > 0; writes--) {
    const [target, key] = [somewhere(state), pick(KEYS)]
    const list = target as unknown as unknown[]
    const ofArray = [
      () => list.push(value()),
      () => list.unshift(value()),
      () => list.shift(),
      () => list.reverse(),
      () => list.splice(random.below(3), random.below(3), value()),
      () => (list.length = random.below(list.length + 1)),
      () => list.push(list[0] ?? 0),
    ]
    const ofObject = [
      () => (target[key] = value()),
      () => (target[key] = Object.hasOwn(target, key) ? target[key] : value()),
      () => delete target[key],
      () => delete target[key] && (target[key] = value()),
    ]
    pick(Array.isArray(target) ? ofArray : ofObject)()
  }
}

/** The state after a command on plain objects; `undefined` if it is circular or large. */
function expected(state: Container, commandSeed: number): Container | undefined {
  const copy = copyOf(state, 'state')
  mutate(copy, createRandom(commandSeed))
  try {
    return JSON.stringify(copy).length > 2_000 ? undefined : copyOf(copy, 'state')
  } catch {
    return undefined
  }
}

test(`batches of random commands have the effects of plain JavaScript, key order included (SOAK_SEED=${seed})`, () => {
  const random = createRandom(seed)
  let model = copyOf<Container>({ a: [1, { b: 2 }], b: { c: {} } }, 'state')
  const [tree, diffed] = [treeOf(model), treeOf(model)]
  for (let batch = 0; batch < 600; batch++) {
    const [before, snapshot, lateSnapshot] = [model, [...linesOf(tree)], linesOf(tree)]
    const added: AddedKeys = new Map()
    const [drafts, changes]: [Draft[], string[]] = [[], []]
    for (let commands = 1 + random.below(4); commands > 0; commands--) {
      const [draft, commandSeed] = [new Draft(tree.root, added), random.uint32()]
      const next = expected(model, commandSeed)
      mutate(stateOf(draft), createRandom(commandSeed))
      try {
        if (next === undefined || random.below(5) === 0) throw new TypeError('refused')
        changes.push(...draft.finish().changes)
        drafts.unshift(draft)
        model = next
      } catch (error) {
        // A cycle is refused even in an object that the command has removed.
        if (!/refused|circular/.test(String(error))) throw error
        draft.undo()
      }
    }
    for (const draft of drafts) draft.undo()
    expect(JSON.stringify(stateOf(tree))).toBe(JSON.stringify(before))
    applyAll(tree, changes)
    expect(JSON.stringify(stateOf(tree))).toBe(JSON.stringify(model))
    expect(tree.footprint).toBe(footprint({}, 'state', model))
    expect([...lateSnapshot].map(decodeUtf8)).toEqual(snapshot.map(decodeUtf8))
    const after = model
    const steps = diffed.captured((capture) => diff(capture, ['state'], stateOf(diffed), after))
    applyAll(diffed, [...steps].flat())
    expect(JSON.stringify(stateOf(diffed))).toBe(JSON.stringify(model))
  }
})

test('a queue that shifts and pushes logs one move and one element', () => {
  const draft = new Draft(treeOf(Array.from({ length: 1_000 }, (_, n) => ({ n }))).root, new Map())
  const queue = stateOf(draft) as unknown as object[]
  queue.push({ n: 1_000 })
  queue.shift()
  expect(draft.finish()).toMatchObject({
    changes: ['["arrange",["state"],1000,[[0,1,999]]]', '["set",["state"],999,{"n":1000}]'],
    growth: 0,
  })
})

test('a snapshot of a large object neither enumerates it at once nor shows later changes', () => {
  const tree = treeOf({})
  for (let n = 20_000; n > 0; n--) tree.apply(['set', ['state'], n % 2 ? `k${n}` : `${n}`, { n }])
  for (const key of ['k7', '8']) tree.apply(['delete', ['state'], key])
  const whole = [...linesOf(treeOf(stateOf(tree)))].map(decodeUtf8)
  using keys = vi.spyOn(Object, 'keys')
  const lines: string[] = []
  for (const line of linesOf(tree)) {
    const n = 2 * lines.push(decodeUtf8(line)) + 101
    tree.apply(['set', ['state', `k${n}`], 'n', 0])
    tree.apply(['delete', ['state'], `k${n + 100}`])
    tree.apply(['set', ['state'], `new${n}`, 0])
  }
  expect(keys.mock.calls.some(([object]) => object === stateOf(tree))).toBe(false)
  expect(lines.length).toBeGreaterThan(5)
  expect(lines).toEqual(whole)
})

test('an array index of "__proto__" does not reach the prototype', () => {
  expect(stateOf(new Draft(treeOf([]).root, new Map()))['__proto__']).toBeUndefined()
})

test('a callback that outlives its command cannot change what the command has assigned', () => {
  const tree = treeOf({})
  const draft = new Draft(tree.root, new Map())
  stateOf(draft)['job'] = {}
  const { changes } = draft.finish()
  draft.undo()
  applyAll(tree, changes)
  expect(() => ((stateOf(draft)['job'] as Container)['late'] = 1)).toThrow('only a running command')
})

test('any key is safe in assigned objects until the command ends', () => {
  const draft = new Draft(treeOf({}).root, new Map(), true)
  const user = (stateOf(draft)['user'] ??= {}) as Container
  const tags = (user['tags'] ??= {}) as Record<string, Container>
  for (const key of ['constructor', '__proto__']) (tags[key] ??= {})['n'] = 1
  expect(draft.finish().changes).toEqual([
    '["set",["state"],"user",{"tags":{"constructor":{"n":1},"__proto__":{"n":1}}}]',
  ])
  expect([user['constructor'], tags['constructor'], 'n' in {}]).toEqual([Object, Object, false])
})

test.for(['finish', 'undo'] as const)(
  '%s restores a constant that was assigned and changed',
  (end) => {
    const defaults = { points: 0, items: [{ id: 1 }] }
    const draft = new Draft(treeOf({}).root, new Map(), true)
    const player = (stateOf(draft)['ada'] = defaults)
    player.points++
    player.items.push({ id: ++player.items[0]!.id })
    Object.assign(player, { name: 'Ada' })
    draft[end]()
    expect(defaults).toStrictEqual({ points: 0, items: [{ id: 1 }] })
  },
)

test('a query cannot write through property descriptors', () => {
  const descriptors = Object.getOwnPropertyDescriptors(
    stateOf(new Draft(treeOf({ list: [] }).root)),
  )
  const copy = Object.create(null, descriptors) as { list: number[] }
  expect(() => copy.list.push(1)).toThrow('only a running command')
})

test('a write through a copy of property descriptors is logged', () => {
  const draft = new Draft(treeOf({ list: [] }).root, new Map())
  const copy = Object.create(null, Object.getOwnPropertyDescriptors(stateOf(draft))) as {
    list: number[]
  }
  copy.list.push(1)
  expect(draft.finish().changes).toEqual(['["set",["state","list"],0,1]'])
})
