// A client of hosts whose frames are smaller than the usual pages and batches of answers.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, test } from 'vitest'
import { connect } from '../../src/index.ts'
import type { KvClient } from '../../src/index.ts'
import { storeOf } from '../../src/create-kv.ts'

const limits = { commandBytesMax: 16_384, messageBytesMax: 16_384, frameBytesMax: 32_768 }
const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`)

type Read = (client: KvClient, token: string) => Promise<number>

const scan: Read = async (client) => {
  let count = 0
  for await (const _ of client.scan()) count++
  return count
}

const watch: Read = async (client, after) => {
  let count = 0
  for await (const _ of client.watch({ after })) if (++count === KEYS.length) break
  return count
}

const gets: Read = async (client) => {
  const entries = await Promise.all(KEYS.map((key) => client.get(key, { consistency: 'local' })))
  return entries.length
}

const getMany: Read = async (client) => {
  const entries = await client.getMany(KEYS)
  return entries.filter((entry) => entry?.value.length === 4_000).length
}

const backup: Read = async (client) => {
  let count = 0
  for await (const _ of client.backup({ onProgress: ({ entries }) => void (count = entries) }));
  return count
}

test.each(Object.entries({ scan, watch, gets, getMany, backup }))(
  'more bytes than a frame holds are read by %s, on one connection',
  async (_, read) => {
    await using cluster = await testCluster({ hosts: ['a'], shards: 1, replicas: 1, limits })
    const kv = cluster.kv('a')
    const stop = new AbortController()
    const token = await new Promise<string>((onStart) => {
      void kv.watch({ onStart, signal: stop.signal })[Symbol.asyncIterator]().next()
    })
    stop.abort()
    for (const key of KEYS) await kv.put(key, new Uint8Array(4_000))
    const dialer = cluster.network.dialer()
    let dials = 0
    const dial: typeof dialer.dial = (...args) => {
      dials++
      return dialer.dial(...args)
    }
    await using client = await connect({ addresses: ['client:a'], dialer: { dial } })
    expect([await read(client, token), dials]).toEqual([KEYS.length, 1])
  },
)

test('a host reads more than a frame from another one, by getMany and as locks do', async () => {
  await using cluster = await testCluster({ hosts: ['a', 'b'], shards: 1, replicas: 1, limits })
  for (const key of KEYS) await cluster.kv('a').put(key, new Uint8Array(4_000))
  const all = { start: new Uint8Array(0), end: new Uint8Array(0), reverse: false, keysOnly: false }
  const query = { type: 'range', ...all, limit: 4_096, bytesMax: 1_048_576 } as const
  const pages = []
  for (const kv of [cluster.kv('a'), cluster.kv('b')]) {
    expect((await kv.getMany(KEYS)).map((entry) => entry?.key)).toHaveLength(KEYS.length)
    const { entries, more } = await storeOf(kv).router.query(0, query, {}, 'a page')
    pages.push(`${entries.length} ${more}`)
  }
  expect(pages.sort()).toEqual(['20 false', '7 true'])
})

test('requests that together exceed a frame are each sent once', async () => {
  await using cluster = await testCluster({ hosts: ['a'], shards: 1, replicas: 1, limits })
  const dialer = cluster.network.dialer()
  const sizes: number[] = []
  const dial: typeof dialer.dial = async (...args) => {
    const connection = await dialer.dial(...args)
    return {
      close: (reason) => connection.close(reason),
      send(frame) {
        sizes.push(frame.length)
        return connection.send(frame)
      },
    }
  }
  await using client = await connect({ addresses: ['client:a'], dialer: { dial } })
  await Promise.all(KEYS.map((key) => client.put(key, new Uint8Array(4_000))))
  expect(Math.max(...sizes)).toBeLessThanOrEqual(limits.frameBytesMax)
})

test('a transaction whose answer exceeds a frame fails at once, as one that may have been done', async () => {
  await using cluster = await testCluster({ hosts: ['a'], shards: 1, replicas: 1, limits })
  const client = await cluster.client()
  await client.put('k', new Uint8Array(4_000))
  const reads = KEYS.map(() => ({ type: 'get', key: 'k' }) as const)
  const done = client.transact({ do: [{ type: 'put', key: 'done', value: 'yes' }, ...reads] })
  await expect(done).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringMatching(/^the answer exceeds a frame.*raise/),
  })
  expect(await client.get('done')).toBeDefined()
})
