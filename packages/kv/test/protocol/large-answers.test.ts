// A transaction that reads what it has written can have a long answer. A session keeps that, and so do snapshots.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, test } from 'vitest'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import { Log, read, rewrite } from '../support/machine.ts'

const value = 'v'.repeat(500_000)
const write = { type: 'put', key: 'k', value, ttlMs: 'keep' } as const
const get = { type: 'get', key: 'k' } as const

test.each(['do', 'else'] as const)(
  "the limit on answers counts values that %s writes with ttlMs: 'keep'",
  async (branch) => {
    await using cluster = await testCluster({ hosts: ['a'], shards: 1, replicas: 1 })
    const kv = cluster.kv('a')
    const condition = { key: 'k', version: branch === 'do' ? 0 : 1 }
    const reading = (count: number) =>
      kv.transact({ if: [condition], [branch]: [write, ...Array(count).fill(get)] })
    const refused = reading(3).then(({ version }) => version)
    await expect(refused).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED', retryable: false })
    expect(await kv.get('k')).toBeUndefined()
    expect((await reading(2)).results).toHaveLength(3)
  },
)

test('a snapshot with a longer answer, which an earlier release has proposed, is restored', async () => {
  const log = new Log()
  const session = log.open()
  const command = log.command(session, 1, [rewrite('k', value), ...Array(5).fill(read('k'))])
  const answer = log.raw(command)
  expect(answer.length).toBeGreaterThan(5 * value.length)
  const restored = shardMachine({ shard: 0 })
  await restored.restore(
    (async function* () {
      yield* log.machine.snapshot()
    })(),
  )
  expect(restored.apply([{ index: 3, payload: command }])[0]?.length).toBe(answer.length)
})
