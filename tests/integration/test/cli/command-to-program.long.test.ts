// The command beside a program that serves its own store, as the guide on embedding shows it.
import { createKv, serveKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { webSocketListener } from '@quorate/transport-ws'
import { expect, test } from 'vitest'
import { freePort, runCommand } from '../support/processes.ts'

test('the command uses a store at an address without a path', async () => {
  const transport = memoryNetwork().transport()
  const host = await createHost({ id: 'a', transport, storage: memoryStorage() })
  const partitioner = hashRing({ members: ['a'], shards: 2, replicas: 1 })
  const kv = await createKv({ host, consensus: raft(), partitioner })
  const port = await freePort()
  const server = await serveKv({ kv, listener: webSocketListener({ port }) })
  await kv.put('greeting', 'hello')
  for (const path of ['', '/']) {
    const connect = `ws://127.0.0.1:${port}${path}`
    const answer = await runCommand('get', 'greeting', '--connect', connect)
    expect(answer).toEqual({ code: 0, out: 'hello', err: '' })
  }
  await server.close()
  await kv.close()
  await host.close()
})
