// What programs that outlive a cluster see after a restore: versions, fencing tokens, watches, routes and sessions.
import { hashRing, rangeTable } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { decodeCommand } from '../../src/machine/command.ts'
import { revisionFloor } from '../../src/machine/revision-floor.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import type { KvRequest } from '../../src/protocol/wire.ts'
import { ROOT } from '../support/users.ts'
import { Clusters } from './clusters.ts'

test('versions and fencing tokens exceed those issued after the backup, also if it is restored twice', async () => {
  const all = new Clusters()
  let kv = await all.start('a')
  const source = await all.backup(kv)
  const ranges = { partitioner: rangeTable({ members: ['c'], splits: ['f', 'm'], replicas: 1 }) }
  for (const [id, options] of [
    ['b', { managed: undefined }],
    ['c', ranges],
  ] as const) {
    let highest = 0
    for (let count = 0; count < 20; count++) highest = (await all.run(kv.put('k', ''))).version
    await pass(all.clock, 10)
    kv = await all.start(id, options)
    await all.run(kv.restore(source))
    for (const key of ['a', 'k', 'z'])
      expect((await all.run(kv.put(key, ''))).version).toBeGreaterThan(highest)
    expect((await all.run(kv.lock('report'))).fence).toBeGreaterThan(highest)
  }
})

test('the floor leaves a gap above the backup if the clock is behind it', () => {
  expect(revisionFloor(5, 1e15)).toBe(1e15 + 2 ** 40)
})

test('a running client follows a restore onto another host, and its watches end with COMPACTED', async () => {
  const all = new Clusters()
  const old = await all.start('a')
  // Moves raise the epochs of a cluster above those of a new one.
  const payload = encodeAdmin({ op: 'fence', shard: old.shardOf('k'), epoch: 9 })
  await all.run(storeOf(old).ask('a', { kind: 'admin', timeoutMs: 1_000, payload }))
  const server = await all.serve('a', 'store')
  const client = await all.client('store')
  for (let count = 0; count < 20; count++) await all.run(client.increment('k'))
  let after = ''
  const running = outcomeOf(
    client
      .watch({ onStart: (token) => (after = token) })
      [Symbol.asyncIterator]()
      .next(),
  )
  const source = await all.backup(client)
  await all.run(server.close())
  const kv = await all.start('x')
  await all.serve('x', 'store')
  await all.run(kv.restore(source))

  expect((await all.run(client.get('k', { consistency: 'session' })))?.text()).toBe('20')
  await all.run(client.increment('k'))
  expect((await all.run(kv.get('k')))?.text()).toBe('21')
  const resumed = outcomeOf(client.watch({ after })[Symbol.asyncIterator]().next())
  await pass(all.clock, 1_000, 10)
  expect([running.state, resumed.state]).toEqual(['COMPACTED', 'COMPACTED'])
})

test('a client does not reuse its session id in a new cluster, also for a write that waits for the connection', async () => {
  const all = new Clusters()
  await all.start('a')
  const server = await all.serve('a', 'store')
  const client = await all.client('store')
  await all.run(client.put('k', 'old'))
  let dial = (): void => {}
  all.mayDial = new Promise((resolve) => (dial = resolve))
  await all.run(server.close())
  const kv = await all.start('x')
  // This session has the same id, and a stored response for the client's next sequence number.
  for (const value of ['1', '2']) await all.run(kv.put('k', value))
  await all.serve('x', 'store')
  await pass(all.clock, 100, 10)
  const put = client.put('k', 'new')
  await pass(all.clock, 0)
  dial()
  await all.run(put)
  expect((await all.run(kv.get('k')))?.text()).toBe('new')
})

test('a client of a replaced cluster with another partitioner fails with the remedy', async () => {
  const all = new Clusters()
  await all.start('a')
  const server = await all.serve('a', 'store')
  const client = await all.client('store')
  await all.run(server.close())
  await all.start('x', { partitioner: hashRing({ members: ['x'], shards: 3, replicas: 1 }) })
  await all.serve('x', 'store')
  await expect(all.run(client.put('k', ''))).rejects.toMatchObject({
    code: 'INVALID_OPTIONS',
    message: expect.stringContaining('connect a new client'),
  })
})

test('a restore by a user who is not an admin raises versions once, and is refused if that is not enough', async () => {
  const all = new Clusters()
  const old = await all.start('a')
  await all.run(old.put('k', ''))
  const source = await all.backup(old)
  let highest = 0
  for (let count = 0; count < 20; count++) highest = (await all.run(old.put('k', ''))).version
  const kv = await all.start('x')
  await all.run(kv.admin.changeUsers(ROOT))
  for (const name of ['read', 'write'] as const) {
    await all.run(kv.admin.changeUsers({ type: 'add', name }))
    await all.run(kv.admin.changeUsers({ type: 'grant', name, prefix: '6b', rights: [name] }))
  }
  const restore = (user: string, from = source) =>
    all.run(kv.forCaller({ user, address: '' }).restore(from, { overwrite: true }))
  const version = async () => (await all.run(kv.put('k', ''))).version
  await expect(restore('read')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  expect(await version()).toBeLessThan(highest)
  await expect(restore('write')).rejects.toThrow('which prefix (--prefix) can limit')
  await all.run(
    kv.admin.changeUsers({ type: 'grant', name: 'write', prefix: '', rights: ['write'] }),
  )
  await restore('write')
  const raised = await version()
  expect(raised).toBeGreaterThan(highest)
  await pass(all.clock, 100, 10)
  await restore('write')
  expect(await version()).toBeLessThan(raised + 100)
  await all.run(old.restore(source, { overwrite: true }))
  await expect(restore('write', await all.backup(old))).rejects.toThrow('only an admin')
})

test.each(['aborted', 'killed and repeated'])(
  'a late batch overwrites no newer write if its restore was %s',
  async (how) => {
    const all = new Clusters()
    const kv = await all.start('a')
    await all.run(kv.put('k', 'backup'))
    const source = await all.backup(kv)
    await all.serve('a', 'store')
    const client = await all.client('store')
    const store = storeOf(kv)
    const handle = store.handle.bind(store)
    const delayed = new Promise<KvRequest>((resolve) => {
      const spy = vi.spyOn(store, 'handle').mockImplementation((request, respond) => {
        if (request.kind !== 'command' || decodeCommand(request.payload).type !== 'transaction')
          return handle(request, respond)
        spy.mockRestore()
        resolve(request)
      })
    })
    const abort = new AbortController()
    const options = { overwrite: true, skip: ['versions'] }
    const failure = client
      .restore(source, { ...options, signal: abort.signal })
      .catch((error: unknown) => error)
    const late = await all.run(delayed)
    if (how === 'aborted') abort.abort()
    else await all.run(client.close().then(() => kv.restore(source, options)))
    expect(await all.run(failure)).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(await all.run(kv.admin.abandonRestore())).toBe(how === 'aborted')
    await all.run(kv.put('k', 'newer'))
    await all.run(new Promise((resolve) => handle(late, resolve)))
    expect((await all.run(kv.get('k')))?.text()).toBe('newer')
  },
)
