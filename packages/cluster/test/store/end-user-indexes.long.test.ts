// End users read indexes: the policy, records that they may not read, and the rate limit.
import { QuorateError } from '@quorate/core'
import { expect, test } from 'vitest'
import { connectStore, defineStore, hostStore, serveEndUsers } from '../../src/index.ts'
import type { AllowIndex, Cluster, IndexRead, ServeEndUsersOptions } from '../../src/index.ts'
import { connectByName } from '../../src/store/remote/connect-store.ts'
import { listenerOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const isNumber = {
  '~standard': {
    validate: (value: unknown) =>
      typeof value === 'number' ? { value } : { issues: [{ message: 'no number' }] },
  },
}

const notes = defineStore({
  name: 'notes',
  shards: 4,
  perKey: { team: '', rank: 0, reader: '' },
  indexes: { byRank: ['team', 'rank'] },
  commands: {
    put: (note, rank: number, reader: string) =>
      void Object.assign(note, { team: 'red', rank, reader }),
    fill(_note, from: number, count: number): void {
      for (let rank = from; rank < from + count; rank++)
        this.call(`${this.key}/${rank}`).put(rank, 'bob')
    },
  },
  queries: {
    rank(note): number | undefined {
      if (note.reader === 'refusal') throw new Error(`${this.key} is not yours`)
      if (note.reader === 'denial') throw new QuorateError('UNAUTHORIZED', this.key)
      if (note.reader === 'bug') throw Object.assign(new TypeError(this.key), { code: this.key })
      if (note.reader === 'limit') throw new QuorateError('LIMIT_EXCEEDED', this.key)
      return note.reader === this.user ? note.rank : undefined
    },
    secret: (note) => note.reader,
    padded: (_note, _width: number) => undefined,
  },
  schemas: { padded: [isNumber] },
  internal: ['secret'],
})
const RED = { index: 'byRank', where: { team: 'red' } } as const

const serving = (options: Partial<ServeEndUsersOptions>) => async (cluster: Cluster) => {
  const store = hostStore(cluster, notes)
  const parts = { cluster, stores: [store], listener: listenerOf(cluster) }
  await serveEndUsers({ ...parts, authenticate: (user) => ({ user }), ...options })
  return store
}

let clients = 0
function signIn({ sim }: World<unknown>, token: string) {
  const { clock, random, dialer } = sim.client(`client-${++clients}`)
  return { clock, random, dialer, token }
}

async function outcome(results: AsyncIterable<[string, unknown]>): Promise<unknown> {
  const values = []
  try {
    for await (const [, value] of results) values.push(value)
    return values
  } catch (error) {
    return `${(error as { code: string }).code}: ${(error as Error).message}`
  }
}

test('without allowIndex, an end user cannot read an index', () =>
  simulated(serving({}), async (world) => {
    const ada = await connectStore(notes, 'a', signIn(world, 'ada'))
    expect(await outcome(ada.each(RED).rank())).toMatch(/^UNAUTHORIZED.*only with allowIndex/)
  }))

test('allowIndex sees each valid request, cannot change it, and allows it only with true', () => {
  let allow = (_read: IndexRead): unknown => true
  return simulated(
    serving({ allowIndex: ((read) => allow(read)) as AllowIndex }),
    async (world) => {
      await world.on('a').part.key('n1').put(1, 'ada')
      const ada = await connectStore(notes, 'a', signIn(world, 'ada'))
      const seen: IndexRead[] = []
      allow = async (read) => {
        seen.push(structuredClone(read))
        Object.assign(read.where, { team: 'blue' })
        return true
      }
      const options = { ...RED, range: { rank: { lt: 5 } }, prefix: 'n', reverse: true }
      expect(await outcome(ada.each(options).rank())).toEqual([1])
      const { client } = await connectByName('notes', ['a'], signIn(world, 'ada'))
      await expect(client.eachPage('rank', [], { ...RED, where: { rank: 1 } })).rejects.toThrow(
        'where',
      )
      await expect(client.eachPage('secret', [], RED)).rejects.toThrow('internal')
      for (const reverse of [false, true])
        expect(await outcome(ada.each({ reverse }).rank())).toMatch(/^UNAUTHORIZED.*pass an index/)
      expect(seen).toEqual([{ ...options, user: 'ada', store: 'notes', query: 'rank' }])

      const read = () => outcome(ada.each({ ...RED, timeoutMs: 1_000 }).rank())
      for (const verdict of [false, undefined, 'yes', Promise.resolve(1)]) {
        allow = () => verdict
        expect(await read()).toMatch(/^UNAUTHORIZED: allowIndex does not allow/)
      }
      for (const verdict of [
        () => Promise.reject(new Error('password')),
        () => new Promise(() => {}),
      ]) {
        allow = verdict
        expect(await read()).toMatch(/^(UNAVAILABLE|TIMEOUT)(?!.*password)/)
      }
    },
  )
})

test('the pages of an end user are the same with and without the records of others', () =>
  simulated(serving({ allowIndex: () => true }), async (world) => {
    const store = world.on('a').part
    for (const rank of [10, 20, 30]) await store.key(`n${rank}`).put(rank, 'ada')
    const { client } = await connectByName('notes', ['a'], signIn(world, 'ada'))
    const pages = async (): Promise<unknown[]> => {
      const all = []
      for (const options of [{}, { reverse: true }, { range: { rank: { gt: 30 } } }])
        for (const limit of [1, 2, 3, 4]) {
          let after: string | undefined
          do {
            const range = { ...RED, ...options, prefix: 'n', limit, after }
            const page = await client.eachPage('rank', [], range)
            all.push(page)
            after = page.next
          } while (after !== undefined)
        }
      return all
    }
    const alone = await pages()
    expect(alone).toContainEqual(expect.objectContaining({ values: [30, 20, 10] }))
    for (const rank of [5, 15, 25, 35]) {
      for (const reader of ['bob', 'refusal', 'denial'])
        await store.key(`n${reader}${rank}`).put(rank, reader)
      await store.key(`other${rank}`).put(rank, 'ada')
    }
    for (let rank = 40; rank < 70; rank++) await store.key(`n${rank}`).put(rank, 'refusal')
    expect(await pages()).toEqual(alone)
  }))

test.each([
  ['bug', { name: 'TypeError' }],
  ['limit', { code: 'LIMIT_EXCEEDED' }],
])(
  'a %s in the query fails the loop after the earlier results, and names no record',
  (reader, kind) =>
    simulated(serving({ allowIndex: () => true }), async (world) => {
      const store = world.on('a').part
      await store.key('n1').put(1, 'ada')
      await store.key('hidden').put(2, reader)
      await store.key('n3').put(3, 'ada')
      const ada = await connectStore(notes, 'a', signIn(world, 'ada'))
      const results = ada.each(RED).rank()
      expect((await results.next()).value).toEqual(['n1', 1])
      const { cursor } = results
      const error = (await results.next().catch((thrown: unknown) => thrown)) as Error
      expect(error).toMatchObject({ ...kind, message: expect.stringContaining('query has failed') })
      expect(JSON.stringify([error.message, Object.entries(error)])).not.toMatch(/hidden|cursor/)
      expect(results.cursor).toBe(cursor)
    }),
)

test('invalid arguments fail a page whether or not its range has a hidden record', () =>
  simulated(serving({ allowIndex: () => true }), async (world) => {
    await world.on('a').part.key('hidden').put(731, 'bob')
    const ada = await connectStore(notes, 'a', signIn(world, 'ada'))
    const below = (lt: number, width: unknown): Promise<unknown> =>
      outcome(ada.each({ ...RED, range: { rank: { lt } } }).padded(width as number))
    expect(await below(732, 8)).toEqual([])
    expect(await below(732, 'wide')).toMatch(/^INVALID_ARGUMENT/)
    expect(await below(731, 'wide')).toBe(await below(732, 'wide'))
  }))

test('a long run of records that are left out fails without a position', () =>
  simulated(serving({ allowIndex: () => true }), async (world) => {
    const store = world.on('a').part
    for (const rank of [-1, 300, 9_000]) await store.key(`{t}${rank}`).put(rank, 'ada')
    for (let from = 0; from < 5_000; from += 100) await store.key('{t}').fill(from, 100)
    const ada = await connectStore(notes, 'a', signIn(world, 'ada'))
    const results = ada.each({ ...RED, prefix: '{t}' }).rank()
    expect([(await results.next()).value, (await results.next()).value]).toEqual([
      ['{t}-1', -1],
      ['{t}300', 300],
    ])
    const { cursor } = results
    expect(await outcome(results)).toMatch(/^LIMIT_EXCEEDED.*narrow where or range/)
    expect(results.cursor).toBe(cursor)
  }))

test.each([
  ['', 4],
  ['{t}', 1],
])('a page with the prefix "%s" counts as %i calls', (prefix, shards) => {
  let pages = 0
  const limits = { callsPerSecond: 20 }
  return simulated(serving({ allowIndex: () => ++pages > 0, limits }), async (world) => {
    await world.on('a').part.key('{t}').put(1, 'ada')
    const ada = await connectStore(notes, 'a', signIn(world, 'ada'))
    await world.pass(3_000)
    const read = () => outcome(ada.each({ ...RED, prefix, timeoutMs: 60_000 }).rank())
    const burst = Promise.all(Array.from({ length: 50 }, read))
    await world.pass(100)
    expect(pages * shards).toBeGreaterThanOrEqual(40)
    expect(pages * shards).toBeLessThanOrEqual(48)
    expect((await burst).flat()).toEqual(Array(50).fill(1))
  })
})
