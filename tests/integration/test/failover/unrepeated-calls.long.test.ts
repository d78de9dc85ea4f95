// Calls that nobody repeats keep waiting for a replaced leader, which may still respond. All times are simulated.
import { createCluster } from '@quorate/cluster'
import type { KindHandle } from '@quorate/cluster'
import { sleep } from '@quorate/core/internal'
import type { Replica, StateMachine } from '@quorate/core'
import { raft } from '@quorate/raft'
import type { Host } from '@quorate/runtime'
import { simCluster } from '@quorate/sim'
import type { SimCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import { ManualHosts } from '../support/manual-hosts.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const HOSTS = ['a', 'b', 'c']
const COMMAND = Uint8Array.of(7)

const echo = (): StateMachine => ({
  apply: (commands) => commands.map(() => COMMAND),
  query: (query) => query,
  snapshot: () => [],
  restore: () => Promise.resolve(),
})

async function simulated(
  program: (host: Host) => Promise<void>,
  scenario: (sim: SimCluster, pass: (ms: number) => Promise<void>) => Promise<void>,
): Promise<void> {
  const sim = await simCluster({ seed, hosts: HOSTS, rightDates: true, program })
  const pass = (ms: number): Promise<void> => new Promise((resolve) => sim.after(ms, resolve))
  for (const id of HOSTS) sim.start(id)
  let isDone = false
  pass(5_000)
    .then(() => scenario(sim, pass))
    .then(
      () => (isDone = true),
      (error: unknown) => sim.fail(error),
    )
  await sim.run(100_000, () => isDone)
  sim.close()
  if (sim.failure !== undefined) throw sim.failure.error
  expect(isDone).toBe(true)
}

describe(`SOAK_SEED=${seed}`, () => {
  test('a forwarded proposal that a stalled connection has held reaches the successor', async () => {
    const world = new ManualHosts(raft())
    const replicas: Record<string, Replica> = {}
    for (const id of HOSTS) {
      const options = { group: 'g', consensus: raft(), members: { voters: HOSTS } }
      const host = await world.host(id)
      replicas[id] = await world.run(host.createReplica({ ...options, stateMachine: echo() }))
    }
    await world.elect('a')
    world.delayMs = 4_000
    const result = replicas['b']!.propose(COMMAND, { forward: true })
    result.catch(() => {})
    await world.clock.settle()
    world.delayMs = 0
    world.silent.add('a')
    await world.clock.advance(3_500)
    world.silent.delete('a')
    expect(await world.run(result)).toEqual(COMMAND)
    expect(await world.leader()).not.toBe('a')
  })

  test('a call with once gets the response of a host that has handed over its leadership', () => {
    const handles = new Map<string, KindHandle>()
    return simulated(
      async (host) => {
        const cluster = await createCluster({ host, consensus: raft(), members: HOSTS })
        const handle = cluster.register({
          name: 'jobs',
          async open(shard) {
            const replica = await shard.createReplica({ stateMachine: echo() })
            async function answer(request: Uint8Array): Promise<Uint8Array> {
              const result = await replica.propose(request)
              await sleep(host.clock, 1_500)
              return result
            }
            return { replica, answer }
          },
        })
        handles.set(host.id, handle)
      },
      async (_, pass) => {
        const { id: set } = await handles.get('a')!.create({ name: 'mail', shards: 1 })
        await pass(3_000)
        const replicaOf = (id: string): Replica => handles.get(id)!.local(set, 0)!.replica
        // Each host in turn, because the one that leads the shard map is never silent.
        for (const leader of HOSTS) {
          const before = replicaOf(leader).consensus().leader!
          if (before !== leader) await replicaOf(before).transferLeadership(leader)
          await pass(300)
          const others = HOSTS.filter((id) => id !== leader)
          const calls = others.map((id) => handles.get(id)!.call(set, 0, COMMAND, { once: true }))
          await pass(100)
          await replicaOf(leader).transferLeadership(others[0]!)
          expect(await Promise.all(calls)).toEqual([COMMAND, COMMAND])
        }
      },
    )
  })
})
