// A rolling change of storage closes the next host as soon as the previous one is ready.
import { raft } from '@quorate/raft'
import { expect, test } from 'vitest'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'

test('a closing leader passes over a voter whose readmission it has not confirmed', async () => {
  const world = new ManualHosts(raft())
  await world.start(VOTERS)
  await world.elect('b')
  await world.stop(['a'])
  world.wipe(['a'])
  await world.start(['a'])
  await world.run(world.hosts['a']!.ready().then(() => world.hosts['b']!.close()))
  expect(world.counters['c']!.replica.consensus().leader).toMatch(/a|c/)
})
