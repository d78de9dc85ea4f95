// A leader that is moved away first tries to transfer its leadership. The move finishes even if the transfer fails.
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet } from '../support/manual-set.ts'

const first = ['a', 'b', 'c']
const timing = { electionTimeoutMs: 300, heartbeatIntervalMs: 100 }
const options = { mapHosts: first, balanceLeaders: false }

test('a host is drained although its priority returns the leadership to it', async () => {
  const cluster = await new ManualSet(...first, 'd').start({
    ...options,
    via: 'b',
    voters: first,
    optionsOf: (id) => ({ consensus: raft({ ...timing, priority: id === 'a' ? 2 : 1 }) }),
  })
  await cluster.run(cluster.admin.drain('a'))
  await pass(cluster.clock, 20_000, 50)
  const { shards, map } = await cluster.placement()
  expect([shards[0]?.voters, map?.hosts]).toEqual(Array(2).fill(['b', 'c', 'd']))
})
