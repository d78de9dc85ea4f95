// Backups and restores during and after a reshard of the keys.
import { hashRing } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import type { BackupSource, HostedKv } from '../../src/index.ts'
import { decodeAdmin } from '../../src/protocol/admin.ts'
import { Clusters } from './clusters.ts'

const KEYS = Array.from({ length: 40 }, (_, at) => `key-${at}`)

/** Starts a cluster of one host. With `value`, it has all keys. */
async function start(all: Clusters, id: string, shards: number, value?: string): Promise<HostedKv> {
  const kv = await all.start(id, { partitioner: hashRing({ members: [id], shards, replicas: 1 }) })
  if (value !== undefined) await all.run(kv.batch(KEYS.map((key) => ({ type: 'put', key, value }))))
  return kv
}

async function reshard(all: Clusters, kv: HostedKv, shards: number): Promise<void> {
  await all.run(kv.admin.reshard(shards))
}

async function untilResharded(all: Clusters, kv: HostedKv): Promise<void> {
  for (let turn = 0; storeOf(kv).routes.layouts?.isRunning !== false; turn++) {
    expect(turn).toBeLessThan(1_000)
    await pass(all.clock, 50)
  }
}

/** Begins a reshard, and pauses it after its first steps. */
async function reshardPartly(all: Clusters, kv: HostedKv, shards: number): Promise<void> {
  const { routes } = storeOf(kv)
  const paused = new Promise((resolve) => {
    const stop = kv.cluster?.onChange(() => {
      if ((routes.layouts?.version ?? 0) < 2) return
      stop?.()
      resolve(kv.admin.pause())
    })
  })
  await reshard(all, kv, shards)
  await all.run(paused)
  await pass(all.clock, 200, 10)
  expect(routes.layouts?.isRunning).toBe(true)
}

/** Begins a reshard whose first step cannot open its shards until the result is called. */
async function reshardUntilSealed(
  all: Clusters,
  kv: HostedKv,
  shards: number,
): Promise<() => void> {
  const { router } = storeOf(kv)
  const propose = router.propose.bind(router)
  const stalled = vi
    .spyOn(router, 'propose')
    .mockImplementation((step, ...rest) =>
      step.type === 'own' ? Promise.reject(new Error('stalled')) : propose(step, ...rest),
    )
  await reshard(all, kv, shards)
  await pass(all.clock, 2_000, 10)
  return () => stalled.mockRestore()
}

async function valuesOf(all: Clusters, kv: HostedKv, keys = KEYS): Promise<(string | undefined)[]> {
  return (await all.run(kv.getMany(keys))).map((entry) => entry?.text())
}

async function restored(all: Clusters, source: BackupSource, id = 'z'): Promise<HostedKv> {
  const kv = await start(all, id, 3)
  await all.run(kv.restore(source))
  return kv
}

test('a backup has every key once, during a paused reshard and from a client with the old routes', async () => {
  const all = new Clusters()
  const kv = await start(all, 'a', 8, 'v')
  await all.serve('a', 'store')
  const [early, late] = [await all.client('store'), await all.client('store')]
  await reshardPartly(all, kv, 16)
  const sources = [await all.backup(kv), await all.backup(early)]
  await all.run(kv.admin.resume())
  await untilResharded(all, kv)
  await pass(all.clock, 660_000, 2_000)
  expect((await all.run(kv.admin.placement())).reshards).toMatchObject([{ isRetired: true }])
  sources.push(await all.backup(late))
  for (const [at, source] of sources.entries()) {
    const target = await start(all, 'xyz'.charAt(at), 3)
    expect((await all.run(target.restore(source))).entries).toBe(KEYS.length)
    expect(await valuesOf(all, target)).toEqual(KEYS.map(() => 'v'))
  }
})

