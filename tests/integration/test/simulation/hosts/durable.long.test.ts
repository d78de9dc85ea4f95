// Durable state machines under the simulator, with each algorithm. SIM_SEEDS and SIM_FIRST_SEED choose other runs.
import { describe, expect, it } from 'vitest'
import type { Replica, StateMachine } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { MachineFiles, SimulateOptions } from '@quorate/sim'
import { failureReport, registerMap, simCluster, simulate } from '@quorate/sim'
import type { Defect } from './durable-registers.ts'
import { durableRegisters, noCounts } from './durable-registers.ts'
import { storages } from './storage.ts'
import type { AlgorithmName } from './sweep.ts'
import { settingsOf } from './sweep.ts'

const hosts = ['a', 'b', 'c']
const first = Number(process.env.SIM_FIRST_SEED ?? 1)
const seeds = Array.from({ length: Number(process.env.SIM_SEEDS ?? 2) }, (_, at) => first + at)

/** Three hosts, of which `c` is down. */
async function groupOf(name: AlgorithmName) {
  const counts = noCounts()
  const machines = {
    open: (files: MachineFiles): Promise<StateMachine> => durableRegisters(files, 'g', counts),
  }
  const cluster = await simCluster({
    seed: 1,
    hosts,
    promises: settingsOf(name).promises,
    limits: { snapshotChunkBytes: 1 },
    async program(host, _start, files) {
      await host.createReplica({
        group: 'g',
        consensus: name === 'raft' ? raft() : paxos(),
        stateMachine: await machines.open(files),
        members: { voters: hosts },
        // A readmission of the late host would change the counts.
        isNew: true,
        snapshots: { everyEntries: 5, keepEntries: 0 },
      })
    },
  })
  const pass = (ms: number): Promise<void> => cluster.run(cluster.nowMs + ms)
  const replica = (id = cluster.leaderOf('g') as string): Replica =>
    cluster.host(id)?.replica('g') as Replica
  const write = async (count: number, pauseMs = 20): Promise<void> => {
    for (let key = 0; key < count && cluster.failure === undefined; key++) {
      replica()
        .propose(Uint8Array.of(1, key % 100, 1))
        .catch(() => {})
      await pass(pauseMs)
    }
  }
  const restart = async (id: string): Promise<void> => {
    cluster.crash(id, true)
    cluster.start(id)
    await pass(5_000)
  }
  cluster.start('a')
  await restart('b')
  await write(100)
  return { cluster, counts, machines, pass, replica, write, restart }
}

describe.each(['raft', 'paxos'] as const)('a durable state machine on %s', (name) => {
  it.each(['memory', 'fs'] as const)(
    'survives every fault with the log in %s',
    { timeout: 3_600_000 },
    async (storage) => {
      const counts = noCounts()
      for (const seed of seeds) {
        const result = await simulate({
          ...settingsOf(name),
          seed,
          everything: seed % 2 === 0,
          storage: storages[storage],
          durableStateMachine: (files, group) => durableRegisters(files, group, counts),
        })
        expect
          .soft(result.failure && failureReport(result), `SIM_FIRST_SEED=${seed}`)
          .toBeUndefined()
      }
      expect(seeds.length > 1 ? Object.values(counts) : []).not.toContain(0)
    },
  )

  it('is copied only when a follower needs it', async () => {
    const { counts, replica, restart, cluster } = await groupOf(name)
    await restart('a')
    expect(replica('a').consensus().firstIndex).toBeGreaterThan(90)
    expect(counts).toMatchObject({ snapshot: 0, restore: 0, recovered: 1 })
    await restart('c')
    await restart('c')
    expect(counts).toMatchObject({ snapshot: 1, restore: 1, recovered: 2 })
    expect(replica('c').consensus().appliedIndex).toBe(cluster.committed('g'))
    expect(cluster.failure).toBeUndefined()
  })

  it('completes a slow transfer in a busy group, and then truncates the log again', async () => {
    const { counts, replica, write, pass, cluster } = await groupOf(name)
    cluster.setNetwork({ delayMinMs: 120 })
    cluster.start('c')
    await write(80, 500)
    expect(counts.restore).toBe(0)
    await write(60, 500)
    expect(counts).toMatchObject({ snapshot: 1, restore: 1 })
    cluster.setNetwork({})
    await pass(110_000)
    await write(3, 500)
    for (const id of hosts) expect(replica(id).consensus().firstIndex).toBeGreaterThan(240)
    expect(cluster.failure).toBeUndefined()
  })
})

describe('a replica of a durable state machine', () => {
  it('refuses to start without its files', async () => {
    const { machines, restart, cluster } = await groupOf('raft')
    machines.open = (files) => durableRegisters(files, 'other', noCounts())
    await restart('a')
    expect(cluster.failure?.error).toMatchObject({
      code: 'STORAGE_CORRUPT',
      message: expect.stringContaining('had flushed'),
    })
  })

  it('changes to a state machine in memory only after a full snapshot', async () => {
    const { machines, restart, cluster, replica, pass } = await groupOf('raft')
    machines.open = async () => registerMap()
    await Promise.all([replica('a').takeSnapshot(), pass(100)])
    await restart('a')
    expect(cluster.failure).toBeUndefined()
    await restart('b')
    expect(cluster.failure?.error).toMatchObject({ code: 'INVALID_OPTIONS' })
  })

  it('stops when a flush fails', async () => {
    const { machines, restart, cluster, write } = await groupOf('raft')
    const { open } = machines
    machines.open = async (files) => ({
      ...(await open(files)),
      flush: () => Promise.reject(new Error('EIO')),
    })
    await restart('a')
    await write(10)
    expect(cluster.failure?.error).toMatchObject({
      code: 'STATE_MACHINE_FAILED',
      cause: { message: 'EIO' },
    })
  })

  it.each<Defect>(['unsynced', 'stale-index'])(
    'is found out by the simulator: %s',

    async (defect) => {
      const options: Omit<SimulateOptions, 'seed'> = {
        ...settingsOf('raft'),
        faults: ['crash', 'blackout'],
        everything: true,
        durableStateMachine: (files, group) => durableRegisters(files, group, noCounts(), defect),
      }
      let error: unknown
      for (let seed = 1; seed <= 30; seed++)
        error ??= (await simulate({ ...options, seed })).failure?.error
      expect(String(error)).toMatch(
        defect === 'unsynced' ? /had flushed/ : /another result|another state/,
      )
    },
  )
})
