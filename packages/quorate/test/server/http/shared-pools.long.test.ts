// The response budget over HTTP, and the pools that users share, each at its default size.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import type { FairPool } from '@quorate/core'
import { responseBudget } from '@quorate/core/internal'
import { serviceAccess } from '@quorate/kv/internal'
import { eventually, eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { newToken } from '../../../src/server/auth/tokens.ts'
import type { Answer, Rig } from './rig.ts'
import { blobRig } from './rig.ts'

const EXPECT = 'expect: 100-continue'
/** The last call of a burst waits for all others, which on a busy machine exceeds the default timeout. */
const QUEUED = { timeoutMs: 60_000 }
const tokens = new Map<string, string>()
const sockets: Socket[] = []
let rig: Rig
let budget: FairPool

beforeAll(async () => {
  rig = await blobRig()
  const { kv, host } = rig.store
  budget = responseBudget(host)
  for (const name of ['ann', 'bob']) {
    const { text, token } = newToken(3_600_000)
    await kv.admin.changeUsers({
      type: 'add',
      name,
      admin: true,
      password: { id: name, hash: 'unused' },
    })
    await kv.admin.changeUsers({ type: 'add-token', name, token })
    tokens.set(name, `Bearer ${text}`)
  }
  await Promise.all(Array.from({ length: 200 }, (_, at) => kv.put(`doc/${at}`, noise(at))))
})
afterEach(() => sockets.splice(0).forEach((socket) => socket.destroy()))
afterAll(() => rig.close())

/** 100,000 bytes that a backup cannot compress away. */
function noise(seed: number): string {
  return createHash('shake128', { outputLength: 50_000 }).update(String(seed)).digest('hex')
}

function ask(user: string, method: string, path: string, body = ''): Promise<Answer> {
  return rig.ask(method, path, { headers: { authorization: tokens.get(user) }, body })
}

function head(user: string, line: string, ...headers: string[]): string {
  return [
    `${line} HTTP/1.1`,
    'host: localhost',
    `authorization: ${tokens.get(user)}`,
    ...headers,
    '\r\n',
  ].join('\r\n')
}

/** Sends text on a new connection, and reads only the status. */
async function begin(text: string): Promise<number> {
  const socket = connect(rig.port, '127.0.0.1').on('error', () => {})
  sockets.push(socket)
  socket.write(text)
  await once(socket, 'readable')
  return Number(String(socket.read(12)).slice(9))
}

async function beginMany(count: number, text: string): Promise<number[]> {
  const statuses = new Set<number>()
  for (let at = 0; at < count; at++) statuses.add(await begin(text))
  return [...statuses]
}

/** Fills the budget for a user, but for `freeBytes`. */
function occupy(user: string, freeBytes: number): () => void {
  const share = budget.open(user)
  share.set(budget.capacity - budget.used - freeBytes)
  onTestFinished(() => share.close())
  return () => share.close()
}

/** Writes to a watch that nobody reads, until its connection is full and the host holds the rest. */
async function blockWatch(): Promise<void> {
  await begin(head('bob', 'GET /v1/watch?prefix=big/'))
  for (let at = 0; budget.used < 1_000_000; at++) {
    expect(at).toBeLessThan(300)
    await rig.store.kv.put(`big/${at}`, noise(at).repeat(3))
  }
}

test.each([
  '/v1/kv?prefix=doc/',
  '/v1/kv/doc/1',
  '/v1/watch?prefix=doc/&initial=true',
  '/api/key?key=doc/1',
])('GET %s gets 503 if it does not fit the budget', async (path) => {
  occupy('bob', 50_000)
  const answer = await ask('bob', 'GET', path)
  expect([answer.status, answer.json()]).toMatchObject([503, { error: { code: 'LIMIT_EXCEEDED' } }])
  expect((await ask('bob', 'PUT', '/v1/kv/small', 'x')).status).toBe(200)
})

test('an unread watch is dropped when another user needs the memory', async () => {
  await blockWatch()
  const release = occupy('bob', 0)
  expect((await ask('ann', 'GET', '/v1/kv/doc/1')).status).toBe(200)
  release()
  await eventuallyPasses(() => expect(budget.used).toBe(0))
  await once(sockets[0]!.resume(), 'close')
})

test('a blocked watch is charged for the pages that it holds, until it has read them', async () => {
  await blockWatch()
  sockets[0]?.resume()
  await eventuallyPasses(() => expect(budget.used).toBe(0))
})

test('pipelined responses are charged until their connection ends', async () => {
  await begin(head('bob', 'GET /v1/watch?prefix=none') + head('bob', 'GET /v1/kv/doc/1').repeat(5))
  await eventually(() => budget.used > 500_000)
  sockets[0]?.destroy()
  await eventuallyPasses(() => expect(budget.used).toBe(0))
})

test('a download waits for memory', async () => {
  await ask('bob', 'PUT', '/v1/blobs/file', 'x'.repeat(2_000))
  const release = occupy('bob', 1_000)
  const request = vi.spyOn(
    Object.getPrototypeOf(budget.open('bob')) as { request(): boolean },
    'request',
  )
  onTestFinished(() => request.mockRestore())
  const download = ask('bob', 'GET', '/v1/blobs/file')
  await eventuallyPasses(() => expect(request).toHaveReturnedWith(false))
  release()
  expect((await download).body).toHaveLength(2_000)
})

test('one user may have all 32 blob transfers, and loses one to another user', async () => {
  const upload = head('bob', 'PUT /v1/blobs/large', 'content-length: 9000000', EXPECT)
  expect([await beginMany(32, upload), await begin(upload)]).toEqual([[100], 503])
  expect((await ask('ann', 'PUT', '/v1/blobs/small', 'x')).status).toBe(200)
  await once(sockets[0]!.resume(), 'close')
})

test('100 streamed uploads without a length are accepted at once', async () => {
  expect(
    await beginMany(100, head('bob', 'PUT /v1/blobs/tiny', 'transfer-encoding: chunked', EXPECT)),
  ).toEqual([100])
})

test('unfinished bodies of one user give way to another user', async () => {
  await beginMany(135, head('bob', 'PUT /v1/kv/k', 'content-length: 1000001', EXPECT))
  const body = Buffer.alloc(1_000_000)
  let received = ''
  for (const socket of sockets)
    socket.on('data', (chunk) => (received += String(chunk))).write(body)
  await eventually(() => received.includes('too many bodies'))
  expect((await ask('ann', 'PUT', '/v1/kv/k', 'x'.repeat(1_000_000))).status).toBe(200)
})

test('one user may have all 1,000 watches, and loses one to another user', async () => {
  const line = 'GET /v1/watch?prefix=none'
  expect(await beginMany(1_000, head('bob', line))).toEqual([200])
  expect([await begin(head('bob', line)), await begin(head('ann', line))]).toEqual([503, 200])
  await once(sockets[0]!.resume(), 'close')
})

test("four unread backups of one admin do not prevent another admin's backup", async () => {
  const start = async (user: string): Promise<void> => {
    const chunks = rig.store.kv
      .forCaller({ user, address: '' })
      .backup({ signal: AbortSignal.timeout(10_000) })
      [Symbol.asyncIterator]()
    onTestFinished(async () => void (await chunks.return?.()))
    while (((await chunks.next()).value as Uint8Array).length < 10_000);
  }
  for (let count = 0; count < 4; count++) await start('bob')
  await expect(start('ann')).resolves.toBeUndefined()
})

test('a burst of scans that together exceed the budget succeeds', async () => {
  occupy('bob', 80_000_000)
  const service = serviceAccess(rig.store.kv)!
  const scan = async (): Promise<unknown> => {
    const share = budget.open('bob')
    const entries = service
      .trusted(share)
      .scan({ prefix: 'doc/', ...QUEUED })
      [Symbol.asyncIterator]()
    return entries.next().finally(() => share.close())
  }
  expect(await Promise.all(Array.from({ length: 200 }, scan))).toHaveLength(200)
})

test('a burst of reads builds few results before their callers get them', async () => {
  const { kv, host } = rig.store
  const shares = Array.from({ length: 200 }, () => budget.open('bob'))
  occupy('bob', 5_000_000)
  const reads = shares.map((share) =>
    serviceAccess(kv)!
      .trusted(share)
      .get('doc/1', QUEUED)
      .finally(() => host.clock.defer(() => share.close())),
  )
  expect(await Promise.all(reads)).toHaveLength(200)
})
