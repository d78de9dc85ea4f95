// Rolling deployments of a custom store on simulated hosts that lose power, and that slow and endless functions block.
import { createCluster, hostStore } from '@quorate/cluster'
import type { Cluster, HostedStore } from '@quorate/cluster'
import { createRandom } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { simCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import { Blocking } from '../../../../packages/cluster/test/support/blocking.ts'
import { Deployment, HOSTS, seedsOf } from './deployment.ts'
import type { Driver } from './deployment.ts'
import { callByName, release } from './releases.ts'
import { SlowCalls } from './slow-calls.ts'

const TIMING = { electionTimeoutMs: 600, heartbeatIntervalMs: 200 }
const CALL = { timeoutMs: 60_000 }
const KILLED = Object.assign(new Error('the host is down'), { code: 'KILLED' })

interface Running {
  readonly cluster: Cluster
  readonly store: HostedStore<unknown, unknown>
  readonly rejects: ((error: Error) => void)[]
}

/** Resolves with whether the deployment has ended in time. */
async function deploy(consensus: ConsensusFactory, seed: number): Promise<boolean> {
  const [versions, running] = [new Map<string, number>(), new Map<string, Running>()]
  let [tokens, isDone] = [0, false]
  const blocking = new Blocking()
  const spend = (label: string, ms: number): void => {
    // In half of the schedules, one of the migrations is slow.
    if (!label.startsWith('migration') || label === `migration-${seed % 4}`)
      blocking.spend(label, ms)
  }
  const sim = await simCluster({
    seed,
    hosts: HOSTS,
    rightDates: true,
    // Small entries split migrations into many pages.
    limits: seed % 2 === 0 ? { commandBytesMax: 2_048 } : {},
    promises: consensus.name === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : {},
    async program(host) {
      blocking.install(host)
      const cluster = await createCluster({ host, consensus, members: HOSTS })
      const store = hostStore(
        cluster,
        release(versions.get(host.id)!, () => `${host.id}${tokens++}`, spend),
      )
      running.set(host.id, { cluster, store, rejects: [] })
    },
  })
  blocking.sim = sim
  const driver: Driver = {
    pauseMsMax: 1_500,
    sleep: (ms) => new Promise((resolve) => sim.after(ms, resolve)),
    async start(id, version) {
      versions.set(id, version)
      sim.start(id)
      while (running.get(id)?.cluster.view().isConfirmed !== true) await driver.sleep(20)
    },
    async kill(id) {
      for (const reject of running.get(id)!.rejects) reject(KILLED)
      running.delete(id)
      slow.kills.push({ host: id, atMs: sim.nowMs })
      sim.crash(id, true)
    },
    call: (id, shard, name, args) =>
      new Promise((resolve, reject) => {
        const host = running.get(id)
        if (host === undefined) throw KILLED
        host.rejects.push(reject)
        callByName(host.store.shard(shard, CALL), name, args).then(resolve, reject)
      }),
    verify: (id) => running.get(id)!.cluster.admin.verify({ restore: false, ...CALL }),
  }
  const slow = new SlowCalls(driver, blocking)
  const checks = Promise.all(
    ['slow-1', 'slow-2', 'endless-1', 'endless-2'].map((label) =>
      slow.call(label, label.startsWith('endless'), createRandom(seed).fork(label)),
    ),
  )
  const run = async (): Promise<void> => {
    await new Deployment(driver, seed).run(checks)
    for (const check of await checks) await check()
  }
  run().then(
    () => (isDone = true),
    (error: unknown) => sim.fail(error),
  )
  await sim.run(300_000, () => isDone)
  sim.close()
  if (sim.failure !== undefined) throw sim.failure.error
  return isDone
}

describe.each([raft(TIMING), paxos(TIMING)])('$name', (consensus) => {
  test.each(seedsOf('DEPLOY_SEEDS', 200))(
    'a deployment changes no acknowledged result (SOAK_SEED=%i)',
    async (seed) => {
      expect(await deploy(consensus, seed)).toBe(true)
    },
  )
})
