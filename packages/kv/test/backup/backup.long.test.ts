// Backups: what comes back is what was there, whatever the store that it goes into, each shard as it was at
// one moment; a damaged or interrupted one is refused before anything is written.
import { gzipSync } from 'node:zlib'
import { defined } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, expect, it } from 'vitest'
import { holdState } from '../../src/backup/captures.ts'
import type { HostedKv } from '../../src/index.ts'
import { kvLimits } from '../../src/index.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import { storeOf } from '../../src/create-kv.ts'

/** Machines that run many tests at once elect for long. */
const SLOW = { timeoutMs: 50_000 }

/** The type of the block that ends the state of a shard. */
const END = 3

async function taken(store: Pick<HostedKv, 'backup'>): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = []
  for await (const chunk of store.backup()) chunks.push(chunk)
  return chunks
}

/** Waits until the store has so many ranges and none is on its way. */
async function changed(kv: HostedKv, ranges: number): Promise<void> {
  await eventually(
    () => kv.admin.placement(),
    ({ shards }) =>
      shards.filter(({ range }) => range !== undefined).length === ranges &&
      shards.every(({ handover, receiving, forgetting }) =>
        [handover, receiving, forgetting].every((one) => one === undefined),
      ),
  )
}

const source = (chunks: readonly Uint8Array[]) =>
  async function* (): AsyncGenerator<Uint8Array> {
    yield* chunks
  }

async function content(store: Pick<HostedKv, 'scan'>): Promise<Record<string, string>> {
  const all: Record<string, string> = {}
  for await (const { key, value } of store.scan()) {
    all[Buffer.from(key).toString('latin1')] = Buffer.from(value).toString('latin1')
  }
  return all
}

async function withClusters(
  job: (full: TestCluster, empty: TestCluster) => Promise<void>,
  hosts: readonly string[] = ['a'],
): Promise<void> {
  const full = await testCluster({ hosts, shards: 5, replicas: hosts.length })
  const empty = await testCluster({ hosts: ['x'], shards: 3, replicas: 1 })
  try {
    await job(full, empty)
  } finally {
    await Promise.all([full.close(), empty.close()])
  }
}

