// A store with `shards: 'auto'` through its life: splits, a joining host, a backup, quorum loss and merges.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { memoryStorage } from '@quorate/storage-memory'
import { openStore, recoverStore, recoveryReport } from 'quorate'
import type { Store, StoreOptions } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes.ts'

const POLL = { timeout: 30_000, interval: 50 }
const KEYS = Array.from({ length: 40 }, (_, at) => `key-${10 + at}`)
const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })

async function hostsOf(common: Partial<StoreOptions>) {
  const data = await mkdtemp(join(tmpdir(), 'quorate-auto-'))
  const [a, b] = await freePorts(2)
  const stores: Store[] = []
  onTestFinished(async () => {
    await Promise.all(stores.map((store) => store.close()))
    await rm(data, { recursive: true, force: true })
  })
  const kv = {
    snapshots: { everyEntries: 5, keepEntries: 1 },
    managed: { intervalMs: 30, ranges: { splitBytes: 15_000, mergeAfterMs: 0 } },
  }
  async function open(id: 'a' | 'b', own: Partial<StoreOptions> = {}): Promise<Store> {
    const peers = { [id]: `ws://127.0.0.1:${{ a, b }[id]}` }
    const host = { logger: silentLogger }
    const store = await openStore({
      id,
      data,
      peers,
      clients: 0,
      consensus,
      kv: { ...kv, bootstrap: stores.length === 0 },
      host,
      ...common,
      ...own,
    })
    stores.push(store)
    return store
  }
  return { data, open }
}

/** The voters of each range, or `busy`, sorted. */
async function layoutOf(kv: HostedKv): Promise<string[]> {
  const { shards } = await kv.admin.placement()
  return shards
    .flatMap(({ range, voters, move, handover, forgetting }) =>
      (move ?? handover ?? forgetting) === undefined ? (range ? [voters.join('')] : []) : ['busy'],
    )
    .sort()
}

const fill = (kv: HostedKv) =>
  kv.batch(KEYS.map((key) => ({ type: 'put', key, value: key.padEnd(1_000) })))

test.each([
  { state: 'memory', replicas: 1, spread: ['a', 'a', 'b', 'b'] },
  { state: 'disk', replicas: 2, spread: ['ab', 'ab', 'ab', 'ab'] },
] as const)(
  'splits, spreads, recovers and merges with $replicas replicas and state in $state',
  async ({ state, replicas, spread }) => {
    const { data, open } = await hostsOf({ state, replicas })
    // Only the first start may bootstrap.
    await (await open('a', { shards: 'auto' })).close()
    const a = await open('a', { shards: 'auto' })
    expect(await layoutOf(a.kv)).toEqual(['a'])
    await fill(a.kv)
    await expect.poll(() => layoutOf(a.kv), POLL).toEqual(['a', 'a', 'a', 'a'])
    await expect(open('b', { join: a.clientAddress, shards: 16 })).rejects.toThrow('auto')
    const b = await open('b', { join: a.clientAddress })
    await expect.poll(() => layoutOf(a.kv), POLL).toEqual(spread)
    expect(await b.kv.count()).toBe(KEYS.length)

    const chunks: Uint8Array[] = []
    for await (const chunk of b.kv.backup()) chunks.push(chunk)
    await using copy = await openStore({
      storage: memoryStorage(),
      consensus,
      shards: replicas === 1 ? 'auto' : 2,
    })
    await copy.kv.restore(async function* () {
      yield* chunks
    })
    expect(await copy.kv.count()).toBe(KEYS.length)

    const { shards } = await a.kv.admin.placement()
    const surviving = KEYS.filter((key) => shards[a.kv.shardOf(key)]?.voters.includes('a'))
    await expect
      .poll(() => shards.filter((_, shard) => a.host.stores(`kv-${shard}`)).length, POLL)
      .toBe(2 * replicas)
    await Promise.all([a.close(), b.close()])
    const options = { data, lost: ['b'] }
    expect(await recoveryReport(options)).toBe(await recoveryReport(options))
    const refusal = await recoverStore(options).then(() => '', String)
    expect(refusal.includes('no replica survives of keys')).toBe(replicas === 1)
    await recoverStore({ ...options, allowEmpty: true })
    await expect(open('a', { shards: 16 })).rejects.toThrow('created with shards: auto')
    const { kv } = await open('a')
    expect((await kv.getMany(KEYS)).flatMap((entry) => entry?.text().trim() ?? [])).toEqual(
      surviving,
    )
    await fill(kv)
    expect(await kv.deleteRange({ start: 'key-11', end: 'key-49' })).toBe(38)
    await expect.poll(() => layoutOf(kv), POLL).toEqual(['a'])
    expect(await kv.count()).toBe(2)
  },
  120_000,
)
