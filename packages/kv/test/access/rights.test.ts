// Every call of a store and what each user may do with it, over a connection and on a host on behalf of the user. The
// lists of calls are held against the stores themselves, and those of requests against the table of rules.
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ADMINISTRATION, COMMANDS, QUESTIONS, demandOf } from '../../src/access/demands.ts'
import { keyNeed, missingOf, prefixNeed, rangeNeed } from '../../src/users/rights.ts'
import type { KvNeed } from '../../src/users/rights.ts'
import { connect, serveKv } from '../../src/index.ts'
import type { KvCaller, KvClient, KvRight, KvUserStore } from '../../src/index.ts'
import { hexOf } from '../../src/machine/key-range.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import type { AdminRequest } from '../../src/protocol/admin.ts'
import { adminCalls, calls, methodsOf } from '../support/calls.ts'
import type { Needed } from '../support/calls.ts'
import { bytes } from '../support/machine.ts'

const RIGHTS: Readonly<Record<string, readonly KvRight[]>> = {
  none: [],
  read: ['read'],
  write: ['write'],
  both: ['read', 'write'],
  admin: ['admin'],
}
/** The users that may do what needs this; `root` has every right for all keys. */
const MAY: Readonly<Record<Needed, readonly string[]>> = {
  host: [],
  user: ['none', 'read', 'write', 'both', 'admin', 'root'],
  read: ['read', 'both', 'admin', 'root'],
  write: ['write', 'both', 'admin', 'root'],
  both: ['both', 'admin', 'root'],
  admin: ['root'],
}
const USERS = [...Object.keys(RIGHTS), 'root']

let cluster: TestCluster
let backup: readonly Uint8Array[]
const stores = new Map<string, KvUserStore>()
const clients: KvClient[] = []

beforeAll(async () => {
  cluster = await testCluster({
    hosts: ['a'],
    shards: 1,
    kv: { managed: { intervalMs: 50, balanceLeaders: false } },
  })
  const kv = cluster.kv('a')
  await kv.put('k/1', 'v')
  const chunks: Uint8Array[] = []
  for await (const chunk of kv.backup()) chunks.push(chunk)
  backup = chunks
  const password = { id: 'p', hash: 'x' }
  await kv.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  for (const [name, rights] of Object.entries(RIGHTS)) {
    await kv.admin.changeUsers({ type: 'add', name })
    if (rights.length === 0) continue
    for (const prefix of ['k/', 'quorate.']) {
      await kv.admin.changeUsers({ type: 'grant', name, prefix: hexOf(prefix), rights })
    }
  }
  for (const user of USERS) {
    const caller: KvCaller = { user, address: '' }
    stores.set(`on a host/${user}`, kv.forCaller(caller))
    const listener = cluster.network.listener(`as ${user}`)
    await serveKv({ kv, listener, callerOf: () => caller })
    const client = await connect({ addresses: [`as ${user}`], dialer: cluster.network.dialer() })
    clients.push(client)
    stores.set(`over a connection/${user}`, client)
  }
})

afterAll(async () => {
  await Promise.all(clients.map((client) => client.close()))
  await cluster.close()
})

/** Whether the store refuses a call for want of a right; other errors are those of an allowed call. */
async function isRefused(
  run: (store: KvUserStore) => unknown,
  store: KvUserStore,
): Promise<boolean> {
  try {
    await run(store)
    return false
  } catch (error) {
    return (error as { code?: string }).code === 'UNAUTHORIZED'
  }
}

describe.each(['on a host', 'over a connection'])('a user %s', (way) => {
  const storeOf = (user: string): KvUserStore => stores.get(`${way}/${user}`) as KvUserStore

  test('has no call that the lists do not name', () => {
    const store = storeOf('root')
    expect(methodsOf(store)).toEqual(Object.keys(calls([])).sort())
    expect(methodsOf(store.admin)).toEqual(Object.keys(adminCalls).sort())
  })

  test.each([...Object.entries(calls([])), ...Object.entries(adminCalls)].map(([name]) => name))(
    '%s',
    async (name) => {
      const all = { ...calls(backup), ...adminCalls }
      const [needed, run] = all[name] as (typeof all)[string]
      const may: string[] = []
      for (const user of USERS) {
        await cluster.kv('a').put('k/2', 'v')
        if (!(await isRefused(run, storeOf(user)))) may.push(user)
      }
      expect(may).toEqual(MAY[needed])
    },
  )

  test('can neither close all keys for a restore, nor abandon such a restore, with rights for a prefix', async () => {
    const whole = async function* (): AsyncGenerator<Uint8Array> {
      yield* backup
    }
    const restore = (store: KvUserStore): unknown => store.restore(whole, { overwrite: true })
    expect(await isRefused(restore, storeOf('admin'))).toBe(true)

    let isConfirmed = false
    const failing = (): AsyncGenerator<Uint8Array> => {
      if (isConfirmed) throw new Error('interrupted')
      return whole()
    }
    const options = { overwrite: true, confirm: () => (isConfirmed = true) }
    await expect(storeOf('root').restore(failing, options)).rejects.toThrow('interrupted')
    const abandon = ({ admin }: KvUserStore): unknown => admin.abandonRestore()
    expect(await isRefused(abandon, storeOf('admin'))).toBe(true)
    expect(await abandon(storeOf('root'))).toBe(true)
  })

  test('has rights for no other keys, nor for a range that is more than its own', async () => {
    const store = storeOf('both')
    for (const run of [
      () => store.get('k'),
      () => store.put('j/1', 'v'),
      () => store.getMany(['k/1', 'l']),
      () => store.count(),
      () => store.count({ prefix: 'k' }),
      () => store.count({ start: 'k/', end: 'k0\0' }),
      () => store.deleteRange({ start: 'k/' }),
      () =>
        store.batch([
          { type: 'delete', key: 'k/1' },
          { type: 'delete', key: 'l' },
        ]),
      () => store.transact({ else: [{ type: 'get', key: 'l' }] }),
    ]) {
      expect([String(run), await isRefused(run, store)]).toEqual([String(run), true])
    }
    expect(await store.count({ start: 'k/', end: 'k0' })).toBeGreaterThan(0)
  })
})

