// The response budget of a host, and the pools that the users of a Redis server share.
import { once } from 'node:events'
import { Writable } from 'node:stream'
import { createRandom, systemClock } from '@quorate/core'
import { fairPool } from '@quorate/core/internal'
import { serviceAccess } from '@quorate/kv/internal'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ClientShares, clientPools } from '../src/client-shares.ts'
import { cursors } from '../src/commands/cursors.ts'
import { serveRedis } from '../src/index.ts'
import type { RedisOptions } from '../src/index.ts'
import { Backlog } from '../src/protocol/backlog.ts'
import { ScriptCache } from '../src/scripts/script-cache.ts'
import { encodeCommand, pipeline, rawClient } from '@quorate/test-support/resp/raw-client'
import type { RawClient } from '@quorate/test-support/resp/raw-client'
import { openStore } from './support/store.ts'

const NO_MEMORY = expect.stringContaining('no memory left for responses') as string

async function serve(budgetBytes?: number, options: RedisOptions = {}) {
  const store = await openStore({ managed: {} }, undefined, budgetBytes)
  const { kv } = store
  for (const name of ['ann', 'bob'])
    await kv.admin.changeUsers({
      type: 'add',
      name,
      admin: true,
      password: { id: name, hash: 'unused' },
    })
  const signIn: RedisOptions['signIn'] = async (user, _, address) => ({ user, address })
  const server = await serveRedis(kv, { port: 0, timeoutMs: 120_000, signIn, ...options })
  onTestFinished(async () => {
    await server.close({ signal: AbortSignal.abort() })
    await store[Symbol.asyncDispose]()
  })
  const connect = async (user: string, reply = '+OK'): Promise<RawClient> => {
    const client = await rawClient(server.port)
    onTestFinished(() => void client.socket.destroy())
    expect(await client.send('AUTH', user, 'password')).toBe(reply)
    return client
  }
  const fill = async (count: number, bytes: number, keyBytes = 0): Promise<string[]> => {
    const keys = Array.from({ length: count }, (_, at) => `${at}/`.padEnd(keyBytes, 'k'))
    await Promise.all(keys.map((key) => kv.put(key, key.padEnd(bytes).slice(0, bytes))))
    return keys
  }
  return { server, connect, fill, budget: serviceAccess(kv)!.responses }
}

test('KEYS is refused once its reply exceeds the budget, and frees its memory', async () => {
  const { connect, fill, budget } = await serve(4_000_000)
  await fill(1_000, 0, 4_000)
  const ann = await connect('ann')
  expect(await ann.send('KEYS', '*')).toEqual(NO_MEMORY)
  expect(budget.used).toBe(0)
  expect(await ann.send('KEYS', '*0/*')).toHaveLength(100)
})

test('MGET above the budget is refused, while a pipeline of the same reads gets every reply in order', async () => {
  const { connect, fill } = await serve(6_000_000)
  const keys = await fill(200, 100_000)
  const ann = await connect('ann')
  expect(await ann.send('MGET', ...keys)).toEqual(NO_MEMORY)
  const replies = await pipeline(
    ann,
    keys.map((key) => ['GET', key]),
  )
  expect(replies.map((reply) => String(reply).slice(1).trim())).toEqual(keys)
})

test('MGET across shards can use more than half of the budget', async () => {
  const { connect, fill } = await serve(6_000_000)
  const keys = await fill(45, 100_000)
  expect(await (await connect('ann')).send('MGET', ...keys)).toHaveLength(45)
})

test('a value that several connections wait for is charged once, until the last has read it', () => {
  const [budget, value] = [fairPool(150_000, performance), new Uint8Array(100_000)]
  const pools = clientPools(systemClock(), budget)
  const reads: (() => void)[] = []
  for (const _ of [1, 2, 3]) {
    const socket = new Writable({ write: (_chunk, _encoding, read) => void reads.push(read) })
    new ClientShares(pools, socket as never).write([value])
  }
  const used = reads.map((read) => (read(), budget.used))
  expect(used).toEqual([100_000, 100_000, 0])
})

test('a client that does not read is dropped when another user needs the memory', async () => {
  const { connect, fill, budget, server } = await serve(64_000_000)
  const keys = await fill(30, 1_000_000)
  const bob = await connect('bob')
  bob.socket.pause().write(encodeCommand(['MGET', ...keys]))
  await eventually(() => bob.socket.readableLength > 0)
  for (const user of ['carl', 'dave']) budget.open(user).set(16_900_000)
  const ann = await connect('ann')
  expect(await ann.send('STRLEN', '0/')).toBe(':1000000')
  await eventually(() => server.connections === 1)
})

test('the pipeline of a client that does not read holds little memory, and continues later', async () => {
  const { connect, fill } = await serve(6_000_000)
  const keys = await fill(200, 100_000)
  const commands = keys.map((key) => ['GET', key])
  const [slow, other] = [await connect('ann'), await connect('ann')]
  slow.socket.pause()
  const replies = pipeline(slow, commands)
  await eventually(() => slow.socket.readableLength > 0)
  // These keys are in several shards too, so the command waits in the same queue.
  expect(await other.send('EXISTS', ...'a b c d e f'.split(' '))).toBe(':0')
  slow.socket.resume()
  expect((await replies).map((reply) => String(reply).slice(1).trim())).toEqual(keys)
})

test('endless scripts of one user do not delay the scripts of another user', async () => {
  const { connect } = await serve()
  for (const key of 'abcdefghijklmnopqrstuvwx')
    (await connect('bob')).socket.write(encodeCommand(['EVAL', 'while true do end', '1', key]))
  const ann = await connect('ann')
  expect(await ann.send('EVAL', "return redis.call('incr', KEYS[1])", '1', 'a')).toBe(':1')
})

test('a user with all connections loses one to another user', async () => {
  const { connect } = await serve(undefined, { connectionsMax: 2 })
  const [first, second] = [await connect('bob'), await connect('bob')]
  await connect('bob', '-ERR max number of clients reached')
  await Promise.all([once(first.socket, 'close'), connect('ann')])
  expect(await second.send('PING')).toBe('+PONG')
})

test("a user's cursors and scripts do not displace those of another user", () => {
  const [scans, scripts] = [cursors(createRandom(1)), new ScriptCache()]
  const [cursor, sha] = [
    scans.add('ann', Uint8Array.of(1)),
    scripts.add(' '.repeat(1_000_000), 'ann'),
  ]
  const others = Array.from({ length: 4_096 }, () => scans.add('bob', Uint8Array.of(2)))
  for (let at = 0; at < 20; at++) scripts.add(String(at).padEnd(1_000_000), 'bob')
  expect([scans.get('ann', cursor), scripts.get(sha)?.length]).toEqual([
    Uint8Array.of(1),
    1_000_000,
  ])
  expect(others.filter((one) => scans.get('bob', one) === undefined)).toEqual([others[0]])
})

test("a full pipeline buffer stops its own user, and gives way to another user's", () => {
  const pool = fairPool(10_000, { now: () => 0 })
  const evict = vi.fn<() => void>()
  const [bob, ann] = [new Backlog(pool.open('bob', evict)), new Backlog(pool.open('ann'))]
  while (bob.mayGrow()) bob.push(Buffer.alloc(1_000))
  ann.push(Buffer.alloc(2_000))
  expect([evict.mock.calls.length, ann.mayGrow(), evict.mock.calls.length]).toEqual([0, true, 1])
})
