// A seeded schedule of faults and deployments, under the load of the items and the accounts.
import type { SetStatus } from '@quorate/cluster'
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { assert } from 'vitest'
import { AccountLoad } from './account-load.ts'
import type { Transfer } from './account-store.ts'
import { codeOf, pick, shuffled } from './draws.ts'
import type { Count } from './draws.ts'
import { ItemLoad } from './item-load.ts'
import type { Possible } from './item-model.ts'
import type { IndexId, Release } from './item-store.ts'
import { HOSTS, PATIENT, collect } from './model-hosts.ts'
import type { Clients, ModelHosts } from './model-hosts.ts'

export const FAULTS = [
  'crash',
  'blackout',
  'partition',
  'lost disk',
  'reshard',
  'migration',
  'added index',
  'changed index',
  'dropped index',
  'host without indexes',
] as const

type Fault = (typeof FAULTS)[number]

const FIRST: Release = { version: 1, indexes: ['byStatus1', 'byTag'] }
/** A schedule has two rounds. Each takes a backup during one of its faults, and ends by restoring that backup. */
const FAULTS_PER_ROUND = 3

interface Backup {
  readonly chunks: readonly Uint8Array[]
  readonly items: Possible
  readonly transfers: Transfer[]
}

export async function runSchedule(hosts: ModelHosts, seed: number, count: Count): Promise<void> {
  await Promise.all(HOSTS.map((id) => hosts.start(id, FIRST)))
  const clients = await hosts.connect()
  // A schedule has time for only the first faults of its list, so two consecutive seeds take one list from both ends.
  const faults = shuffled(createRandom(seed >>> 1), FAULTS)
  const schedule = new ModelSchedule(hosts, clients, createRandom(seed), count)
  await schedule.run(seed % 2 === 0 ? faults : faults.toReversed())
  await Promise.all([clients.items.close(), clients.accounts.close()])
}

class ModelSchedule {
  readonly #hosts: ModelHosts
  readonly #random: Random
  readonly #count: Count
  readonly #items: ItemLoad
  readonly #accounts: AccountLoad
  /** The release of all hosts, or the one that is being deployed. */
  #release = FIRST
  /** The indexes of this release and the previous one. */
  #readable = FIRST.indexes

  constructor(hosts: ModelHosts, clients: Clients, random: Random, count: Count) {
    this.#hosts = hosts
    this.#random = random.fork('schedule')
    this.#count = count
    this.#items = new ItemLoad(hosts, clients.items, random.fork('items'), count)
    this.#accounts = new AccountLoad(hosts, clients.accounts, random.fork('accounts'), count)
  }

