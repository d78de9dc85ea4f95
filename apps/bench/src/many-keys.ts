// What many small keys cost one host: memory for each, the time from a restart to the first read of all shards, and
// how long a write waits while all shards take a snapshot.
// The limit beside it is a `Map` of the same strings.
//
//   bench many-keys [--keys 2000000] [--dir DIRECTORY]
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { HostedKv } from '@quorate/kv'
import { createKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryNetwork } from '@quorate/transport-memory'
import { writing } from './kv/stalls.ts'
import { record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '2000000' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const SHARDS = 16
const BATCH = 2_000
const KEYS = Math.ceil(Number(values.keys) / BATCH) * BATCH
const patient = { timeoutMs: 600_000 }

/** 16 bytes each, in an order that is not sorted. */
function entry(number: number): { readonly key: string; readonly value: string } {
  const digits = (Math.imul(number, 0x9e3779b1) >>> 0).toString().padStart(11, '0')
  return { key: ['user/', digits].join(''), value: ['name ', digits].join('') }
}

async function usedBytes(): Promise<NodeJS.MemoryUsage> {
  for (let turn = 0; turn < 2; turn++) await setImmediate(globalThis.gc?.())
  return process.memoryUsage()
}

async function withStore<T>(directory: string, job: (kv: HostedKv) => Promise<T>): Promise<T> {
  const transport = memoryNetwork().transport()
  await using host = await createHost({ id: 'a', transport, storage: fsStorage(directory) })
  const partitioner = hashRing({ members: ['a'], shards: SHARDS, replicas: 1 })
  await using kv = await createKv({ host, consensus: raft(), partitioner })
  return await job(kv)
}

/** The number of keys, once every shard has answered a linearizable read. */
async function keysOf(kv: HostedKv): Promise<number> {
  await kv.getMany(
    Array.from({ length: BATCH }, (_, at) => entry(at).key),
    patient,
  )
  return (await kv.status(patient)).shards.reduce((sum, { keys }) => sum + keys, 0)
}

/** Starts to measure; the result ends it, with the number of keys that are there. */
async function begin(what: string): Promise<(keys: number) => Promise<object>> {
  const before = await usedBytes()
  const [started, cpu] = [performance.now(), process.cpuUsage()]
  return async (keys) => {
    const seconds = round((performance.now() - started) / 1_000)
    const { user, system } = process.cpuUsage(cpu)
    if (keys !== KEYS) throw new Error(`${what}: ${keys} keys instead of ${KEYS}`)
    const { heapUsed, arrayBuffers } = await usedBytes()
    const heapBytesPerKey = round((heapUsed - before.heapUsed) / KEYS)
    const bufferBytesPerKey = round((arrayBuffers - before.arrayBuffers) / KEYS)
    const cpuSeconds = round((user + system) / 1e6)
    return { what, seconds, cpuSeconds, heapBytesPerKey, bufferBytesPerKey }
  }
}

/** Writes existing keys, first beside nothing and then beside a snapshot of every shard. */
async function stallsOf(kv: HostedKv): Promise<object[]> {
  const put = (number: number): Promise<unknown> => {
    const { key, value } = entry(number % KEYS)
    return kv.put(key, value, patient)
  }
  const snapshots = async (): Promise<void> => {
    await Promise.all(
      Array.from({ length: SHARDS }, async (_, at) => kv.replica(at)?.takeSnapshot()),
    )
  }
  return [
    { during: 'nothing', ...(await writing(put, () => setTimeout(2_000))) },
    { during: 'snapshots', ...(await writing(put, snapshots)) },
  ]
}

const rows: object[] = []
const stalls: object[] = []
const directory = await mkdtemp(join(values.dir, 'quorate-bench-'))
try {
  const loaded = await begin('load')
  await withStore(directory, async (kv) => {
    for (let first = 0; first < KEYS; first += BATCH) {
      await kv.batch(
        Array.from({ length: BATCH }, (_, at) => ({ type: 'put', ...entry(first + at) })),
        patient,
      )
    }
    rows.push(await loaded(await keysOf(kv)))
  })
  const replayed = await begin('restart from the log')
  await withStore(directory, async (kv) => {
    rows.push(await replayed(await keysOf(kv)))
    stalls.push(...(await stallsOf(kv)))
  })
  const restored = await begin('restart from snapshots')
  rows.push(await withStore(directory, async (kv) => restored(await keysOf(kv))))
} finally {
  await rm(directory, { recursive: true, force: true })
}
const filled = await begin('fill a Map')
const map = new Map<string, string>()
for (let number = 0; number < KEYS; number++) {
  const { key, value } = entry(number)
  map.set(key, value)
}
rows.push(await filled(map.size))
console.table(rows)
console.table(stalls)
record('many-keys', { keys: map.size, rows, stalls })
