// How the shutdown stops each kind of server: requests that fit its time limit finish, and the others are logged.
import { once } from 'node:events'
import { createServer, get } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import * as http2 from 'node:http2'
import { createServer as createSecureServer } from 'node:https'
import { connect } from 'node:net'
import type { AddressInfo, Server } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { silentLogger, systemClock } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/test-support/cluster/memory-network'
import { PATIENT } from '@quorate/test-support/time/patience'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster, hostStore, operate } from '../../src/index.ts'
import { fetchServer } from '../../src/operate/added.ts'
import { FollowedServer } from '../../src/internal.ts'
import { notesOf } from './operated-hosts.ts'

async function operated(drainTimeoutMs = 3_600_000) {
  const cutOff: object[] = []
  const warn = (fields: object, message: string): void => {
    if (message.includes('gives up')) cutOff.push(fields)
  }
  const parts = { storage: memoryStorage(), transport: memoryNetwork().transport() }
  const host = await createHost({ id: 'a', logger: { ...silentLogger, warn }, ...parts })
  const cluster = await createCluster({ host, consensus: raft(), members: ['a'] })
  onTestFinished(() => closeAll([host, cluster]))
  const notes = hostStore(cluster, notesOf(1))
  const write = (): Promise<void> => notes.key('a', PATIENT).set('during the shutdown')
  return { ops: operate({ cluster, stores: [notes], drainTimeoutMs }), write, cutOff }
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/** Sends a request, and resolves once the server has it. */
async function request(server: Server) {
  const reply = fetch(`http://127.0.0.1:${await listen(server)}`).catch(() => undefined)
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
  return { reply, response }
}

test('a response that has ended but is unsent arrives whole', async () => {
  const { ops, write, cutOff } = await operated()
  const body = Buffer.alloc(32_000_000)
  const port = await listen(ops.add(createServer((_, response) => response.end(body))))
  const [reply] = (await once(get({ host: '127.0.0.1', port }), 'response')) as [IncomingMessage]
  const closing = ops.close()
  await write()
  expect((await buffer(reply)).length).toBe(body.length)
  await closing
  expect(cutOff).toEqual([])
})

test('a server that was added while it listened finishes an earlier request', async () => {
  const { ops, write } = await operated()
  const server = createServer()
  const { reply, response } = await request(server)
  ops.add(server)
  const closing = ops.close()
  await write()
  response.end('done')
  expect(await (await reply)?.text()).toBe('done')
  await closing
})

test('a request that exceeds drainTimeoutMs is cut off and logged', async () => {
  const { ops, cutOff } = await operated(0)
  const { reply } = await request(ops.add(createServer()))
  await ops.close()
  expect([await reply, cutOff]).toEqual([
    undefined,
    [{ alarm: 'shutdown', requests: 1, sessions: 0 }],
  ])
})

test('an HTTP/2 session finishes its streams, and ends with the shutdown', async () => {
  const { ops, write, cutOff } = await operated()
  const server = ops.add(http2.createServer())
  const session = http2.connect(`http://127.0.0.1:${await listen(server)}`)
  const [ended, reply] = [once(session, 'close'), text(session.request())]
  const [, response] = (await once(server, 'request')) as [unknown, http2.Http2ServerResponse]
  const closing = ops.close()
  await once(session, 'goaway')
  await write()
  response.end('done')
  await Promise.all([closing, ended])
  expect([await reply, cutOff]).toEqual(['done', []])
})

test('an HTTP/2 server sends its own trailers', async () => {
  const { ops } = await operated()
  const server = ops.add(http2.createServer()).on('stream', (stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
    stream.end()
  })
  const session = http2.connect(`http://127.0.0.1:${await listen(server)}`)
  session.on('error', () => {})
  const [trailers] = (await once(session.request().resume(), 'trailers')) as [object]
  expect(trailers).toMatchObject({ 'grpc-status': '0' })
  await ops.close()
})

test('a Fastify application finishes its requests before the stores close, and is then closed', async () => {
  const { ops, write } = await operated()
  const closes: unknown[][] = []
  const close = async (...given: unknown[]): Promise<void> => void closes.push(given)
  const { server } = ops.add({ server: createServer(), addHook() {}, close })
  const { reply, response } = await request(server)
  const closing = ops.close({ signal: new AbortController().signal })
  await write()
  await write()
  response.end('done')
  await closing
  expect([await (await reply)?.text(), closes]).toEqual(['done', [[]]])
})

test.each(['stop', 'shutdown'])(
  'a server with %s finishes before the stores close',
  async (name) => {
    const { ops, write, cutOff } = await operated()
    let writing: Promise<void> | undefined
    ops.add(fetchServer({ [name as 'stop']: () => (writing = write().then(write)) }))
    await ops.close()
    await writing
    expect([writing !== undefined, cutOff]).toEqual([true, []])
  },
)

test("Bun's server is forced to stop after drainTimeoutMs", async () => {
  const { ops, cutOff } = await operated(0)
  const stops: unknown[] = []
  ops.add(fetchServer({ stop: (isForced) => new Promise(() => stops.push(isForced)) }))
  await ops.close()
  expect([stops, cutOff.length]).toEqual([[false, true], 1])
})

test('the client port ends a connection that never begins its TLS handshake', async () => {
  const server = createSecureServer({ handshakeTimeout: 3_600_000 })
  const followed = new FollowedServer(server, { clock: systemClock(), logger: silentLogger })
  const socket = connect(await listen(server), '127.0.0.1')
  await once(server, 'connection')
  await followed.close(0)
  expect(await text(socket)).toBe('')
})
