// What a change between Raft and Paxos costs the callers of three processes with 16 shards. With --overhead, what
// `switchable` costs between changes. The clusters of a comparison take turns.
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { HOSTS, withHosts } from './custom-store/processes.ts'
import type { HostSettings, Hosts } from './custom-store/processes.ts'
import { UNWRAPPED, runHost } from './live-swap/host.ts'
import type { Calls, Orders } from './live-swap/host.ts'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'

type Cluster = Hosts<Orders>

const { values } = parseArgs({
  options: {
    host: { type: 'string' },
    overhead: { type: 'boolean', default: false },
    port: { type: 'string', default: '7801' },
    rate: { type: 'string', default: '500' },
    rounds: { type: 'string', default: '4' },
    megabytes: { type: 'string', default: '500' },
  },
})
const [rate, rounds, megabytes] = [
  Number(values.rate),
  Number(values.rounds),
  Number(values.megabytes),
]

async function restart(cluster: Cluster, version: number): Promise<void> {
  await Promise.all(HOSTS.map((id) => cluster.kill(id)))
  await Promise.all(HOSTS.map((id) => cluster.start(id, version)))
  await cluster.order('a', 'spreadLeaders')
}

function swap(cluster: Cluster): ReturnType<Orders['swap']> {
  return cluster.order('a', 'swap', rate) as ReturnType<Orders['swap']>
}

/** Kills a host that leads a third of the shards. */
async function kill(cluster: Cluster): Promise<Calls> {
  const [calls] = await Promise.all([
    cluster.order('a', 'load', rate, 1),
    sleep(200).then(() => cluster.kill('b')),
  ])
  await cluster.start('b', 1)
  await cluster.order('a', 'spreadLeaders')
  // Otherwise the next slice would include the compilation of the restarted host's code.
  await cluster.order('a', 'throughput', 1_000)
  return calls as Calls
}

function medianOf<Figure extends string>(
  slices: readonly Record<NoInfer<Figure>, number>[],
  figure: Figure,
): number {
  return round(median(slices.map((slice) => slice[figure])))
}

async function measureOverhead(plain: Cluster, wrapped: Cluster, swapped: Cluster): Promise<void> {
  // The compiler settings of `quorate serve`. Without them, Node 20 keeps compiling for minutes.
  if (process.versions.v8.startsWith('11.3.'))
    process.execArgv.push('--interrupt-budget=8000', '--max-inlined-bytecode-size-cumulative=200')
  const clusters = [wrapped, plain, swapped]
  for (const cluster of clusters) await restart(cluster, cluster === plain ? UNWRAPPED : 1)
  await swap(swapped)
  await swap(swapped)
  const sliceOf = (ms: number) => (cluster: Cluster) =>
    cluster.order('a', 'throughput', ms) as ReturnType<Orders['throughput']>
  // Until the hosts have compiled their code, the clusters that wait take CPU time from the other.
  await alternate(clusters, 5, sliceOf(4_000))
  for (const cluster of clusters) await cluster.order('a', 'spreadLeaders')
  // A slice affects the next one, so each cluster takes every place in the order.
  const slices = new Map(clusters.map((cluster) => [cluster, [] as { perSecond: number }[]]))
  for (let turn = 0; turn < 15 * rounds; turn++) {
    const measured = await alternate(clusters, 2, sliceOf(100))
    clusters.forEach((cluster, at) => slices.get(cluster)!.push(...measured[at]!))
    clusters.push(clusters.shift()!)
  }
  const rowOf = (cluster: Cluster): object => ({
    perSecond: medianOf(slices.get(cluster)!, 'perSecond'),
    toUnwrapped: ratio(slices.get(cluster)!, slices.get(plain)!, 'perSecond'),
  })
  const results = { neverSwapped: rowOf(wrapped), afterTwoSwaps: rowOf(swapped) }
  console.log(results)
  record('live-swap-overhead', results)
}

async function measureSwaps(first: Cluster, second: Cluster): Promise<void> {
  for (const cluster of [first, second]) await cluster.order('a', 'spreadLeaders')
  await first.order('a', 'throughput', 10_000)
  const firstSwaps = [await swap(first), await swap(first)]
  await first.order('a', 'fill', 5)
  await second.order('a', 'fill', megabytes)
  await second.order('a', 'throughput', 3_000)
  const [small = [], large = []] = await alternate([first, second], rounds, swap)
  const [swaps, kills]: [Calls[], Calls[]] = [[], []]
  while (kills.length < rounds) {
    swaps.push(await swap(first))
    kills.push(await kill(first))
  }
  const all = [...firstSwaps, ...small, ...large, ...swaps]
  const results = {
    rate,
    megabytes,
    swaps: all.length,
    failedCalls: all.reduce((sum, { failed }) => sum + failed, 0),
    longestCall: {
      swapMs: medianOf(swaps, 'longestMs'),
      killMs: medianOf(kills, 'longestMs'),
      ratio: ratio(swaps, kills, 'longestMs'),
    },
    duration: {
      smallMs: medianOf(small, 'durationMs'),
      largeMs: medianOf(large, 'durationMs'),
      ratio: ratio(large, small, 'durationMs'),
    },
  }
  console.log(results)
  record('live-swap', results)
}

if (values.host === undefined) {
  const withCluster = (at: number, use: (cluster: Cluster) => Promise<void>): Promise<void> =>
    withHosts(import.meta.url, Number(values.port) + at * HOSTS.length, use)
  await withCluster(0, (first) =>
    withCluster(1, (second) =>
      values.overhead
        ? withCluster(2, (third) => measureOverhead(first, second, third))
        : measureSwaps(first, second),
    ),
  )
} else await runHost(JSON.parse(values.host) as HostSettings)
