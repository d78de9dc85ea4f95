// Compares clusters of three processes in alternating slices.
import { record } from '../record.ts'
import { alternate, summarise, withStores } from '../slices.ts'
import type { Start } from '../slices.ts'
import { hasEtcdLoad, startEtcdWithGoClient } from './etcd-load.ts'
import type { MeasuredStore, ReadableStore } from './etcd.ts'
import { hasEtcd, startEtcd } from './etcd.ts'
import type { Load, LoopResult } from './load.ts'
import { VALUE_BYTES, closedLoop } from './load.ts'
import { startBaseline, startQuorate } from './quorate.ts'

/** With a native server, only the client has code to compile. */
const NATIVE_WARM_UP_SECONDS = 3
const PORTS_PER_CLUSTER = 30

/** The options that choose the clusters, for `parseArgs`. */
export const clusterOptions = {
  consensus: { type: 'string', default: 'raft' },
  shards: { type: 'string', default: 'auto,16' },
  port: { type: 'string', default: '17400' },
  dir: { type: 'string' },
} as const

/** The options of a comparison, for `parseArgs`. */
export const comparisonOptions = {
  ...clusterOptions,
  seconds: { type: 'string', default: '0.8' },
  'warm-up': { type: 'string', default: '12' },
  rounds: { type: 'string', default: '7' },
  clients: { type: 'string', default: '1,64,256' },
  connections: { type: 'string', default: '1' },
  record: { type: 'string' },
} as const

type Values = Readonly<
  Record<Exclude<keyof typeof comparisonOptions, 'dir' | 'record'>, string>
> & {
  readonly dir?: string
  /** Names the file of results. Default: the suite. */
  readonly record?: string
}

/** Starts a cluster on the ports from `port`. */
export type StartCluster<Store> = (
  directory: string,
  port: number,
  connections: number,
) => Promise<Store>

/** Quorate with each of the listed algorithms and shard counts, each followed by the same cluster of the `baseline` checkout. */
export function quorateClusters(
  values: Pick<Values, 'consensus' | 'shards'> & { readonly baseline?: string },
): StartCluster<ReadableStore>[] {
  const { baseline } = values
  const builds =
    baseline === undefined
      ? [startQuorate]
      : [startQuorate, startBaseline.bind(undefined, baseline)]
  const layouts = values.shards
    .split(',')
    .map((shards) => (shards === 'auto' ? shards : Number(shards)))
  return values.consensus.split(',').flatMap((consensus) =>
    layouts.flatMap((shards) =>
      builds.map(
        (start): StartCluster<ReadableStore> =>
          (directory, port, connections) =>
            start(directory, port, { consensus, shards, connections }),
      ),
    ),
  )
}

/** A list with the peer, or a warning and an empty list. */
export function ifInstalled<Peer>(isInstalled: boolean, packages: string, peer: Peer): Peer[] {
  if (!isInstalled) console.error(`a peer is left out: install Debian's ${packages}`)
  return isInstalled ? [peer] : []
}

/** etcd with the Node client, if it is installed. */
export function etcdCluster(): (typeof startEtcd)[] {
  return ifInstalled(hasEtcd(), 'etcd-server and etcd-client', startEtcd)
}

/** etcd with its own client, or with a warning and the Node client if the load generator is missing. */
export function etcdWithOwnClient(): StartCluster<ReadableStore>[] {
  if (!hasEtcd()) return etcdCluster()
  if (hasEtcdLoad()) return [startEtcdWithGoClient]
  console.error(
    'etcd runs with the slower Node client: build etcd-load, as apps/bench/README.md describes',
  )
  return [startEtcd]
}

/** Gives each cluster its own ports. */
export function onPorts<Store>(
  clusters: readonly StartCluster<Store>[],
  port: number,
  connections = 1,
): Start<Store>[] {
  return clusters.map(
    (start, at) => (directory) => start(directory, port + at * PORTS_PER_CLUSTER, connections),
  )
}

/** Runs the load that `prepare` returns on each store, then prints and records the results. */
export function compare<Store extends MeasuredStore>(
  suite: string,
  values: Values,
  clusters: readonly StartCluster<Store>[],
  prepare: (store: Store) => Load | Promise<Load>,
): Promise<void> {
  const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
  const [warmUpSeconds, connections] = [Number(values['warm-up']), Number(values.connections)]
  return withStores(
    onPorts(clusters, Number(values.port), connections),
    values.dir,
    async (stores) => {
      const loads: Load[] = []
      for (const store of stores) {
        const load = await prepare(store)
        await warmUp(store, load, warmUpSeconds)
        loads.push(load)
      }
      const rows: object[] = []
      for (const clients of values.clients.split(',').map(Number)) {
        const slices = await alternate(loads, rounds, (load) => load(clients, seconds))
        rows.push(...rowsOf(stores, slices))
      }
      console.table(rows)
      record(values.record ?? suite, {
        valueBytes: VALUE_BYTES,
        connections,
        rounds,
        seconds,
        warmUp: warmUpSeconds,
        rows,
      })
    },
  )
}

/** Without it, the first rows measure the compiler, which shares the cores with the hosts. */
export async function warmUp(store: MeasuredStore, load: Load, secondsMax: number): Promise<void> {
  const seconds = store.isNative ? Math.min(secondsMax, NATIVE_WARM_UP_SECONDS) : secondsMax
  await load(64, seconds)
  await load(1, seconds / 6)
}

/** A row for each peer, and one for each pair of a Quorate cluster and a peer. Paxos is also paired with Raft, and a baseline only with the same setup. */
export function rowsOf(
  stores: readonly MeasuredStore[],
  slices: readonly LoopResult[][],
): object[] {
  const sides = stores.map(({ name }, at) => ({ store: name, own: slices[at]! }))
  const peers = sides.filter(({ store }) => !store.startsWith('quorate'))
  return sides.flatMap((side) => {
    const { store, own } = side
    const onRaft = sides.filter(
      (other) => other !== side && other.store === store.replace('paxos', 'raft'),
    )
    const comparable = peers.filter(
      (peer) =>
        !peer.store.startsWith('baseline') || peer.store === store.replace('quorate', 'baseline'),
    )
    const bases = [...comparable, ...onRaft]
    if (bases.length === 0 || peers.includes(side)) return [{ store, ...summarise(own, undefined) }]
    return bases.map((peer) => ({ store, ...summarise(own, peer.own), ratioTo: peer.store }))
  })
}

/** Puts by the store's load generator, or else by this process. */
export function putsOf({ generator, put }: MeasuredStore): Load {
  return (clients, seconds) =>
    generator?.loop('put', clients, seconds) ??
    closedLoop(put, { clients, seconds, valueBytes: VALUE_BYTES, label: String(clients) })
}