  async run(faults: Fault[]): Promise<void> {
    await Promise.all([this.#items.fill(), this.#accounts.transfer()])
    for (let round = 0; round < 2; round++) {
      const backupAt = this.#random.below(FAULTS_PER_ROUND)
      let backup!: Backup
      await this.#underLoad(async () => {
        for (const [at, fault] of faults.splice(0, FAULTS_PER_ROUND).entries()) {
          await this.#pause(300)
          const taking = at === backupAt ? this.#backUp() : backup
          ;[backup] = await Promise.all([taking, this.#cause(fault)])
          this.#count(fault)
        }
      })
      // The restore would erase a wrong state.
      await this.#checkAtRest()
      await this.#restore(backup)
    }
    await this.#underLoad(() => this.#pause(500))
    await this.#checkAtRest()
  }

  async #underLoad(run: () => Promise<void>): Promise<void> {
    let isOver = false
    const repeat = async (pauseMs: number, once: () => Promise<void>): Promise<void> => {
      do {
        await once()
        await this.#pause(pauseMs)
      } while (!isOver)
    }
    const read = (): Promise<void> => {
      const modelled = this.#readable.filter((index) => index !== 'byStamp')
      return this.#items.read(pick(this.#random, modelled))
    }
    await Promise.all([
      repeat(150, () => this.#items.write()),
      repeat(150, () => this.#items.write()),
      repeat(300, read),
      repeat(300, read),
      repeat(500, () => this.#accounts.transfer()),
      repeat(800, () => this.#accounts.audit()),
      run().finally(() => (isOver = true)),
    ])
  }

  async #cause(fault: Fault): Promise<void> {
    const { version, indexes } = this.#release
    const host = pick(this.#random, HOSTS)
    const without = (index: IndexId): IndexId[] => indexes.filter((other) => other !== index)
    switch (fault) {
      case 'crash':
        return this.#restart(host)
      case 'blackout':
        return void (await Promise.all(HOSTS.map((id) => this.#restart(id))))
      case 'partition':
        return this.#isolate(host)
      case 'lost disk':
        return this.#loseDisk(host)
      case 'reshard':
        return this.#reshard(host)
      case 'migration':
        return this.#deploy({ version: 2, indexes: [...indexes, 'byRank', 'byStamp'] })
      case 'added index':
        return this.#deploy({ version, indexes: [...indexes, 'byOwner', 'byTier'] })
      case 'changed index':
        return this.#deploy({ version, indexes: [...without('byStatus1'), 'byStatus2'] })
      case 'dropped index':
        return this.#deploy({ version, indexes: without('byTag') })
      case 'host without indexes':
        // The host's indexes on disk miss changes, and must not be used again.
        await this.#restart(host, { version, indexes: [] })
        await this.#pause(1_000)
        return this.#restart(host)
    }
  }

  async #deploy(release: Release): Promise<void> {
    this.#readable = [...new Set([...this.#release.indexes, ...release.indexes])]
    this.#release = release
    for (const id of shuffled(this.#random, HOSTS)) {
      await this.#restart(id)
      await this.#pause(500)
    }
    this.#readable = release.indexes
  }

  async #restart(id: string, release: Release = this.#release): Promise<void> {
    await this.#hosts.kill(id)
    await this.#pause(600)
    await this.#hosts.start(id, release)
  }

  /** Clients still reach the host, which must not answer from its outdated indexes. */
  async #isolate(host: string): Promise<void> {
    const cut = (isCut: boolean): void => {
      for (const other of HOSTS.filter((id) => id !== host)) {
        this.#hosts.sim.setCut(host, other, isCut)
        this.#hosts.sim.setCut(other, host, isCut)
      }
    }
    cut(true)
    await this.#pause(2_500)
    cut(false)
  }

  async #loseDisk(id: string): Promise<void> {
    await this.#untilCaughtUp()
    await this.#hosts.kill(id)
    this.#hosts.wipe(id)
    await this.#hosts.start(id, this.#release)
    await this.#untilCaughtUp()
  }

  /** The next fault meets the reshards while they run. */
  async #reshard(host: string): Promise<void> {
    for (const store of ['items', 'accounts']) {
      const shards = pick(this.#random, [1, 3, 4])
      // A reshard is refused while records are migrated, or a restarted host is not connected.
      await this.#hosts.until(`the refusals to reshard the ${store}`, () =>
        this.#hosts
          .on(host, ({ cluster }) => cluster.admin.reshard(shards, { store, ...PATIENT }))
          .then(
            () => true,
            () => false,
          ),
      )
    }
  }

  async #backUp(): Promise<Backup> {
    await this.#pause(600)
    const [began, transfers] = [this.#items.model.now(), [...this.#accounts.acknowledged]]
    try {
      const chunks = await this.#hosts.on(pick(this.#random, HOSTS), ({ cluster }) =>
        collect(cluster.backup({ compress: false, ...PATIENT })),
      )
      return { chunks, items: this.#items.model.possibleSince(began), transfers }
    } catch (error) {
      if (codeOf(error) !== 'KILLED') throw error
      return this.#backUp()
    }
  }

  /** Only timers and tasks run meanwhile, because a restore closes the stores. */
  async #restore({ chunks, items, transfers }: Backup): Promise<void> {
    const [host, other] = shuffled(this.#random, HOSTS) as [string, string]
    async function* source(): AsyncGenerator<Uint8Array> {
      yield* chunks
    }
    await Promise.all([
      this.#hosts.on(host, ({ cluster }) =>
        cluster.restore(source, { overwrite: true, ...PATIENT }),
      ),
      this.#random.below(3) === 0 ? this.#pause(100).then(() => this.#restart(other)) : undefined,
    ])
    this.#items.model.restore(items)
    this.#accounts.acknowledged = transfers
    this.#count('restore')
  }

  /** Only leaders answer, so each host leads in turn while its indexes are read. */
  async #checkAtRest(): Promise<void> {
    const isSettled = ({ store, reshard }: SetStatus): boolean =>
      !reshard &&
      store?.records?.migrating === 0 &&
      store.shards.every(({ version = this.#release.version }) => version === this.#release.version)
    await this.#hosts.until('the reshards and migrations', async () => {
      const { sets } = await this.#hosts.on('a', ({ cluster }) => cluster.status(PATIENT))
      assert.deepEqual(
        sets.flatMap(({ store }) => Object.keys(store?.failedTimers ?? {})),
        [],
        'timers have failed',
      )
      return sets.every(isSettled)
    })
    await this.#untilCaughtUp()
    for (const leader of HOSTS) {
      await Promise.all(HOSTS.filter((id) => id !== leader).map((id) => this.#handOver(id, leader)))
      await Promise.all(this.#release.indexes.map((index) => this.#items.readAll(index)))
      await this.#accounts.settle()
    }
  }

  async #handOver(id: string, leader: string): Promise<void> {
    await this.#hosts.on(id, ({ cluster }) => {
      const led = cluster.host.replicas().filter((replica) => replica.consensus().leader === id)
      return Promise.allSettled(led.map((replica) => replica.transferLeadership(leader)))
    })
  }

  async #untilCaughtUp(): Promise<void> {
    for (const id of HOSTS)
      await this.#hosts.until(`the catching up of ${id}`, () =>
        this.#hosts.on(id, ({ cluster }) => cluster.hasCaughtUp()),
      )
  }

  #pause(msMax: number): Promise<void> {
    return this.#hosts.sleep(this.#random.below(msMax))
  }
}
