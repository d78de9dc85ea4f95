// Users of a cluster from the first one to the last: they are the same on every host, a change is respected on open
// connections, and no host lets clients around it, whatever happens to hosts meanwhile.
import type { ClusterOptions, TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, describe, expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { KvCaller, KvClient, KvRight, KvUserChange } from '../../src/index.ts'
import { hexOf } from '../../src/machine/key-range.ts'
import { ROOT, clusterForUsers, root } from '../support/users.ts'

let cluster: TestCluster
const clients: KvClient[] = []

async function open(options: ClusterOptions = {}): Promise<void> {
  cluster = await clusterForUsers({ shards: 2, ...options })
}

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()))
  await cluster.close()
})

/** A client that has signed in at one host, and goes nowhere else. */
async function signedIn(host: string, caller: KvCaller | undefined): Promise<KvClient> {
  const address = `${host}/${caller?.user ?? ''}/${clients.length}`
  const listener = cluster.network.listener(address)
  await serveKv({ kv: cluster.kv(host), listener, callerOf: () => caller })
  const dialer = cluster.network.dialer()
  const client = await connect({
    addresses: [address],
    dialer: {
      dial: (to, handlers, options) =>
        to === address
          ? dialer.dial(to, handlers, options)
          : Promise.reject(new Error('another host')),
    },
  })
  clients.push(client)
  return client
}

const grant = (name: string, prefix: string, ...rights: KvRight[]): KvUserChange => ({
  type: 'grant',
  name,
  prefix: hexOf(prefix),
  rights,
})

describe('users', () => {
  test('have each call of a batch checked on its own', async () => {
    await open({ shards: 1 })
    await cluster.kv('a').admin.changeUsers(ROOT)
    await cluster.kv('a').admin.changeUsers({ type: 'add', name: 'ada' })
    await cluster.kv('a').admin.changeUsers(grant('ada', 'own/', 'read', 'write'))
    const keys = ['own/1', 'other', 'own/2']
    for (const host of cluster.ids) {
      const client = await signedIn(host, { user: 'ada', address: '' })
      for (const call of [
        (key: string) => client.put(key, host),
        (key: string) => client.get(key),
      ]) {
        expect(await Promise.allSettled(keys.map(async (key) => call(key)))).toMatchObject([
          { status: 'fulfilled' },
          { reason: { code: 'UNAUTHORIZED' } },
          { status: 'fulfilled' },
        ])
      }
    }
    expect(await cluster.kv('a').get('other')).toBeUndefined()
  })

  test('do not exist at first, and the first one is an admin who can sign in', async () => {
    await open()
    const client = await cluster.client()
    await client.put('k', 'v')
    expect(await client.admin.users()).toEqual([])
    for (const first of [
      { type: 'add', name: 'ada' },
      { type: 'add', name: 'ada', admin: true },
      { type: 'add', name: 'ada', password: { id: 'p', hash: 'x' } },
      grant('ada', '', 'admin'),
    ] as const) {
      await expect(client.admin.changeUsers(first)).rejects.toMatchObject({ code: 'CONFLICT' })
    }
    await client.put('k', 'w')
    const { behind } = await client.admin.changeUsers(ROOT)
    // Every host that was reached respects it by now, and a connection that was open is no way around it.
    const unchecked = cluster.ids.filter((id) => !cluster.kv(id).access.isOn)
    expect(unchecked.filter((id) => !behind.includes(id))).toEqual([])
    await eventually(() => cluster.ids.every((id) => cluster.kv(id).access.isOn))
    await expect(client.get('k')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await expect(cluster.client()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    const admin = await signedIn('b', root)
    expect((await admin.get('k'))?.text()).toBe('w')
    const [shown] = await admin.admin.users()
    expect(shown).toEqual({
      name: 'root',
      grants: [{ prefix: '', rights: ['admin'] }],
      hasPassword: true,
      tokens: [],
    })
    await expect(admin.admin.changeUsers({ type: 'remove', name: 'root' })).rejects.toMatchObject({
      code: 'CONFLICT',
    })
  })

  test('have the rights that they were given, at every host, until they are taken away', async () => {
    await open()
    const { admin } = cluster.kv('a')
    await admin.changeUsers(ROOT)
    await admin.changeUsers({ type: 'add', name: 'ada' })
    const ada = await signedIn('c', { user: 'ada', address: '' })
    await expect(ada.put('orders/1', 'x')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await admin.changeUsers(grant('ada', 'orders/', 'read', 'write'))
    await ada.put('orders/1', 'x')
    expect((await ada.get('orders/1'))?.text()).toBe('x')
    await expect(ada.get('order')).rejects.toThrow('user ada has no permission to read "order"')
    await admin.changeUsers({ ...grant('ada', 'orders/', 'write'), type: 'revoke' } as KvUserChange)
    await expect(ada.put('orders/1', 'y')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    expect((await ada.get('orders/1'))?.text()).toBe('x')
    await admin.changeUsers({ type: 'remove', name: 'ada' })
    await expect(ada.get('orders/1')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })

  test('can all be removed, which lets every client in again, also after a restart', async () => {
    const dropped: string[] = []
    await open({ onReplica: (host, event) => void dropped.push(`${host}: ${event}`) })
    await cluster.kv('a').admin.changeUsers(ROOT)
    const admin = await signedIn('b', root)
    await admin.put('k', 'v')
    await admin.admin.changeUsers({ type: 'turn-off' })
    expect((await (await cluster.client()).get('k'))?.text()).toBe('v')
    await eventually(() => dropped.some((event) => event.startsWith('c: drop kv-users-')))
    await cluster.kill('c')
    await cluster.start('c')
    await eventually(() => !cluster.kv('c').access.isOn)
    // And there can be users again.
    await cluster.kv('a').admin.changeUsers(ROOT)
    await eventually(() => cluster.kv('c').access.isOn)
  })
})
