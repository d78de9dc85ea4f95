// What a change between Raft and Paxos costs the callers of three processes with 16 shards. With --overhead, what
// `switchable` costs between changes. Two clusters take turns: the second holds the large data set, or runs plain Raft.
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

async function compareRates(clusters: readonly Cluster[]): Promise<object> {
  const slice = (cluster: Cluster) =>
    cluster.order('a', 'throughput', 250) as ReturnType<Orders['throughput']>
  // Until the hosts have compiled their code, the cluster that waits takes CPU time from the other.
  await alternate(clusters, 4, (cluster) => cluster.order('a', 'throughput', 3_500))
  for (const cluster of clusters) await cluster.order('a', 'spreadLeaders')
  const [wrapped = [], plain = []] = await alternate(clusters, 12 * rounds, slice)
  return {
    perSecond: medianOf(wrapped, 'perSecond'),
    toUnwrapped: ratio(wrapped, plain, 'perSecond'),
  }
}

function medianOf<Figure extends string>(
  slices: readonly Record<NoInfer<Figure>, number>[],
  figure: Figure,
): number {
  return round(median(slices.map((slice) => slice[figure])))
}

async function measureOverhead(first: Cluster, second: Cluster): Promise<void> {
  await Promise.all([restart(first, 1), restart(second, UNWRAPPED)])
  const neverSwapped = await compareRates([first, second])
  await swap(first)
  await swap(first)
  const results = { neverSwapped, afterTwoSwaps: await compareRates([first, second]) }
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
  const measure = values.overhead ? measureOverhead : measureSwaps
  const port = Number(values.port)
  await withHosts<Orders>(import.meta.url, port, (first) =>
    withHosts<Orders>(import.meta.url, port + HOSTS.length, (second) => measure(first, second)),
  )
} else await runHost(JSON.parse(values.host) as HostSettings)
