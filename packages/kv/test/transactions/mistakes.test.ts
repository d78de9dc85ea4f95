// Mistakes in the function of `atomically` are refused, and correct functions that resemble them still commit.
import { sleep } from '@quorate/core/internal'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { KvTransaction } from '../../src/index.ts'
import { balances, collect, openBank, transfer } from '../support/bank.ts'
import type { Accounts } from '../support/bank.ts'

type Tx = KvTransaction<number, number>
type Work = (tx: Tx, sleep: (ms: number) => Promise<unknown>) => unknown

async function add(tx: Tx, key: string, amount: number): Promise<void> {
  tx.put(key, ((await tx.get(key)) ?? 0) + amount)
}

async function fail(tx: Tx, key: string): Promise<never> {
  throw new Error(`the balance is ${await tx.get(key)}`)
}

/** The codes of the process warnings during this test. */
function warnings(): unknown[] {
  const codes: unknown[] = []
  const spy = vi.spyOn(process, 'emitWarning')
  spy.mockImplementation((_, options) => void codes.push(options?.code))
  onTestFinished(() => spy.mockRestore())
  return codes
}

describe('a missing await', () => {
  const refusal = { code: 'INVALID_ARGUMENT', details: { reason: 'missing-await' } }

  test.each<[string, Work]>([
    ['reads and writes', (tx) => add(tx, 'z', 30)],
    ['reads its own write and throws', (tx) => fail(tx, 'a')],
    [
      'reads its own write, waits and writes',
      (tx, sleep) =>
        tx
          .get('a')
          .then(() => sleep(1_000))
          .then(() => tx.put('z', 0)),
    ],
    ['reads twice', (tx) => tx.get('m').then(() => add(tx, 'z', 30))],
    ['scans and writes', async (tx) => tx.put('z', (await collect(tx.scan())).length)],
    [
      'reads, waits for other work and writes',
      async (tx, sleep) => {
        await tx.get('z')
        await sleep(1_000)
        tx.put('z', 130)
      },
    ],
    [
      'awaits a slow reader, waits again and writes',
      async (tx, sleep) => {
        await tx.get('z').then(() => sleep(100))
        await sleep(100)
        await add(tx, 'm', 30)
      },
    ],
    ['reads and throws', (tx) => fail(tx, 'z')],
    [
      'writes after many cached reads',
      async (tx) => {
        for (let count = 0; count < 50; count++) await tx.get('a')
        tx.put('z', 130)
      },
    ],
  ])('before a helper that %s rejects the transaction and writes nothing', async (_, helper) => {
    const { fleet, accounts } = await openBank()
    const done = accounts.atomically(async (tx) => {
      await add(tx, 'a', -30)
      void helper(tx, (ms) => sleep(fleet.clock, ms))
    })
    await expect(fleet.run(done)).rejects.toMatchObject(refusal)
    await fleet.pass(2_000)
    expect(await fleet.run(balances(accounts))).toEqual([100, 100])
  })

  test('ends a helper that keeps reading after the refusal', async () => {
    const { fleet, accounts } = await openBank()
    let outcome: unknown
    const loop = async (tx: Tx): Promise<void> => {
      for (let count = 0; count < 1_000; count++) await add(tx, 'z', 1)
    }
    const done = accounts.atomically(
      (tx) => void (outcome = loop(tx).catch((error: unknown) => error)),
    )
    await expect(fleet.run(done)).rejects.toMatchObject(refusal)
    expect(await outcome).toMatchObject({ code: 'CLOSED' })
  })

  test('is refused in each of several transactions whose helpers resume together', async () => {
    const { fleet, accounts } = await openBank()
    const rate = sleep(fleet.clock, 1_000).then(() => 2)
    const convert = async (tx: Tx): Promise<number> => ((await tx.get('z')) ?? 0) * (await rate)
    const helper = async (tx: Tx): Promise<void> => {
      const amount = await convert(tx)
      await sleep(fleet.clock, 500)
      tx.put('z', amount)
    }
    const run = (tx: Tx): void => {
      tx.put('a', 0)
      helper(tx).catch(() => {})
    }
    const outcomes = Promise.allSettled([accounts.atomically(run), accounts.atomically(run)])
    expect(await fleet.run(outcomes)).toMatchObject([{ reason: refusal }, { reason: refusal }])
    expect(await fleet.run(balances(accounts))).toEqual([100, 100])
  })

  test('aborts a prepared transaction if the late call comes before the commit point', async () => {
    const { fleet, accounts } = await openBank()
    warnings()
    let leaked: Tx
    const onPhase = (phase: string): void => {
      if (phase !== 'decide') return
      expect(() => leaked.put('m', 0)).toThrow('the transaction has ended')
    }
    const run = (tx: Tx): unknown => Promise.all([add((leaked = tx), 'a', -1), add(tx, 'z', 1)])
    await expect(fleet.run(accounts.atomically(run, { onPhase }))).rejects.toMatchObject(refusal)
    expect(await fleet.run(balances(accounts, 'amz'))).toEqual([100, 100, 100])
  })

  test.each<[string, Work]>([
    ['an unused prefetch', (tx) => void tx.get('z')],
    ['an unused read-only helper', (tx) => void (async () => String(await tx.get('z')))()],
    ['the loser of a race', (tx) => Promise.race([tx.get('a'), tx.get('z')])],
    ['a prefetch of two steps', (tx) => void tx.get('m').then(() => tx.get('z'))],
    ['a prefetched scan', (tx) => void collect(tx.scan({ pageEntries: 1, limit: 2 }))],
    ['a prefetch whose error is handled', (tx) => void fail(tx, 'z').catch(() => {})],
    ['a failing loser of Promise.any', (tx) => Promise.any([tx.get('a'), fail(tx, 'z')])],
    [
      'checks after the first has failed',
      (tx) => Promise.all([fail(tx, 'a'), fail(tx, 'z')]).catch(() => {}),
    ],
    ['an abandoned scan', (tx) => tx.scan({ pageEntries: 1 })[Symbol.asyncIterator]().next()],
    ['background work without tx', (_, sleep) => void sleep(60_000)],
  ])('is not reported for %s', async (_, work) => {
    const { fleet, accounts } = await openBank()
    await fleet.run(
      accounts.atomically(async (tx) => {
        await add(tx, 'a', -30)
        await work(tx, (ms) => sleep(fleet.clock, ms))
      }),
    )
    expect(await fleet.run(balances(accounts))).toEqual([70, 100])
  })
})

