// Checks of writes that depend on what is there, by one caller and by many at once.
import { expectCode, expectEqual, expectThat } from '../storage/lab.ts'
import type { KvCheck, SuiteStep } from './harness.ts'

const CALLERS = 12

export const writeChecks: readonly KvCheck[] = [
  {
    name: 'a compare-and-set changes a key only where it holds what is expected',
    async run({ store, other, prefix }) {
      const key = `${prefix}v`
      const first = await store.compareAndSet(key, { absent: true }, '1')
      expectThat(first.swapped, 'an absent key was not set')
      const refused = await other.compareAndSet(key, { absent: true }, '2')
      const current = refused.swapped ? 'it was set' : refused.current?.text()
      expectEqual(current, '1', 'what a refused one has found')
      const second = await other.compareAndSet(key, { version: first.version }, '2')
      expectThat(second.swapped, 'the version did not count as expected')
      const old = await store.compareAndSet(key, { version: first.version }, '3')
      expectThat(!old.swapped, 'an old version counted as expected')
      const removed = await store.compareAndSet(key, { value: '2' }, undefined)
      expectEqual([removed.swapped, await other.get(key)], [true, undefined], 'the removal')
    },
  },
  {
    name: 'one of many compare-and-sets at once succeeds',
    async run({ store, other, prefix }) {
      for (let round = 0; round < 5; round++) {
        const outcomes = await Promise.all(
          Array.from({ length: CALLERS }, (_, at) =>
            (at % 2 === 0 ? store : other).compareAndSet(prefix + round, { version: 0 }, `${at}`),
          ),
        )
        const winners = outcomes.flatMap(({ swapped }, at) => (swapped ? [`${at}`] : []))
        expectEqual(winners.length, 1, 'how many succeeded')
        expectEqual((await store.get(prefix + round))?.text(), winners[0], 'the value')
      }
    },
  },
  {
    name: 'a batch of any length is written in order',
    async run({ store, other, prefix }) {
      const ops = Array.from({ length: 600 }, (_, at): SuiteStep & { type: 'put' } => {
        return { type: 'put', key: prefix + (at % 400), value: `${at}` }
      })
      const results = await store.batch([...ops, { type: 'delete', key: `${prefix}7` }])
      expectEqual(results.length, 601, 'the results')
      const keys = ['0', '199', '200', '399', '7'].map((key) => prefix + key)
      const texts = (await other.getMany(keys)).map((entry) => entry?.text() ?? 'absent')
      expectEqual(texts, ['400', '599', '200', '399', 'absent'], 'the last values')
    },
  },
  {
    name: 'a transaction does one branch',
    async run({ store, other, prefix }) {
      const [a, b] = [`${prefix}{t}a`, `${prefix}{t}b`]
      const transaction = {
        if: [{ key: a, version: 0 }],
        do: [
          { type: 'put', key: a, value: '1' },
          { type: 'put', key: b, value: '1' },
        ],
        else: [{ type: 'delete', key: b }],
      } as const
      const first = await store.transact(transaction)
      const texts = (await other.getMany([a, b])).map((entry) => entry?.text())
      expectEqual([first.succeeded, ...texts], [true, '1', '1'], 'the first time')
      const second = await other.transact(transaction)
      const answer = [second.succeeded, second.results[0]?.existed, await store.get(b)]
      expectEqual(answer, [false, true, undefined], 'the second time')
    },
  },
  {
    name: 'the steps of a transaction see what earlier ones did',
    async run({ store, other, prefix }) {
      const [n, gone] = [`${prefix}{t}n`, `${prefix}{t}gone`]
      const { results, version } = await store.transact({
        do: [
          { type: 'put', key: n, value: '5' },
          { type: 'increment', key: n, by: 2 },
          { type: 'get', key: n },
          { type: 'put', key: gone, value: 'v' },
          { type: 'delete', key: gone },
          { type: 'get', key: gone },
        ],
      })
      const [, sum, found, , removed, none] = results
      const seen = [sum?.value, found?.entry?.text(), removed?.existed, none?.entry ?? 'absent']
      expectEqual(seen, [7, '7', true, 'absent'], 'the results')
      expectEqual(found?.entry?.version, version, 'the version of what it wrote itself')
      expectEqual((await other.get(n))?.version, version, 'the version that others see')
    },
  },
  {
    name: 'transactions of many callers keep a sum',
    async run({ store, other, prefix }) {
      const accounts = [`${prefix}{t}a`, `${prefix}{t}b`] as const
      for (const key of accounts) await store.put(key, '500')
      const moving = Promise.all(
        Array.from({ length: CALLERS }, (_, by) =>
          (by % 3 === 0 ? store : other).transact({
            do: [
              { type: 'increment', key: accounts[by % 2] as string, by: -by },
              { type: 'increment', key: accounts[(by + 1) % 2] as string, by },
            ],
          }),
        ),
      )
      const sum = async (): Promise<number> =>
        (await other.getMany(accounts)).reduce((total, entry) => total + Number(entry?.text()), 0)
      for (let look = 0; look < 5; look++) expectEqual(await sum(), 1_000, 'the sum meanwhile')
      await moving
      expectEqual(await sum(), 1_000, 'the sum at the end')
      // Lost updates can cancel out in the sum. Each pair of callers adds one to the first account.
      const balance = (await store.get(accounts[0]))?.text()
      expectEqual(balance, `${500 + CALLERS / 2}`, 'the first account at the end')
    },
  },
  {
    name: 'increments of many callers all count',
    async run({ store, other, prefix }) {
      const sums = await Promise.all(
        Array.from({ length: 4 * CALLERS }, (_, at) =>
          (at % 2 === 0 ? store : other).increment(`${prefix}n`),
        ),
      )
      expectEqual(new Set(sums).size, sums.length, 'how many sums there were')
      expectEqual((await store.get(`${prefix}n`))?.text(), `${sums.length}`, 'the number')
    },
  },
  {
    name: 'an increment refuses what is no integer',
    async run({ store, prefix }) {
      await store.put(`${prefix}n`, '1.5')
      await expectCode(store.increment(`${prefix}n`), 'INVALID_ARGUMENT', 'the increment of 1.5')
      expectEqual((await store.get(`${prefix}n`))?.text(), '1.5', 'the value afterwards')
    },
  },
  {
    name: 'a transaction is done as a whole or refused, however large it is',
    async run({ store, other, prefix, supports }) {
      const keys = Array.from({ length: 2_000 }, (_, at) => `${prefix}{t}${at}`)
      const writing = store.transact({ do: keys.map((key) => ({ type: 'put', key, value: 'v' })) })
      if (supports.largeTransactions) await writing
      else await expectCode(writing, 'LIMIT_EXCEEDED', 'a transaction of 2,000 steps')
      const found = (await other.getMany(keys)).filter((entry) => entry !== undefined)
      expectEqual(found.length, supports.largeTransactions ? 2_000 : 0, 'the keys written')
    },
  },
  {
    name: 'a transaction over shards is applied or refused as a whole',
    async run({ store, other, prefix, supports }) {
      const keys = Array.from({ length: 60 }, (_, at) => prefix + at)
      const writing = store.transact({ do: keys.map((key) => ({ type: 'put', key, value: 'v' })) })
      const mayRefuse = supports.shards && supports.transactions !== true
      const isRefused =
        mayRefuse &&
        (await writing.then(
          () => false,
          () => true,
        ))
      if (isRefused) await expectCode(writing, 'CROSS_SHARD', 'a transaction over 60 keys')
      else await writing
      const found = (await other.getMany(keys)).filter((entry) => entry !== undefined)
      expectEqual(found.length, isRefused ? 0 : 60, 'the keys written')
    },
  },
]
