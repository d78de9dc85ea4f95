// A cluster of the previous release is upgraded host by host while clients of both versions write, read, watch
// and run transactions: no request fails, nothing acknowledged is lost, and every mix of versions works.
import { describe, expect, it } from 'vitest'
import { decodeUtf8, systemClock } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { KvClient, KvTransaction } from '@quorate/kv'
import { PREVIOUS, hasReleases } from '../../../../scripts/release/releases.mjs'
import type { ProcessCluster } from '../support/processes.ts'
import { CLI, processCluster } from '../support/processes.ts'
import type { Release } from './released-build.ts'
import { buildRelease } from './released-build.ts'
import { sampledCases } from '../simulation/sample.ts'

const IDS = ['a', 'b', 'c']
/** Requests of each client that have to be answered in every mix of versions. */
const PHASE_REQUESTS = process.env['SIM_SAMPLE'] === '1' ? 24 : 100
const WORKERS = 4
/** Between phases, workers pause, so that the load leaves processor time to hosts that start. */
const PAUSE_MS = 60
const ACCOUNTS = Array.from({ length: 8 }, (_, at) => `account/${at}`)

/** An absent key counts as 0. */
function numbersOf(tx: KvTransaction, keys: readonly string[]): Promise<number[]> {
  return Promise.all(
    keys.map(async (key) => Number(decodeUtf8((await tx.get(key)) ?? Uint8Array.of()))),
  )
}

async function totalOf(client: KvClient): Promise<number> {
  const balances = await client.atomically((tx) => numbersOf(tx, ACCOUNTS))
  return balances.reduce((sum, balance) => sum + balance)
}

/** Writes keys and reads each back, and may also run transactions, in several loops, until it is told to stop. */
class Load {
  answered = 0
  /** The acknowledged transfers of each worker, by the key that counts them. */
  readonly transfers = new Map<string, number>()
  readonly failures: string[] = []
  readonly #client: KvClient
  readonly #name: string
  readonly #withTransactions: boolean
  readonly #acknowledged = new Map<string, string>()
  readonly #workers: Promise<void>[]
  #waiting: { readonly count: number; resolve(): void }[] = []
  #stopped = false

  constructor(name: string, client: KvClient, withTransactions: boolean) {
    this.#name = name
    this.#withTransactions = withTransactions
    this.#client = client
    this.#workers = Array.from({ length: WORKERS }, (_, worker) => this.#work(worker))
  }

  /** Resolves once `count` more requests have ended. */
  more(count: number): Promise<void> {
    const due = this.answered + this.failures.length + count
    return new Promise((resolve) => void this.#waiting.push({ count: due, resolve }))
  }

  async stop(): Promise<ReadonlyMap<string, string>> {
    this.#stopped = true
    await Promise.all(this.#workers)
    await this.#client.close()
    return this.#acknowledged
  }

  async #work(worker: number): Promise<void> {
    for (let count = 0; !this.#stopped; count++) {
      const key = `${this.#name}/${worker}/${count % 16}`
      const value = `${count}`
      await this.#request(`put ${key}`, async () => {
        await this.#client.put(key, value)
        this.#acknowledged.set(key, value)
      })
      await this.#request(`get ${key}`, async () => {
        const entry = await this.#client.get(key)
        if (entry?.text() !== value) throw new Error(`${entry?.text()} instead of ${value}`)
      })
      if (this.#withTransactions && count % 4 === worker) await this.#transact(worker, count)
      if (this.#waiting.length === 0) await sleep(systemClock(), PAUSE_MS * (worker + 1))
    }
  }

  /** Moves 1 between accounts that all workers share, counts that in the same transaction, and checks the total. */
  async #transact(worker: number, count: number): Promise<void> {
    const counter = `${this.#name}/transfers/${worker}`
    const [from, to] = [count, count + 3].map((at) => ACCOUNTS[at % ACCOUNTS.length] as string)
    const changes = Object.entries({ [from as string]: -1, [to as string]: 1, [counter]: 1 })
    await this.#request(`transfer ${counter}`, async () => {
      await this.#client.atomically(async (tx) => {
        const values = await numbersOf(
          tx,
          changes.map(([key]) => key),
        )
        for (const [at, [key, by]] of changes.entries())
          tx.put(key, `${(values[at] as number) + by}`)
      })
      this.transfers.set(counter, (this.transfers.get(counter) ?? 0) + 1)
    })
    await this.#request('total', async () => {
      const total = await totalOf(this.#client)
      if (total !== 0) throw new Error(`the accounts add up to ${total}`)
    })
  }

  async #request(what: string, run: () => Promise<void>): Promise<void> {
    try {
      await run()
      this.answered++
    } catch (error) {
      this.failures.push(`${what}: ${String(error)}`)
    }
    const ended = this.answered + this.failures.length
    for (const { count, resolve } of this.#waiting) if (count <= ended) resolve()
    this.#waiting = this.#waiting.filter(({ count }) => count > ended)
  }
}