test('a backup begins again if a shard is replaced between two captures', async () => {
  const all = new Clusters()
  const kv = await start(all, 'a', 8, 'old')
  const keys = [0, 7].map((shard) => KEYS.find((key) => kv.shardOf(key) === shard) as string)
  const { router } = storeOf(kv)
  const admin = router.admin.bind(router)
  let release = (): void => {}
  const gate = new Promise<void>((resolve) => (release = resolve))
  vi.spyOn(router, 'admin').mockImplementation(async (route, payload, ...rest) => {
    const request = decodeAdmin(payload)
    if (request.op === 'capture' && request.shard === 7 && request.drainOnly !== true) await gate
    return admin(route, payload, ...rest)
  })
  const chunks: Uint8Array[] = []
  const backup = (async () => {
    for await (const chunk of kv.backup({ compress: false })) chunks.push(chunk)
  })()
  await pass(all.clock, 100, 10)
  await reshardPartly(all, kv, 16)
  for (const key of keys) await all.run(kv.put(key, 'new'))
  expect(kv.shardOf(keys[1] as string)).toBe(7)
  release()
  await all.run(backup)
  const target = await restored(all, async function* () {
    yield* chunks
  })
  expect(await valuesOf(all, target, keys)).toEqual(['new', 'new'])
})

test.each([
  ['cleared', 1_000],
  ['retired', 660_000],
])('a backup is complete if the shards that it reads are %s meanwhile', async (_, delayMs) => {
  const all = new Clusters()
  const value = 'v'.repeat(60_000)
  const kv = await start(all, 'a', 2)
  for (const key of KEYS) await all.run(kv.put(key, value))
  const stream = kv.backup({ compress: false })[Symbol.asyncIterator]()
  const chunks: Uint8Array[] = []
  async function read(bytesMin: number): Promise<void> {
    for (let bytes = 0; bytes < bytesMin;) {
      const next = await all.run(stream.next())
      if (next.done === true) return
      chunks.push(next.value)
      bytes += next.value.length
    }
  }
  await read(value.length)
  await reshard(all, kv, 3)
  await untilResharded(all, kv)
  await pass(all.clock, delayMs, 1_000)
  await read(Infinity)
  const target = await restored(all, async function* () {
    yield* chunks
  })
  expect(await all.run(target.count())).toBe(KEYS.length)
})

test('a backup and a restore wait for a step that has sealed its shards, and say so at their deadline', async () => {
  const all = new Clusters()
  const kv = await start(all, 'a', 2, 'v')
  const source = await all.backup(kv)
  const resume = await reshardUntilSealed(all, kv, 4)
  await expect(all.backup(kv, { timeoutMs: 1_000 })).rejects.toThrow(
    'the backup has waited 1000 ms for a reshard to move the keys of shard 0',
  )
  const restoring = outcomeOf(kv.restore(source, { overwrite: true }))
  await pass(all.clock, 500, 10)
  expect(restoring.state).toBe('waits')
  resume()
  expect(await valuesOf(all, await restored(all, await all.backup(kv)))).toEqual(
    KEYS.map(() => 'v'),
  )
  await expect
    .poll(() => pass(all.clock, 100, 10).then(() => restoring.state), { interval: 1 })
    .toBe('done')
})

test('a restore raises the versions of the successors of a sealed shard', async () => {
  const all = new Clusters()
  const original = await start(all, 'a', 2, 'v')
  await all.run(original.restore(await all.backup(original), { overwrite: true }))
  const { version } = await all.run(original.put('key-0', 'v'))
  const source = await all.backup(original)
  const kv = await start(all, 'b', 8)
  await all.serve('b', 'store')
  const client = await all.client('store')
  let release = (): void => {}
  const gate = new Promise<void>((resolve) => (release = resolve))
  // The reshard comes between the check of the backup and the fences.
  async function* delayed(): AsyncGenerator<Uint8Array> {
    yield* source()
    await gate
  }
  const restoring = client.restore(delayed, { overwrite: true })
  await pass(all.clock, 100, 10)
  const resume = await reshardUntilSealed(all, kv, 16)
  release()
  await pass(all.clock, 500, 10)
  resume()
  await all.run(restoring)
  await untilResharded(all, kv)
  const versions = (await all.run(kv.getMany(KEYS))).map((entry) => entry?.version ?? 0)
  expect(Math.min(...versions)).toBeGreaterThan(version)
})
