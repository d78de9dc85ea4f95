// Running splits, merges and moves appear in the status, with their progress.
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import { testCluster } from '../support/cluster.ts'
import { eventually } from '../support/eventually.ts'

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
    await (kind === 'split' ? kv.admin.split('m') : kv.admin.merge(1))
    const { jobs } = await eventually(
      () => kv.status(),
      (status) => Boolean(status.jobs?.[0]?.progress),
    )
    const progress = kind === 'split' ? 0.5 : 0.25
    expect(jobs).toMatchObject([{ kind, subject: 'shard 1', step: 'copied 0.2 MiB', progress }])
  },
)
