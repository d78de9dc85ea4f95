// The schedule of a chaos run, and the proxy that breaks its links.
import { once } from 'node:events'
import type { AddressInfo, Socket } from 'node:net'
import { connect, createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { createRandom } from '@quorate/core'
import { describe, expect, it } from 'vitest'
import type { LinkProxy } from '../../../src/dev/chaos/proxy.ts'
import { LOOPBACK, NO_DELAY, startProxy } from '../../../src/dev/chaos/proxy.ts'
import { faultKinds, schedule } from '../../../src/dev/chaos/schedule.ts'

function firstFaults(seed: number): string[] {
  const [a, b, c, d] = schedule('network', faultKinds, createRandom(seed))
  return [a, b, c, d].map(
    (one) => `${one?.kind} ${one?.afterMs} ${one?.durationMs} ${one?.random.uint32()}`,
  )
}

function dial(proxy: LinkProxy, path: string): Socket {
  const socket = connect(Number(new URL(proxy.address).port), LOOPBACK).on('error', () => {})
  socket.write(`GET ${path} HTTP/1.1\r\n\r\n`)
  return socket
}

describe('a schedule', () => {
  it('follows from its seed', () => {
    expect(firstFaults(1)).toEqual(firstFaults(1))
    expect(firstFaults(1)).not.toEqual(firstFaults(2))
  })

  it('has every enabled kind before one is repeated, and no other', () => {
    expect(
      firstFaults(1)
        .map((line) => line.replace(/ .*/, ''))
        .sort(),
    ).toEqual(['cut', 'isolate', 'one-way', 'slow'])
    expect([...schedule('network', ['kill'], createRandom(1))]).toEqual([])
  })
})

describe('the proxy', () => {
  it('holds back one direction of a link until it heals', async () => {
    await using server = createServer()
    await once(server.listen(0, LOOPBACK), 'listening')
    await using proxy = await startProxy(() => (server.address() as AddressInfo).port)
    const a = dial(proxy, '/a/b')
    const [b] = (await once(server, 'connection')) as [Socket]
    expect(String(await once(b, 'data'))).toBe('GET / HTTP/1.1\r\n\r\n')
    const { bytesRead } = b
    const rest = text(b)

    proxy.setDelay((from, to) => (from === 'a' && to === 'b' ? Infinity : 2))
    a.write('late')
    for (const word of ['one', 'two', 'three']) {
      b.write(word)
      expect(String(await once(a, 'data'))).toBe(word)
    }
    expect(b.bytesRead).toBe(bytesRead)

    proxy.setDelay(NO_DELAY)
    a.end()
    expect(await rest).toBe('late')
  })

  it('closes a connection to an unknown host', async () => {
    await using proxy = await startProxy(() => undefined)
    expect(await text(dial(proxy, '/a/x'))).toBe('')
  })
})
