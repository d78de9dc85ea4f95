// The cost of many prefix watches on three processes, beside etcd: idle CPU, and the put rate with watches of other keys
// and with one matching watch per put. Slices alternate with a second cluster that has no watches. Needs Linux.
// The part `clients` measures the idle CPU of one host whose clients each have a watch.
//
//   bench watches [--parts watches,clients] [--watches 10000] [--clients 1000]
//                 [--seconds 0.8] [--idle 8] [--warm-up 8] [--port 17700] [--dir DIRECTORY]
import { mkdtemp, rm } from 'node:fs/promises'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { hasEtcd, startEtcd } from './durable-puts/etcd.ts'
import type { MeasuredStore } from './durable-puts/etcd.ts'
import { closedLoop } from './durable-puts/load.ts'
import type { LoopResult, Put } from './durable-puts/load.ts'
import { startQuorate } from './durable-puts/quorate.ts'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'
import { cpuPercent } from './watches/cpu.ts'
import { etcdWatches } from './watches/etcd.ts'
import { idleClients } from './watches/idle-clients.ts'
import { quorateWatches } from './watches/quorate.ts'

const { values } = parseArgs({
  options: {
    parts: { type: 'string', default: 'watches,clients' },
    clients: { type: 'string', default: '1000' },
    watches: { type: 'string', default: '10000' },
    seconds: { type: 'string', default: '0.8' },
    idle: { type: 'string', default: '8' },
    'warm-up': { type: 'string', default: '8' },
    port: { type: 'string', default: '17700' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const PORT = Number(values.port)
const CALLERS = 64
const SETTLE_MS = 3_000
const EVENTS_TIMEOUT_MS = 20_000
const prefixes = Array.from({ length: Number(values.watches) }, (_, at) => `user/${at}/`)

interface WatchedStore extends MeasuredStore {
  readonly pids: readonly number[]
  /** Resolves once all watches have started. */
  watch(onEvent: () => void): Promise<unknown>
}

async function quorate(directory: string, port: number): Promise<WatchedStore> {
  const store = await startQuorate(directory, port, { consensus: 'raft', shards: 16 })
  return { ...store, watch: (onEvent) => quorateWatches(store.client, prefixes, onEvent) }
}

async function etcd(directory: string, port: number): Promise<WatchedStore> {
  const store = await startEtcd(directory, port)
  return { ...store, watch: (onEvent) => etcdWatches(store.session, prefixes, onEvent) }
}

function rate(put: Put, seconds = Number(values.seconds)): Promise<LoopResult> {
  return closedLoop(put, { clients: CALLERS, seconds, valueBytes: 256, label: 'watches' })
}

function liveHeapBytes(): number {
  globalThis.gc?.()
  return process.memoryUsage().heapUsed
}

async function measure(
  store: WatchedStore,
  plain: MeasuredStore,
  warmUpSeconds: number,
): Promise<object> {
  let [written, events] = [0, 0]
  await rate(store.put, warmUpSeconds)
  await rate(plain.put, warmUpSeconds)
  const heapBefore = liveHeapBytes()
  await store.watch(() => events++)
  const heapBytesPerWatch = round((liveHeapBytes() - heapBefore) / prefixes.length)
  // Node recompiles the request path once it has seen the requests of watches.
  await rate(store.put, warmUpSeconds / 2)
  const matching: Put = (_, value) => store.put(`${prefixes[written++ % prefixes.length]}k`, value)
  const [base = [], other = [], own = []] = await alternate(
    [plain.put, store.put, matching],
    7,
    rate,
  )
  const putsWithoutWatches = round(median(base.map(({ perSecond }) => perSecond)))
  const notMatchingRatio = ratio(other, base, 'perSecond')
  const matchingRatio = ratio(own, base, 'perSecond')
  await sleep(SETTLE_MS)
  const [idleClientPercent, ...idleHostPercent] = await cpuPercent(
    [process.pid, ...store.pids],
    Number(values.idle),
  )
  // Shows that every watch was alive during the idle time.
  const unwritten = [...prefixes]
  const writeRest = async (): Promise<void> => {
    for (; unwritten.length > 0; written++)
      await store.put(`${unwritten.pop()}last`, new Uint8Array(1))
  }
  await Promise.all(Array.from({ length: CALLERS }, writeRest))
  for (let waitedMs = 0; waitedMs < EVENTS_TIMEOUT_MS; waitedMs += 100) {
    if (events === written)
      return {
        store: store.name,
        heapBytesPerWatch,
        idleClientPercent,
        idleHostPercent,
        putsWithoutWatches,
        notMatchingRatio,
        matchingRatio,
      }
    await sleep(100)
  }
  throw new Error(`${store.name} delivered ${events} events for ${written} puts`)
}

async function run(start: typeof etcd, warmUpSeconds: number): Promise<object> {
  const directory = await mkdtemp(join(values.dir, 'quorate-bench-'))
  const stores: WatchedStore[] = []
  try {
    for (const port of [PORT, PORT + 50])
      stores.push(await start(await mkdtemp(join(directory, 'store-')), port))
    return await measure(stores[0]!, stores[1]!, warmUpSeconds)
  } finally {
    for (const store of stores) await store.stop()
    await rm(directory, { recursive: true, force: true })
  }
}

async function manyWatches(): Promise<void> {
  const loadBefore = loadavg()[0]
  const rows = [await run(quorate, Number(values['warm-up']))]
  if (hasEtcd()) rows.push(await run(etcd, 1))
  else
    console.error(
      'etcd is not installed (Debian packages etcd-server and etcd-client): measured without it',
    )
  console.table(rows)
  record('watches', { watches: prefixes.length, callers: CALLERS, loadBefore, rows })
}

async function manyClients(): Promise<void> {
  const loadBefore = loadavg()[0]
  const directory = await mkdtemp(join(values.dir, 'quorate-bench-'))
  try {
    const row = await idleClients({
      directory,
      port: PORT,
      clients: Number(values.clients),
      settleSeconds: Number(values['warm-up']),
      seconds: 2 * Number(values.idle),
    })
    console.table([row])
    record('watches-clients', { loadBefore, ...row })
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

const parts = new Map([
  ['watches', manyWatches],
  ['clients', manyClients],
])
for (const name of values.parts.split(',')) {
  const part = parts.get(name)
  if (part === undefined) throw new Error(`--parts must name watches or clients, got "${name}"`)
  await part()
}
