// One host of the suite `per-key`. A store gets its shards at its first call, so later stores cost the earlier measurements nothing.
import { setTimeout as sleep } from 'node:timers/promises'
import { defineStore, openStore } from 'quorate'
import type { Store } from 'quorate'
import { SLOW, fail, followOrders, handOver } from '../custom-store/processes.ts'
import type { HostSettings } from '../custom-store/processes.ts'

const SLICE_MS = 700
const PLAYERS = 10_000
let migrations = 0

/** One shard, so that every watched room is beside the room that changes. */
const chats = ['one-room', 'many-rooms'].map((name) =>
  defineStore({
    name,
    shards: 1,
    perKey: { messages: [] as string[] },
    commands: {
      post({ messages }, text: string) {
        if (messages.push(text) > 20) messages.shift()
      },
    },
    queries: { recent: ({ messages }) => messages.slice(-20) },
  }),
)

const scores = [1, 16].map((shards) => ({
  initial: defineStore({
    name: `initial-${shards}`,
    shards,
    initial: {} as Record<string, { score: number }>,
    commands: { add: (players, key: string) => ++(players[key] ??= { score: 0 }).score },
  }),
  perKey: defineStore({
    name: `per-key-${shards}`,
    shards,
    perKey: { score: 0 },
    commands: { add: (player) => ++player.score },
  }),
}))

function renameCount(row: Record<string, number>): void {
  row['total'] = row['count']!
  delete row['count']
  migrations++
}

function rowsOf(version: number) {
  const field = version === 1 ? 'count' : 'total'
  return defineStore({
    name: 'rows',
    version,
    perKey: { [field]: 0 } as Record<string, number>,
    migrations: version === 2 ? { 2: renameCount } : {},
    commands: { add: (row) => ++row[field]! },
  })
}

/** Makes `count` calls, with enough in flight to fill the batches of all shards. */
async function callEach(count: number, call: (n: number) => Promise<unknown>): Promise<void> {
  let next = 1
  const caller = async (): Promise<void> => {
    while (next < count) await call(next++)
  }
  await call(0)
  await Promise.all(Array.from({ length: 4_096 }, caller))
}

/** What the parent process can ask of a host. */
export class Orders {
  readonly #store: Store
  readonly #rows
  /** The subscriptions of each chat. */
  readonly #watches: AsyncIterator<unknown>[][] = []
  /** When each call of the load that is in flight has begun. */
  readonly #inFlight = new Map<number, number>()
  #calls = 0
  #longestCallMs = 0

  constructor(store: Store, rows: ReturnType<typeof rowsOf>) {
    this.#store = store
    this.#rows = store.use(rows)
  }

  cpuMs(): number {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1_000
  }

  migrations(): number {
    return migrations
  }

  follow(): Promise<void> {
    return handOver(this.#store, 'a')
  }

  async watch(chat: number, rooms: number): Promise<void> {
    const client = this.#store.use(chats[chat]!)
    const keys = Array.from({ length: rooms }, (_, room) => `room/${room}`)
    await Promise.all(keys.map((key) => client.key(key, SLOW).post('hello')))
    this.#watches[chat] = keys.map((key) => client.watch.key(key, SLOW).recent())
    await Promise.all(this.#watches[chat].map((watch) => watch.next()))
  }

  /** Each post waits until its subscriber has it, so that no two posts share a round of queries. */
  async post(chat: number, posts: number): Promise<void> {
    for (let n = 0; n < posts; n++) {
      await this.#store
        .use(chats[chat]!)
        .key('room/0')
        .post(`post ${this.#calls++}`)
      await this.#watches[chat]![0]!.next()
    }
  }

  async unwatch(): Promise<void> {
    for (const watch of this.#watches.splice(0).flat()) await watch.return?.()
  }

  /** Otherwise the first slices would create players, and the later ones update them. */
  async createPlayers(shards: number): Promise<void> {
    for (const side of [0, 1]) await callEach(PLAYERS, this.#adder(shards, side))
  }

  /** One slice of commands from 64 callers, with `initial` (side 0) or `perKey` (side 1). */
  async rate(shards: number, side: number): Promise<number> {
    const [add, began, calls] = [this.#adder(shards, side), performance.now(), this.#calls]
    const caller = async (): Promise<void> => {
      while (performance.now() < began + SLICE_MS) await add(this.#calls++ % PLAYERS)
    }
    await Promise.all(Array.from({ length: 64 }, caller))
    return (1_000 * (this.#calls - calls)) / (performance.now() - began)
  }

  #adder(shards: number, side: number): (player: number) => Promise<number> {
    const pair = scores.find(({ initial }) => initial.shards === shards)!
    const [initial, perKey] = [this.#store.use(pair.initial), this.#store.use(pair.perKey)]
    return (player) => {
      const key = `player/${player}`
      return side === 0 ? initial.key(key, SLOW).add(key) : perKey.key(key, SLOW).add()
    }
  }

  async fill(records: number): Promise<void> {
    const began = performance.now()
    await callEach(records, (row) => this.#rows.key(`row/${row}`, SLOW).add())
    console.log(`created ${records} records in ${Math.round(performance.now() - began)} ms`)
  }

  /** The milliseconds for one page of keys. */
  async list(): Promise<number> {
    const began = performance.now()
    await this.#rows.keys({ limit: 1_000, ...SLOW })
    return performance.now() - began
  }

  /** Four callers, each with a pause of 10 ms, on records all over the store. */
  startLoad(records: number): void {
    const call = async (caller: number): Promise<void> => {
      for (;;) {
        const began = performance.now()
        this.#inFlight.set(caller, began)
        await this.#rows.key(`row/${(this.#calls++ * 7_919) % records}`, SLOW).add()
        this.#inFlight.delete(caller)
        this.#longestCallMs = Math.max(this.#longestCallMs, performance.now() - began)
        await sleep(10)
      }
    }
    for (let caller = 0; caller < 4; caller++) call(caller).catch(fail)
  }

  /** The longest call of the load since the last time that this was asked, including calls in flight. */
  longestCallMs(): number {
    const longest = Math.max(
      this.#longestCallMs,
      performance.now() - Math.min(...this.#inFlight.values()),
    )
    this.#longestCallMs = 0
    return longest
  }
}

/** Runs a host in this process. */
export async function runHost({ version, ...settings }: HostSettings): Promise<void> {
  const rows = rowsOf(version)
  const stores = [...chats, ...scores.flatMap(({ initial, perKey }) => [initial, perKey]), rows]
  const store = await openStore({ ...settings, shards: 1, stores, quotaBytes: 2 ** 30 })
  await followOrders(store, new Orders(store, rows))
}
