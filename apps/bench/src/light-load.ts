// Latency as a small service sees it: fresh hosts without a warm-up, and one call at a time with pauses, beside etcd.
//
//   bench light-load [--rounds 10] [--calls 30] [--shards auto,16] [--consensus raft] [--dir DIRECTORY] [--port 17400]
//                    [--baseline CHECKOUT]
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { checkInteger } from '@quorate/core/internal'
import {
  clusterOptions,
  etcdWithOwnClient,
  onPorts,
  quorateClusters,
} from './durable-puts/compare.ts'
import type { ReadableStore } from './durable-puts/etcd.ts'
import type { Call } from './durable-puts/load.ts'
import { VALUE_BYTES } from './durable-puts/load.ts'
import { median, record, round } from './record.ts'
import { alternate, ratio, withStores } from './slices.ts'

const PAUSE_MS = 20
/** Lets the last cluster finish its start. */
const SETTLE_MS = 3_000
const { values } = parseArgs({
  options: {
    ...clusterOptions,
    baseline: { type: 'string' },
    rounds: { type: 'string', default: '10' },
    calls: { type: 'string', default: '30' },
  },
})
const rounds = checkInteger('--rounds', Number(values.rounds), 1)
const calls = checkInteger('--calls', Number(values.calls), 1)
const value = new Uint8Array(VALUE_BYTES)
let keys = 0

/** In milliseconds. */
type Latencies = Record<Call, number>

async function timeAfterPause(store: ReadableStore, call: Call, key: string): Promise<number> {
  await sleep(PAUSE_MS)
  if (store.generator !== undefined) return store.generator.time(call, key)
  const before = performance.now()
  await (call === 'put' ? store.put(key, value) : store.get(key))
  return performance.now() - before
}

async function putAndGet(store: ReadableStore): Promise<Latencies> {
  const key = `bench/light/${keys++}`
  return {
    put: await timeAfterPause(store, 'put', key),
    get: await timeAfterPause(store, 'get', key),
  }
}

function medians(all: readonly Latencies[]): Latencies {
  return { put: median(all.map(({ put }) => put)), get: median(all.map(({ get }) => get)) }
}

function byRound(all: readonly Latencies[]): Latencies[] {
  return Array.from({ length: rounds }, (_, at) => medians(all.slice(at * calls, (at + 1) * calls)))
}

const clusters = [...quorateClusters(values), ...etcdWithOwnClient()]
await withStores(onPorts(clusters, Number(values.port)), values.dir, async (stores) => {
  await sleep(SETTLE_MS)
  const times = await alternate(stores, rounds * calls, putAndGet)
  const etcd = times[stores.findIndex(({ name }) => name.startsWith('etcd'))]
  const rows = (['put', 'get'] as const).flatMap((call) =>
    stores.map(({ name }, at) => ({
      store: name,
      call,
      p50Ms: round(medians(times[at]!)[call]),
      ratioToEtcd: etcd && ratio(byRound(times[at]!), byRound(etcd), call),
    })),
  )
  console.table(rows)
  record('light-load', { valueBytes: VALUE_BYTES, pauseMs: PAUSE_MS, rounds, calls, rows })
})
