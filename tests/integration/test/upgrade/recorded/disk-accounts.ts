// The store `accounts` that release 0.8.0 has filled in rounds, and the comparison of all its contents.
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { defineStore, storeAdmin, withTasks } from 'quorate'
import { expect } from 'vitest'
import { callAs, expectChargedUser, times, valueOf } from './recording.ts'
import type { RunningStore } from './recording.ts'

/** What each round has written. */
const [KEYS, RECORDS, WORKERS] = [20, 600, 4]
/** The number of texts of the record `large` after each round. It is longer than a line of a snapshot and an entry of the log. */
const TEXTS = [0, 32, 34]
/** The rounds take turns with these keys. */
const ODD_KEYS = [
  ...'0 7 007 -1 4294967294 4294967295 1e3 __proto__ constructor toString'.split(' '),
  ' ',
  '~',
  '!"#}|\\/',
  'nul\u0000byte',
  'line\nbreak\u2028',
  '\u007f\u0080\u00ff',
  ...'\u00e9 e\u0301 İıß שלום \ud7ff\ue000 \ufeff \ufffd\uffff 😀 👩‍👩‍👧 \u{10ffff}'.split(' '),
  'k'.repeat(1_024),
  '值'.repeat(341),
]

/** What the hosts returned while the data was written. */
export interface Notes {
  readonly rounds: number
  readonly versions: readonly number[]
  readonly taskKeys: readonly string[]
  readonly failed: readonly unknown[]
  readonly distant: readonly unknown[]
  readonly hasUsers: boolean
}

const blank = {
  balance: 0,
  note: '',
  texts: [] as string[],
  task: '',
  ran: {} as Record<string, unknown[]>,
  optional: 'default',
}

function noteRun({ ran }: typeof blank, name: string, result: unknown): void {
  ran[name] = [...(ran[name] ?? []), result]
}

const define = (shards: number) =>
  defineStore({
    name: 'accounts',
    shards,
    perKey: blank,
    commands: {
      deposit: (state, cents: number) => (state.balance += cents),
      withdraw: (state, cents: number) => (state.balance -= cents),
      append: (state, length: number) => void state.texts.push('x'.repeat(length)),
      pop: (state) => void state.texts.pop(),
      mailed: (state, key: string) =>
        noteRun(state, 'mail', key === state.task ? 'same key' : 'other key'),
      transferred: (state, left: number) => noteRun(state, 'transfer', left),
      ring: (state, what: string) => noteRun(state, 'ring', what),
      audit: (state, { year }: { year: number }) => noteRun(state, 'audit', year),
    },
    queries: { text: (state) => state.note },
  })

const definitions = new Map([2, 3].map((shards) => [shards, define(shards)]))
export const accountsOf = (shards: number): ReturnType<typeof define> => definitions.get(shards)!
const clientOf = (store: RunningStore) => store.use(accountsOf(2))
type Accounts = ReturnType<typeof clientOf>
type AnyClient = Parameters<typeof storeAdmin>[0]

/** While the data was written, the task `mail` never ended, the task `transfer` was refused, and the timer `audit` threw. */
export const servedAccounts = (shards: number) =>
  withTasks(accountsOf(shards), {
    mail() {
      return this.idempotencyKey
    },
    transfer(cents: number) {
      const options = { idempotencyKey: this.idempotencyKey, ...PATIENT }
      return this.use(accountsOf(2)).key(`bank of ${this.key}`, options).withdraw(cents)
    },
  })

/** A host. A composed host has no `store`, and so no keys and no users. */
export interface Subject {
  readonly accounts: Accounts
  readonly store?: RunningStore
}

/** An export has no keys, idempotency keys, bytes of users or tasks of deleted records. A restore raises the versions. */
type Source = 'backup' | 'export'

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value))

async function timersOf(client: Accounts, filter: { state?: 'failed' } = {}) {
  const { rows, next } = await storeAdmin(client).listTimers({
    limit: 1_000,
    ...filter,
    ...PATIENT,
  })
  expect(next).toBeUndefined()
  return rows
    .map(({ key, id, kind, state, name, atMs, error, args }) => ({
      key,
      id,
      kind,
      state,
      name,
      atMs,
      error,
      args,
    }))
    .toSorted((a, b) => (`${a.key}${a.id}` < `${b.key}${b.id}` ? -1 : 1))
}

