// One host of the suite `live-swap`. Its callers run in the same process.
import { setTimeout as sleep } from 'node:timers/promises'
import { openStore } from 'quorate'
import type { Store } from 'quorate'
import { raft } from 'quorate/raft'
import { SLOW, followOrders } from '../custom-store/processes.ts'
import type { HostSettings } from '../custom-store/processes.ts'
import { atFixedRate } from '../growth/fixed-rate.ts'

/** The `version` of a host that runs Raft without `switchable`. */
export const UNWRAPPED = 2
const VALUE = 'x'.repeat(100)
const FILL_BYTES = 10_000

/** What the callers saw at a fixed rate. */
export interface Calls {
  failed: number
  longestMs: number
}

/** What the parent process can ask of a host. */
export class Orders {
  readonly #kv: Store['kv']
  #puts = 0

  constructor({ kv }: Store) {
    this.#kv = kv
  }

  async fill(megabytes: number): Promise<void> {
    const value = new Uint8Array(FILL_BYTES).fill(1)
    let left = (megabytes * 1e6) / FILL_BYTES
    const caller = async (): Promise<void> => {
      while (left > 0) await this.#kv.put(`data/${left--}`, value, SLOW)
    }
    await Promise.all(Array.from({ length: 64 }, caller))
  }

  async throughput(ms: number): Promise<{ perSecond: number }> {
    const [began, puts] = [performance.now(), this.#puts]
    const caller = async (): Promise<void> => {
      while (performance.now() < began + ms) await this.#put()
    }
    await Promise.all(Array.from({ length: 64 }, caller))
    return { perSecond: (1_000 * (this.#puts - puts)) / (performance.now() - began) }
  }

  async load(perSecond: number, seconds: number): Promise<Calls> {
    const calls = { failed: 0, longestMs: 0 }
    await atFixedRate(perSecond, perSecond * seconds, async (dueMs) => {
      await this.#put().catch(() => calls.failed++)
      calls.longestMs = Math.max(calls.longestMs, performance.now() - dueMs)
    })
    return calls
  }

  /** Changes to the other algorithm, under a load that begins before the change and ends after it. */
  async swap(perSecond: number): Promise<Calls & { durationMs: number }> {
    const progress = async () => (await this.#kv.status()).consensus
    const next = (await progress())?.algorithm === 'raft' ? 'paxos' : 'raft'
    const loads = [this.load(perSecond, 1)]
    const timer = setInterval(() => loads.push(this.load(perSecond, 1)), 1_000)
    await sleep(200)
    const began = performance.now()
    await this.#kv.admin.setConsensus(next)
    for (let now; now?.algorithm !== next || now.pending > 0; now = await progress())
      await sleep(20)
    const durationMs = performance.now() - began
    await sleep(200)
    clearInterval(timer)
    const calls = await Promise.all(loads)
    return {
      durationMs,
      failed: calls.reduce((sum, { failed }) => sum + failed, 0),
      longestMs: Math.max(...calls.map(({ longestMs }) => longestMs)),
    }
  }

  /** Gives every cluster the same leaders, a third on each host. */
  async spreadLeaders(): Promise<void> {
    const { hosts, shards } = await this.#kv.status()
    for (const { shard, leader } of shards) {
      const { id } = hosts[shard % hosts.length]!
      if (leader !== id) await this.#kv.admin.transferLeader(shard, id, SLOW)
    }
  }

  #put(): Promise<unknown> {
    return this.#kv.put(`key/${this.#puts++ % 1_000}`, VALUE)
  }
}

/** Runs a host in this process. */
export async function runHost({ id, data, peers, version }: HostSettings): Promise<void> {
  const consensus = version === UNWRAPPED ? { ...raft(), sharedOptions: undefined } : undefined
  const store = await openStore({ id, data, peers, consensus, quotaBytes: Infinity })
  await followOrders(store, new Orders(store))
}
