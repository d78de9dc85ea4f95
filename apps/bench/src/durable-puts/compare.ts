// Measures stores in turn, round after round, and compares each with the last.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { median, record, round } from '../record.ts'
import type { MeasuredStore, ReadableStore } from './etcd.ts'
import { hasEtcd, startEtcd } from './etcd.ts'
import type { LoopResult, Put } from './load.ts'
import { closedLoop } from './load.ts'
import { startQuorate } from './quorate.ts'

/** The size of each value. */
export const VALUE_BYTES = 256
/** With etcd, only the client has code to compile. */
const ETCD_WARM_UP_SECONDS = 6

/** The options of a comparison, for `parseArgs`. */
export const comparisonOptions = {
  seconds: { type: 'string', default: '8' },
  'warm-up': { type: 'string', default: '20' },
  rounds: { type: 'string', default: '3' },
  clients: { type: 'string', default: '64,1,256' },
  consensus: { type: 'string', default: 'raft' },
  shards: { type: 'string', default: '16' },
  connections: { type: 'string', default: '1' },
  port: { type: 'string', default: '17400' },
  record: { type: 'string' },
  dir: { type: 'string' },
} as const

type Values = Readonly<
  Record<Exclude<keyof typeof comparisonOptions, 'dir' | 'record'>, string>
> & {
  readonly dir?: string
  /** Names the file of results. Default: the suite. */
  readonly record?: string
}
type Start<Store> = (directory: string) => Promise<Store>
type Run = LoopResult & { readonly store: string }

/** Quorate with each of the listed algorithms and shard counts, then etcd if it is installed. */
export function quorateAndEtcd(values: Values): Start<ReadableStore>[] {
  const [port, connections] = [Number(values.port), Number(values.connections)]
  const layouts = values.shards
    .split(',')
    .map((shards) => (shards === 'auto' ? shards : Number(shards)))
  const ours = values.consensus.split(',').flatMap((consensus) =>
    layouts.map(
      (shards): Start<ReadableStore> =>
        (directory) =>
          startQuorate(directory, port, { consensus, shards, connections }),
    ),
  )
  if (hasEtcd()) return [...ours, (directory) => startEtcd(directory, port + 100, connections)]
  console.error(
    'etcd is not installed (Debian packages etcd-server and etcd-client): measured without it',
  )
  return ours
}

/** Runs the operation that `prepare` returns on each store, then prints and records the medians. */
export async function compare<Store extends MeasuredStore>(
  suite: string,
  values: Values,
  starts: readonly Start<Store>[],
  prepare: (store: Store) => Put | Promise<Put>,
): Promise<void> {
  const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
  const warmUp = Number(values['warm-up'])
  const counts = values.clients.split(',').map(Number)
  const runs: Run[] = []
  const warmUps: object[] = []
  for (const start of Array.from({ length: rounds }, () => starts).flat()) {
    const directory = await mkdtemp(join(values.dir ?? tmpdir(), 'quorate-bench-'))
    let store: Store | undefined
    try {
      store = await start(directory)
      const operation = await prepare(store)
      // Otherwise the first row measures the compiler, which shares the cores with the hosts.
      const warm = await closedLoop(operation, {
        clients: 64,
        seconds: store.name.startsWith('etcd') ? Math.min(warmUp, ETCD_WARM_UP_SECONDS) : warmUp,
        valueBytes: VALUE_BYTES,
        label: '64',
      })
      warmUps.push({
        store: store.name,
        perSecond: round(warm.perSecond),
        p50Ms: round(warm.p50Ms),
        p99Ms: round(warm.p99Ms),
      })
      for (const clients of counts) {
        const options = { clients, seconds, valueBytes: VALUE_BYTES, label: String(clients) }
        runs.push({ store: store.name, ...(await closedLoop(operation, options)) })
      }
    } finally {
      await store?.stop()
      await rm(directory, { recursive: true, force: true })
    }
  }
  const rows = runs.slice(0, starts.length * counts.length).map((run) => summarise(run, runs))
  console.log('during the warm-up:', warmUps)
  console.table(rows)
  record(values.record ?? suite, {
    valueBytes: VALUE_BYTES,
    connections: Number(values.connections),
    rounds,
    seconds,
    warmUp,
    warmUps,
    rows,
  })
}

/** The medians of a store, and those of its ratio to the last store within a round. */
function summarise({ store, clients }: Run, runs: readonly Run[]): object {
  const runsOf = (name: string | undefined): Run[] =>
    runs.filter((run) => run.store === name && run.clients === clients)
  const peers = runsOf(runs.at(-1)?.store)
  const of = (pick: (run: Run, peer: Run) => number): number =>
    round(median(runsOf(store).map((run, turn) => pick(run, peers[turn] as Run))))
  return {
    store,
    clients,
    perSecond: of((run) => run.perSecond),
    p50Ms: of((run) => run.p50Ms),
    p99Ms: of((run) => run.p99Ms),
    throughputRatio: of((run, peer) => run.perSecond / peer.perSecond),
    p99Ratio: of((run, peer) => run.p99Ms / peer.p99Ms),
  }
}
