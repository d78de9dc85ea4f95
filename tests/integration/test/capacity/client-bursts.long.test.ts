// More answers or requests at once than the queue of a client's connection holds.
import { defaultLimits } from '@quorate/core'
import type { ClientDialer, ClientListener } from '@quorate/core'
import { connect, createKv, serveKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { webSocketDialer, webSocketListener } from '@quorate/transport-ws'
import { expect, test } from 'vitest'

interface Ends {
  readonly listener: ClientListener
  readonly dialer: ClientDialer
  address(): string
}

const limits = { ...defaultLimits, frameBytesMax: 2_097_152, sendQueueBytesMax: 8_388_608 }
const ENDS: Record<string, () => Ends> = {
  WebSocket() {
    const listener = webSocketListener({ port: 0, host: '127.0.0.1' })
    return { listener, dialer: webSocketDialer(), address: () => `ws://127.0.0.1:${listener.port}` }
  },
  memory() {
    const network = memoryNetwork({ limits })
    return { listener: network.listener('a'), dialer: network.dialer(), address: () => 'a' }
  },
}

test.each(Object.entries(ENDS))(
  '20 MB of gets and of puts at once lose no frame and no connection over %s',
  async (_, make) => {
    const { listener, dialer, address } = make()
    const transport = memoryNetwork().transport()
    await using host = await createHost({ id: 'a', transport, storage: memoryStorage(), limits })
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    await using kv = await createKv({ host, consensus: raft(), partitioner })
    await using _server = await serveKv({ kv, listener })
    const counts = { dials: 0, dropped: 0 }
    const dial: ClientDialer['dial'] = async (...args) => {
      counts.dials++
      const connection = await dialer.dial(...args)
      const send = connection.send.bind(connection)
      connection.send = (frame) => {
        const outcome = send(frame)
        if (outcome === 'dropped') counts.dropped++
        return outcome
      }
      return connection
    }
    await using client = await connect({ addresses: [address()], dialer: { dial } })
    const value = new Uint8Array(100_000)
    const options = { timeoutMs: 60_000 }
    await Promise.all(Array.from({ length: 200 }, () => client.put('k', value, options)))
    await Promise.all(Array.from({ length: 200 }, () => client.get('k', options)))
    expect(counts).toEqual({ dials: 1, dropped: 0 })
  },
  60_000,
)

test('a listener with small frames serves bursts and long values, and long commands are refused', async () => {
  const listener = webSocketListener({ port: 0, frameBytesMax: 16_384 })
  const transport = memoryNetwork().transport()
  await using host = await createHost({ id: 'a', transport, storage: memoryStorage() })
  const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
  await using kv = await createKv({ host, consensus: raft(), partitioner })
  await using _server = await serveKv({ kv, listener })
  const addresses = [`ws://127.0.0.1:${listener.port}`]
  await using client = await connect({ addresses, dialer: webSocketDialer() })
  const long = new Uint8Array(20_000)
  await kv.put('long', long)
  const calls = await Promise.allSettled([
    client.get('long'),
    client.put('k', long),
    Promise.all(Array.from({ length: 100 }, () => client.put('k', new Uint8Array(5_000)))),
  ])
  expect(calls).toMatchObject([
    { status: 'fulfilled' },
    { reason: { code: 'LIMIT_EXCEEDED' } },
    { status: 'fulfilled' },
  ])
}, 60_000)
