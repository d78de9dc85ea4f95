// A differential test: random commands with lodash and caught errors give the results and states of plain objects.
import { isDeepStrictEqual } from 'node:util'
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import _ from 'lodash'
import { expect, test } from 'vitest'
import { run, stateOf, treeOf } from './trees.ts'
import type { Untyped } from './trees.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const KEYS = ['a', 'b', 'c', '7', '10']
const INITIAL = { users: { a: { prefs: { a: 1 }, tags: [] } }, list: [{ n: 1 }, { n: 2 }] }
const record = (n: number): Untyped => ({ n, prefs: { [`p${n}`]: { n } }, tags: [`t${n}`] })
const isPlain = (value: unknown): boolean =>
  [null, Object.prototype].includes(Object.getPrototypeOf(value))

const OPERATIONS: readonly ((state: Untyped, key: string, n: number) => unknown)[] = [
  ({ users }, key, n) => (users[key] = record(n)),
  ({ users }, key, n) => (((users[key] ??= {}).prefs ??= {})[`p${n}`] ??= { n }).n++,
  ({ users }, key, n) => ((users[key] ??= {}).tags ??= []).push(`t${n}`, 'x'),
  ({ users }, key) => delete users[key],
  ({ users }, key) => [key in users, Object.keys(users), Object.getOwnPropertyNames(users)],
  ({ users }, key) => [isPlain(users[key]), isPlain(users[key].prefs), _.keysIn(users[key])],
  ({ users }, key, n) => isDeepStrictEqual(users[key].tags, [`t${n}`]),
  ({ users }, key, n) => _.merge(users, { [key]: record(n) }),
  ({ users, list }, key, n) => _.merge(users, { [key]: list[list.push(record(n)) - 1] }),
  ({ users }, key, n) => _.defaultsDeep(users, { [key]: record(n) }),
  ({ users }, key, n) => _.omit(users, `${key}.prefs.p${n}`, `${key}.n`),
  ({ users }, key, n) => _.set(users, [key, 'prefs', `p${n}`, 'n'], n),
  ({ users }, key) => _.unset(users, [key, 'prefs']),
  ({ users }, key, n) => [
    _.isEqual(users[key], record(n)),
    _.isPlainObject(users[key]),
    _.isEmpty(users[key]),
  ],
  ({ users, list }, key, n) => (users[key] = _.cloneDeep(list[n] ?? {})),
  ({ users, list }, key) => list.unshift(users[key] ?? {}),
  (state, key) => (state.users = _.omit(state.users, key)),
  (state) => (state.list = _.uniqBy(_.sortBy(state.list, 'n'), 'n')),
  ({ list }, _key, n) => _.remove(list, { n }),
  ({ list }) => [_.groupBy(list, 'n'), Object.keys(list), Object.hasOwn(list, 'map')],
  ({ list }, _key, n) => (list.length -= 2 * n),
  ({ list }, _key, n) => (list.length = n + 0.5),
  ({ list }, _key, n) => delete list[list.length + n],
  ({ list }, _key, n) => (list[n].n = (list[n].n ?? 0) + 1),
  ({ list }, _key, n) => list.splice(n, 1, record(n), record(0)),
  ({ list }) => list.sort((a: Untyped, b: Untyped) => a.tags.length - b.tags.length),
  ({ list }, _key, n) => list.indexOf((list[0] = record(n))),
]

/** Returns what each operation returned or threw. */
function command(state: unknown, random: Random): string[] {
  return Array.from({ length: 1 + random.below(8) }, () => {
    const operation = OPERATIONS[random.below(OPERATIONS.length)]!
    try {
      return JSON.stringify(operation(state, KEYS[random.below(KEYS.length)]!, random.below(4)))
    } catch (error) {
      return (error as Error).name
    }
  })
}

test(`commands with lodash and caught errors behave as on plain objects (SOAK_SEED=${seed})`, () => {
  const random = createRandom(seed)
  for (let round = 0; round < 40; round++) {
    const tree = treeOf(INITIAL)
    for (let count = 0; count < 25; count++) {
      const [before, commandSeed] = [JSON.stringify(stateOf(tree)), random.uint32()]
      const failing = (state: unknown): never => {
        command(state, createRandom(commandSeed))
        throw new Error('refused')
      }
      expect(() => run(tree, failing)).toThrow('refused')
      expect(JSON.stringify(stateOf(tree))).toBe(before)
      const plain: unknown = JSON.parse(before)
      const results = command(plain, createRandom(commandSeed))
      expect(run(tree, (state) => command(state, createRandom(commandSeed)))).toEqual(results)
      expect(JSON.stringify(stateOf(tree))).toBe(JSON.stringify(plain))
    }
  }
})