describe('a helper that is still running', () => {
  test.each<[string, (helper: Promise<unknown>) => Promise<unknown>]>([
    ['Promise.any', (helper) => Promise.any([Promise.resolve(), helper])],
    ['Promise.race', (helper) => Promise.race([Promise.resolve(), helper])],
    [
      'a caught Promise.all',
      (helper) => Promise.all([Promise.reject(new Error('no')), helper]).catch(() => {}),
    ],
  ])(
    'after %s lets the transaction commit if it only reads, and ends in time',
    async (_, awaited) => {
      const { fleet, accounts } = await openBank()
      const codes = warnings()
      for (const workMs of [50, 200]) {
        const helper = async (tx: Tx): Promise<void> => {
          await tx.get('z')
          // Like a real timer, this one resumes the helper in a task without the hosts' timers.
          await new Promise((resolve) => fleet.clock.setTimer(workMs, () => setImmediate(resolve)))
          await tx.get('m')
        }
        const run = (tx: Tx): unknown => add(tx, 'a', -10).then(() => awaited(helper(tx)))
        await fleet.run(accounts.atomically(run, { timeoutMs: 1_500 }))
      }
      expect([await fleet.run(balances(accounts)), codes]).toEqual([[80, 100], []])
    },
  )

  test('and never ends fails contending transactions before they time out', async () => {
    const { fleet, accounts } = await openBank()
    const run = async (tx: Tx): Promise<void> => {
      await add(tx, 'a', 1)
      void tx.get('z').then(() => new Promise(() => {}))
    }
    const calls = Array.from({ length: 30 }, () => accounts.atomically(run))
    for (const outcome of await fleet.run(Promise.allSettled(calls)))
      expect(outcome).toMatchObject({ reason: { details: { reason: 'missing-await' } } })
    expect(await fleet.run(balances(accounts))).toEqual([100, 100])
  })

  test('and reads during the commit gets CLOSED, and the transaction commits', async () => {
    const { fleet, accounts } = await openBank()
    const codes = warnings()
    let leaked: Tx
    let late: unknown
    const onPhase = (): void => void (late = leaked.get('m').catch((error: unknown) => error))
    const run = (tx: Tx): unknown => Promise.all([add((leaked = tx), 'a', -1), add(tx, 'z', 1)])
    await fleet.run(accounts.atomically(run, { onPhase }))
    expect(await late).toMatchObject({ code: 'CLOSED' })
    expect([await fleet.run(balances(accounts)), codes]).toEqual([[99, 101], ['QUORATE_LATE_READ']])
  })

  test('and writes after the commit causes a warning, although a race swallows its error', async () => {
    const { fleet, accounts } = await openBank()
    const codes = warnings()
    const helper = async (tx: Tx): Promise<void> => {
      await sleep(fleet.clock, 3_000)
      tx.put('z', 0)
    }
    await fleet.run(accounts.atomically((tx) => Promise.race([Promise.resolve(), helper(tx)])))
    await fleet.pass(3_000)
    expect(codes).toEqual(['QUORATE_LATE_WRITE'])
  })

  test('and outlasts the wait fails the transaction', async () => {
    const { fleet, accounts } = await openBank()
    const withdraw = (helperMs: number): Promise<void> =>
      accounts.atomically(async (tx) => {
        await add(tx, 'a', -1)
        void tx.get('z').then(() => sleep(fleet.clock, helperMs))
      })
    await fleet.run(withdraw(100))
    await expect(fleet.run(withdraw(3_000))).rejects.toMatchObject({
      details: { reason: 'missing-await' },
    })
    expect(await fleet.run(balances(accounts))).toEqual([99, 100])
  })
})

