// What a put costs with on-disk state: the bytes of a small put, how often a large value is written, and the rate of
// random puts beside a store in memory. It needs a build. The second row needs Linux.
//
//   bench disk-writes [--rows small,large,rate] [--seconds 10] [--cache-bytes 4194304] [--dir DIRECTORY]
//                     [--keys 1000000] [--values 2000]
import { createCipheriv } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { createRandom } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import type { HostedKv, KvDatabase } from '@quorate/kv'
import { ClassicLevel } from 'classic-level'
import { openStore } from 'quorate'
import { closedLoop } from './durable-puts/load.ts'
import { record, round } from './record.ts'
import { patient, withCluster } from './disk-writes/cluster.ts'
import { runHost } from './disk-writes/hosts.ts'
import type { HostSetup } from './disk-writes/hosts.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rows: { type: 'string', default: 'small,large,rate' },
    keys: { type: 'string', default: '1000000' },
    values: { type: 'string', default: '2000' },
    seconds: { type: 'string', default: '10' },
    'cache-bytes': { type: 'string', default: '4194304' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const smallKeys = checkInteger('--keys', Number(values.keys), 100_001)
const largeValues = checkInteger('--values', Number(values.values), 1)
const seed = Number(process.env['SOAK_SEED'] ?? 1)
const random = createRandom(seed)
const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16, seed), Buffer.alloc(16))
const KEY_BYTES = 16
/** The batches of a fill leave the code of single puts unoptimized: the first puts take three times the CPU time. */
const WARM_UP_PUTS = 50_000

const keyOf = (number: number): string => `user/${String(number).padStart(11, '0')}`
const incompressible = (length: number): Uint8Array => noise.update(Buffer.alloc(length))

async function repeat(count: number, clients: number, job: () => Promise<unknown>): Promise<void> {
  let left = count
  const client = async (): Promise<void> => {
    while (left-- > 0) await job()
  }
  await Promise.all(Array.from({ length: clients }, client))
}

async function fill(
  kv: Pick<HostedKv, 'batch' | 'shardOf'>,
  from: number,
  to: number,
  valueBytes: number,
): Promise<void> {
  for (let first = from; first < to; first += 4_000) {
    const bytes = incompressible(4_000 * valueBytes)
    const shards = new Map<number, { type: 'put'; key: string; value: Uint8Array }[]>()
    for (let at = 0; at < Math.min(4_000, to - first); at++) {
      const key = keyOf(first + at)
      const shard = kv.shardOf(key)
      if (!shards.has(shard)) shards.set(shard, [])
      shards
        .get(shard)
        ?.push({ type: 'put', key, value: bytes.subarray(at * valueBytes, (at + 1) * valueBytes) })
    }
    await Promise.all([...shards.values()].map((puts) => kv.batch(puts, patient)))
  }
}

/** Bytes of keys and values given to the database for each random 64-byte put, by the number of keys in the shard. */
async function small(data: string): Promise<object> {
  await using level = new ClassicLevel(join(data, 'database'))
  const database: KvDatabase = level
  const batch = database.batch.bind(database)
  let bytes = 0
  database.batch = (writes, options) => {
    for (const write of writes)
      bytes += write.key.length + (write.type === 'put' ? write.value.length : 0)
    return batch(writes, options)
  }
  // The default share of one of 16 shards.
  await using store = await openStore({
    data,
    shards: 1,
    kv: { database, databaseCacheBytes: 8_388_608 },
  })
  const bytesPerPut: Record<number, number> = {}
  for (const [from, keys] of [
    [0, 100_000],
    [100_000, smallKeys],
  ] as const) {
    await fill(store.kv, from, keys, 64 - KEY_BYTES)
    const put = (): Promise<unknown> =>
      store.kv.put(keyOf(random.below(keys)), incompressible(64 - KEY_BYTES), patient)
    await repeat(6_000, 100, put)
    bytes = 0
    await repeat(25_000, 100, put)
    bytesPerPut[keys] = round(bytes / 25_000)
  }
  return { bytesPerPut }
}

/** All bytes that a host writes, log included, in multiples of the 100 kB values put after the first `--values`. */
async function large(data: string): Promise<object> {
  await using store = await openStore({ data, state: 'disk' })
  const written = (): number =>
    Number(/wchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1])
  const times = async (count: number, next: () => number): Promise<number> => {
    const before = written()
    await repeat(count, 16, () => store.kv.put(keyOf(next()), incompressible(100_000), patient))
    return round((written() - before) / count / 100_000)
  }
  let keys = 0
  await times(largeValues, () => keys++)
  const newKeys = await times(largeValues, () => keys++)
  return {
    values: largeValues,
    timesWritten: { newKeys, overwrites: await times(largeValues, () => random.below(keys)) },
  }
}

/** Random puts of 116 bytes from 64 clients to three hosts, whose keys and values are ten times their cache. */
async function rate(directory: string): Promise<object> {
  const cacheBytes = Number(values['cache-bytes'])
  const load = { clients: 64, seconds: Number(values.seconds), valueBytes: 100, label: '' }
  const keys = Math.ceil((10 * cacheBytes) / (KEY_BYTES + load.valueBytes))
  const measure = (setup: Omit<HostSetup, 'id'>): Promise<{ perSecond: number; p99Ms: number }> =>
    withCluster(setup, async ({ kv, hosts }) => {
      await fill(kv, 0, keys, load.valueBytes)
      await Promise.all([...hosts.values()].map((host) => host.caughtUp()))
      await repeat(WARM_UP_PUTS, load.clients, () =>
        kv.put(keyOf(random.below(keys)), incompressible(load.valueBytes), patient),
      )
      const { perSecond, p99Ms } = await closedLoop(
        (_, value) => kv.put(keyOf(random.below(keys)), value, patient),
        load,
      )
      return { perSecond: round(perSecond), p99Ms: round(p99Ms) }
    })
  const memory = await measure({ directory, state: 'memory' })
  const disk = await measure({ directory, state: 'disk', cacheBytes })
  return { keys, cacheBytes, memory, disk, ratio: round(disk.perSecond / memory.perSecond) }
}

if (positionals[0] === 'host') await runHost(JSON.parse(positionals[1] as string) as HostSetup)
else {
  console.log(`SOAK_SEED=${seed}`)
  const rows = new Map(Object.entries({ small, large, rate }))
  for (const name of values.rows.split(',')) {
    const measure = rows.get(name)
    if (measure === undefined)
      throw new Error(`--rows must name small, large or rate, got "${name}"`)
    const directory = await mkdtemp(join(values.dir, 'quorate-bench-'))
    let result
    try {
      result = await measure(directory)
      console.log(name, result)
    } finally {
      await rm(directory, { recursive: true })
    }
    record(`disk-writes-${name}`, { seed, ...result })
  }
}
