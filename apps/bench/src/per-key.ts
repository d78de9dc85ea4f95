// Stores with `perKey`: the cost of a post beside many watched rooms, the command rate beside `initial`, and the longest
// call while all records migrate. Three hosts run in processes of their own, and the callers run in the first.
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { HOSTS, withHosts } from './custom-store/processes.ts'
import type { HostSettings, Hosts } from './custom-store/processes.ts'
import { runHost } from './per-key/host.ts'
import type { Orders } from './per-key/host.ts'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'

const POSTS = 40
const WARM_UP_ROUNDS = 3

const { values } = parseArgs({
  options: {
    rooms: { type: 'string', default: '2000' },
    records: { type: 'string', default: '1000000' },
    rounds: { type: 'string', default: '9' },
    parts: { type: 'string', default: 'watches,rates,migration' },
    port: { type: 'string', default: '27871' },
    host: { type: 'string' },
  },
})

async function total({ order }: Hosts<Orders>, name: 'cpuMs' | 'migrations'): Promise<number> {
  const figures = (await Promise.all(HOSTS.map((id) => order(id, name)))) as number[]
  return figures.reduce((sum, figure) => sum + figure)
}

/** The medians of sides 0 and 1, and the ratio of side 1 to side 0. */
async function compare(
  { order }: Hosts<Orders>,
  slice: (side: number) => Promise<unknown>,
): Promise<object> {
  const run = async (side: number) => ({ figure: (await slice(side)) as number })
  await alternate([0, 1], 1, run)
  for (const id of HOSTS) await order(id, 'follow')
  await alternate([0, 1], WARM_UP_ROUNDS, run)
  const sides = await alternate([0, 1], Number(values.rounds), run)
  const [baseline, measured] = sides.map((slices) =>
    round(median(slices.map(({ figure }) => figure))),
  )
  return { baseline, measured, ratio: ratio<'figure'>(sides[1]!, sides[0]!, 'figure') }
}

async function watches(hosts: Hosts<Orders>): Promise<object> {
  const rooms = Number(values.rooms)
  await hosts.order('a', 'watch', 0, 1)
  await hosts.order('a', 'watch', 1, rooms)
  const cpuMsPerPost = await compare(hosts, async (side) => {
    const before = await total(hosts, 'cpuMs')
    await hosts.order('a', 'post', side, POSTS)
    return ((await total(hosts, 'cpuMs')) - before) / POSTS
  })
  await hosts.order('a', 'unwatch')
  return { rooms, cpuMsPerPost }
}

async function rates(hosts: Hosts<Orders>): Promise<object> {
  const rows: object[] = []
  for (const shards of [1, 16]) {
    await hosts.order('a', 'createPlayers', shards)
    rows.push({
      shards,
      perSecond: await compare(hosts, (side) => hosts.order('a', 'rate', shards, side)),
    })
  }
  return rows
}

/** Hosts b and c restart with version 2. The records can migrate from the moment that c starts. */
async function migration(hosts: Hosts<Orders>): Promise<object> {
  const { order, start } = hosts
  const records = Number(values.records)
  const ask = async (name: keyof Orders): Promise<number> =>
    round((await order('a', name)) as number)
  await order('a', 'fill', records)
  await order('a', 'startLoad', records)
  const listing = {
    firstPageMs: await ask('list'),
    laterPageMs: await ask('list'),
    longestCallMs: await ask('longestCallMs'),
  }
  await order('b', 'close')
  await start('b', 2)
  await order('c', 'close')
  const restarts = { longestCallMs: await ask('longestCallMs') }
  const began = performance.now()
  await start('c', 2)
  const untilReadyMs = await ask('longestCallMs')
  // A migration can run twice, so reaching the number of records is not enough.
  for (let [before, count] = [-1, 0]; count < records || count > before;) {
    await sleep(1_000)
    before = count
    count = await total(hosts, 'migrations')
  }
  const seconds = round((performance.now() - began) / 1_000)
  const longestCallMs = { untilReadyMs, afterwardsMs: await ask('longestCallMs') }
  return { records, seconds, longestCallMs, restarts, listing }
}

async function measure(hosts: Hosts<Orders>): Promise<void> {
  const parts = Object.entries({ watches, rates, migration })
  const results: Record<string, object> = {}
  for (const [name, part] of parts)
    if (values.parts.split(',').includes(name))
      console.log(name, (results[name] = await part(hosts)))
  if (Object.keys(results).length === parts.length) record('per-key', results)
}

if (values.host !== undefined) await runHost(JSON.parse(values.host) as HostSettings)
else await withHosts(import.meta.url, Number(values.port), measure)
