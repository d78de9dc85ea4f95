// Three processes with default settings, and with small heaps of different sizes.
import { once } from 'node:events'
import { connect } from 'node:net'
import { totalmem } from 'node:os'
import { expect, test } from 'vitest'
import { fillCycles } from '../support/fill-cycles.ts'
import { freePort, processCluster } from '../support/processes.ts'
import type { ProcessCluster } from '../support/processes.ts'
import { residentBytes, sizing } from '../support/sizing.ts'

const MIB = 2 ** 20
const HEAP_MIB: Readonly<Record<string, number>> = { a: 96, b: 48, c: 64 }
/** A third of the smallest heap. */
const QUOTA_BYTES = 16 * MIB
/** These stay throughout. */
const SMALL_KEYS = 20_000
const RESIDENT_FORMULA = process.version.startsWith('v20.')
  ? 'the same on Node 20'
  : 'resident with 1M keys'
const ids = Object.keys(HEAP_MIB)
const CALL = { timeoutMs: 60_000 }

const urlOf = (cluster: ProcessCluster, path: string): URL =>
  new URL(path, cluster.addresses[0]?.replace('ws:', 'http:'))

test(
  'a cluster with small heaps recovers three times from its quota and SIGKILL',
  { tags: 'soak' },
  async (context) => {
    const nodeFlags = (id: string): string[] => [`--max-old-space-size=${HEAP_MIB[id]}`]
    const cluster = await processCluster({ ids, consensus: 'raft', shards: 16, nodeFlags })
    context.onTestFinished(() => cluster.remove())
    await Promise.all(ids.map((id) => cluster.start(id)))
    await using kv = await cluster.client()
    const value = new Uint8Array(100)
    for (let first = 0; first < SMALL_KEYS; first += 2_000) {
      await kv.batch(
        Array.from({ length: 2_000 }, (_, at) => ({
          type: 'put',
          key: `small/${String(first + at).padStart(10, '0')}`,
          value,
        })),
        CALL,
      )
    }
    const usage = sizing('usage', {
      keys: SMALL_KEYS,
      keyBytes: 16,
      valueBytes: value.length,
      replicas: 3,
      hosts: 3,
    })
    const expected = Object.values(HEAP_MIB).map((heap) => {
      const quota = sizing('default quota', { heapLimit: heap * MIB, memory: totalmem() })
      return { usedBytes: usage, quotaBytes: Math.floor(quota / MIB) * MIB }
    })
    await expect
      .poll(async () => (await kv.status()).hosts, { timeout: 60_000 })
      .toMatchObject(expected)
    expect(await residentBytes(cluster)).toBeLessThan(sizing(RESIDENT_FORMULA, { usage }))
    const expectNoAbort = (): void => {
      for (const id of ids) expect(cluster.log(id)).not.toContain('out of memory')
    }
    await fillCycles(cluster, {
      ids,
      start: (id) => cluster.start(id),
      valueBytes: 32_000,
      writers: 16,
      async isFull(client) {
        expectNoAbort()
        const { usedBytes = 0, quotaBytes } = (await client.status()).hosts[1] ?? {}
        if (usedBytes < QUOTA_BYTES) return false
        expect(quotaBytes).toBe(QUOTA_BYTES)
        expect(usedBytes).toBeLessThan(1.1 * QUOTA_BYTES)
        const resident = await residentBytes(cluster)
        expect(resident).toBeLessThan(sizing('memory to provide', { quota: QUOTA_BYTES }))
        await context.annotate(
          `full at ${(usedBytes / MIB).toFixed(2)} MiB, resident ${Math.round(resident / MIB)} MiB`,
        )
        return true
      },
      emptied: async () => expectNoAbort(),
    })
    expect(await kv.count({ prefix: 'small/', ...CALL })).toBe(SMALL_KEYS)
    expectNoAbort()
  },
)

test('the command, HTTP and Redis report an exceeded quota with its remedy', async (context) => {
  const cluster = await processCluster({ ids, consensus: 'raft', shards: 1 })
  context.onTestFinished(() => cluster.remove())
  const redisPort = await freePort()
  const flags = (id: string): string[] => [
    '--quota-bytes',
    String(MIB),
    ...(id === 'a' ? ['--redis', String(redisPort)] : []),
  ]
  await Promise.all(ids.map((id) => cluster.start(id, flags(id))))
  await using kv = await cluster.client()
  const put = (key: string, bytes: number): Promise<Response> =>
    fetch(urlOf(cluster, `/v1/kv/${key}`), { method: 'PUT', body: new Uint8Array(bytes) })
  const redis = connect(redisPort, '127.0.0.1').on('error', () => {})
  context.onTestFinished(() => void redis.destroy())
  const send = async (command: string): Promise<string> => {
    redis.write(`${command}\r\n`)
    return String(await once(redis, 'data'))
  }
  const containing = (text: string): unknown => expect.stringContaining(text)
  const remedy = containing('quota; delete keys')

  await kv.put('first', new Uint8Array(900_000), CALL)
  expect(await cluster.run('status')).toMatchObject({
    code: 0,
    out: containing('85% of 1 MiB quota (nearly full)'),
  })
  expect((await put('second', 200_000)).ok).toBe(true)
  const refused = await put('third', 1)
  expect([refused.status, await refused.json()]).toEqual([
    507,
    { error: { code: 'NO_SPACE', message: remedy } },
  ])
  expect(await send('SET third 1')).toMatch(/^-OOM .*quota; delete keys/)
  expect(await cluster.run('put', 'third', '1')).toMatchObject({ code: 6, err: remedy })
  expect(await cluster.run('status')).toMatchObject({
    code: 6,
    err: containing('quota exceeded on'),
  })
  const metrics = async (): Promise<string> => (await fetch(urlOf(cluster, '/metrics'))).text()
  await expect.poll(metrics, { timeout: 30_000 }).toMatch(/^kv_quota_used_bytes\S* 1100139$/m)
  expect(await send('DEL first')).toBe(':1\r\n')
  expect(await send('SET third 1')).toBe('+OK\r\n')
})
