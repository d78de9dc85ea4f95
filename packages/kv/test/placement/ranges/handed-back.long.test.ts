// Keys that go to another shard by a split and come back by a merge: neither a step of the split that
// arrives late nor a replica that has missed all of it may undo what was written meanwhile.
import { fingerprint } from '@quorate/cluster/internal'
import { ByteWriter, encodeUtf8 } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { KvAdmin } from '../../../src/index.ts'
import { decodeCommand } from '../../../src/machine/command.ts'
import { encodeQuery } from '../../../src/machine/query.ts'
import { decodeResult } from '../../../src/machine/result.ts'
import { readReply, readRequest, writeRequest } from '../../../src/protocol/wire.ts'
import type { KvReply, KvRequest } from '../../../src/protocol/wire.ts'

const partitioner = rangeTable({ members: ['a', 'b', 'c'], splits: [], replicas: 3 })
let cluster: TestCluster
/** The requests by which a shard was told to give keys away, as they came. */
let yields: Uint8Array[]

beforeEach(async () => {
  yields = []
  cluster = await testCluster({
    kv: {
      partitioner,
      managed: { intervalMs: 20, balanceLeaders: false, ranges: false },
    },
    onDone(_, request) {
      const asked = readRequest(request.subarray(4))
      if (asked.kind !== 'command' || decodeCommand(asked.payload).type !== 'yield') return
      yields.push(request.slice())
    },
  })
})
afterEach(() => cluster.close())

/** Resolves once there are so many ranges, and nothing is on its way. */
async function settled(admin: KvAdmin, count: number): Promise<void> {
  await eventually(
    () => admin.placement(),
    ({ shards }) =>
      shards.every(({ handover, forgetting }) => (handover ?? forgetting) === undefined) &&
      shards.filter(({ range }) => range !== undefined).length === count,
  )
}

/** Reads a key of shard 0 at one replica, which has to have applied so much. */
async function askAt(
  id: string,
  key: string,
  epoch: number,
  revisionMin: number,
): Promise<KvReply | undefined> {
  const host = cluster.hosts.get(id)?.host
  const payload = encodeQuery({ type: 'get', keys: [encodeUtf8(key)] })
  const level = { mode: 'local', revisionMin } as const
  const writer = new ByteWriter(64)
  writer.uint32(fingerprint(partitioner))
  writeRequest(writer, { kind: 'query', timeoutMs: 50, shard: 0, epoch, level, payload })
  const reply = await host?.call(id, 'kv-kv', writer.finish())
  return reply && readReply(reply)
}

test('a late copy of the step that gave them away gives them to no shard again', async () => {
  const kv = cluster.kv('b')
  // The leader of the map must not lead the shard, so that the step goes over the network.
  const mapLeader = async (): Promise<string> =>
    (await eventually(
      () => cluster.hosts.get('b')?.host.replica('kv-map')?.consensus().leader,
    )) as string
  // An election on a busy machine can bring them together again.
  do {
    const first = await mapLeader()
    const other = ['a', 'b', 'c'].find((id) => id !== first) as string
    if ((await cluster.leader(0)) === first) await kv.admin.transferLeader(0, other)
    await kv.put('z', 'v')
    await kv.admin.split('m')
    await settled(kv.admin, 2)
    await kv.admin.merge('a')
    await settled(kv.admin, 1)
  } while (yields.length === 0)
  expect((await kv.get('z'))?.text()).toBe('v')
  const late = yields[0] as Uint8Array
  const leader = await cluster.leader(0)
  const from = cluster.hosts.get(leader === 'a' ? 'b' : 'a')?.host
  const reply = await from?.call(leader, 'kv-kv', late)
  expect(readReply(reply as Uint8Array)).toMatchObject({ ok: false })
  // A leader that has not applied the merge yet lets it into the log.
  const { payload } = readRequest(late.subarray(4)) as KvRequest & { readonly kind: 'command' }
  const result = await cluster.hosts.get(leader)?.host.replica('kv-0')?.propose(payload)
  expect(decodeResult(result as Uint8Array)).toMatchObject({ ok: false })
  expect((await kv.get('z'))?.text()).toBe('v')
})

test.each([true, false])(
  'a session sees what it has written, also where another shard had the keys: %s',
  async (hasSeenBefore) => {
    const { admin } = cluster.kv('b')
    const client = await cluster.client()
    const { version: old } = await cluster.kv('b').put('z', 'old')
    if (hasSeenBefore) await client.get('z')
    await eventually(
      async () => (await cluster.kv('a').get('z', { consistency: 'local' })) !== undefined,
    )
    // The client reaches this host as before; the others do not.
    cluster.network.cut('a')
    await admin.split('m')
    await settled(admin, 2)
    const { version } = await client.put('z', 'new')
    await admin.merge('a')
    await settled(admin, 1)
    const found = await client.get('z', { consistency: 'session' })
    expect([found?.text(), found?.version]).toEqual(['new', version])
    // The replica that was cut off has the revision that the session has seen, but not all before it.
    const { epoch = 0 } = (await admin.placement()).shards[0] ?? {}
    expect(await askAt('a', 'z', epoch, old)).toMatchObject({ error: { code: 'UNAVAILABLE' } })
    expect(await askAt('a', 'z', 1, old)).toMatchObject({ ok: true })
    // A caller that asks for no more than the nearest replica has still gets that.
    const near = await cluster.client(['client:a'])
    expect((await near.get('z', { consistency: 'local' }))?.text()).toBe('old')
    cluster.network.heal()
  },
)
