// Large requests wait for a turn on every protocol, which bounds the memory of a host.
import { mkdtempSync, rmSync } from 'node:fs'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { requestBudget, responseBudget } from '@quorate/core/internal'
import type { RequestBudget, RequestTurn } from '@quorate/core/internal'
import { connect, openStore } from 'quorate'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { freePort, processCluster } from '../support/processes.ts'
import { residentBytes, sizing } from '../support/sizing.ts'

const LARGE = 'v'.repeat(1_000_000)
const GZIP = { 'content-encoding': 'gzip' }
const WAIT = { timeout: 30_000 }

let store: Awaited<ReturnType<typeof openStore>>
let budget: RequestBudget
let redisPort: number
let data: string

beforeAll(async () => {
  data = mkdtempSync(join(tmpdir(), 'quorate-large-requests-'))
  redisPort = await freePort()
  const ports = { clients: 0, http: true, redis: { port: redisPort } }
  store = await openStore({ data, shards: 1, blobs: true, ...ports })
  budget = requestBudget(responseBudget(store.host), store.host.clock)
}, 60_000)

afterAll(async () => {
  await store.close()
  rmSync(data, { recursive: true, force: true })
})

/** Makes large requests wait until they are started, however long that takes. */
function holdTurns(): (RequestTurn & { start(): void })[] {
  const turns: ReturnType<typeof holdTurns> = []
  const spy = vi.spyOn(budget, 'receive').mockImplementation((_user, _bytes, onStart) => {
    const turn = {
      state: 'waiting' as RequestTurn['state'],
      progress() {},
      close() {
        turn.state = 'ended'
      },
      start() {
        turn.state = 'active'
        onStart()
      },
    }
    turns.push(turn)
    return turn
  })
  onTestFinished(() => spy.mockRestore())
  return turns
}

async function statusOf(
  path: string,
  init: RequestInit,
  base = store.httpAddress,
): Promise<number> {
  const response = await fetch(new URL(path, base), { method: 'PUT', ...init })
  await response.text()
  return response.status
}

async function put(path: string, init: RequestInit): Promise<void> {
  expect(await statusOf(path, init)).toBe(200)
}

const PROTOCOLS: Record<string, (value: string) => Promise<void>> = {
  HTTP: (body) => put('/v1/kv/k', { body }),
  'HTTP with gzip': (value) => put('/v1/kv/k', { body: gzipSync(value), headers: GZIP }),
  'chunked HTTP': (value) => {
    const init = { body: new Blob([value]).stream(), duplex: 'half' } as const
    return put('/v1/kv/k', init)
  },
  'the blob route': (body) => put('/v1/blobs/b', { body }),
  async WebSocket(value) {
    await using kv = await connect([store.clientAddress!])
    await kv.put('k', value, { timeoutMs: 60_000 })
  },
  async Redis(value) {
    const socket = createConnection(redisPort, '127.0.0.1')
    socket.end(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${value.length}\r\n${value}\r\n`)
    expect((await socket.toArray()).join('')).toBe('+OK\r\n')
  },
}

test.each(Object.entries(PROTOCOLS))(
  'a large put over %s waits for its turn while a small put passes, and counts until its response',
  async (_, send) => {
    const turns = holdTurns()
    const run = vi.spyOn(budget, 'run')
    onTestFinished(() => run.mockRestore())
    const large = send(LARGE)
    await eventually(() => turns.length > 0)
    await send('small')
    expect(run).not.toHaveBeenCalled()

    turns[0]!.start()
    await large
    expect(turns).toMatchObject([{ state: 'ended' }])
    expect(run.mock.calls[0]?.[0]).toBeGreaterThanOrEqual(LARGE.length)
    await expect.poll(() => run.mock.results, WAIT).toMatchObject([{ value: { state: 'ended' } }])
  },
  60_000,
)

test('the timeout of an HTTP put does not limit the wait for its turn', async () => {
  const turns = holdTurns()
  const write = statusOf('/v1/kv/patient?timeoutMs=20', { body: LARGE })
  await eventually(() => turns.length === 1)
  // Outlasts the timeout of the put. No event shows that it has passed without an effect.
  await new Promise((resolve) => setTimeout(resolve, 50))
  expect(turns).toMatchObject([{ state: 'waiting' }])
  turns[0]!.start()
  await write
})

test.each([
  ['PUT', 'small', 5],
  ['DELETE', '', undefined],
])('a pipelined %s does not overtake a put that waits', async (method, value, length) => {
  const turns = holdTurns()
  const { hostname, host, port } = new URL(store.httpAddress!)
  const head = (verb: string, header: string, bytes: number): string =>
    `${verb} /v1/kv/ordered HTTP/1.1\r\nhost: ${host}\r\n${header}\r\ncontent-length: ${bytes}\r\n\r\n`
  const body = gzipSync(LARGE)
  const socket = createConnection(Number(port), hostname)
  socket.write(head('PUT', 'content-encoding: gzip', body.length))
  socket.write(body)
  socket.write(head(method, 'connection: close', value.length) + value)
  await eventually(() => turns.length === 1)
  await put('/v1/kv/other', { body: '' })
  turns[0]!.start()
  expect((await socket.toArray()).join('').match(/200 OK/g)).toHaveLength(2)
  expect((await store.kv.get('ordered'))?.value.length).toBe(length)
})

test('a slow HTTP upload continues after its turn has expired, and queues again to run', async () => {
  const turns = holdTurns()
  const large = put('/v1/kv/slow', { body: LARGE })
  await eventually(() => turns.length === 1)
  turns[0]!.start()
  turns[0]!.close()
  await eventually(() => turns.length === 2)
  expect(await store.kv.get('slow')).toBeUndefined()
  turns[1]!.start()
  await large
})

test(
  '400 concurrent puts of 1 MB succeed within the memory that the sizing guide provides',
  { tags: 'soak', timeout: 180_000 },
  async () => {
    const cluster = await processCluster({
      ids: ['a'],
      consensus: 'raft',
      shards: 16,
      nodeFlags: () => ['--max-old-space-size=256'],
    })
    onTestFinished(() => cluster.remove())
    await cluster.start('a')
    await using kv = await cluster.client()
    await kv.put('ready', '', { timeoutMs: 60_000 })
    const base = cluster.addresses[0]!.replace('ws:', 'http:')
    const bodies = [{ body: new Blob([LARGE]) }, { body: gzipSync(LARGE), headers: GZIP }]
    const samples: number[] = []
    await Promise.all(
      Array.from({ length: 400 }, async (_, at) => {
        expect(await statusOf(`/v1/kv/${at % 40}?timeoutMs=60000`, bodies[at % 2]!, base)).toBe(200)
        if (at % 9 === 0) samples.push(await residentBytes(cluster))
      }),
    )
    expect(Math.max(...samples)).toBeLessThan(sizing('memory to provide', { quota: 2 ** 28 / 3 }))
  },
)
