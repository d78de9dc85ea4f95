// Three simulated hosts that run the items and the accounts, and a remote client of each store.
import { connectStore, createCluster, hostStore, serveStores } from '@quorate/cluster'
import type { EachResults, HostStoreOptions, StandaloneCluster } from '@quorate/cluster'
import { createRandom } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { HostStart } from '@quorate/sim'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { hostsOnDisk } from '@quorate/test-support/storage/hosts-on-disk'
import { assert } from 'vitest'
import { simulatedHosts } from '../simulated-hosts.ts'
import { accountStore } from './account-store.ts'
import { INDEXES, itemStore } from './item-store.ts'
import type { IndexId, Release } from './item-store.ts'

export const HOSTS: readonly string[] = ['a', 'b', 'c']
/** Every fault ends much sooner, so a timeout is a hang. */
export const PATIENT = { timeoutMs: 40_000 }
const SYNC_MS = 2
const READ_MS_MAX = 20

/** A client whose `each` takes any options. */
export interface Ranges<Result> {
  each(options: object): Record<string, () => EachResults<Result>>
}

export type OnHost = Awaited<ReturnType<typeof openStores>>
export type ModelHosts = Awaited<ReturnType<typeof modelHosts>>
export type Clients = Awaited<ReturnType<ModelHosts['connect']>>

async function openStores(
  cluster: StandaloneCluster,
  release: Release,
  disk: HostStoreOptions,
  { listener }: HostStart,
) {
  const { id, clock, random } = cluster.host
  const stamps = random.fork('stamps')
  const items = hostStore(
    cluster,
    itemStore(release, () => stamps.below(1_000)),
    disk,
  )
  const accounts = hostStore(
    cluster,
    accountStore(release.version, (ms) => sleep(clock, ms)),
    disk,
  )
  await serveStores({
    cluster,
    stores: [items, accounts],
    listener,
    advertise: id,
    allowRecords: () => true,
  })
  return { cluster, release, items, accounts }
}

export async function modelHosts(seed: number, consensus: ConsensusFactory) {
  const disks = createRandom(seed).fork('disks')
  const releases: Release[] = []
  const databases = new Map<string, FakeDatabase>()
  const running = new Map<string, OnHost>()
  /** When a host last ran without each index while no other running host had it. */
  const undeclaredMs = new Map<IndexId, number>()

  function diskOf({ id, clock }: Host): HostStoreOptions {
    if (!hostsOnDisk(seed).includes(id)) return {}
    const database = databases.get(id)?.afterCrash() ?? new FakeDatabase()
    database.beforeWrite = () => sleep(clock, SYNC_MS)
    // A read of a range returns the keys of its start, and may end after later writes.
    const keys = database.keys.bind(database)
    database.keys = (range) => ({
      async all() {
        const [found] = await Promise.all([
          keys(range).all(),
          sleep(clock, disks.below(READ_MS_MAX)),
        ])
        return found
      },
    })
    databases.set(id, database)
    return { database, databaseCacheBytes: disks.below(2) === 0 ? 1_024 : 1_000_000 }
  }
  function noteUndeclared(): void {
    const declared = [...running.values()].flatMap(({ release }) => release.indexes)
    for (const index of Object.keys(INDEXES) as IndexId[])
      if (!declared.includes(index)) undeclaredMs.set(index, sim.nowMs)
  }
  const { sim, driver, finish } = await simulatedHosts({
    seed,
    consensus,
    hosts: HOSTS,
    onKill: (id) => void running.delete(id),
    async open(host, at, start) {
      const options = { host, consensus, members: HOSTS, intervalMs: 500, quotaBytes: Infinity }
      const cluster = await createCluster(options)
      const stores = await openStores(cluster, releases[at]!, diskOf(host), start)
      noteUndeclared()
      running.set(host.id, stores)
      return {
        cluster,
        answer: async (_shard, _name, [use]) => (use as (on: OnHost) => unknown)(stores),
      }
    },
  })

  return {
    sim,
    finish,
    sleep: (ms: number) => driver.sleep(ms),
    kill: (id: string) => driver.kill(id),
    start: (id: string, release: Release) => driver.start(id, releases.push(release) - 1),
    /** Call this while the host is down. */
    wipe(id: string): void {
      sim.wipe(id)
      databases.delete(id)
    },
    /** Rejects with the code `KILLED` if the host is down or goes down. */
    on: <Result>(id: string, use: (on: OnHost) => Result) =>
      driver.call(id, 0, 'use', [use]) as Promise<Awaited<Result>>,
    /** Whether there was a moment since `sinceMs` at which no running host declared the index. */
    wasUndeclared(index: IndexId, sinceMs: number): boolean {
      noteUndeclared()
      return (undeclaredMs.get(index) ?? -1) >= sinceMs
    },
    async until(what: string, isOver: () => Promise<boolean>): Promise<void> {
      const untilMs = sim.nowMs + PATIENT.timeoutMs
      while (!(await isOver())) {
        assert.isBelow(sim.nowMs, untilMs, `${what} did not end`)
        await driver.sleep(200)
      }
    },
    /** The client of the items knows all indexes, by their ids. */
    async connect() {
      const optionsOf = (name: string) => {
        const { clock, random, dialer } = sim.client(name)
        return { clock, random, dialer, ...PATIENT }
      }
      const all: Release = { version: 2, indexes: Object.keys(INDEXES) as IndexId[] }
      const items = itemStore(all, () => 0, String)
      const accounts = accountStore(2, (ms) => driver.sleep(ms))
      return {
        items: await connectStore(items, HOSTS, optionsOf('items')),
        accounts: await connectStore(accounts, HOSTS, optionsOf('accounts')),
      }
    },
  }
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}
