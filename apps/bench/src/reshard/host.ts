// One host of the suite `reshard`. Its callers run in the same process.
import { setTimeout as sleep } from 'node:timers/promises'
import { defineStore, openStore } from 'quorate'
import type { Store } from 'quorate'
import { SLOW, followOrders } from '../custom-store/processes.ts'
import type { HostSettings } from '../custom-store/processes.ts'
import { atFixedRate } from '../growth/fixed-rate.ts'

/** What is resharded. An order names a kind by its index. */
export const KINDS = ['records', 'keys'] as const
export const SHARDS = { from: 16, to: 64 }
const VALUE = 'x'.repeat(100)
const FILL_BYTES = 10_000
/** The status asks every host, so a shorter interval would disturb the calls. */
const LOOK_MS = 400

const rows = defineStore({
  name: 'rows',
  shards: SHARDS.from,
  perKey: { value: '' },
  commands: { put: (row, value: string) => void (row.value = value) },
})

/** What the callers saw at a fixed rate. */
export interface Calls {
  failed: number
  longestMs: number
}

/** What one reshard has cost. */
export interface Resharded extends Calls {
  durationMs: number
  /** The highest usage of a quota, as a ratio to that host's usage before. */
  peakRatio: number
}

/** What the parent process can ask of a host. */
export class Orders {
  readonly #store: Store
  readonly #rows
  #hasRecords = false
  #puts = 0

  constructor(store: Store) {
    this.#store = store
    this.#rows = store.use(rows)
  }

  /** Also chooses the kind for all later orders. */
  async fill(kind: number, megabytes: number): Promise<void> {
    this.#hasRecords = KINDS[kind] === 'records'
    const value = 'x'.repeat(FILL_BYTES)
    let left = (megabytes * 1e6) / FILL_BYTES
    const caller = async (): Promise<void> => {
      while (left > 0) await this.#put(`data/${left--}`, value, SLOW)
    }
    await Promise.all(Array.from({ length: 64 }, caller))
  }

  async load(perSecond: number, seconds: number): Promise<Calls> {
    const calls = { failed: 0, longestMs: 0 }
    await atFixedRate(perSecond, perSecond * seconds, async (dueMs) => {
      await this.#put(`key/${this.#puts++ % 1_000}`, VALUE).catch(() => calls.failed++)
      calls.longestMs = Math.max(calls.longestMs, performance.now() - dueMs)
    })
    return calls
  }

  /** Names another host that leads a shard. */
  async otherLeader(): Promise<string> {
    const { shards, sets = [] } = await this.#store.kv.status(SLOW)
    const ofRecords = sets.find(({ name }) => name === rows.name)?.store?.shards ?? []
    const leader = (this.#hasRecords ? ofRecords : shards)
      .map((shard) => shard.leader)
      .find((id) => id !== undefined && id !== this.#store.host.id)
    if (leader === undefined) throw new Error('no other host leads a shard; run the suite again')
    return leader
  }

  /** Reshards under a load that begins before the first step and ends after the last. */
  async reshard(perSecond: number): Promise<Resharded> {
    const { admin } = this.#store.kv
    const before = await this.#usage()
    let peakRatio = 1
    const loads = [this.load(perSecond, 1)]
    const timer = setInterval(() => loads.push(this.load(perSecond, 1)), 1_000)
    await sleep(LOOK_MS)
    const began = performance.now()
    await admin.reshard(SHARDS.to, { ...SLOW, store: this.#hasRecords ? rows.name : undefined })
    while (!(await this.#isComplete())) {
      for (const [id, bytes] of await this.#usage())
        peakRatio = Math.max(peakRatio, bytes / before.get(id)!)
      await sleep(LOOK_MS)
    }
    const durationMs = performance.now() - began
    // The old shards of the last step are still deleting their data.
    await sleep(1_000)
    clearInterval(timer)
    const calls = await Promise.all(loads)
    return {
      durationMs,
      peakRatio,
      failed: calls.reduce((sum, { failed }) => sum + failed, 0),
      longestMs: Math.max(...calls.map(({ longestMs }) => longestMs)),
    }
  }

  async #isComplete(): Promise<boolean> {
    const reshard = (await this.#store.kv.admin.placement(SLOW)).reshards?.at(-1)
    if (reshard === undefined) throw new Error('the shard map has not recorded the reshard')
    return reshard.floors.length === reshard.steps
  }

  /** The bytes that count against the quota of each host that has responded. */
  async #usage(): Promise<Map<string, number>> {
    const { hosts } = await this.#store.kv.status(SLOW)
    return new Map(
      hosts.flatMap(({ id, usedBytes }) => (usedBytes === undefined ? [] : [[id, usedBytes]])),
    )
  }

  #put(key: string, value: string, options?: typeof SLOW): Promise<unknown> {
    return this.#hasRecords
      ? this.#rows.key(key, options).put(value)
      : this.#store.kv.put(key, value, options)
  }
}

/** Runs a host in this process. */
export async function runHost({ id, data, peers }: HostSettings): Promise<void> {
  // A host reports its usage only if it has a quota.
  const options = { id, data, peers, shards: SHARDS.from, quotaBytes: 2 ** 40 }
  const store = await openStore({ ...options, stores: [rows] })
  await followOrders(store, new Orders(store))
}
