// Requests of remote clients that a host passes on before it knows of the users, in each order in which it can learn
// of them.
import { encodeUtf8, silentLogger, systemClock } from '@quorate/core'
import { createEmitter } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Access } from '../../src/access/access.ts'
import { HostGuard } from '../../src/access/host-guard.ts'
import { handleFor } from '../../src/server/guarded.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import type { AdminRequest } from '../../src/protocol/admin.ts'
import { okReply } from '../../src/protocol/wire.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import { storeOf } from '../../src/create-kv.ts'
import type { Store } from '../../src/replica/store.ts'
import { MANAGED, ROOT, clusterForUsers } from '../support/users.ts'

const admin = (request: AdminRequest): KvRequest => ({
  kind: 'admin',
  timeoutMs: 2_000,
  payload: encodeAdmin(request),
})
const GET: KvRequest = {
  kind: 'query',
  timeoutMs: 2_000,
  shard: 0,
  epoch: 1,
  level: { mode: 'quorum', revisionMin: 0 },
  payload: encodeQuery({ type: 'get', keys: [encodeUtf8('secret')] }),
}
const newAccess = (): Access =>
  new Access({ clock: systemClock(), logger: silentLogger, timeMs: () => 0 })
const anonymously = (store: Store, target: string, request: KvRequest): Promise<KvReply> =>
  new Promise((resolve) => handleFor(store, undefined, target, request, resolve))

describe('an anonymous client of a new host', () => {
  async function start(): Promise<readonly [TestCluster, Store]> {
    const cluster = await clusterForUsers({ hosts: ['a'], spare: ['d'], shards: 1 })
    onTestFinished(() => cluster.close())
    await cluster.kv('a').admin.changeUsers(ROOT)
    const store = storeOf((await cluster.start('d')).kv)
    if (!store.host.reachable('a')) await new Promise((resolve) => store.host.on('peer', resolve))
    expect(store.access.isOn).toBe(false)
    return [cluster, store]
  }

  test('adds no admin, though the host knows of the users by the time it is asked', async () => {
    const [cluster, store] = await start()
    const change = { ...ROOT, name: 'eve' } as typeof ROOT
    const reply = anonymously(store, 'a', admin({ op: 'user-change', change, operation: 'o1' }))
    // As by a map that arrives now, or by the question of another host.
    store.access.turnOn()
    expect((await reply).ok).toBe(false)
    expect(await cluster.kv('a').admin.users()).toHaveLength(1)
  })

  test('gets no hashes of passwords', async () => {
    const [, store] = await start()
    const reply = await anonymously(store, 'a', admin({ op: 'user-records' }))
    expect(reply.ok || reply.error.code).toBe('UNAUTHORIZED')
  })

  test.each([GET, admin({ op: 'user-list' })])(
    'gets no answer of kind $kind that comes after the users',
    async (request) => {
      const access = newAccess()
      const handle: Store['handle'] = (_request, respond) => {
        access.turnOn()
        respond(okReply(1, encodeUtf8('secret')))
      }
      const store = { access, routes: { version: 1 }, handle } as Store
      expect(await anonymously(store, '', request)).toMatchObject({ ok: false })
    },
  )
})

describe('a host that says that it checks its clients', () => {
  test('is asked again for new users by one that has missed the time without any', async () => {
    await using cluster = await clusterForUsers({
      hosts: ['a', 'b'],
      spare: ['d'],
      shards: 1,
      replicas: 2,
      kvOf: (id) => ({
        managed: { ...MANAGED, mapHosts: ['a'], intervalMs: id === 'b' ? 60_000 : 30 },
      }),
    })
    const kv = cluster.kv('a')
    await kv.admin.changeUsers(ROOT)
    const outside = storeOf((await cluster.start('d')).kv)
    const local = { ...GET, level: { mode: 'local', revisionMin: 0 } } as KvRequest
    await eventually(async () => (await outside.ask('b', local)).ok && outside.access.version > 0)
    cluster.network.cut('a', 'b')
    await kv.admin.changeUsers({ type: 'turn-off' })
    await eventually(() => !outside.access.isOn)
    cluster.network.cut('a', 'd')
    cluster.network.heal('a', 'b')
    await eventually(() => storeOf(kv).host.reachable('b'))
    await kv.admin.changeUsers(ROOT)
    await eventually(() => storeOf(cluster.kv('b')).access.version === 3)
    const reply = anonymously(outside, 'b', { ...local, timeoutMs: 200 })
    expect((await reply).ok).toBe(false)
  })

  function guarded(): { readonly guard: HostGuard; readonly access: Access; reconnect(): void } {
    const access = newAccess()
    access.turnOn()
    const events = createEmitter<{ peer: object }>(silentLogger)
    const host = { on: events.on.bind(events) } as Pick<Host, 'on'>
    const ask = async (): Promise<KvReply> => okReply(1, encodeUtf8('{"wasOn":true}'))
    return {
      guard: new HostGuard({ access, host, ask }),
      access,
      reconnect: () => events.emit('peer', { peer: 'd', state: 'reachable' }),
    }
  }

  test('repeats what it has sent before, unless no client can be behind that', async () => {
    const first = guarded().guard
    expect(first.isOpen('d', GET)).toBe(false)
    expect(await first.refusal('d')).toMatchObject({ code: 'UNAVAILABLE' })
    expect(first.isOpen('d', GET)).toBe(true)
    const second = guarded().guard
    expect(second.isOpen('d', { kind: 'report', timeoutMs: 1 })).toBe(false)
    expect(await second.refusal('d')).toBeUndefined()
  })

  test.each(['removal of all users', 'new connection'])(
    'is not trusted for an answer from before a %s',
    async (event) => {
      const { guard, access, reconnect } = guarded()
      const refusal = guard.refusal('d')
      if (event === 'new connection') reconnect()
      else access.turnOff()
      await refusal
      access.turnOn()
      expect(guard.isOpen('d', GET)).toBe(false)
    },
  )

  test('is asked again on a connection that replaces its last one', async () => {
    const { guard, reconnect } = guarded()
    await guard.refusal('d')
    expect(guard.isOpen('d', GET)).toBe(true)
    reconnect()
    expect(guard.isOpen('d', GET)).toBe(false)
  })
})
