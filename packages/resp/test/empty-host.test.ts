// Redis clients of a host on an empty disk, which does not know yet that the store has users.
import { closeAll } from '@quorate/core/internal'
import type { Closeable } from '@quorate/core'
import { createKv } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, it, onTestFinished } from 'vitest'
import { serveRedis } from '../src/index.ts'
import { rawClient } from '@quorate/test-support/resp/raw-client'

it.each([['SET k changed'], ['GET k'], ['KEYS *']])('does not get %s through', async (line) => {
  const network = memoryNetwork()
  const open: Pick<Closeable, 'close'>[] = []
  onTestFinished(() => closeAll(open))
  const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
  const start = async (id: string, other: string): Promise<HostedKv> => {
    const host = await createHost({ id, storage: memoryStorage(), transport: network.transport() })
    host.setPeer(other, `memory:${other}`)
    const kv = await createKv({ host, consensus: raft(), partitioner, managed: {} })
    open.push(host, kv)
    return kv
  }
  const first = await start('a', 'b')
  await first.put('k', 'secret')
  const password = { id: 'p1', hash: 'x' }
  await first.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  network.cut('a')
  const server = await serveRedis(await start('b', 'a'), { port: 0, timeoutMs: 500_000 })
  open.push(server)
  const [client, other] = await Promise.all([rawClient(server.port), rawClient(server.port)])
  const reply = client.send(...line.split(' '))
  let asked = 0
  const isAccepted = async (): Promise<boolean> =>
    String(await other.send('INFO', 'stats')).includes(`total_commands_processed:${++asked + 1}\r`)
  await eventually(isAccepted)
  network.heal('a')
  expect(await reply).toEqual(expect.stringMatching(/^-/) as string)
  expect((await first.get('k'))?.text()).toBe('secret')
})
