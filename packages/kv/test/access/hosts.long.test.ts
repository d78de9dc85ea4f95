// Hosts as a way around rights: one that is silent, one that was cut off, one that has restarted or that joins,
// and clients that use the sessions of others.
import type { ShardMap } from '@quorate/cluster'
import { encodeChange } from '@quorate/cluster/internal'
import type { HostMark } from '@quorate/cluster/internal'
import { QuorateError, silentLogger, systemClock } from '@quorate/core'
import type { ClusterOptions, TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, describe, expect, test } from 'vitest'
import type { KvCaller } from '../../src/index.ts'
import { Access, RIGHTS_VALID_MS } from '../../src/access/access.ts'
import { handleFor } from '../../src/server/guarded.ts'
import { encodeOpen } from '../../src/machine/compose.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import type { Op } from '../../src/machine/command.ts'
import { decodeResult } from '../../src/machine/result.ts'
import type { KvResult } from '../../src/machine/result.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import { shardMapMachine } from '../../src/placement/map/shard-map-machine.ts'
import { UserKeeper } from '../../src/placement/reconcile/user-keeper.ts'
import type { UserKeeperContext } from '../../src/placement/reconcile/user-keeper.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import { storeOf } from '../../src/create-kv.ts'
import { put, read } from '../support/machine.ts'
import { MANAGED, ROOT, clusterForUsers, consensus, root } from '../support/users.ts'

let cluster: TestCluster
async function open(options: ClusterOptions = {}): Promise<void> {
  cluster = await clusterForUsers({ shards: 1, ...options })
}
// A test without a cluster may run alone.
afterEach(() => cluster?.close())

describe('a host that has not promised to check its clients', () => {
  test('keeps the first user away', async () => {
    await open()
    const { admin } = cluster.kv('a')
    expect(await admin.users()).toEqual([])
    await cluster.kill('c')
    // An attempt that begins just before the deadline reports only its own timeout.
    const outcome = (): Promise<string> =>
      admin.changeUsers(ROOT, { timeoutMs: 1_500 }).then(() => 'done', String)
    await expect.poll(outcome, { timeout: 10_000 }).toMatch(/host c has not/)
    expect(await admin.users()).toEqual([])
    await cluster.start('c')
    await admin.changeUsers(ROOT)
    expect(await admin.users()).toHaveLength(1)
  })

  test('is not added by a cordon, which needs no answer from a host of the map', async () => {
    await open({ spare: ['d'] })
    const { admin } = cluster.kv('a')
    await admin.changeUsers(ROOT)
    const outcome = (): Promise<string> =>
      admin.cordon('d', { timeoutMs: 1_500 }).then(() => 'done', String)
    await expect.poll(outcome, { timeout: 10_000 }).toMatch(/host d has not/)
    await cluster.kill('c')
    await admin.cordon('c')
    expect({ ...(await admin.placement()).hosts }).toEqual({
      a: 'active',
      b: 'active',
      c: 'cordoned',
    })
  })

  test('is given a map that has its users, also by a snapshot', async () => {
    await open({ hosts: ['a'] })
    const initial = await cluster.kv('a').admin.placement()
    const machine = shardMapMachine(initial)
    const records = [['ada', { grants: [], tokens: [] }]]
    const payload = new TextEncoder().encode(
      JSON.stringify({ type: 'users', base: 0, records, order: 'o1' }),
    )
    machine.apply([{ index: 1, payload }])
    // The order is carried out once, for the users that it was worked out for.
    machine.apply([{ index: 2, payload }])
    expect(machine.users).toMatchObject({ version: 1, users: records })
    expect(machine.placement).toEqual({ ...initial, version: initial.version + 1, users: 1 })
    const copy = shardMapMachine(initial)
    const chunks = [...(machine.snapshot() as Iterable<Uint8Array>)]
    await copy.restore(
      (async function* () {
        yield* chunks
      })(),
    )
    expect([copy.placement, copy.users]).toEqual([machine.placement, machine.users])
  })
})