describe('a backup', () => {
  it('is taken of a store whose first range ends before the first key', async () => {
    const partitioner = rangeTable({ members: ['a'], splits: [Uint8Array.of(0)], replicas: 1 })
    const cluster = await testCluster({ hosts: ['a'], kv: { partitioner, managed: {} } })
    try {
      const kv = cluster.kv('a')
      await kv.put('k', 'v', SLOW)
      const progress: number[] = []
      const onProgress = ({ shards }: { readonly shards: number }): void =>
        void progress.push(shards)
      // One that looks for keys in the wrong shard, as while they are moved, keeps no state of it from others.
      const payload = encodeAdmin({ op: 'capture', shard: 1, cut: 1, start: '' })
      const request = { kind: 'admin', timeoutMs: 5_000, payload } as const
      for (let n = 0; n < 5; n++) {
        expect(await storeOf(kv).ask('a', request)).toMatchObject({ ok: true })
      }
      for await (const _ of kv.backup({ timeoutMs: 5_000, onProgress }));
      expect(progress.at(-1)).toBe(2)
    } finally {
      await cluster.close()
    }
  })

  it('is restored into another number of hosts and shards: bytes, large values and lifetimes', () =>
    withClusters(async (full, empty) => {
      const client = await full.client()
      const files = Array.from({ length: 60 }, (_, at) => `file/${at}`)
      await Promise.all(files.map((key) => client.put(key, key.repeat(3_000), SLOW)))
      await client.put(Uint8Array.of(0xff, 0, 0x80), Uint8Array.of(0xde, 0xad))
      await client.put('empty', '')
      await client.put('largest', new Uint8Array(kvLimits.valueBytesMax).fill(7), SLOW)
      await client.put('session', 'x', { ttlMs: 3_600_000 })
      const progress: number[] = []
      const chunks: Uint8Array[] = []
      for await (const chunk of client.backup({
        onProgress: ({ entries }) => progress.push(entries),
      })) {
        chunks.push(chunk)
      }
      expect(progress.at(-1)).toBe(64)
      const kv = empty.kv('x')
      expect(await kv.restore(source(chunks))).toMatchObject({ entries: 64, shards: 5 })
      expect(await content(kv)).toEqual(await content(client))
      for await (const { ttlMs } of kv.scan({ prefix: 'session', lifetimes: true })) {
        expect(ttlMs).toBeGreaterThan(3_000_000)
        expect(ttlMs).toBeLessThanOrEqual(3_600_000)
      }
      for await (const { ttlMs } of kv.scan({ prefix: 'empty', lifetimes: true })) {
        expect(ttlMs).toBeUndefined()
      }
    }))

  it('has keys that are as long as keys can be, on any page', () =>
    withClusters(async (full, empty) => {
      const keys = Array.from({ length: 8 }, (_, at) => {
        const key = new Uint8Array(kvLimits.keyBytesMax).fill(0xff)
        return key.fill(at, 0, at % 2 === 0 ? kvLimits.keyBytesMax : 1)
      })
      const value = new Uint8Array(400_000)
      for (const key of keys) await full.kv('a').put(key, value, SLOW)
      const chunks = await taken(full.kv('a'))
      await empty.kv('x').restore(source(chunks))
      expect(Object.keys(await content(empty.kv('x')))).toHaveLength(keys.length)
    }))

  it('has each shard at one moment, while it is written to', () =>
    withClusters(async (full, empty) => {
      const kv = full.kv('a')
      const filler = 'x'.repeat(100_000)
      for (let at = 0; at < 30; at++) await kv.put(`{t}/m${at}`, filler)
      let isWriting = true
      let written = 0
      const writing = (async () => {
        for (; isWriting; written++) {
          const put = (key: string) => ({ type: 'put', key, value: `${written}` }) as const
          await kv.batch([put('{t}/a'), put('{t}/z')], { atomic: true })
        }
      })()
      const chunks: Uint8Array[] = []
      for await (const chunk of kv.backup()) {
        chunks.push(chunk)
        // The two are pages apart: others are written before the second is read.
        const before = written
        while (written < before + 3) await new Promise((resolve) => setImmediate(resolve))
      }
      isWriting = false
      await writing
      const restored = empty.kv('x')
      await restored.restore(source(chunks))
      const [a, z] = await restored.getMany(['{t}/a', '{t}/z'])
      expect(a?.text()).toBe(z?.text())
    }))

  it.each([
    ['merged', () => Promise.resolve()],
    [
      'merged, and split elsewhere',
      async (kv: HostedKv) => {
        await kv.admin.split('c')
        await changed(kv, 2)
      },
    ],
  ])('has no half of a transaction where ranges are %s meanwhile', async (_, andThen) => {
    const full = await testCluster({
      hosts: ['a'],
      kv: {
        partitioner: rangeTable({ members: ['a'], splits: ['f', 'm'], replicas: 1 }),
        managed: { intervalMs: 20, ranges: false },
      },
    })
    const empty = await testCluster({ hosts: ['x'], shards: 3, replicas: 1 })
    const kv = full.kv('a')
    for (const key of ['a', 'b', 'g', 'h', 'z']) await kv.put(key, 'old')
    const chunks: Uint8Array[] = []
    let ends = 0
    for await (const chunk of kv.backup()) {
      chunks.push(chunk)
      if (chunk[0] !== END || ++ends !== 2) continue
      for (const left of [2, 1]) {
        await kv.admin.merge('a')
        await changed(kv, left)
      }
      const put = (key: string) => ({ type: 'put', key, value: 'new' }) as const
      await kv.transact({ do: [put('a'), put('g'), put('z'), { type: 'delete', key: 'h' }] })
      await andThen(kv)
    }
    const restored = empty.kv('x')
    const progress = await restored.restore(source(chunks))
    // All ranges were captured before the first chunk with keys.
    const keys = { a: 'old', b: 'old', g: 'old', h: 'old', z: 'old' }
    expect(await content(restored)).toEqual(keys)
    expect(progress.entries).toBe(5)
    // The backup has left no state held: there is room for four.
    const store = storeOf(kv)
    const { machine } = defined(store.replica(kv.shardOf('z')), 'the only host has the shard')
    for (let count = 0; count < 4; count++) holdState(machine, store.host, 0)
    await Promise.all([full.close(), empty.close()])
  })

  it('is restored into a store whose ranges are split and merged meanwhile', async () => {
    await using full = await testCluster({ hosts: ['a'], shards: 5, replicas: 1 })
    const keys = Array.from({ length: 4_000 }, (_, n) => `${n % 10}/${n}`)
    await full.kv('a').batch(keys.map((key) => ({ type: 'put', key, value: key })))
    const chunks = await taken(full.kv('a'))
    const partitioner = rangeTable({ members: ['x'], splits: [], replicas: 1 })
    const managed = { intervalMs: 5, ranges: false } as const
    await using empty = await testCluster({ hosts: ['x'], kv: { partitioner, managed } })
    const kv = empty.kv('x')
    const changes = [
      [() => kv.admin.split('5'), 2],
      [() => kv.admin.split('2'), 3],
      [() => kv.admin.merge('3'), 2],
    ] as const
    let reads = 0
    // The first read only checks. In the second, each change runs beside the writes of the next state of a shard.
    const changing = async function* (): AsyncGenerator<Uint8Array> {
      let states = reads++ === 0 ? Number.POSITIVE_INFINITY : 0
      for (const chunk of chunks) {
        yield chunk
        if (chunk[0] !== END) continue
        const [before, next] = [changes[states - 1], changes[states++]]
        if (before !== undefined) await changed(kv, before[1])
        await next?.[0]()
      }
    }
    expect(await kv.restore(changing)).toMatchObject({ entries: keys.length })
    expect((await kv.admin.placement()).shards).toHaveLength(3)
    expect(await content(kv)).toEqual(await content(full.kv('a')))
  })

  it('goes on where the host that it reads from is gone', () =>
    withClusters(
      async (full, empty) => {
        const client = await full.client()
        for (let at = 0; at < 40; at++) await client.put(`{t}/${at}`, `${at}`.repeat(50_000), SLOW)
        const leader = await full.leader(client.shardOf('{t}/0'))
        const chunks: Uint8Array[] = []
        let isKilled = false
        for await (const chunk of client.backup({ timeoutMs: 2_000 })) {
          chunks.push(chunk)
          if (!isKilled && chunk.length > 200) {
            isKilled = true
            await full.kill(leader)
          }
        }
        expect(isKilled).toBe(true)
        await empty.kv('x').restore(source(chunks))
        expect(await content(empty.kv('x'))).toEqual(await content(client))
      },
      ['a', 'b', 'c'],
    ))

  it('is refused where it is damaged or cut anywhere, and nothing is written', () =>
    withClusters(async (full, empty) => {
      for (let at = 0; at < 20; at++) await full.kv('a').put(`k${at}`, `value ${at}`)
      const all = Buffer.concat(await taken(full.kv('a')))
      const kv = empty.kv('x')
      for (let at = 0; at < all.length; at += 7) {
        const flipped = Buffer.from(all)
        flipped[at] = (flipped[at] as number) ^ 0x10
        for (const bytes of [flipped, all.subarray(0, at)]) {
          await expect(kv.restore(source([bytes])), `byte ${at}`).rejects.toMatchObject({
            code: 'STORAGE_CORRUPT',
          })
        }
      }
      await expect(kv.restore(source([all, Uint8Array.of(1)]))).rejects.toThrow('damaged')
      for (const [bytes, cause] of [
        [Uint8Array.of(), 'is not complete'],
        [gzipSync(all), 'compressed with gzip: unpack it first'],
        [Buffer.from(all.toString('latin1').replace('\r\n', '\n'), 'latin1'), 'copied as text'],
        [Buffer.from('{"key":"a","value":"b"}'), 'quorate import'],
      ] as const) {
        await expect(kv.restore(source([bytes]))).rejects.toThrow(cause)
      }
      expect(await content(kv)).toEqual({})
    }))

  it('replaces keys only where that was said', () =>
    withClusters(async (full, empty) => {
      await full.kv('a').put('k', 'of the backup')
      const chunks = await taken(full.kv('a'))
      const kv = empty.kv('x')
      await kv.put('k', 'newer')
      await kv.put('other', 'stays')
      await expect(kv.restore(source(chunks))).rejects.toMatchObject({ code: 'CONFLICT' })
      expect((await kv.get('k'))?.text()).toBe('newer')
      await kv.restore(source(chunks), { overwrite: true })
      expect(await content(kv)).toEqual({ k: 'of the backup', other: 'stays' })
    }))
})
