// A client of hosts whose frames are smaller than the usual pages and batches of answers.
import { expect, test } from 'vitest'
import { connect } from '../src/index.ts'
import type { KvClient } from '../src/index.ts'
import { testCluster } from './support/cluster.ts'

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

test.each(Object.entries({ scan, watch, gets }))(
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
