// The hosts of a schedule in the simulator, where a kill is a power loss.
import type { Cluster } from '@quorate/cluster'
import type { ConsensusFactory } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { simCluster } from '@quorate/sim'
import type { HostStart, SimCluster } from '@quorate/sim'
import type { Answer } from './answer-parent.ts'
import type { Driver } from './deployment.ts'

const KILLED = Object.assign(new Error('the host is down'), { code: 'KILLED' })

interface Opened {
  readonly cluster: Cluster
  readonly answer: Answer
}

interface Options {
  readonly seed: number
  readonly consensus: ConsensusFactory
  readonly hosts: readonly string[]
  readonly open: (host: Host, version: number, start: HostStart) => Promise<Opened>
  readonly onKill?: (id: string) => void
}

interface SimulatedHosts {
  readonly sim: SimCluster
  readonly driver: Driver
  /** Runs the simulator, and resolves with whether the schedule has ended in time. */
  readonly finish: (schedule: Promise<void>) => Promise<boolean>
}

export async function simulatedHosts(options: Options): Promise<SimulatedHosts> {
  const { seed, consensus, hosts, open, onKill } = options
  const versions = new Map<string, number>()
  const running = new Map<string, Opened & { readonly rejects: ((error: Error) => void)[] }>()
  const sim = await simCluster({
    seed,
    hosts,
    rightDates: true,
    // Small entries split migrations into many pages.
    limits: seed % 2 === 0 ? { commandBytesMax: 2_048 } : {},
    promises: consensus.name === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : {},
    async program(host, start) {
      running.set(host.id, { ...(await open(host, versions.get(host.id)!, start)), rejects: [] })
    },
  })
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
      onKill?.(id)
      sim.crash(id, true)
    },
    call: (id, shard, name, args) =>
      new Promise((resolve, reject) => {
        const host = running.get(id)
        if (host === undefined) throw KILLED
        host.rejects.push(reject)
        host.answer(shard, name, args).then(resolve, reject)
      }),
    verify: (id) => running.get(id)!.cluster.admin.verify({ restore: false, timeoutMs: 60_000 }),
  }
  async function finish(schedule: Promise<void>): Promise<boolean> {
    let isDone = false
    schedule.then(
      () => (isDone = true),
      (error: unknown) => sim.fail(error),
    )
    await sim.run(300_000, () => isDone)
    sim.close()
    if (sim.failure !== undefined) throw sim.failure.error
    return isDone
  }
  return { sim, driver, finish }
}
