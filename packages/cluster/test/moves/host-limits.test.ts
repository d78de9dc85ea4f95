// A host warns at its start if `membersMax` is too low for the learner that a move adds.
import { silentLogger } from '@quorate/core'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, test } from 'vitest'
import { ManualSet } from '../support/manual-set.ts'

test.each([
  [1, 1],
  [2, 0],
])('with one replica and membersMax %i, a start has %i warnings', async (membersMax, count) => {
  const warnings: string[] = []
  const cluster = new ManualSet('a')
  const host = createHost({
    id: 'a',
    clock: cluster.clock,
    storage: memoryStorage(),
    transport: cluster.network.transport(),
    limits: { membersMax },
    logger: { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) },
  })
  cluster.hosts.set('a', await cluster.run(host))
  await cluster.startHosts({ via: 'a', voters: ['a'] })
  expect(warnings.filter((message) => message.includes('membersMax'))).toHaveLength(count)
})
