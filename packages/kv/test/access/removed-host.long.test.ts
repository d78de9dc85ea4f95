// A host that starts without the shard map may have been removed, and the store may have got users since.
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually, eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterEach, expect, test } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import { handleFor } from '../../src/server/guarded.ts'
import { MANAGED, clusterForUsers } from '../support/users.ts'

const LOCAL = { consistency: 'local', timeoutMs: 500 } as const
const KEY = new TextEncoder().encode('card')

let cluster: TestCluster
afterEach(() => cluster.close())

/** Sends a request as a client connection of host `c` does. */
function remotely(request: KvRequest): Promise<KvReply> {
  return new Promise((resolve) =>
    handleFor(storeOf(cluster.kv('c')), undefined, '', request, resolve),
  )
}

test('a host that starts without the map gives clients no local read or watch until a shard confirms it', async () => {
  cluster = await clusterForUsers({ shards: 1, kv: { managed: { ...MANAGED, mapHosts: ['a'] } } })
  await cluster.kv('a').put('card', 'private')
  await eventually(() => cluster.kv('c').get('card', LOCAL))
  await cluster.kv('c').replica(0)?.takeSnapshot()
  for (const id of cluster.ids) await cluster.kill(id)
  const { kv } = await cluster.start('c')
  // This read begins before the replica opens, and waits for it.
  const patience = new AbortController()
  const early = kv
    .forCaller(undefined)
    .get('card', { consistency: 'local', timeoutMs: 120_000, signal: patience.signal })
    .catch(() => 'withheld')
  // The application in the host's process has the data directory anyway.
  await eventuallyPasses(async () => expect((await kv.get('card', LOCAL))?.text()).toBe('private'))

  const client = kv.forCaller(undefined)
  const shard = { shard: 0, epoch: storeOf(kv).routes.route(0).epoch, timeoutMs: 500 }
  const payload = encodeQuery({ type: 'get', keys: [KEY] })
  const read = {
    ...shard,
    kind: 'query',
    level: { mode: 'local', revisionMin: 0 },
    payload,
  } as const
  const refused = { ok: false, error: { code: 'UNAVAILABLE' } }
  expect(await remotely(read)).toMatchObject(refused)
  expect(await remotely({ ...shard, kind: 'watch', after: 0, prefix: KEY })).toMatchObject(refused)
  await expect(client.get('card', LOCAL)).rejects.toMatchObject({
    code: expect.stringMatching(/^(TIMEOUT|UNAVAILABLE)$/) as string,
  })
  patience.abort()
  expect(await early).toBe('withheld')

  // The map stays down, but the shard has a quorum again.
  await cluster.start('b')
  await eventually(async () => (await remotely(read)).ok)
  await cluster.kill('b')
  expect((await client.get('card', LOCAL))?.text()).toBe('private')
})
