// What a reshard from 16 to 64 shards costs the callers of three processes, for records and for keys. It takes turns with
// a frozen leader and with a smaller store. Each slice has a new cluster, because replaced shards stay for ten minutes.
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { withHosts } from './custom-store/processes.ts'
import type { HostSettings, Hosts } from './custom-store/processes.ts'
import { median, record, round } from './record.ts'
import { KINDS, SHARDS, runHost } from './reshard/host.ts'
import type { Calls, Orders, Resharded } from './reshard/host.ts'
import { alternate, ratio } from './slices.ts'

type Cluster = Hosts<Orders>

const SMALL_MEGABYTES = 5
const WARM_UP_SECONDS = 4
/** Longer than the longest election timeout. */
const FROZEN_SECONDS = 3

const { values } = parseArgs({
  options: {
    host: { type: 'string' },
    only: { type: 'string' },
    port: { type: 'string', default: '7801' },
    rate: { type: 'string', default: '500' },
    rounds: { type: 'string', default: '1' },
    megabytes: { type: 'string', default: '300' },
  },
})
const [rate, rounds, megabytes] = [
  Number(values.rate),
  Number(values.rounds),
  Number(values.megabytes),
]

function reshard(cluster: Cluster): Promise<Resharded> {
  return cluster.order('a', 'reshard', rate) as Promise<Resharded>
}

/** Stops a host that leads some shards, and leaves its connections open. */
async function freeze(cluster: Cluster): Promise<Calls> {
  const leader = (await cluster.order('a', 'otherLeader')) as string
  const [calls] = await Promise.all([
    cluster.order('a', 'load', rate, FROZEN_SECONDS),
    sleep(200).then(() => cluster.freeze(leader)),
  ])
  return calls as Calls
}

function medianOf<Figure extends string>(
  slices: readonly Record<NoInfer<Figure>, number>[],
  figure: Figure,
): number {
  return round(median(slices.map((slice) => slice[figure])))
}

async function measure(kind: number): Promise<object> {
  const sideOf = (size: number, run: (cluster: Cluster) => Promise<Calls>) => async () => {
    let calls: Calls | undefined
    await withHosts<Orders>(import.meta.url, Number(values.port), async (cluster) => {
      await cluster.order('a', 'fill', kind, size)
      await cluster.order('a', 'load', rate, WARM_UP_SECONDS)
      calls = await run(cluster)
    })
    return calls
  }
  const sides = [
    sideOf(SMALL_MEGABYTES, freeze),
    sideOf(SMALL_MEGABYTES, reshard),
    sideOf(megabytes, reshard),
  ]
  const slices = await alternate(sides, rounds, (side) => side())
  const [frozen, small, large] = slices as [Calls[], Resharded[], Resharded[]]
  return {
    failedCalls: [...small, ...large].reduce((sum, { failed }) => sum + failed, 0),
    longestCall: {
      frozenMs: medianOf(frozen, 'longestMs'),
      smallMs: medianOf(small, 'longestMs'),
      largeMs: medianOf(large, 'longestMs'),
      smallToFrozen: ratio(small, frozen, 'longestMs'),
      largeToFrozen: ratio(large, frozen, 'longestMs'),
      largeToSmall: ratio(large, small, 'longestMs'),
    },
    peakToBefore: round(Math.max(...large.map(({ peakRatio }) => peakRatio))),
    duration: { smallMs: medianOf(small, 'durationMs'), largeMs: medianOf(large, 'durationMs') },
  }
}

if (values.host === undefined) {
  const { only } = values
  const kinds = KINDS.filter((kind) => kind === (only ?? kind))
  if (kinds.length === 0) throw new Error(`--only must be ${KINDS.join(' or ')}, got "${only}"`)
  // The compiler settings of `quorate serve`. Without them, Node 20 keeps compiling for minutes.
  if (process.versions.v8.startsWith('11.3.'))
    process.execArgv.push('--interrupt-budget=8000', '--max-inlined-bytecode-size-cumulative=200')
  const results: Record<string, unknown> = { shards: SHARDS, rate, megabytes, rounds }
  for (const kind of kinds) {
    results[kind] = await measure(KINDS.indexOf(kind))
    console.log(kind, results[kind])
  }
  record(only === undefined ? 'reshard' : `reshard-${only}`, results)
} else await runHost(JSON.parse(values.host) as HostSettings)