/** Every record as it must be once each timer and task has run exactly once. */
function recordsOf(
  notes: Notes,
  tupleKeys: readonly string[],
  source?: Source,
): Map<string, object> {
  const { rounds, taskKeys, hasUsers } = notes
  const { optional: _, ...withoutOptional } = blank
  const withNote = (note: string): object => ({ ...withoutOptional, note })
  const texts = Array.from({ length: TEXTS[rounds]! }, (_, n) =>
    `${n}: "größer" 值\n`.repeat(2_000),
  )
  const records = new Map<string, object>([['large', { ...blank, texts }]])
  for (const [n, key] of ODD_KEYS.entries()) if (n % 2 < rounds) records.set(key, withNote(key))
  for (let round = 0; round < rounds && hasUsers; round++)
    records.set(`texts/${round}`, { ...blank, texts: ['x'.repeat(30_000)] })
  for (let n = 0; n < RECORDS * rounds; n++) records.set(`record/${n}`, withNote(valueOf(n)))
  for (let n = 0; n < WORKERS * rounds; n++) {
    const ran = { mail: ['same key'], ring: ['soon'], transfer: [-5], audit: [2026] }
    records.set(`订单/${n}`, { ...blank, balance: 10, task: taskKeys[n], ran })
    records.set(`bank of 订单/${n}`, { ...blank, balance: -5 })
    if (source !== 'export') records.set(`left/${n}`, { ...blank, ran: { mail: ['other key'] } })
    records.set(`changed/${n}`, withNote(`new in ${rounds - 1}`))
    records.set(tupleKeys[n]!, withNote(valueOf(n)))
  }
  return records
}

/** The state of every record of a store, by its key. */
export async function statesOf(client: AnyClient): Promise<Map<string, unknown>> {
  const [states, admin] = [new Map<string, unknown>(), storeAdmin(client as Accounts)]
  let after: string | undefined
  do {
    const page = await (client as Accounts).keys({ after, limit: 1_000, ...PATIENT })
    const records = await Promise.all(page.keys.map((key) => admin.getRecord(key, PATIENT)))
    for (const [at, key] of page.keys.entries()) states.set(key, plain(records[at]?.state))
    after = page.next
  } while (after !== undefined)
  return states
}

/** Maps compare in quadratic time, and objects lose the key `__proto__`. */
const sorted = (map: ReadonlyMap<string, unknown>): unknown[] =>
  [...map].toSorted(([a], [b]) => (a < b ? -1 : 1))

/** Compares everything, and changes nothing. */
export async function expectContents({ accounts, store }: Subject, notes: Notes, source?: Source) {
  const { rounds } = notes
  const tupleKeys = await times(
    WORKERS * rounds,
    async (n) => (await storeAdmin(accounts).getRecord(['tuple', n], PATIENT))?.key ?? `tuple ${n}`,
  )
  expect(sorted(await statesOf(accounts))).toEqual(sorted(recordsOf(notes, tupleKeys, source)))
  expect(await timersOf(accounts)).toEqual(notes.distant)
  for (const key of ODD_KEYS.filter((_, n) => n % 2 < rounds))
    expect(await accounts.key(key, PATIENT).text()).toBe(key)
  if (source === 'export') return
  await times(WORKERS * rounds, async (n) => {
    const once = accounts.key(`订单/${n}`, { idempotencyKey: `deposit-${n}`, ...PATIENT })
    expect(await once.deposit(10)).toBe(10)
    await expect(once.deposit(20)).rejects.toMatchObject({ code: 'CONFLICT' })
  })
  if (store === undefined) return
  for (let round = 0; round < rounds; round++) {
    await expectChargedUser(store, round)
    await callAs(store, `other-${round}`, ['accounts', `texts/${round}`], 'pop')
  }
  expect(await store.kv.count({ prefix: 'key/', ...PATIENT })).toBe(KEYS * rounds)
  await times(KEYS * rounds, async (n) => {
    const entry = await store.kv.get(`key/${n}`, PATIENT)
    expect(entry?.text()).toBe(valueOf(n))
    if (source !== 'backup') expect(entry?.version).toBe(notes.versions[n])
  })
}

/** Lets the stored work run, and then compares everything. */
export async function expectAll(subject: Subject, notes: Notes, source?: Source): Promise<void> {
  const { accounts, store } = subject
  const retry = () => storeAdmin(accounts).retryFailures({ all: true, ...PATIENT })
  expect(await timersOf(accounts, { state: 'failed' })).toEqual(notes.failed)
  // A retried transfer succeeds only if its task still names the refusal that has ended it.
  expect((await retry()).count).toBe(notes.failed.length)
  async function hasRun(): Promise<boolean> {
    const rest = (await timersOf(accounts)).filter(({ id }) => id !== 'distant')
    const failed = rest.filter(({ state }) => state === 'failed')
    // Among three hosts, an election can cost a transfer its only attempt.
    if (failed.length > 0 && store?.host.reachablePeers().length) await retry()
    else expect(failed).toEqual([])
    return rest.length === 0
  }
  await eventually(hasRun, Boolean, 50)
  await expectContents(subject, notes, source)
}
