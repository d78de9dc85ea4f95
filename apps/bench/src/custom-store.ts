// A custom store beside `kv.increment`, and the snapshot and migration of a large shard under load. Three hosts run in
// processes of their own, and the callers run in the first.
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { runHost } from './custom-store/host.ts'
import type { Orders, Usage } from './custom-store/host.ts'
import { HOSTS, withHosts } from './custom-store/processes.ts'
import type { HostSettings, Hosts } from './custom-store/processes.ts'
import { median, record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '100' },
    'row-bytes': { type: 'string', default: '1000' },
    port: { type: 'string', default: '27861' },
    baseline: { type: 'string' },
    only: { type: 'string', multiple: true },
    host: { type: 'string' },
  },
})

async function measure({ start, order }: Hosts<Orders>): Promise<void> {
  const rowBytes = Number(values['row-bytes'])
  const rows = (Number(values.megabytes) * 1e6) / rowBytes
  const rates: object[] = []
  for (const leader of [1, 0]) {
    for (const id of HOSTS) await order(id, 'follow', leader)
    for (const callers of [64, 1])
      rates.push({ onLeader: leader === 0, ...((await order('a', 'compare', callers)) as object) })
  }
  await order('a', 'fill', rows, rowBytes)
  await order('a', 'startLoad')
  const snapshot = await order('a', 'snapshot')
  for (const id of HOSTS.slice(1)) {
    await order(id, 'close')
    await start(id, 2)
  }
  const migration = await order('a', 'awaitMigration', rows)
  console.log({ rates, snapshot, migration })
  record(`custom-store-${rowBytes}`, { rates, rows, rowBytes, snapshot, migration })
}

type Slice = Readonly<Record<'perSecond' | 'perCpuUs', number>>

/** The sum over all hosts. */
async function usageOf({ order }: Hosts<Orders>): Promise<Usage> {
  const all = (await Promise.all(HOSTS.map((id) => order(id, 'usage')))) as Usage[]
  return all.reduce((a, b) => ({ calls: a.calls + b.calls, cpuUs: a.cpuUs + b.cpuUs }))
}

/** Alternates slices between the clusters of two builds. The first 20 pairs are a warm-up. `--only` selects rows, and records nothing. */
async function compare(own: Hosts<Orders>, baseline: Hosts<Orders>): Promise<void> {
  for (const { order } of [own, baseline]) for (const id of HOSTS) await order(id, 'follow', 0)
  const rates: object[] = []
  for (const [calls, callers] of [
    ['commands', 64],
    ['commandsToOneKey', 64],
    ['commandsToManyKeys', 64],
    ['commands', 1],
    ['queries', 1],
  ] as const) {
    if (values.only?.includes(calls) === false) continue
    const sliceOf = async (hosts: Hosts<Orders>): Promise<Slice> => {
      const before = await usageOf(hosts)
      const perSecond = (await hosts.order('a', calls, callers)) as number
      const after = await usageOf(hosts)
      return { perSecond, perCpuUs: (after.calls - before.calls) / (after.cpuUs - before.cpuUs) }
    }
    const pairs: (readonly [Slice, Slice])[] = []
    while (pairs.length < 65) pairs.push([await sliceOf(own), await sliceOf(baseline)])
    const warm = pairs.slice(20)
    const ratioOf = (key: keyof Slice): number =>
      round(median(warm.map(([ours, theirs]) => ours[key] / theirs[key])))
    const perSecond = round(median(warm.map(([ours]) => ours.perSecond)))
    rates.push({
      calls,
      callers,
      perSecond,
      ratio: ratioOf('perSecond'),
      cpuRatio: ratioOf('perCpuUs'),
    })
  }
  console.log(rates)
  if (values.only === undefined) record('custom-store-baseline', { rates })
}

const [port, library] = [
  Number(values.port),
  values.baseline && pathToFileURL(values.baseline).href,
]
if (values.host !== undefined) await runHost(JSON.parse(values.host) as HostSettings)
else if (library === undefined) await withHosts(import.meta.url, port, measure)
else
  await withHosts<Orders>(import.meta.url, port, (own) =>
    withHosts<Orders>(
      import.meta.url,
      port + HOSTS.length,
      (other) => compare(own, other),
      library,
    ),
  )
