// Transfers of keys with a lifetime while the leader of the map cannot reach that of the source.
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../src/index.ts'
import { decodeCommand } from '../../src/machine/command.ts'
import { readRequest } from '../../src/protocol/wire.ts'

const HOUR_MS = 3_600_000
const consensus = raft({ electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 })
const managed = { mapHosts: ['a'], balanceLeaders: false, ranges: false } as const

test('keys that no shard serves do not wait for the leader of their source', async () => {
  const still = new StillHosts('a', 'b', 'c')
  const partitioner = rangeTable({ members: ['b', 'c'], splits: ['m'], replicas: 2 })
  const options = { consensus, partitioner, managed }
  const host = await still.host('b')
  const serve = host.serve.bind(host)
  let hasYielded = false
  host.serve = (...[service, handler]: Parameters<Host['serve']>) =>
    serve(service, async (request, from) => {
      if (service !== 'kv-kv') return handler(request, from)
      if (hasYielded) still.network.cut('a', 'b')
      const asked = readRequest(request.subarray(4))
      if (asked.kind === 'command' && decodeCommand(asked.payload).type === 'yield') {
        await b.put('z', 'v', { ttlMs: HOUR_MS })
        hasYielded = true
      }
      return handler(request, from)
    })
  const start = (id: string): Promise<HostedKv> => still.store(id, options)
  const [a, b, c] = [await start('a'), await start('b'), await start('c')]
  // It keeps the map, and gets no shard.
  await still.run(a.admin.cordon('a'))
  await pass(still.clock, 10_000, 250)
  for (const [shard, to] of ['c', 'b'].entries()) {
    const replicas = [b, c].map((kv) => kv.replica(shard))
    const leader = replicas.find((replica) => replica?.consensus().role === 'leader')
    if (leader !== undefined && leader.id !== to) await still.run(leader.transferLeadership(to))
  }

  await still.run(a.admin.merge('a'))
  await pass(still.clock, 20_000, 250)
  expect([hasYielded, b.replica(1)?.consensus().role]).toEqual([true, 'leader'])
  const read = outcomeOf(c.get('z', { lifetimes: true }))
  await pass(still.clock, 500, 100)
  expect(read.value?.ttlMs).toBeGreaterThan(HOUR_MS - 20_000)
  expect(read.value?.ttlMs).toBeLessThan(HOUR_MS)
})
