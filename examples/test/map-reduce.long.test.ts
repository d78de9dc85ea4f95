// Tasks run where their data is, and count each entry once even if they fail halfway.
import { hashRing } from '@quorate/ring'
import { expect, it } from 'vitest'
import { mapReduce } from '../map-reduce/map-reduce.ts'
import { members, startCluster } from '../support/cluster.ts'

it('maps on replicas, and repeats a failed task on another', async () => {
  await using cluster = await startCluster({
    partitioner: hashRing({ members, shards: 4, replicas: 2 }),
  })
  await cluster[0].kv.batch(
    Array.from({ length: 100 }, (_, at) => ({ type: 'put', key: `n/${at}`, value: `${at}` })),
  )
  await cluster[0].kv.put('bad', '{')
  let calls = 0
  const [run] = cluster.map(({ host, kv }) =>
    mapReduce<number>(
      { host, kv },
      {
        name: 'sum',
        map(entry) {
          if (++calls === 60) throw new Error('a task fails')
          return [
            [
              kv.replica(kv.shardOf(entry.key)) ? 'local' : 'remote',
              JSON.parse(entry.text()) as number,
            ],
          ]
        },
        reduce: (a, b) => a + b,
      },
    ),
  )
  expect(await run!('n/')).toEqual(new Map([['local', 4950]]))
  expect(calls).toBeGreaterThan(100)
  await expect(run!('')).rejects.toThrow('failed on every replica')
})
