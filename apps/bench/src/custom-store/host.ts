// One host of the suite `custom-store`. Version 2 of its store renames a field of every row.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Quorate from 'quorate'
import type { Store } from 'quorate'
import { median, round } from '../record.ts'
import { HOSTS, SLOW, fail, followOrders, handOver } from './processes.ts'
import type { HostSettings } from './processes.ts'

interface State {
  scores: Record<string, number>
  rows: Record<string, { text: string; count?: number; total?: number }>
}

function renameCount({ rows }: State): void {
  for (const row of Object.values(rows)) {
    row.total = row.count ?? 0
    delete row.count
  }
}

const scoresOf = ({ defineStore }: typeof Quorate, version: number) =>
  defineStore({
    name: 'scores',
    version,
    initial: { scores: {}, rows: {} } as State,
    migrations: version === 2 ? { 2: renameCount } : {},
    commands: {
      add: ({ scores }, key: string) => (scores[key] = (scores[key] ?? 0) + 1),
      fill({ rows }, from: number, count: number, bytes: number) {
        for (let n = from; n < from + count; n++)
          rows[`row/${n}`] = { text: `${n}`.padEnd(bytes - 35), count: 1 }
      },
    },
    queries: {
      score: ({ scores }, key: string) => scores[key],
      isMigrated: ({ rows }, n: number) => rows[`row/${n}`]?.total === 1,
    },
  })

export type Usage = Readonly<Record<'calls' | 'cpuUs', number>>

/** What the parent process can ask of a host. */
export class Orders {
  readonly #store: Store
  readonly #client
  readonly #shard
  #keys = 0
  #longestCallMs = 0

  constructor(store: Store, scores: ReturnType<typeof scoresOf>) {
    this.#store = store
    this.#client = store.use(scores)
    this.#shard = this.#client.shard(0, SLOW)
  }

  /** Alternates slices of commands and of increments. The first four pairs are a warm-up. */
  async compare(callers: number): Promise<object> {
    const pairs: (readonly [number, number])[] = []
    while (pairs.length < 11) {
      const own = await this.#rate(callers, (key) => this.#shard.add(key))
      pairs.push([own, await this.#rate(callers, (key) => this.#store.kv.increment(key, 1))])
    }
    const warm = pairs.slice(4)
    const ratio = round(median(warm.map(([own, kv]) => own / kv)))
    return { callers, perSecond: round(median(warm.map(([own]) => own))), ratio }
  }

  commands(callers: number): Promise<number> {
    return this.#rate(callers, (key) => this.#shard.add(key), 200)
  }

  commandsToOneKey(callers: number): Promise<number> {
    return this.#rate(callers, (key) => this.#client.key('one', SLOW).add(key), 200)
  }

  commandsToManyKeys(callers: number): Promise<number> {
    return this.#rate(callers, (key) => this.#client.key(key, SLOW).add(key), 200)
  }

  queries(callers: number): Promise<number> {
    return this.#rate(callers, (key) => this.#shard.score(key), 200)
  }

  /** The calls that this host has made, and the processor time of its process. */
  usage(): Usage {
    const { user, system } = process.cpuUsage()
    return { calls: this.#keys, cpuUs: user + system }
  }

  async follow(leader: number): Promise<void> {
    await this.#shard.add(this.#nextKey())
    await handOver(this.#store, HOSTS[leader]!)
  }

  async fill(rows: number, bytes: number): Promise<void> {
    const step = Math.ceil(200_000 / bytes)
    for (let from = 0; from < rows; from += step) await this.#shard.fill(from, step, bytes)
  }

  /** Sixteen callers, each with a pause of 10 ms. */
  async startLoad(): Promise<void> {
    const caller = async (): Promise<void> => {
      for (;;) {
        const began = performance.now()
        await this.#shard.add(this.#nextKey())
        this.#longestCallMs = Math.max(this.#longestCallMs, performance.now() - began)
        await sleep(10)
      }
    }
    for (let n = 0; n < 16; n++) caller().catch(fail)
    await sleep(5_000)
  }

  async snapshot(): Promise<object> {
    const [delays, began] = [monitorEventLoopDelay({ resolution: 1 }), performance.now()]
    delays.enable()
    await sleep(10)
    for (const replica of this.#store.host.replicas()) await replica.takeSnapshot()
    return { ms: round(performance.now() - began), longestBlockMs: round(delays.max / 1e6) }
  }

  async awaitMigration(rows: number): Promise<object> {
    while (!(await this.#shard.isMigrated(rows - 1))) await sleep(100)
    await sleep(2_000)
    return { longestCallMs: round(this.#longestCallMs) }
  }

  #nextKey(): string {
    return `player/${this.#keys++ % 10_000}`
  }

  async #rate(callers: number, call: (key: string) => Promise<unknown>, ms = 700): Promise<number> {
    const [began, keys] = [performance.now(), this.#keys]
    const caller = async (): Promise<void> => {
      while (performance.now() < began + ms) await call(this.#nextKey())
    }
    await Promise.all(Array.from({ length: callers }, caller))
    return (1_000 * (this.#keys - keys)) / (performance.now() - began)
  }
}

/** Runs a host in this process. */
export async function runHost({
  version,
  library = 'quorate',
  ...settings
}: HostSettings): Promise<void> {
  const quorate = (await import(library)) as typeof Quorate
  const scores = scoresOf(quorate, version)
  const store = await quorate.openStore({ ...settings, shards: 1, stores: [scores] })
  await followOrders(store, new Orders(store, scores))
}
