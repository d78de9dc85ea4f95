// Runs a scenario on simulated hosts, each with a cluster and by default a store of counters.
import type { ConsensusFactory } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { ProgramMachine, programOf } from '@quorate/runtime/internal'
import { simCluster } from '@quorate/sim'
import type { HostStart, SimCluster, SimClusterOptions } from '@quorate/sim'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { SeekingDatabase } from '@quorate/test-support/storage/seeking-database'
import { TestRunner, afterEach, beforeEach, vi } from 'vitest'
import { createCluster, defineStore, hostStore } from '../../src/index.ts'
import type { Cluster, ClusterOptions, SetStatus, StandaloneCluster } from '../../src/index.ts'
import type { LocalSets } from '../../src/sets/local-sets.ts'
import type { CustomStore } from '../../src/store/hosted-store.ts'
import type { StoreShard } from '../../src/store/store-shard.ts'

const seed = Number(process.env.SOAK_SEED ?? 1)

/** The hosts that keep records on disk unless a scenario says otherwise, such as `SIM_ON_DISK=a,c`. */
const ON_DISK = process.env.SIM_ON_DISK?.split(',') ?? []
/** These of them preload their records, as hosts with a large database do. */
const SEEKING = ON_DISK.filter((host) => host !== 'a')
/** Both kinds of host then lead, follow and join. */
const MIXED = ['a', 'b', 'd']
/** A few records of each shard, so that most reads go to the database. */
const CACHE_BYTES = 4_096
const SYNC_MS = 2
const LOAD_MS = 1

/** The state of {@link repeatWithRecordsOnDisk} in the running test. */
const repeat = { isNeeded: false, isRunning: false }

/**
 * Runs each test of the file a second time with hosts a, b and d on disk, if it has simulated a store with `perKey`.
 *
 * A scenario that chooses `onDisk` is not repeated, and one with Paxos only outside CI. `SIM_ON_DISK` replaces both runs.
 */
export function repeatWithRecordsOnDisk(): void {
  beforeEach(() => void (repeat.isNeeded = false))
  afterEach(async ({ task }) => {
    if (!repeat.isNeeded || task.result?.state !== 'pass') return
    // The second run would otherwise take a spy of the first for the original.
    vi.restoreAllMocks()
    repeat.isRunning = true
    try {
      await TestRunner.getTestFn(task)()
    } catch (cause) {
      throw new Error(`"${task.name}" fails only with SIM_ON_DISK=${MIXED.join()}`, { cause })
    } finally {
      repeat.isRunning = false
    }
  })
}

function hasRecords(cluster: Cluster): boolean {
  const { stores } = (cluster as Cluster & { localSets: LocalSets }).localSets
  return [...stores].some((store) => store.report().records !== undefined)
}

const listeners = new WeakMap<Cluster, HostStart['listener']>()

/** Accepts a host's simulated clients. */
export const listenerOf = (cluster: Cluster): HostStart['listener'] => listeners.get(cluster)!

/** A host's replica. */
export function shardOf(store: object, shard = 0): StoreShard {
  const { handle } = store as CustomStore
  return handle.local(handle.sets()[0]!.id, shard)!
}

/** The state machine of a host's replica. */
export const machineOf = (store: object, shard = 0): ProgramMachine =>
  shardOf(store, shard).program.machine

/** A state machine without commands. */
export const emptyMachine = (): ProgramMachine =>
  new ProgramMachine(programOf({ initial: {}, commands: {} }), {
    defer: (next) => queueMicrotask(next),
  })

export const openCounters = (cluster: Cluster, shards = 4) =>
  hostStore(
    cluster,
    defineStore({
      name: 'counters',
      partitioner: { shards, shardOf: (key) => key.length % shards },
      initial: { count: 0 },
      commands: { add: (state) => ++state.count },
      queries: { get: (state) => state.count },
      snapshots: { everyEntries: 10, keepEntries: 2 },
    }),
  )

export interface World<Part> {
  readonly sim: SimCluster
  readonly on: (id: string) => { readonly cluster: StandaloneCluster; readonly part: Part }
  /** The database of a host that keeps its records on disk. */
  readonly databaseOf: (id: string) => FakeDatabase
  readonly start: (...ids: string[]) => Promise<void>
  readonly pass: (ms: number) => Promise<void>
  /** Repeats assertions until they hold. */
  readonly eventually: (check: () => unknown) => Promise<void>
  /** The status of the first set. */
  readonly status: (id: string) => Promise<SetStatus | undefined>
}

