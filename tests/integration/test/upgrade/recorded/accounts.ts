// The store `accounts` that releases 0.6.0 and 0.7.0 have filled in rounds, and the check of its records.
import type { CallOptions } from '@quorate/core'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { defineStore, storeAdmin, withTasks } from 'quorate'
import type { StoreOptions } from 'quorate'
import { expect } from 'vitest'
import { times, valueOf } from './recording.ts'
import type { Recording, RunningStore } from './recording.ts'

/** In each round, this many records have a deposit with an idempotency key, two tasks and two timers. */
export const WORKERS = 8

const define = (shards: number) =>
  defineStore({
    name: 'accounts',
    shards,
    perKey: {
      balance: 0,
      note: '',
      texts: [] as string[],
      task: '',
      ran: [] as string[],
      optional: 'default',
    },
    commands: {
      deposit: (state, cents: number) => (state.balance += cents),
      withdraw: (state, cents: number) => (state.balance -= cents),
      append: (state, length: number) => void state.texts.push('x'.repeat(length)),
      mailed(state, key: string) {
        state.ran.push(`mail, ${key === state.task ? 'same' : 'other'} key`)
      },
      transferred: (state, balance: number) => void state.ran.push(`transfer, ${balance} left`),
      ring: (state, what: string) => void state.ran.push(`ring ${what}`),
      forget(): boolean {
        return this.cancel('distant')
      },
    },
    queries: {
      get: (state) => state,
      longNote: ({ note }) => (note.length > 25 ? note : undefined),
    },
  })

const definitions = new Map([2, 3, 4, 5, 8].map((shards) => [shards, define(shards)]))
export const accountsOf = (shards: number): ReturnType<typeof define> => definitions.get(shards)!
const clientOf = (store: RunningStore) => store.use(accountsOf(2))
type Accounts = Pick<ReturnType<typeof clientOf>, 'key' | 'keys'>

/** While the data was written, the task `mail` never ended, and a refusal ended the task `transfer`. */
export const servedAccounts = (shards: number) =>
  withTasks(accountsOf(shards), {
    mail() {
      return this.idempotencyKey
    },
    transfer() {
      const options = { idempotencyKey: this.idempotencyKey, ...PATIENT }
      return this.use(accountsOf(2)).key(`bank of ${this.key}`, options).withdraw(5)
    },
  })

export const withAccounts = (recording: Recording, shards: number): StoreOptions => ({
  clients: 0,
  stores: [servedAccounts(shards)],
  endUsers: recording.endUsers(['accounts']),
})

/** Compares the plain records, retries the failed work, and awaits its results. */
export async function expectAccounts(client: Accounts, records: number, workers: number) {
  await times(records, async (n) => {
    const { note, optional } = await client.key(`record/${n}`, PATIENT).get()
    expect([note, optional]).toEqual([valueOf(n), undefined])
  })
  const { keys } = await client.keys({ prefix: 'record/', limit: 1_000, ...PATIENT })
  expect(keys).toHaveLength(records)
  const admin = storeAdmin(client as ReturnType<typeof clientOf>)
  const { rows } = await admin.listTimers({ state: 'failed', ...PATIENT })
  expect(rows.map(({ error }) => error)).toEqual(
    await times(workers, () => expect.stringContaining('the bank is closed') as unknown),
  )
  // A retried transfer succeeds only if its task still names the refusal that has ended it.
  await admin.retryFailures({ all: true, ...PATIENT })
  await times(workers, async (n) => {
    const record = (options: CallOptions & { idempotencyKey?: string } = PATIENT) =>
      client.key(`订单/${n}`, options)
    const once = record({ idempotencyKey: `deposit-${n}`, ...PATIENT })
    expect(await once.deposit(10)).toBe(10)
    await expect(once.deposit(20)).rejects.toMatchObject({ code: 'CONFLICT' })
    const { balance, ran } = await eventually(
      () => record().get(),
      (state) => state.ran.length >= 3,
      50,
    )
    expect([balance, ran.toSorted()]).toEqual([
      10,
      ['mail, same key', 'ring soon', 'transfer, -5 left'],
    ])
    expect(await record().forget()).toBe(true)
  })
}

/** Compares the keys. If their recorded `versions` are given, which a restore changes, a write must also raise them. */
export async function expectKeys(
  kv: Pick<RunningStore['kv'], 'get' | 'put' | 'count'>,
  count: number,
  versions?: readonly number[],
): Promise<void> {
  expect(await kv.count({ prefix: 'key/', ...PATIENT })).toBe(count)
  await times(count, async (n) => {
    const entry = await kv.get(`key/${n}`, PATIENT)
    expect(entry?.text()).toBe(valueOf(n))
    if (versions === undefined) return
    expect(entry?.version).toBe(versions[n])
    expect((await kv.put(`key/${n}`, valueOf(n), PATIENT)).version).toBeGreaterThan(versions[n]!)
  })
}
