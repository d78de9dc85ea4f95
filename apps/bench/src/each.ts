// A query over many records: `each` beside `keys()` with one call per key, and the latency of commands during `each`.
// Three hosts run in processes of their own, with the default number of shards, and the callers run in the first.
import { parseArgs } from 'node:util'
import { defineStore, openStore } from 'quorate'
import type { Store } from 'quorate'
import { SLOW, fail, followOrders, withHosts } from './custom-store/processes.ts'
import type { HostSettings, Hosts } from './custom-store/processes.ts'
import { atFixedRate } from './growth/fixed-rate.ts'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'

const CALLERS = 64
const SLICE_SECONDS = 3

const { values } = parseArgs({
  options: {
    records: { type: 'string', default: '100000' },
    rate: { type: 'string', default: '300' },
    rounds: { type: 'string', default: '3' },
    port: { type: 'string', default: '27881' },
    host: { type: 'string' },
  },
})

const tenants = defineStore({
  name: 'tenants',
  perKey: { plan: 'free', limit: 1_000, used: 0 },
  commands: { record: (tenant) => ++tenant.used },
  queries: { usage: ({ limit, used }) => ({ limit, used }) },
})

async function inParallel(
  callers: number,
  count: number,
  call: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0
  const caller = async (): Promise<void> => {
    while (next < count) await call(next++)
  }
  await Promise.all(Array.from({ length: callers }, caller))
}

/** What the parent process can ask of a host. */
class Orders {
  readonly #tenants
  #records = 0
  #calls = 0

  constructor(store: Store) {
    this.#tenants = store.use(tenants)
  }

  async fill(records: number): Promise<void> {
    this.#records = records
    await this.#tenants.key('tenant/0', SLOW).record()
    await inParallel(4_096, records, (at) => this.#tenants.key(`tenant/${at}`, SLOW).record())
  }

  /** The milliseconds for all records beside commands, with one call per key (side 0) or with `each` (side 1). */
  async readAll(side: number, perSecond: number): Promise<number> {
    const commands: Promise<void>[] = []
    const timer = setInterval(() => commands.push(this.#command()), 1_000 / perSecond)
    const began = performance.now()
    const seen = await (side === 0 ? this.#callPerKey() : this.#each())
    const ms = performance.now() - began
    clearInterval(timer)
    await Promise.all(commands)
    if (seen !== this.#records) throw new Error(`read ${seen} of ${this.#records} records`)
    return ms
  }

  /** The p99 of commands in milliseconds, alone (side 0) or while `each` runs without a pause (side 1). */
  async p99(side: number, perSecond: number): Promise<number> {
    const latencies: number[] = []
    const count = perSecond * SLICE_SECONDS
    const scan = async (): Promise<void> => {
      while (latencies.length < count) await this.#each()
    }
    const command = async (dueMs: number): Promise<void> => {
      await this.#command()
      latencies.push(performance.now() - dueMs)
    }
    await Promise.all([atFixedRate(perSecond, count, command), ...(side === 1 ? [scan()] : [])])
    return latencies.sort((a, b) => a - b)[Math.floor(0.99 * count)]!
  }

  async #command(): Promise<void> {
    const key = `tenant/${(this.#calls++ * 7_919) % this.#records}`
    await this.#tenants.key(key).record().catch(fail)
  }

  async #each(): Promise<number> {
    let seen = 0
    for await (const [, { used }] of this.#tenants.each().usage()) seen += Math.sign(used)
    return seen
  }

  async #callPerKey(): Promise<number> {
    let seen = 0
    let after: string | undefined
    do {
      const { keys, next } = await this.#tenants.keys({ after, limit: 1_000 })
      await inParallel(CALLERS, keys.length, async (at) => {
        const { used } = await this.#tenants.key(keys[at]!).usage()
        seen += Math.sign(used)
      })
      after = next
    } while (after !== undefined)
    return seen
  }
}

/** The medians of sides 0 and 1, and the ratio of side 1 to side 0. */
async function compare(rounds: number, slice: (side: number) => Promise<unknown>): Promise<object> {
  const sides = await alternate([0, 1], rounds, async (side) => ({
    ms: (await slice(side)) as number,
  }))
  const [baseline, withEach] = sides.map((slices) => round(median(slices.map(({ ms }) => ms))))
  return { baseline, withEach, ratio: ratio<'ms'>(sides[1]!, sides[0]!, 'ms') }
}

async function measure({ order }: Hosts<Orders>): Promise<void> {
  const [records, rate, rounds] = [
    Number(values.records),
    Number(values.rate),
    Number(values.rounds),
  ]
  await order('a', 'fill', records)
  // The first listing sorts the keys, for both sides.
  const firstMs = round((await order('a', 'readAll', 1, rate)) as number)
  const allRecordsMs = await compare(rounds, (side) => order('a', 'readAll', side, rate))
  const commandP99Ms = await compare(2 * rounds + 1, (side) => order('a', 'p99', side, rate))
  const results = { records, shards: tenants.shards, rate, firstMs, allRecordsMs, commandP99Ms }
  console.log(results)
  record('each', results)
}

if (values.host === undefined) await withHosts(import.meta.url, Number(values.port), measure)
else {
  const { id, data, peers } = JSON.parse(values.host) as HostSettings
  const store = await openStore({
    id,
    data,
    peers,
    shards: 1,
    stores: [tenants],
    quotaBytes: 2 ** 30,
  })
  await followOrders(store, new Orders(store))
}
