// Requests between hosts arrive whole, whichever method they have: Node frames the body of a DELETE only where
// its length is named.
import { once } from 'node:events'
import { Agent, createServer } from 'node:http'
import { connect, Socket, type AddressInfo, type TcpNetConnectOpts } from 'node:net'
import { json } from 'node:stream/consumers'
import { expect, it, onTestFinished, vi } from 'vitest'
import { askHost } from '../../src/membership/ask-host.ts'
import { askToJoin, tellOfLeaving } from '../../src/membership/join.ts'

it.each(['POST', 'DELETE'] as const)('sends what a %s carries', async (method) => {
  const server = createServer((request, response) => {
    void json(request).then(
      (body) => response.end(JSON.stringify(body)),
      () => response.writeHead(400).end(),
    )
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
  const answer = await askHost(address, method, '/api/hosts', { id: 'bär' }, {})
  server.close()
  expect(answer).toEqual({ status: 200, body: { id: 'bär' }, text: '{"id":"bär"}' })
})

/** A host that reads the shard map for 20 seconds before it answers. A shorter time limit ends at once. */
async function slowHost(status: number, body: object): Promise<string> {
  const timeout = vi.spyOn(AbortSignal, 'timeout').mockImplementation((limitMs) => {
    const limit = new AbortController()
    if (limitMs < 20_000)
      queueMicrotask(() => limit.abort(new DOMException('too late', 'TimeoutError')))
    return limit.signal
  })
  const server = createServer((_, response) => {
    response.writeHead(status).end(JSON.stringify(body))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => {
    timeout.mockRestore()
    server.close()
  })
  await once(server, 'listening')
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
}

it('a leave is reported to a host that reads a large map first', async () => {
  expect(await tellOfLeaving([await slowHost(200, { id: 'd' })], 'd')).toBe(true)
})

it('a join gets the answer of a host that reads a large map first', async () => {
  const address = await slowHost(409, { error: { message: 'add --rejoin' } })
  const request = { id: 'd', peer: 'ws://127.0.0.1:1', fresh: true, rejoin: false, expected: {} }
  await expect(askToJoin([address], request)).rejects.toThrow('add --rejoin')
})

/** A host whose address Node gives up unless it waits `roundTripMs`; it measures that on its own clock. */
async function distantHost(roundTripMs: number, answers: boolean) {
  const seen = { sockets: 0, requests: 0 }
  const server = createServer((request, response) => {
    seen.requests++
    if (answers) response.end('{}')
    else request.socket.destroy()
  }).listen(0, '127.0.0.1')
  const sockets = vi.spyOn(Agent.prototype, 'createConnection').mockImplementation((given) => {
    seen.sockets++
    const options = given as TcpNetConnectOpts
    const isReached = (options.autoSelectFamilyAttemptTimeout ?? 250) > roundTripMs
    const socket = isReached ? connect(options) : Object.assign(new Socket(), { connecting: true })
    // Another address of its name is silent, so one is given up in either case.
    process.nextTick(() => {
      process.nextTick(() => {
        socket.emit('connectionAttemptTimeout')
        if (!isReached) socket.destroy(new Error('no address answers'))
      })
    })
    return socket
  })
  onTestFinished(() => {
    sockets.mockRestore()
    server.close()
  })
  await once(server, 'listening')
  return { address: `ws://127.0.0.1:${(server.address() as AddressInfo).port}`, seen }
}

it.each([
  ['is reached at a round trip of a second', 1_000, true, 200, { sockets: 2, requests: 1 }],
  ['is tried only twice', Infinity, true, 'failed', { sockets: 2, requests: 0 }],
  ['gets no request twice', 0, false, 'failed', { sockets: 1, requests: 1 }],
])('a host with several addresses %s', async (_, roundTripMs, answers, outcome, expected) => {
  const { address, seen } = await distantHost(roundTripMs, answers)
  const answer = await askHost(address, 'POST', '/api/hosts', {}, {}).catch(() => undefined)
  expect(answer?.status ?? 'failed').toBe(outcome)
  expect(seen).toEqual(expected)
})
