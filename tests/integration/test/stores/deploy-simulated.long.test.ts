// Rolling deployments of a custom store on simulated hosts that lose power, and that slow and endless functions block.
import { createCluster, hostStore } from '@quorate/cluster'
import { createRandom } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { Blocking } from '@quorate/test-support/cluster/blocking'
import { describe, expect, test } from 'vitest'
import { Deployment, HOSTS, seedsOf } from './deployment.ts'
import { callByName, release } from './releases.ts'
import { simulatedHosts } from './simulated-hosts.ts'
import { SlowCalls } from './slow-calls.ts'

const TIMING = { electionTimeoutMs: 600, heartbeatIntervalMs: 200 }
const CALL = { timeoutMs: 60_000 }

/** Resolves with whether the deployment has ended in time. */
async function deploy(consensus: ConsensusFactory, seed: number): Promise<boolean> {
  let tokens = 0
  const blocking = new Blocking()
  const spend = (label: string, ms: number): void => {
    // In half of the schedules, one of the migrations is slow.
    if (!label.startsWith('migration') || label === `migration-${seed % 4}`)
      blocking.spend(label, ms)
  }
  const { sim, driver, finish } = await simulatedHosts({
    seed,
    consensus,
    hosts: HOSTS,
    onKill: (host) => void slow.kills.push({ host, atMs: sim.nowMs }),
    async open(host, version) {
      blocking.install(host)
      const cluster = await createCluster({ host, consensus, members: HOSTS })
      const store = hostStore(
        cluster,
        release(version, () => `${host.id}${tokens++}`, spend),
      )
      return {
        cluster,
        answer: (shard, name, args) => callByName(store.shard(shard, CALL), name, args),
      }
    },
  })
  blocking.sim = sim
  const slow: SlowCalls = new SlowCalls(driver, blocking)
  const checks = Promise.all(
    ['slow-1', 'slow-2', 'endless-1', 'endless-2'].map((label) =>
      slow.call(label, label.startsWith('endless'), createRandom(seed).fork(label)),
    ),
  )
  const run = async (): Promise<void> => {
    await new Deployment(driver, seed).run(checks)
    for (const check of await checks) await check()
  }
  return finish(run())
}

describe.each([raft(TIMING), paxos(TIMING)])('$name', (consensus) => {
  test.each(seedsOf('DEPLOY_SEEDS', 200))(
    'a deployment changes no acknowledged result (SOAK_SEED=%i)',
    async (seed) => {
      expect(await deploy(consensus, seed)).toBe(true)
    },
  )

  test('the failure of a stopped command does not discard the work of the next slow timer', async () => {
    expect(await deploy(consensus, 623_203_177)).toBe(true)
  })
})
