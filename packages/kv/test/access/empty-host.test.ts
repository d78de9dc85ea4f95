// A host on an empty disk does not know yet that the store has users: what it accepts until then must not get
// through once the others trust it.
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, describe, expect, test } from 'vitest'
import type { HostedKv } from '../../src/index.ts'
import { MANAGED, ROOT, clusterForUsers } from '../support/users.ts'

let cluster: TestCluster
afterEach(() => cluster.close())

/** The code of the error, or what was not refused. */
const outcome = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    (value) => ({ value }),
    (error: { readonly code: string }) => error.code,
  )
/** A write that is on its way when it is stopped may have been done, as far as its host knows. */
const REFUSED = expect.stringMatching(/^(UNAUTHORIZED|OUTCOME_UNKNOWN)$/) as string

describe.each([
  ['rejoins', ['a', 'b', 'c'], 'c'],
  ['rejoins without the map', ['a'], 'c'],
  ['is new', ['a', 'b', 'c'], 'd'],
])('a host that %s', (_, mapHosts, id) => {
  async function start(): Promise<HostedKv> {
    const kv = { managed: { ...MANAGED, mapHosts } }
    cluster = await clusterForUsers({ shards: 1, spare: ['d'], kv })
    await cluster.kv('a').put('secret', 'value')
    await cluster.kv('a').admin.changeUsers(ROOT)
    if (id === 'd') return (await cluster.start(id)).kv
    await cluster.kill(id)
    cluster.replaceDisk(id)
    return (await cluster.start(id, { rejoin: true })).kv
  }

  test('lets no anonymous caller read, write or add a user', async () => {
    const anonymous = (await start()).forCaller(undefined)
    const calls = [
      anonymous.get('secret'),
      anonymous.put('secret', 'changed'),
      anonymous.admin.users(),
      anonymous.admin.changeUsers({ ...ROOT, name: 'eve' } as typeof ROOT),
    ]
    expect(await Promise.all(calls.map(outcome))).toEqual(calls.map(() => REFUSED))
    expect((await cluster.kv('a').get('secret'))?.text()).toBe('value')
    expect(await cluster.kv('a').admin.users()).toHaveLength(1)
  })
})

test('a host that rejoins gets no data before it knows whether there are users', async () => {
  const events: string[] = []
  cluster = await clusterForUsers({
    shards: 1,
    onReplica: (host, event) => void events.push(`${host}: ${event}`),
  })
  await cluster.kv('a').admin.changeUsers(ROOT)
  await cluster.kill('c')
  cluster.replaceDisk('c')
  events.length = 0
  const { kv } = await cluster.start('c', { rejoin: true })
  // Its clients could read from a replica without asking any other host.
  expect([kv.access.isOn, events.includes('c: join kv-0')]).not.toEqual([false, true])
  await eventually(() => kv.replica(0) !== undefined)
  expect(kv.access.isOn).toBe(true)
})

test('an anonymous caller adds the first user', async () => {
  cluster = await clusterForUsers({ shards: 1 })
  const anonymous = cluster.kv('b').forCaller(undefined)
  expect(await anonymous.admin.changeUsers(ROOT)).toEqual({ behind: [] })
})

test('the signal of an anonymous caller aborts its call', async () => {
  cluster = await clusterForUsers({ shards: 1 })
  const anonymous = cluster.kv('b').forCaller(undefined)
  const abort = new AbortController()
  const read = anonymous.get('k', { signal: abort.signal })
  abort.abort()
  const late = anonymous.get('k', { signal: abort.signal })
  expect(await Promise.all([read, late].map(outcome))).toEqual(['ABORTED', 'ABORTED'])
})

test('a host whose repair has dropped the users answers no anonymous caller from the shards that it has', async () => {
  cluster = await clusterForUsers({ shards: 1 })
  await cluster.kv('a').put('secret', 'value')
  await cluster.kv('a').admin.changeUsers(ROOT)
  await eventually(() => cluster.kv('c').get('secret', { consistency: 'local' }))
  await cluster.kv('c').replica(0)?.takeSnapshot()
  for (const id of cluster.ids) await cluster.kill(id)
  await cluster.repair('c', /^kv-(map$|users-)/)
  const { kv } = await cluster.start('c')
  const read = kv.forCaller(undefined).get('secret', { consistency: 'local', timeoutMs: 300 })
  expect(await outcome(read)).toBe('TIMEOUT')
  for (const id of ['a', 'b']) await cluster.start(id)
  await eventually(() => kv.replica(0) !== undefined)
  expect(kv.access.isOn).toBe(true)
})
