// A custom store beside keys on one host: the shared quota, metrics, logs, `status`, `top` and the console's view.
import { Readable } from 'node:stream'
import { expect, it, vi } from 'vitest'
import { silentLogger } from '@quorate/core'
import type { Logger } from '@quorate/core'
import { isQuotaExceeded } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { prometheusMetrics, replicate } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { statusLines } from '../../src/cli/cluster/status.ts'
import { frameOf } from '../../src/cli/top/frame.ts'
import { defineStore, openStore } from '../../src/index.ts'
import type { StoreOptions } from '../../src/index.ts'
import { storeViews } from '../../src/server/console/store-views.ts'
import { tapActivity } from '../../src/server/monitor/activity.ts'

const MIB = 1_048_576

const notes = defineStore({
  name: 'notes',
  initial: { text: '' },
  commands: { resize: (state, length: number) => void (state.text = 'x'.repeat(length)) },
  queries: { length: (state) => state.text.length },
})

const open = (options: StoreOptions) =>
  openStore({
    storage: memoryStorage(),
    shards: 1,
    stores: [notes],
    kv: { managed: { intervalMs: 50 } },
    host: { logger: silentLogger },
    ...options,
  })

it('names the store in metrics, logs, status, top and the console', async () => {
  const [prometheus, debug] = [prometheusMetrics(), vi.fn<Logger['debug']>()]
  const { metrics, activity } = tapActivity(prometheus)
  await using store = await open({ id: 'a', host: { metrics, logger: { ...silentLogger, debug } } })
  const shard = store.use(notes).shard(0)
  const sample = async (atMs: number) => ({
    atMs,
    status: await store.kv.status(),
    metrics: new Map(),
  })
  await shard.resize(5_000)
  const before = await sample(0)
  await Promise.allSettled([shard.resize(-1), shard.resize(7_000), shard.length()])
  await replicate(store.host, {
    group: 'loose',
    consensus: raft(),
    voters: ['a'],
    initial: {},
    commands: {},
  })
  const now = await sample(1_000)

  await expect
    .poll(() => prometheus.text())
    .toMatch(/^quorate_store_bytes\{store="notes"\} 7\d{3}$/m)
  expect(prometheus.text()).toContain(
    'quorate_store_call_errors_total{kind="command",store="notes"} 1',
  )
  expect(activity).toMatchObject({ reads: 1, writes: 3, dataBytes: now.status.sets?.[0]?.bytes })
  expect(debug).toHaveBeenCalledWith(
    expect.objectContaining({ store: 'notes', shard: 0 }),
    'leadership changed',
  )
  const status = statusLines(now.status).join('\n')
  expect(status).toMatch(/^notes +1 +a:1 +7\d{3} +3 +1 +1 +1 +a:1$/m)
  expect(status).toMatch(/^not covered: .*\(loose\)/m)
  expect(
    frameOf(before, now)
      .map(({ text }) => text)
      .join('\n'),
  ).toMatch(/^notes +1 +1 +7\d{3} +2.0 +1.0 +1.0 +a:1$/m)
  const viewOf = storeViews()
  expect(viewOf(before.status, 0)).toMatchObject([{ name: 'notes', rates: undefined }])
  expect(viewOf(now.status, 1_000)[0]?.rates).toEqual({ commands: 2, queries: 1, errors: 1 })
})

it('shares the quota between keys and custom stores', async () => {
  await using store = await open({ quotaBytes: MIB })
  const shard = store.use(notes).shard(0)
  await store.kv.put('large', new Uint8Array(MIB / 2))
  await expect(shard.resize(MIB)).rejects.toSatisfy(isQuotaExceeded)
  await store.kv.delete('large')
  await shard.resize(MIB)
  await expect(store.kv.put('large', new Uint8Array(MIB / 2))).rejects.toSatisfy(isQuotaExceeded)
  expect((await store.kv.status()).hosts[0]?.usedBytes).toBeGreaterThan(MIB)
  await shard.resize(0)
  await store.kv.put('large', new Uint8Array(MIB / 2))
})

it('refuses a restore that exceeds the quota before it writes anything', async () => {
  await using large = await open({})
  await large
    .use(notes)
    .shard(0)
    .resize(2 * MIB)
  await large.kv.put('key', '')
  const chunks: Uint8Array[] = []
  for await (const chunk of large.kv.backup()) chunks.push(chunk)
  await using small = await open({ quotaBytes: MIB })
  await expect(small.kv.restore(() => Readable.from(chunks))).rejects.toSatisfy(isQuotaExceeded)
  expect(await small.kv.get('key')).toBeUndefined()
})
