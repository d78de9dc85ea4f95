// `replicate`, `commandMachine` and `commandClient` in one group.
import type { Replica, StateMachine } from '@quorate/core'
import { raft } from '@quorate/raft'
import { commandClient, commandMachine } from '@quorate/runtime'
import type { CommandClient, Host } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

const options = { group: 'g', consensus: raft(), members: { voters: VOTERS } }

function clientOf(host: Host): CommandClient {
  const replica = host.replica('g') as Replica
  return commandClient({
    clock: host.clock,
    random: host.random,
    initial: counter.initial,
    propose: (command, how) => replica.propose(command, { ...how, forward: true }),
  })
}

test.each([
  { kind: 'replicate', leader: 'a' },
  { kind: 'a commandMachine', leader: 'b' },
  { kind: 'a wrapped commandMachine', leader: 'c' },
])('each call of either client runs once while $kind leads', async ({ leader }) => {
  const world = new ManualHosts(raft())
  const [plain, inner] = [commandMachine(counter), commandMachine(counter)]
  const wrapped = Object.fromEntries(Object.entries(inner)) as StateMachine
  await world.start(['a'])
  await world.run((await world.host('b')).createReplica({ ...options, stateMachine: plain }))
  await world.run((await world.host('c')).createReplica({ ...options, stateMachine: wrapped }))
  await world.elect(leader)
  expect(await world.run(world.counters['a']!.add(1))).toBe(1)
  const clients = ['a', 'b'].map((id) => clientOf(world.hosts[id]!))
  const calls = [...clients, ...clients].map((client) => client.call('add', [1]))
  const totals = await world.run(Promise.all([...calls, world.counters['a']!.add(1)]))
  expect(new Set(totals)).toEqual(new Set([2, 3, 4, 5, 6]))
  await world.stop(['a'])
  await world.start(['a'])
  expect(await world.run(world.counters['a']!.read(({ total }) => total))).toBe(6)
  expect([plain, inner].map((machine) => machine.read(({ total }) => total))).toEqual([6, 6])
})

test('a group of only commandMachines keeps running each command on every replica', async () => {
  const world = new ManualHosts(raft())
  let runs = 0
  for (const id of VOTERS) {
    const stateMachine = commandMachine({ initial: {}, commands: { count: () => void runs++ } })
    await world.run((await world.host(id)).createReplica({ ...options, stateMachine }))
  }
  const client = clientOf(world.hosts['a']!)
  for (const expected of [3, 6]) {
    await world.run(client.call('count', []))
    await world.clock.advance(2_000)
    expect(runs).toBe(expected)
  }
})