test('an admin of a prefix says who may do what there, and nothing else', async () => {
  const { admin } = stores.get('over a connection/admin') as KvUserStore
  const change = { type: 'grant', name: 'none', rights: ['read'] } as const
  await admin.changeUsers({ ...change, prefix: hexOf('k/part/') })
  await admin.changeUsers({ ...change, type: 'revoke', prefix: hexOf('k/part/') })
  for (const refused of [
    { ...change, prefix: '' },
    { ...change, prefix: hexOf('k') },
    { type: 'add', name: 'friend' },
    { type: 'remove', name: 'none' },
    { type: 'password', name: 'root', password: { id: 'p2', hash: 'x' } },
    { type: 'turn-off' },
  ] as const) {
    await expect(admin.changeUsers(refused)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  }
})

test('a user changes its own password where it has signed in with it, and no other', async () => {
  const kv = cluster.kv('a')
  const own = { type: 'password', name: 'none', password: { id: 'first', hash: 'x' } } as const
  await kv.admin.changeUsers(own)
  const next = { ...own, password: { id: 'second', hash: 'y' } }
  const by = (credential?: string): KvUserStore =>
    kv.forCaller({ user: 'none', credential, address: '' })
  await expect(by().admin.changeUsers(next)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await by('first').admin.changeUsers(next)
  expect(kv.access.passwordOf('none')).toEqual({ id: 'second', hash: 'y' })
  await expect(by('first').status()).rejects.toThrow('sign in again')
  const other = { ...next, name: 'root' }
  await expect(by('second').admin.changeUsers(other)).rejects.toMatchObject({
    code: 'UNAUTHORIZED',
  })
})

describe('the table of rules', () => {
  const ofHosts = Object.entries(ADMINISTRATION).filter(([, rule]) => rule === 'hosts')

  test.each(ofHosts)('%s is for hosts alone, and not for an admin', (op) => {
    const filled = {
      op,
      shard: 0,
      version: 1,
      voters: [],
      learners: [],
      epoch: 1,
      revision: 1,
      session: 1,
      user: 'x',
      host: 'a',
      name: 'kind',
      restore: true,
      command: {},
      range: { start: '' },
      appliedIndex: 1,
      isVoter: true,
      zone: 'z',
      algorithm: 'paxos',
    }
    const payload = encodeAdmin(filled as unknown as AdminRequest)
    const demand = demandOf({ kind: 'admin', timeoutMs: 1, payload })
    expect(demand.ofHosts).toBe(true)
    const { access } = cluster.kv('a')
    expect(access).toHaveProperty('check')
    const check = access as unknown as { check(...args: unknown[]): { code: string } | undefined }
    const operator = { user: 'op', address: '', isOperator: true }
    expect(check.check(operator, demand)?.code).toBe('UNAUTHORIZED')
  })

  test('names what clients never send', () => {
    const hosts = (table: object): readonly string[] =>
      Object.entries(table).flatMap(([name, rule]) => (rule === 'hosts' ? [name] : []))
    expect(hosts(QUESTIONS)).toEqual(['info', 'sent', 'middle', 'outcome'])
    expect(hosts(COMMANDS)).not.toContain('transaction')
    expect(hosts(COMMANDS).length).toBe(Object.keys(COMMANDS).length - 2)
  })
})

describe('rights for a range', () => {
  const read = (...prefixes: string[]): { prefix: string; rights: readonly ['read'] }[] =>
    prefixes.map((prefix) => ({ prefix: hexOf(prefix), rights: ['read'] }))
  const allows = (grants: ReturnType<typeof read>, need: KvNeed): boolean =>
    missingOf(grants, [need]) === undefined

  test('are those for all of its keys, from any number of prefixes', () => {
    const [start, end] = [bytes('a1'), bytes('a4')]
    const range = rangeNeed('read', start, end)
    expect(allows(read('a1', 'a2', 'a3'), range)).toBe(true)
    expect(allows(read('a1', 'a3'), range)).toBe(false)
    expect(allows(read('a'), range)).toBe(true)
    expect(allows(read('a'), rangeNeed('read', start, new Uint8Array(0)))).toBe(false)
    expect(allows(read(''), rangeNeed('read', start, new Uint8Array(0)))).toBe(true)
    expect(allows(read(''), { ...range, right: 'write' })).toBe(false)
  })

  test('are looked at for each key of a request', () => {
    const needs = ['a1', 'b1', 'c1', 'd1'].map((key) => keyNeed('read', bytes(key)))
    expect(missingOf(read('a', 'b', 'c', 'd'), needs)).toBeUndefined()
    expect(missingOf(read('a', 'b', 'd'), needs)).toBe(needs[2])
    const write = keyNeed('write', bytes('a1'))
    expect(missingOf(read('a'), [keyNeed('read', bytes('a1')), write])).toBe(write)
  })

  test('reach the last key of all bytes', () => {
    const last = Uint8Array.of(0xff)
    expect(allows(read('\xff'), prefixNeed('read', last))).toBe(true)
    expect(allows(read('\xff'), keyNeed('read', Uint8Array.of(0xff, 0xff)))).toBe(true)
    expect(allows(read('\xfe'), prefixNeed('read', last))).toBe(false)
    expect(allows([], rangeNeed('read', last, last))).toBe(false)
  })
})
