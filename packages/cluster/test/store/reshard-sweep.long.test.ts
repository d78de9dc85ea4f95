// Reshards under crashes, partitions, swaps of the algorithm, a join, a drain, a deployment, a backup and a restore.
// RESHARD_SEEDS sets the number of schedules, and SOAK_SEED the first.
import { createRandom, silentLogger } from '@quorate/core'
import type { Logger, Random } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { switchable } from '@quorate/runtime'
import { hostsOnDisk } from '@quorate/test-support/storage/hosts-on-disk'
import { assert, expect, test } from 'vitest'
import type { StandaloneCluster } from '../../src/index.ts'
import type { CustomStore } from '../../src/store/hosted-store.ts'
import {
  JournalLoad,
  PATIENT,
  backupOf,
  checkJournals,
  connectJournals,
  hostJournals,
} from '../support/journals.ts'
import type { Journals } from '../support/journals.ts'
import { simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const FIRST = Number(process.env.SOAK_SEED ?? 1)
const SEEDS = Array.from({ length: Number(process.env.RESHARD_SEEDS ?? 40) }, (_, at) => FIRST + at)
const TIMING = { electionTimeoutMs: 600, heartbeatIntervalMs: 200 }
const COUNTS = [1, 2, 3, 4, 6]
/** The operator's host holds no replica, and never fails. */
const OPERATOR = 'f'

class Schedule {
  readonly #world: World<Journals>
  readonly #random: Random
  readonly #versions: Map<string, number>
  readonly #otherAlgorithm: string
  readonly #load: JournalLoad
  readonly #hosts = ['a', 'b', 'c']
  readonly #down = new Set<string>()

  constructor(
    world: World<Journals>,
    random: Random,
    versions: Map<string, number>,
    otherAlgorithm: string,
  ) {
    this.#otherAlgorithm = otherAlgorithm
    this.#world = world
    this.#random = random
    this.#versions = versions
    this.#load = new JournalLoad(world, random.fork('load'))
  }

  get #cluster(): StandaloneCluster {
    return this.#world.on(OPERATOR).cluster
  }

  async run(): Promise<void> {
    const [world, load] = [this.#world, this.#load]
    await world.start(OPERATOR)
    const remote = await connectJournals(world, 'remote', 2)
    await remote.key('first', PATIENT).append('x'.repeat(300))
    load.write('remote', () => remote, 500)
    load.write('embedded', () => world.on(OPERATOR).part, 700)
    load.scan(() => remote, 900)
    load.scan(() => world.on(OPERATOR).part, 900)
    load.watch(remote, load.keys.slice(0, 3))
    let backup:
      | readonly [Awaited<ReturnType<typeof backupOf>>, Map<string, Set<string>>]
      | undefined
    const takeBackup = async (): Promise<void> => {
      const known = new Map([...load.acknowledged].map(([key, ids]) => [key, new Set(ids)]))
      backup = [await backupOf(this.#cluster), known]
    }
    const others = [() => this.#swap(), () => this.#replaceHost(), takeBackup]
    for (let round = 0; round < 2; round++) {
      await world.eventually(() =>
        this.#cluster.admin.reshard(this.#pick(COUNTS), { store: 'journals' }),
      )
      const beside = others.splice(this.#random.below(others.length), round === 0 ? 1 : 0)
      await Promise.all([
        this.#faults(),
        ...(round === 0 ? beside : others).map((other) => this.#later(other)),
      ])
      if (round === 1 && this.#random.below(3) === 0) await this.#deploy()
      await world.eventually(async () =>
        assert.isUndefined((await world.status(OPERATOR))!.reshard),
      )
    }
    await load.check(remote)
    assert.deepEqual(load.failures, [])
    await this.#cluster.restore(backup![0], { overwrite: true, ...PATIENT })
    await world.eventually(() => checkJournals(remote, backup![1]))
    assert.lengthOf((await remote.key('first', PATIENT).read()).text, 300)
    await world.eventually(async () => {
      const [verified] = await this.#cluster.admin.verify({ restore: false, ...PATIENT })
      assert.deepEqual(verified!.problems, [])
    })
  }

  /** A step takes milliseconds, so each fault waits for a new stage of some shard. */
  async #faults(): Promise<void> {
    const { sim, pass } = this.#world
    for (let count = 0; count < 3; count++) {
      await this.#untilProgress()
      const host =
        this.#random.below(2) === 0 ? (sim.leaderOf('cluster-map') ?? 'a') : this.#pick(this.#hosts)
      if (this.#random.below(2) === 0) {
        await this.#restart(host)
        continue
      }
      const cut = (isCut: boolean): void => {
        for (const other of [...this.#hosts, OPERATOR].filter((each) => each !== host)) {
          sim.setCut(host, other, isCut)
          sim.setCut(other, host, isCut)
        }
      }
      cut(true)
      sim.resetClients(this.#pick(this.#hosts))
      await pass(this.#random.below(2_500))
      cut(false)
    }
  }

  async #untilProgress(): Promise<void> {
    const { sim, on, pass } = this.#world
    const stages = (): string =>
      this.#hosts
        .filter((id) => !this.#down.has(id))
        .flatMap((id) => (on(id).part as unknown as CustomStore).handle.locals())
        .flatMap(({ program: { machine } }) =>
          machine.handover ? JSON.stringify(machine.handover).slice(0, 30) : [],
        )
        .filter((stage) => !stage.endsWith('""'))
        .join()
    for (
      const [before, untilMs] = [stages(), sim.nowMs + 2_500];
      stages() === before && sim.nowMs < untilMs;
    )
      await pass(4)
    await pass(this.#random.below(40))
  }

  async #restart(host: string): Promise<void> {
    const { sim, pass, start } = this.#world
    this.#down.add(host)
    sim.crash(host, true)
    await pass(this.#random.below(1_500))
    await start(host)
    this.#down.delete(host)
  }

  async #deploy(): Promise<void> {
    for (const host of this.#hosts) {
      this.#versions.set(host, 2)
      await this.#restart(host)
    }
  }

  #swap(): Promise<void> {
    return this.#cluster.admin.setConsensus(this.#otherAlgorithm, PATIENT)
  }

  async #replaceHost(): Promise<void> {
    if (!this.#hosts.includes('d')) await this.#world.start('d')
    if (!this.#hosts.includes('d')) this.#hosts.push('d')
    await this.#cluster.admin.join('d', PATIENT)
    await this.#cluster.admin.drain('b', PATIENT)
  }

  /** An operation may be refused while a host is down. */
  async #later(operation: () => Promise<void>): Promise<void> {
    await this.#world.pass(this.#random.below(2_000))
    await this.#world.eventually(operation)
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]!
  }
}

test.each(SEEDS)('every command, timer and task takes effect once (SOAK_SEED=%i)', async (seed) => {
  const versions = new Map<string, number>()
  const alarms: unknown[] = []
  const logger: Logger = {
    ...silentLogger,
    error: (fields) => void alarms.push(Reflect.get(fields, 'alarm')),
  }
  const algorithms = seed % 2 === 0 ? [raft(TIMING), paxos(TIMING)] : [paxos(TIMING), raft(TIMING)]
  await simulated(
    (cluster) => hostJournals(cluster, 2, versions.get(cluster.host.id)),
    (world) => new Schedule(world, createRandom(seed), versions, algorithms[1]!.name).run(),
    'paxos',
    {},
    () => ({ consensus: switchable(algorithms[0]!, algorithms[1]!), replaceAfterMs: 60_000 }),
    {
      seed,
      loggerOf: () => logger,
      runMs: 400_000,
      onDisk: hostsOnDisk(seed),
      seeking: ['b', 'c'],
      limits: seed % 3 === 0 ? { commandBytesMax: 2_048 } : {},
    },
  )
  expect(alarms).not.toContain('reshard-loss')
})