describe('a host with users', () => {
  test('refuses clients after a restart until a majority has said who may do what', async () => {
    await open()
    await cluster.kv('a').admin.changeUsers(ROOT)
    for (const id of cluster.ids) await cluster.kill(id)
    const { kv } = await cluster.start('c')
    const stale = { consistency: 'local', timeoutMs: 500 } as const
    await expect(kv.forCaller(undefined).get('k', stale)).rejects.toMatchObject({
      code: 'UNAUTHORIZED',
    })
    await expect(kv.forCaller(root).get('k', stale)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    await cluster.start('a')
    // With access to the host itself, everything can be read.
    const operator = { user: 'op', address: '', isOperator: true }
    expect(await kv.forCaller(operator).get('k')).toBeUndefined()
    await eventually(async () => {
      try {
        return (await kv.forCaller(root).get('k')) === undefined
      } catch {
        return false
      }
    })
  })

  test('remembers that it has users where it does not hold the map', async () => {
    await open({ kv: { managed: { ...MANAGED, mapHosts: ['a'] } } })
    await cluster.kv('a').admin.changeUsers(ROOT)
    for (const id of cluster.ids) await cluster.kill(id)
    const { kv } = await cluster.start('c')
    expect(kv.access.isOn).toBe(true)
  })

  test('goes on with the rights that it knows once it is cut off, for a time that has an end', async () => {
    let aheadMs = 0
    await open({ monotonic: (host, now) => now() + (host === 'c' ? aheadMs : 0) })
    await cluster.kv('a').admin.changeUsers(ROOT)
    const kv = cluster.kv('c')
    const stale = { consistency: 'local', timeoutMs: 500 } as const
    await eventually(() => storeOf(kv).access.version > 0)
    cluster.network.cut('c')
    expect(await kv.forCaller(root).get('k', stale)).toBeUndefined()
    aheadMs = RIGHTS_VALID_MS + 1
    await expect(kv.forCaller(root).get('k', stale)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    cluster.network.heal('c')
    await eventually(async () => {
      try {
        return (await kv.forCaller(root).get('k', stale)) === undefined
      } catch {
        return false
      }
    })
  })
})

describe('a host that has promised to check its clients', () => {
  test('does so once it is cut off, as the first user may have come, and forgets it if none does', async () => {
    let aheadMs = 0
    const events: string[] = []
    await open({
      monotonic: (host, now) => now() + (host === 'c' ? aheadMs : 0),
      onReplica: (host, event) => void events.push(`${host}: ${event}`),
    })
    const payload = encodeAdmin({ op: 'users-seen', version: 0, after: 0 })
    const request = { kind: 'admin', timeoutMs: 5_000, payload } as const
    await eventually(async () => (await storeOf(cluster.kv('a')).ask('c', request)).ok)
    const { access } = cluster.kv('c')
    expect(access.isOn).toBe(false)
    cluster.network.cut('c')
    aheadMs = RIGHTS_VALID_MS + 1
    await eventually(() => access.isOn)
    cluster.network.heal('c')
    await eventually(() => !access.isOn)
    await eventually(() => events.some((event) => event.startsWith('c: drop kv-users-')))
  })

  test('waits for as long as rights are valid, however often it is asked again', async () => {
    let now = 0
    const clock = { ...systemClock(), now: () => now }
    const access = new Access({ clock, logger: silentLogger, timeMs: () => 0 })
    const mark = {
      exists: false,
      create: () => Promise.resolve(void (mark.exists = true)),
      remove: () => Promise.resolve(void (mark.exists = false)),
    }
    const keeper = new UserKeeper({
      store: { access, host: { clock, logger: silentLogger } },
      mark,
      placement: () => ({}),
      askLeader: () => Promise.resolve(),
      fetch: () => Promise.resolve(),
    } as unknown as UserKeeperContext)
    await keeper.answer({ op: 'users-seen', version: 0, after: 0 }, 1_000)
    expect([mark.exists, keeper.isDue]).toEqual([true, true])
    const isOnAt = (ms: number): boolean => {
      now = ms
      keeper.look()
      return access.isOn
    }
    now = 1_000
    await keeper.answer({ op: 'users-seen', version: 0, after: 0 }, 1_000)
    expect([isOnAt(RIGHTS_VALID_MS), isOnAt(RIGHTS_VALID_MS + 1)]).toEqual([false, true])
    keeper.confirmed({} as ShardMap, now + 1_000)
    expect(access.isOn).toBe(false)
    await eventually(() => !mark.exists)
    expect(keeper.isDue).toBe(false)
  })

  test('is asked before it joins at a new leader that has not applied the first user yet', async () => {
    await open({ hosts: ['a'] })
    const machine = shardMapMachine(await cluster.kv('a').admin.placement())
    const records = [['root', { grants: [], tokens: [] }]] as const
    const payload = encodeChange({ type: 'users', base: 0, records, order: 'o1' })
    const readBarrier = async (): Promise<void> => void machine.apply([{ index: 1, payload }])
    const keeper = new UserKeeper({
      store: storeOf(cluster.kv('a')),
      mark: { exists: false },
      held: () => undefined,
      map: () => ({ replica: { consensus, readBarrier }, machine }),
      ask: () => Promise.reject(new QuorateError('TIMEOUT', 'it has not responded')),
    } as unknown as UserKeeperContext)
    const joining = { type: 'host', id: 'd', state: 'active' } as const
    const joined = keeper.admit(joining, 60_000, () => Promise.resolve(new Uint8Array(0)))
    await expect(joined).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
  })

  test('is asked before it joins, also while the first user is on its way', async () => {
    await open({ hosts: ['a'] })
    const machine = shardMapMachine(await cluster.kv('a').admin.placement())
    let index = 0
    const propose = async (payload: Uint8Array): Promise<Uint8Array> => {
      const [result] = machine.apply([{ index: ++index, payload }])
      return result as Uint8Array
    }
    const readBarrier = (): Promise<void> => Promise.resolve()
    let promise = (): void => {}
    const promised = new Promise<void>((resolve) => (promise = resolve))
    const keeper = new UserKeeper({
      store: storeOf(cluster.kv('a')),
      mark: { exists: false },
      placement: () => machine.placement,
      held: () => undefined,
      map: () => ({ replica: { consensus, propose, readBarrier }, machine }),
      async ask(host: string) {
        if (host === 'd') throw new QuorateError('TIMEOUT', 'it has not responded')
        await promised
      },
    } as unknown as UserKeeperContext)
    const added = keeper.answer({ op: 'user-change', change: ROOT, operation: 'o1' }, 60_000)
    const joining = { type: 'host', id: 'd', state: 'active' } as const
    const joined = keeper.admit(joining, 60_000, () => propose(encodeChange(joining)))
    promise()
    await expect(joined).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    await added
    expect([machine.users.version, Object.keys(machine.placement.hosts)]).toEqual([1, ['a']])
  })
})

describe('a session', () => {
  const ask = (host: string, caller: KvCaller, payload: Uint8Array): Promise<KvReply> => {
    const request: KvRequest = { kind: 'command', timeoutMs: 2_000, payload }
    return new Promise((done) => handleFor(storeOf(cluster.kv(host)), caller, '', request, done))
  }
  const resultOf = (reply: KvReply): KvResult | string =>
    reply.ok ? decodeResult(reply.body) : reply.error.code

  test('is that of the user who has opened it, also at another host', async () => {
    await open()
    const { admin } = cluster.kv('a')
    await admin.changeUsers(ROOT)
    await admin.changeUsers({ type: 'add', name: 'eve' })
    const rights = ['read', 'write'] as const
    await admin.changeUsers({ type: 'grant', name: 'eve', prefix: '65', rights })
    await cluster.kv('a').put('secret', 'value')
    const leader = await cluster.leader(0)
    const { epoch } = storeOf(cluster.kv(leader)).routes.route(0)
    const header = { shard: 0, epoch, timeMs: 0 }
    const opened = resultOf(await ask(leader, root, encodeOpen(header)))
    const session = (opened as { revision: number }).revision
    const command = (op: Op): Uint8Array => {
      const step = { session, seq: 1, floor: 1 }
      const body = { comparisons: [], success: [op], failure: [] }
      return encodeCommand({ type: 'transaction', ...header, ...step, ...body })
    }
    expect(resultOf(await ask(leader, root, command(read('secret'))))).toMatchObject({ ok: true })
    // The answer is kept, for a command with the same number.
    const eve: KvCaller = { user: 'eve', address: '' }
    expect(resultOf(await ask(leader, eve, command(put('e', 'x'))))).toBe('SESSION_EXPIRED')
    const [other = ''] = cluster.ids.filter((id) => id !== leader)
    await cluster.kv(leader).replica(0)?.transferLeadership(other)
    await eventually(async () => (await cluster.leader(0)) === other)
    expect(resultOf(await ask(other, eve, command(put('e', 'x'))))).toBe('SESSION_EXPIRED')
    const again = resultOf(await ask(other, root, command(read('secret'))))
    expect(again).toMatchObject({ ok: true, results: [{ type: 'get' }] })
  })
})

describe('the map with users', () => {
  test('is not forgotten for one that knows no users', async () => {
    await open({ hosts: ['a'] })
    const { admin, access } = cluster.kv('a')
    await admin.changeUsers(ROOT)
    const store = storeOf(cluster.kv('a'))
    const { users: _, ...without } = await admin.placement()
    const keeper = new UserKeeper({
      store,
      mark: { exists: true } as HostMark,
      placement: () => without,
      held: () => undefined,
    } as unknown as UserKeeperContext)
    keeper.installed(without)
    keeper.confirmed(without, store.host.clock.now())
    expect(access.isOn).toBe(true)
    keeper.installed({ ...without, usersRemoved: store.access.version + 1 })
    expect(access.isOn).toBe(false)
  })
})
