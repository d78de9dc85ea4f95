// The table that a program's changes gave up to release 0.3.0.
import { silentLogger } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { raft } from '@quorate/raft'
import { rangeTable, redisSlots, shardTable } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, test } from 'vitest'
import { createKv } from '../../src/index.ts'
import { earlierTable } from '../../src/stored-formats/earlier-table.ts'

const members = ['a', 'b', 'c', 'd']

test.each(
  Object.entries({
    shards: (keepOwners: boolean) =>
      shardTable({ members })
        .with({ add: ['e'], keepOwners })
        .with({ remove: ['a'], reweight: { b: 2 }, keepOwners }),
    slots: (keepOwners: boolean) =>
      redisSlots({ members, replicas: 2 }).with({ add: ['e'], keepOwners }),
    ranges: (keepOwners: boolean) =>
      rangeTable({ members, splits: 'bcdefghijklmnop'.split('') })
        .split('q')
        .with({ add: ['e'], keepOwners })
        .split('x')
        .split('y')
        .merge('x')
        .place('x', ['a', 'b', 'e']),
  }),
)('the changes of a table of %s are repeated with the earlier owners', (_, build) => {
  const [table, { fingerprint }] = [build(true), build(false)]
  expect(table.fingerprint).not.toBe(fingerprint)
  expect(earlierTable(table)).toHaveProperty('fingerprint', fingerprint)
})

test('a change that its caller modifies afterwards is repeated as it was', () => {
  const add = ['e']
  const table = shardTable({ members }).with({ add })
  add.push('f')
  expect(earlierTable(table)).toHaveProperty('members', table.members)
})

test('a rejoining host that waits to learn the table does not help to create a new cluster', async () => {
  const clock = settlingClock()
  const network = memoryNetwork({ clock })
  const partitioner = shardTable({ members: ['a', 'b', 'c'], shards: 16 }).with({ add: ['d'] })
  const starts = ['a', 'b', 'c'].map(async (id) => {
    const parts = { storage: memoryStorage(), transport: network.transport() }
    const host = await createHost({ id, clock, logger: silentLogger, ...parts })
    return {
      host,
      kv: await createKv({ host, consensus: raft(), partitioner, rejoin: id === 'a' }),
    }
  })
  await clock.advance(10_000)
  const hosts = await Promise.all(starts)
  expect(hosts.map(({ kv }) => kv.identity.status().state)).toEqual(['new', 'new', 'new'])
  const closing = hosts.map(({ host, kv }) => kv.close().then(() => host.close()))
  await clock.advance(10_000)
  await Promise.all(closing)
})