/** Starts a, b and c of the hosts a to f. */
export async function simulated<Part>(
  open: (cluster: StandaloneCluster) => Part | Promise<Part>,
  scenario: (world: World<Part>) => Promise<void>,
  algorithm = 'raft',
  quotas: Readonly<Record<string, number>> = {},
  optionsOf: (host: string, consensus: ConsensusFactory) => Partial<ClusterOptions> = () => ({}),
  {
    runMs = 200_000,
    onDisk = repeat.isRunning ? MIXED : ON_DISK,
    seeking = SEEKING,
    ...simOptions
  }: Partial<
    SimClusterOptions & { runMs: number } & Record<'onDisk' | 'seeking', readonly string[]>
  > = {},
): Promise<void> {
  const running = new Map<string, ReturnType<World<Part>['on']>>()
  const databases = new Map<string, FakeDatabase>()
  const members = ['a', 'b', 'c']
  const sim = await simCluster({
    seed,
    hosts: [...members, 'd', 'e', 'f'],
    rightDates: true,
    promises: algorithm === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : {},
    ...simOptions,
    async program(host, given) {
      const consensus = (algorithm === 'raft' ? raft : paxos)({
        electionTimeoutMs: 600,
        heartbeatIntervalMs: 200,
      })
      const cluster = await createCluster({
        host,
        consensus,
        members,
        quotaBytes: quotas[host.id],
        intervalMs: 300,
        replaceAfterMs: 5_000,
        ...optionsOf(host.id, consensus),
      })
      if (onDisk.includes(host.id)) {
        const Database = seeking.includes(host.id) ? SeekingDatabase : FakeDatabase
        const database = databases.get(host.id)?.afterCrash() ?? new Database()
        // The last seek of each iterator takes the time of all.
        if (database instanceof SeekingDatabase)
          database.onSeek = (key) => key.endsWith('/root/') && sleep(host.clock, LOAD_MS)
        database.beforeWrite = () => sleep(host.clock, SYNC_MS)
        databases.set(host.id, database)
        const { localSets } = cluster as StandaloneCluster & { localSets: LocalSets }
        localSets.databaseOptions = { database, databaseCacheBytes: CACHE_BYTES }
      }
      listeners.set(cluster, given.listener)
      running.set(host.id, { cluster, part: await open(cluster) })
    },
  })
  const on: World<Part>['on'] = (id) => {
    const member = running.get(id)
    if (member === undefined) throw new Error(`host ${id} has not started`)
    return member
  }
  const pass = (ms: number): Promise<void> => new Promise((resolve) => sim.after(ms, resolve))
  async function eventually(check: () => unknown): Promise<void> {
    for (const untilMs = sim.nowMs + 40_000; ; await pass(300)) {
      try {
        return void (await check())
      } catch (error) {
        if (sim.nowMs > untilMs) throw error
      }
    }
  }
  function start(...ids: string[]): Promise<void> {
    for (const id of ids) {
      running.delete(id)
      sim.start(id)
    }
    return eventually(() => ids.map(on))
  }
  const status: World<Part>['status'] = async (id) => (await on(id).cluster.status()).sets[0]
  let isDone = false
  start(...members)
    .then(() =>
      scenario({
        sim,
        on,
        databaseOf: (id) => databases.get(id)!,
        start,
        pass,
        eventually,
        status,
      }),
    )
    .then(
      () => (isDone = true),
      (error: unknown) => sim.fail(error),
    )
  await sim.run(runMs, () => isDone)
  if (
    onDisk === ON_DISK &&
    onDisk.length === 0 &&
    (algorithm === 'raft' || process.env.SIM_SAMPLE !== '1')
  )
    repeat.isNeeded ||= [...running.values()].some(({ cluster }) => hasRecords(cluster))
  sim.close()
  if (isDone && sim.failure === undefined) return
  throw new Error(`the scenario failed with SOAK_SEED=${simOptions.seed ?? seed}`, {
    cause: sim.failure?.error,
  })
}
