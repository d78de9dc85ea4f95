// How long one client takes to start many prefix watches on three processes, beside etcd. Each slice has a new cluster.
//
//   bench watch-start [--watches 10000] [--rounds 5] [--baseline CHECKOUT] [--port 17700] [--dir DIRECTORY]
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { etcdCluster } from './durable-puts/compare.ts'
import { startBaseline, startQuorate } from './durable-puts/quorate.ts'
import { median, record, round } from './record.ts'
import type { Start } from './slices.ts'
import { alternate, ratio, withStores } from './slices.ts'
import { etcdWatches } from './watches/etcd.ts'
import { quorateWatches } from './watches/quorate.ts'

const { values } = parseArgs({
  options: {
    watches: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '5' },
    baseline: { type: 'string' },
    port: { type: 'string', default: '17700' },
    dir: { type: 'string' },
  },
})
const PORT = Number(values.port)
/** Lets every shard elect a leader. */
const SETTLE_MS = 2_000
const prefixes = Array.from({ length: Number(values.watches) }, (_, at) => `user/${at}/`)

interface WatchedStore {
  readonly name: string
  watch(): Promise<unknown>
  stop(): Promise<void>
}

interface Slice {
  readonly store: string
  readonly startMs: number
}

function quorate(start: typeof startQuorate): Start<WatchedStore> {
  return async (directory) => {
    const store = await start(directory, PORT, { consensus: 'raft', shards: 16 })
    return { ...store, watch: () => quorateWatches(store.client, prefixes, () => {}) }
  }
}

const etcd = etcdCluster().map((start): Start<WatchedStore> => async (directory) => {
  const store = await start(directory, PORT + 50)
  return { ...store, watch: () => etcdWatches(store.session, prefixes, () => {}) }
})

async function timeStart(start: Start<WatchedStore>): Promise<Slice> {
  let slice: Slice | undefined
  await withStores([start], values.dir, async ([store]) => {
    globalThis.gc?.()
    await sleep(SETTLE_MS)
    const beganMs = performance.now()
    await store!.watch()
    slice = { store: store!.name, startMs: performance.now() - beganMs }
  })
  return slice!
}

const { baseline } = values
const builds = baseline === undefined ? [] : [quorate(startBaseline.bind(undefined, baseline))]
const sides = [quorate(startQuorate), ...builds, ...etcd]
const rounds = Number(values.rounds)
const slices = await alternate(sides, rounds, timeStart)
const rows = slices.map((own, at) => ({
  store: own[0]!.store,
  startMs: round(median(own.map(({ startMs }) => startMs))),
  quorateTakes: at === 0 ? undefined : ratio(slices[0]!, own, 'startMs'),
}))
console.table(rows)
record('watch-start', { watches: prefixes.length, rounds, rows })
