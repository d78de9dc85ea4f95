// The end of a sign-in on a connection: after its time, and with the password or user that it was made with.
import type { ClientDialer } from '@quorate/core'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, describe, expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { KvCaller, KvClient, KvServer } from '../../src/index.ts'
import { ROOT, clusterForUsers, root } from '../support/users.ts'

let cluster: TestCluster
let client: KvClient | undefined
let server: KvServer
/** What the next connection signs in as, and how many have done so. */
let shown: KvCaller | undefined
let signIns: number

afterEach(async () => {
  await client?.close()
  await cluster.close()
})

/** A client that reaches only this host. */
async function clientOf(host: string, signInTtlMs?: number): Promise<KvClient> {
  ;[shown, signIns] = [root, 0]
  const callerOf = (): KvCaller | undefined => (signIns++, shown)
  const listener = cluster.network.listener('only')
  server = await serveKv({ kv: cluster.kv(host), listener, callerOf, signInTtlMs })
  const { dial } = cluster.network.dialer()
  const dialer: ClientDialer = {
    dial: (to, ...rest) => (to === 'only' ? dial(to, ...rest) : Promise.reject(new Error('far'))),
  }
  return (client = await connect({ addresses: ['only'], dialer }))
}

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'done',
    (error: { readonly code: string }) => error.code,
  )

describe('a sign-in', () => {
  async function open(): Promise<void> {
    cluster = await clusterForUsers({ hosts: ['a'], shards: 1 })
    await cluster.kv('a').admin.changeUsers(ROOT)
  }

  test('is renewed by its client, whose calls neither fail nor are applied twice', async () => {
    await open()
    const kv = await clientOf('a', 100)
    const seen: (string | undefined)[] = []
    const stop = new AbortController()
    let isWatching = false
    const watching = (async () => {
      const changes = kv.watch({ signal: stop.signal, onStart: () => void (isWatching = true) })
      for await (const { value } of changes) seen.push(new TextDecoder().decode(value))
    })()
    await eventually(() => isWatching)
    const sums: string[] = []
    for (const before = signIns; signIns < before + 3;) {
      await kv.increment('n')
      sums.push(String(sums.length + 1))
      await kv.status()
      await new Promise((resolve) => setImmediate(resolve))
    }
    await eventually(() => seen.length >= sums.length)
    expect(seen).toEqual(sums)
    stop.abort()
    await watching
  })

  test('ends after its time for a client that can no longer sign in', async () => {
    await open()
    const kv = await clientOf('a', 100)
    shown = undefined
    await eventually(async () => (await codeOf(kv.get('k'))) !== 'done')
    expect(await codeOf(kv.get('k'))).toBe('UNAUTHORIZED')
  })

  test.each([
    { type: 'password', name: 'root', password: { id: 'p2', hash: 'y' } },
    { type: 'remove', name: 'root' },
  ] as const)('ends at once with the change "$type", though a watch waits', async (change) => {
    await open()
    const { admin } = cluster.kv('a')
    await admin.changeUsers({ ...ROOT, name: 'other' } as typeof ROOT)
    const kv = await clientOf('a')
    let isWatching = false
    const changes = kv.watch({ onStart: () => void (isWatching = true) })
    const next = codeOf(changes[Symbol.asyncIterator]().next())
    await eventually(() => isWatching && server.inFlight === 1)
    await admin.changeUsers(change)
    await cluster.kv('a').put('k', 'after the change')
    expect([await next, await codeOf(kv.get('k'))]).toEqual(['UNAUTHORIZED', 'UNAUTHORIZED'])
  })

  test.each([0, 1.5, Number.NaN])('cannot last %s ms', async (ms) => {
    await open()
    expect(await codeOf(clientOf('a', ms))).toBe('INVALID_OPTIONS')
  })
})

test('a client that a host without replicas refuses gets UNAUTHORIZED', async () => {
  cluster = await clusterForUsers({ hosts: ['a'], spare: ['d'], shards: 1 })
  await cluster.kv('a').admin.changeUsers(ROOT)
  const { kv: spare } = await cluster.start('d')
  await eventually(async () => (await codeOf(spare.forCaller(root).get('k'))) === 'done')
  const kv = await clientOf('d')
  await kv.put('k', 'v')
  shown = undefined
  await spare.admin.changeUsers({
    type: 'password',
    name: 'root',
    password: { id: 'q', hash: 'y' },
  })
  await eventually(() => signIns > 1 && server.connections === 0)
  const call = { timeoutMs: 2_000 }
  const calls = [kv.get('k', call), kv.put('k', 'w', call), kv.status(call), kv.admin.users(call)]
  expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'UNAUTHORIZED'))
})
