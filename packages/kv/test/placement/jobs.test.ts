// Running splits, merges and moves appear in the status, with their progress.
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'

const managed = { intervalMs: 10, ranges: false, moveBytesPerSecond: 1 } as const

test.each(['split', 'merge'])(
  'a throttled %s reports the share that it has copied',
  async (kind) => {
    const partitioner = rangeTable({ members: ['a'], splits: ['b'], replicas: 1 })
    await using cluster = await testCluster({ hosts: ['a'], kv: { partitioner, managed } })
    const kv = cluster.kv('a')
    // Each key fills one piece.
    for (const key of 'cdxy') await kv.put(key, new Uint8Array(199_999))
    expect((await kv.status()).jobs).toBeUndefined()
    await (kind === 'split' ? kv.admin.split('m') : kv.admin.merge('a'))
    const { jobs } = await eventually(
      () => kv.status(),
      (status) => Boolean(status.jobs?.[0]?.progress),
    )
    const progress = kind === 'split' ? 0.5 : 0.25
    expect(jobs).toMatchObject([{ kind, subject: 'shard 1', step: 'copied 0.2 MiB', progress }])
  },
)

test('a move that waits for the move rate reports the state of its new replica', async () => {
  const hosts = ['a', 'b']
  const partitioner = hashRing({ members: hosts, shards: 1, replicas: 1 })
  await using cluster = await testCluster({ hosts, kv: { partitioner, managed } })
  const kv = cluster.kv('a')
  await kv.admin.pause()
  await kv.put('k', new Uint8Array(1_000))
  const [from, to] = partitioner.owners(0)[0] === 'a' ? ['a', 'b'] : ['b', 'a']
  // The first move uses up the rate.
  await kv.admin.move(0, from, to)
  await eventually(async () => (await kv.admin.placement()).shards[0]?.move === undefined)
  await eventually(async () => (await kv.status()).shards[0]?.replicas.length === 1)
  await kv.admin.move(0, to, from)
  const { jobs } = await eventually(
    () => kv.status(),
    (status) => status.jobs?.[0]?.step === 'copying the data',
  )
  expect(jobs).toMatchObject([{ kind: 'move', subject: 'shard 0' }])
})
