// Hosts whose clocks are wrong: keys live as long as they were given, whichever host leads, and an expired one
// is never read.
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, expect, test } from 'vitest'
import type { HostedKv, KvClient } from '../../src/index.ts'

const HOUR = 3_600_000
const KEYS = Array.from({ length: 20 }, (_, n) => `session/${n}`)
let cluster: TestCluster | undefined

afterEach(() => cluster?.close())

const put = (kv: HostedKv, ttlMs: number): Promise<unknown> =>
  kv.batch(KEYS.map((key) => ({ type: 'put', key, value: 'v', ttlMs })))
const present = async (kv: HostedKv): Promise<number> =>
  (await kv.getMany(KEYS)).filter((entry) => entry !== undefined).length
/** Has one host lead all shards. */
async function lead(kv: HostedKv, to: string): Promise<void> {
  for (const shard of [0, 1]) {
    if ((await cluster?.leader(shard)) !== to) await kv.admin.transferLeader(shard, to)
    await cluster?.leader(shard)
  }
}

test.each([HOUR, -HOUR, 365 * 24 * HOUR])(
  'a host whose clock is %d ms ahead leads for a while, and no key goes early or stays',
  async (off) => {
    const offsets: Record<string, number> = { c: off }
    cluster = await testCluster({ shards: 2, wallOffsetMs: (host) => offsets[host] ?? 0 })
    const kv = cluster.kv('a')
    await lead(kv, 'c')
    await put(kv, 600_000)
    expect(await present(kv)).toBe(20)
    await lead(kv, 'a')
    expect(await present(kv)).toBe(20)
    await put(kv, 1)
    await eventually(async () => (await present(kv)) === 0)
    const { hosts } = await kv.status()
    const said = hosts.map(({ clockOffsetMs }) => Math.abs((clockOffsetMs as number) - off) < 1_000)
    expect(said).toEqual([false, false, true])
    // The clock of the host that leads is set while it does.
    offsets['c'] = 0
    await put(kv, 600_000)
    offsets['a'] = off
    expect(await present(kv)).toBe(20)
    offsets['a'] = 0
    await put(kv, 1)
    await eventually(async () => (await present(kv)) === 0)
  },
)

/** A store that was down for longer than its 3,000 keys had to live; `before` runs in the evening. */
async function afterANight(before?: (hosts: TestCluster) => Promise<void>): Promise<HostedKv> {
  let off = 0
  const hosts = await testCluster({ shards: 1, wallOffsetMs: () => off })
  cluster = hosts
  const many = Array.from({ length: 3_000 }, (_, n) => `k/${n}`)
  const write = many.map((key) => ({ type: 'put' as const, key, value: '7', ttlMs: 60_000 }))
  await hosts.kv('a').batch(write)
  await before?.(hosts)
  for (const id of hosts.ids) await hosts.kill(id)
  off = 61_000
  await Promise.all(hosts.ids.map((id) => hosts.start(id)))
  return hosts.kv('a')
}

test.each(['linearizable', 'local', 'follower'] as const)(
  'the first read after a start shows no key that has expired meanwhile (%s)',
  async (consistency) => {
    const kv = await afterANight()
    expect(await kv.get('k/2999', { consistency })).toBeUndefined()
    const keys: string[] = []
    for await (const entry of kv.scan({ consistency })) keys.push(entry.keyText())
    expect(keys).toEqual([])
  },
)

test('a transaction finds no key that has expired, however many have', async () => {
  const kv = await afterANight()
  const { results } = await kv.transact({
    do: [{ type: 'get', key: 'k/2999' }],
    else: [{ type: 'delete', key: 'k/2999' }],
  })
  expect(results).toEqual([{ type: 'get', entry: undefined }])
})

test('the first command after a start, of a session from before it, finds no key that has expired', async () => {
  let client: KvClient | undefined
  await afterANight(async (hosts) => {
    client = await hosts.client()
    expect(await client.increment('k/2998')).toBe(8)
  })
  expect(await client?.increment('k/2999')).toBe(1)
  expect((await client?.get('k/2999'))?.text()).toBe('1')
})
