// What `defineStore` refuses, and the typed calls, schemas and large commands of a defined store.
import { expect, expectTypeOf, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { ArgumentSchema } from '../../src/index.ts'
import { simulated } from '../support/world.ts'

const trimmed: ArgumentSchema = {
  '~standard': {
    validate: (value) =>
      typeof value === 'string'
        ? { value: value.trim() }
        : { issues: [{ message: 'expected a string', path: [{ key: 'name' }] }] },
  },
}

const notes = defineStore({
  name: 'notes',
  shards: 2,
  initial: { notes: [] as string[] },
  schemas: { add: [trimmed] },
  commands: {
    add: (state, note: string) => state.notes.push(note),
    repeat: (state, text: string, times: number) => state.notes.push(text.repeat(times)),
    caller() {
      return this.user ?? 'host'
    },
    misspelt() {
      this.schedule('id', 1, 'ad', 'note')
    },
  },
  queries: {
    lengths: (state) => state.notes.map(({ length }) => length),
    letters: (state) => [...new Set(state.notes.join(''))],
  },
})

test.each<[string, object]>([
  ['needs a function for version 2', { version: 3, migrations: { 3: null } }],
  ['migration 2 would never run', { migrations: { 2: () => {} } }],
  ['"add" must be a synchronous function', { commands: { async add() {} } }],
  ['schemas.ad must belong', { schemas: { ad: [trimmed] } }],
  ['schemas.add must belong', { schemas: { add: trimmed } }],
  ['both a command and a query', { queries: { add() {} } }],
  ['state per shard, not both', { perKey: {} }],
  ['perKey must be an object', { initial: undefined, perKey: 0 }],
  ['only queries and commands, got "ad"', { internal: ['ad'] }],
  ['shards of defineStore', { shards: 0 }],
  ['"migration"', { migration: {} }],
])('defineStore refuses a mistake with: %s', (message, mistake) => {
  expect(() => defineStore({ name: 'x', initial: {}, commands: { add() {} }, ...mistake })).toThrow(
    message,
  )
})

test('calls are typed and validated, and a query can run on all shards', () =>
  simulated(
    (cluster) => hostStore(cluster, notes),
    async ({ on }) => {
      const store = on('a').part
      expectTypeOf(store.key('k').add).toEqualTypeOf<(note: string) => Promise<number>>()
      expectTypeOf(store.key('k').caller).toEqualTypeOf<() => Promise<string>>()
      expectTypeOf(store.all().lengths).toEqualTypeOf<() => Promise<number[][]>>()
      await store.shard(1).add(' tea ')
      await expect(store.shard(1).add(7 as never)).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: 'argument 1 of add is invalid at name: expected a string',
      })
      await expect(store.shard(1).misspelt()).rejects.toThrow('the name of a command')
      expect([await store.all().lengths(), await store.shard(0).caller()]).toEqual([
        [[], [3]],
        'host',
      ])
    },
  ))

test('a command whose changes exceed a log entry is applied whole on every replica', () =>
  simulated(
    (cluster) => hostStore(cluster, notes),
    async ({ on }) => {
      const shard = on('a').part.shard(0)
      await shard.repeat('😀x', 500_000)
      expect([await shard.lengths(), await shard.letters()]).toEqual([[1_500_000], ['😀', 'x']])
      expect(await on('a').cluster.admin.verify()).toMatchObject([{ problems: [] }])
    },
  ))
