// A group of `commandMachine` of release 0.8.0 keeps serving while its hosts change to `replicate`.
import type { CallOptions, StateMachine } from '@quorate/core'
import { raft } from '@quorate/raft'
import { expect, test } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'
import { buildRelease } from './released-build.ts'

type Released = ManualHosts['release'] & {
  commandMachine(definition: typeof counter): StateMachine
  commandClient(options: object): { call(name: string, args: unknown[]): Promise<unknown> }
}

test.skipIf(!hasReleases()).each([
  { kind: 'replicate', leader: 'a' },
  { kind: 'a commandMachine', leader: 'b' },
  { kind: 'a wrapped commandMachine', leader: 'c' },
])('each call runs once while $kind leads', { timeout: 120_000 }, async ({ leader }) => {
  const world = new ManualHosts(raft())
  const current = world.release
  const old = (await import((await buildRelease('0.8.0')).library)) as Released
  world.release = old
  for (const id of VOTERS) {
    const plain = old.commandMachine(counter)
    const stateMachine =
      id === 'c' ? (Object.fromEntries(Object.entries(plain)) as StateMachine) : plain
    const options = { group: 'g', consensus: raft(), members: { voters: VOTERS }, stateMachine }
    await world.run((await world.host(id)).createReplica(options))
  }
  const host = world.hosts['b']!
  const client = old.commandClient({
    clock: host.clock,
    random: host.random,
    initial: counter.initial,
    propose: (command: Uint8Array, how: CallOptions) =>
      host.replica('g')!.propose(command, { ...how, forward: true }),
  })
  expect(await world.run(client.call('add', [1]))).toBe(1)

  world.release = current
  await world.stop(['a'])
  await world.start(['a'])
  await world.elect(leader)
  const calls = [1, 2].flatMap(() => [world.counters['a']!.add(1), client.call('add', [1])])
  expect(new Set(await world.run(Promise.all(calls)))).toEqual(new Set([2, 3, 4, 5]))

  for (const id of ['b', 'c']) {
    await world.stop([id])
    await world.start([id])
    expect(await world.run(world.counters[id]!.read(({ total }) => total))).toBe(5)
  }
  await world.stop(VOTERS)
})