describe('a write that bypasses tx', () => {
  const refusal = { code: 'INVALID_ARGUMENT', details: { reason: 'bypassed-tx' } }

  test.each<[string, (accounts: Accounts) => Promise<unknown>]>([
    ['increment', (accounts) => accounts.increment('a', -1)],
    ['another view', (accounts) => accounts.at('').increment('a', -1)],
    [
      'transact',
      (accounts) => accounts.transact({ do: [{ type: 'increment', key: 'a', by: -1 }] }),
    ],
    ['a nested transaction', (accounts) => transfer(accounts, 'a', 'm')],
    ['a helper that catches errors', (accounts) => accounts.increment('a', -1).catch(() => {})],
  ])('through %s rejects the transaction and is not repeated', async (_, write) => {
    const { fleet, accounts } = await openBank()
    const run = async (tx: Tx): Promise<void> => {
      await tx.get('a')
      await write(accounts)
      tx.put('z', 0)
    }
    const done = accounts.atomically(run, { timeoutMs: 2_000 })
    await expect(fleet.run(done)).rejects.toMatchObject(refusal)
    await fleet.pass(6_000)
    expect(await fleet.run(balances(accounts))).toEqual([99, 100])
  })

  test('into a scanned range rejects the transaction', async () => {
    const { fleet, accounts } = await openBank()
    const done = accounts.atomically(async (tx) => {
      await accounts.put(`item/${(await collect(tx.scan({ prefix: 'item/' }))).length}`, 1)
    })
    await expect(fleet.run(done)).rejects.toMatchObject(refusal)
    expect(await fleet.run(accounts.count({ prefix: 'item/' }))).toBe(1)
  })

  test('is applied if it is to another key, or if the function does not wait for it', async () => {
    const { fleet, accounts } = await openBank()
    let runs = 0
    let background: Promise<unknown> = Promise.resolve()
    await fleet.run(
      accounts.atomically(async (tx) => {
        await add(tx, 'a', 1)
        await accounts.increment(++runs === 1 ? 'a' : 'z', 10)
        if (runs === 2) background = accounts.increment('a', 1_000)
      }),
    )
    await fleet.run(background)
    expect(await fleet.run(balances(accounts))).toEqual([1_111, 110])
  })

  test('is not confused with concurrent writers of the keys of a slow function', async () => {
    const { fleet, accounts } = await openBank()
    let runs = 0
    const slow = accounts.atomically(async (tx) => {
      runs++
      await add(tx, 'a', 1_000)
      await sleep(fleet.clock, 1_500)
    })
    const writer = async (): Promise<void> => {
      for (let count = 0; count < 10; count++) {
        await sleep(fleet.clock, 300)
        await accounts.increment('a')
      }
    }
    await fleet.run(Promise.all([slow, writer()]))
    expect([runs, await fleet.run(balances(accounts, 'a'))]).toEqual([2, [1_110]])
  })
})