/** Resolves once a watch has started, with a function that lists the keys of its events. */
async function watchKeys(client: KvClient): Promise<() => readonly string[]> {
  const seen: string[] = []
  await new Promise<unknown>((onStart, reject) => {
    const read = async (): Promise<void> => {
      for await (const event of client.watch({ prefix: 'watched/', onStart }))
        seen.push(event.keyText())
    }
    read().catch((error: Error) => {
      seen.push(String(error))
      reject(error)
    })
  })
  return () => seen.toSorted()
}

/** Upgrades a cluster under load, which has transactions if hosts are killed; what went wrong for a client is in the result. */
async function upgradeUnderLoad(
  consensus: string,
  release: Release,
  withKills = false,
): Promise<readonly string[]> {
  const builds = new Map(IDS.map((id) => [id, release.cli]))
  const build = (id: string): string => builds.get(id) as string
  const cluster: ProcessCluster = await processCluster({ ids: IDS, consensus, shards: 6, build })
  try {
    const { addresses, start, stop } = cluster
    await Promise.all(IDS.map((id) => start(id)))
    const old = (await import(release.client)) as {
      connect(options: object): Promise<KvClient>
      webSocketDialer(): unknown
    }
    const oldClient = await old.connect({ addresses, dialer: old.webSocketDialer() })
    const newClient = await cluster.client()
    const watches = await Promise.all([oldClient, newClient].map(watchKeys))
    const watched: string[] = []
    const loads = [new Load('old', oldClient, withKills), new Load('new', newClient, withKills)]
    const counts: Record<string, string> = {}
    const phase = async (name: string): Promise<void> => {
      const before = loads.map(({ answered }) => answered)
      await Promise.all(loads.map((load) => load.more(PHASE_REQUESTS)))
      counts[name] = loads.map(({ answered }, at) => answered - (before[at] as number)).join(' + ')
      const keys = Array.from({ length: 24 }, (_, at) => `watched/${name}/${at}`)
      await Promise.all(keys.map((key) => newClient.put(key, '')))
      watched.push(...keys)
      for (const seen of watches)
        await expect.poll(seen, { timeout: 30_000 }).toEqual(watched.toSorted())
    }
    await phase('three released hosts')
    for (const id of IDS) {
      const code = await (withKills ? cluster.kill(id).then(() => 0) : stop(id))
      // The released command ends with 130 where it took over a second to end in order.
      expect([0, 130]).toContain(code)
      builds.set(id, CLI)
      await phase(`without ${id}`)
      await start(id)
      await phase(`${id} upgraded`)
      if (!withKills) continue
      await cluster.kill(id)
      await phase(`upgraded ${id} killed`)
      await start(id)
      await phase(`${id} restarted`)
    }
    const acknowledged = await Promise.all(loads.map((load) => load.stop()))
    counts['in all, with stops and starts'] = loads.map(({ answered }) => answered).join(' + ')
    console.log(`${consensus}, requests of a released and of a new client:`, counts)
    const client = await cluster.client()
    for (const [key, value] of acknowledged.flatMap((each) => [...each])) {
      expect({ [key]: (await client.get(key))?.text() }).toEqual({ [key]: value })
    }
    for (const { transfers } of withKills ? loads : []) {
      const counted = await client.atomically((tx) => numbersOf(tx, [...transfers.keys()]))
      expect([transfers.size, ...counted]).toEqual([WORKERS, ...transfers.values()])
    }
    expect(await totalOf(client)).toBe(0)
    await client.close()
    return loads.flatMap(({ failures }) => failures)
  } finally {
    await cluster.remove()
  }
}

// A shallow clone has no release to build.
describe.skipIf(!hasReleases())('a cluster that is upgraded host by host', () => {
  it.each(sampledCases(['paxos', 'raft']))(
    'answers every request of clients of both versions (%s)',
    async (consensus) => {
      expect(await upgradeUnderLoad(consensus, await buildRelease(PREVIOUS))).toEqual([])
    },
  )

  it.each(sampledCases(['raft', 'paxos']))(
    'commits every transaction once when hosts of both versions are killed (%s)',
    async (consensus) => {
      expect(await upgradeUnderLoad(consensus, await buildRelease(PREVIOUS), true)).toEqual([])
    },
  )
})
