// Calls that nobody repeats keep waiting for a replaced leader, which may still respond. All times are simulated.
import type { Replica, StateMachine } from '@quorate/core'
import { raft } from '@quorate/raft'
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
})
