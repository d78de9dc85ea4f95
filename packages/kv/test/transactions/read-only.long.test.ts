// Read-only transactions append no log entries, and still see one moment.
import { QuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { placed } from '@quorate/test-support/kv/fleet'
import { outcomeOf } from '@quorate/test-support/time/outcome'
import { describe, expect, test, vi } from 'vitest'
import { demandOfQuery } from '../../src/access/demands.ts'
import { storeOf } from '../../src/create-kv.ts'
import type { HostedKv, KvTransaction } from '../../src/index.ts'
import { kvLimits } from '../../src/index.ts'
import { decodeAnswer, encodeQuery, timedQuery } from '../../src/machine/query.ts'
import type { KvQuery } from '../../src/machine/query.ts'
import { keyNeed, rangeNeed } from '../../src/users/rights.ts'
import { collect, openBank, stopBefore, transfer } from '../support/bank.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { Log, bytes, put } from '../support/machine.ts'

type Bank = Awaited<ReturnType<typeof openBank>>
type Tx = KvTransaction<number, number>

function logEntries(kv: HostedKv): number {
  return storeOf(kv)
    .served()
    .reduce((sum, { replica }) => sum + replica.consensus().lastIndex, 0)
}

/** Calls `hook` before each validation request. */
function beforeValidation(kv: HostedKv, hook: () => unknown): void {
  const { router } = storeOf(kv)
  const query = router.query.bind(router)
  vi.spyOn(router, 'query').mockImplementation(async (...request) => {
    if (request[1].type === 'validate') await hook()
    return query(...request)
  })
}

test.each([
  ['sorted ranges in memory', {}],
  ['sorted ranges on disk', { database: new FakeDatabase() }],
  ['hash shards in memory', placed('a', 1, 4)],
  ['hash shards on disk', { ...placed('a', 1, 4), database: new FakeDatabase() }],
  ['one shard', placed('a', 1, 1)],
])('reads append no entries on %s, while other keys are written', async (_, options) => {
  const { fleet, kv, accounts } = await openBank('a', options)
  const before = logEntries(kv)
  const reading = accounts.atomically(async (tx) => {
    const values = await Promise.all(['a', 'b', 'n', 'y'].map((key) => tx.get(key)))
    const empty = await collect(tx.scan({ prefix: 'jobs/' }))
    const two = await collect(tx.scan({ limit: 2, pageEntries: 1 }))
    await accounts.put('z', 1)
    return [...values, empty.length, two.length]
  })
  expect(await fleet.run(reading)).toEqual([100, undefined, undefined, undefined, 0, 2])
  for (const [integer, value] of [
    [100, 1],
    [7, 100],
  ] as const) {
    const done = accounts.transact({
      if: [
        { key: 'a', integer },
        { key: 'n', absent: true },
      ],
      do: [{ type: 'get', key: 'z' }],
      else: [{ type: 'get', key: 'm' }],
    })
    expect(await fleet.run(done)).toMatchObject({
      succeeded: integer === 100,
      results: [{ entry: { value } }],
    })
  }
  expect(logEntries(kv) - before).toBe(1)
})

describe.each([
  ['gets', (tx: Tx, key: string) => tx.get(key)],
  ['scans', async (tx: Tx, prefix: string) => (await collect(tx.scan({ prefix })))[0]?.value],
])('with %s', (_, read) => {
  /** Reads `y`, `z` and then `a`, with an event before the first read of `a`. */
  async function interrupted({ fleet, accounts }: Bank, event: () => Promise<unknown>) {
    let [runs, hasLocked] = [0, false]
    const reading = accounts.atomically(
      async (tx) => {
        const [y, z] = [await read(tx, 'y'), await read(tx, 'z')]
        if (++runs === 1) await event()
        return { y, z, a: await read(tx, 'a') }
      },
      { timeoutMs: 60_000, onPhase: (phase) => void (hasLocked ||= phase === 'prepare') },
    )
    return { ...(await fleet.run(reading)), runs, hasLocked }
  }

  test('a key that came and went is a conflict', async () => {
    const bank = await openBank()
    const event = () => bank.accounts.put('y', 1).then(() => bank.accounts.delete('y'))
    expect(await interrupted(bank, event)).toMatchObject({ runs: 2, hasLocked: false })
  })

  test('a commit that is decided but not resolved is a conflict', async () => {
    const bank = await openBank()
    const stop = stopBefore('resolve')
    const event = (): Promise<void> => {
      outcomeOf(transfer(bank.accounts, 'a', 'z', stop.options))
      return stop.reached
    }
    expect(await interrupted(bank, event)).toMatchObject({ a: 99, z: 101 })
  })

  test('an expiry is a conflict', async () => {
    const bank = await openBank()
    await bank.fleet.run(bank.accounts.put('z', 1, { ttlMs: 500 }))
    expect(await interrupted(bank, () => sleep(bank.fleet.clock, 500))).toMatchObject({
      z: undefined,
      runs: 2,
    })
  })

  test.each([false, true])(
    'a write after a split is a conflict (merged back: %s)',
    async (isMerged) => {
      const bank = await openBank()
      const { fleet, kv, accounts } = bank
      const event = async (): Promise<void> => {
        await kv.admin.split('x')
        await sleep(fleet.clock, 3_000)
        await accounts.put('y', 1)
        if (isMerged) await kv.admin.merge('r').then(() => sleep(fleet.clock, 3_000))
        expect(kv.shardOf('y')).toBe(isMerged ? 2 : 3)
      }
      expect(await interrupted(bank, event)).toMatchObject({ y: 1, hasLocked: false })
    },
  )

  test.each([
    ['y', { y: 1, runs: 2 }],
    ['x', { y: undefined, runs: 1 }],
  ])('locks decide about a write of %s that the history has lost', async (key, expected) => {
    const bank = await openBank('a', { history: { changesMax: 1 } })
    const event = () => bank.accounts.put(key, 1).then(() => bank.accounts.put('r', 1))
    expect(await interrupted(bank, event)).toMatchObject({ ...expected, hasLocked: true })
  })

  test('locks validate if the store does not support the validation', async () => {
    const bank = await openBank()
    const refusal = new QuorateError('NOT_SUPPORTED', 'unknown query')
    beforeValidation(bank.kv, () => Promise.reject(refusal))
    expect(await interrupted(bank, () => bank.accounts.put('y', 1))).toMatchObject({
      y: 1,
      hasLocked: true,
    })
  })
})

test('a read-only transact reads again after a conflict', async () => {
  const { fleet, kv, accounts } = await openBank()
  let moved: Promise<void> | undefined
  beforeValidation(kv, () => (moved ??= transfer(accounts, 'a', 'z')))
  const done = accounts.transact({ do: ['a', 'z'].map((key) => ({ type: 'get', key })) })
  expect((await fleet.run(done)).results).toMatchObject([
    { entry: { value: 99 } },
    { entry: { value: 101 } },
  ])
})

test('a read-only transact has conditions on more values than fit into a response', async () => {
  const { fleet, kv } = await openBank()
  const keys = ['b', 'c', 'd']
  for (const key of keys) await fleet.run(kv.put(key, new Uint8Array(600_000)))
  const done = kv.transact({ if: keys.map((key) => ({ key, absent: false })) })
  expect((await fleet.run(done)).succeeded).toBe(true)
})

test('a read-only transact has a condition on a value that exceeds a frame', async () => {
  const { fleet, kv } = await openBank()
  vi.spyOn(storeOf(kv).router, 'query').mockRejectedValue(new QuorateError('LIMIT_EXCEEDED', ''))
  expect((await fleet.run(kv.transact({ if: [{ key: 'a', absent: false }] }))).succeeded).toBe(true)
})

describe('a validation request', () => {
  const [start, end] = [bytes('a'), bytes('b')]
  const ofRanges = (count: number, revision: number): KvQuery & { type: 'validate' } => ({
    type: 'validate',
    keys: [],
    revisions: [],
    ranges: Array.from({ length: count }, () => ({ start, end, revision })),
  })

  test('needs read permission for its keys and ranges', () => {
    const { needs } = demandOfQuery({ ...ofRanges(1, 0), keys: [end], revisions: [0] })
    expect(needs).toEqual([keyNeed('read', end), rangeNeed('read', start, end)])
  })

  test('is not confirmed while an expired key awaits its removal', () => {
    const log = new Log()
    log.run(log.open(), 1, [put('a', '', 10)])
    const { machine, timeMs } = log
    const ofKey = { ...ofRanges(0, 0), keys: [start], revisions: [machine.revision] }
    for (const query of [ofKey, ofRanges(1, machine.revision)].map(encodeQuery)) {
      expect(machine.showsDue(query, timeMs + 10)).toBe(true)
      const answers = [9, 10].map((ms) =>
        decodeAnswer(machine.query(timedQuery(query, timeMs + ms))),
      )
      expect(answers).toMatchObject([{ verdict: 'unchanged' }, { verdict: 'unknown' }])
    }
  })

  test('has limits on its size, its work and its revisions', () => {
    const log = new Log()
    log.run(
      log.open(),
      1,
      Array.from({ length: 300 }, (_, at) => put(`k${at}`, '')),
    )
    const queries = [
      ofRanges(1, 0),
      ofRanges(1, 99),
      ofRanges(kvLimits.opsMax, 0),
      ofRanges(kvLimits.opsMax + 1, 0),
    ]
    expect(
      queries.map((query) => decodeAnswer(log.machine.query(encodeQuery(query)))),
    ).toMatchObject([
      { verdict: 'unchanged' },
      { verdict: 'changed' },
      { verdict: 'unknown' },
      { type: 'malformed' },
    ])
  })
})
