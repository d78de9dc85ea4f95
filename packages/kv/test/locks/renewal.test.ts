// Lease renewals that extend the TTL without a new version or a watch event.
import { rangeTable } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { renewalStep } from '../../src/operations/steps.ts'
import { meteredClient } from '../support/metered-client.ts'

test('renewals keep the version and cause no event, but the expiry does', async () => {
  const { hosts, kv, client } = await meteredClient()
  const lease = await hosts.run(client.lease())
  const { version } = await hosts.run(lease.put('k', 'v'))
  const event = outcomeOf(kv.watch()[Symbol.asyncIterator]().next())
  await pass(hosts.clock, 30_000, 100)
  expect([event.state, (await hosts.run(kv.get('k')))?.version]).toEqual(['waits', version])
  await hosts.run(client.close())
  await pass(hosts.clock, 11_000, 100)
  expect(event.value?.value?.type).toBe('delete')
})

test('a split transfers a renewal that follows the copy of its key', async () => {
  const partitioner = rangeTable({ members: ['a'], splits: [], replicas: 1 })
  const { hosts, kv } = await meteredClient(['a'], { partitioner, managed: { ranges: false } })
  await hosts.run(kv.put('x', '', { ttlMs: 60_000 }))
  const { router } = storeOf(kv)
  const propose = router.propose.bind(router)
  vi.spyOn(router, 'propose').mockImplementation(async (command, ...rest) => {
    if (command.type === 'yield') await kv.transact({ do: [renewalStep('x', 600_000)] })
    return propose(command, ...rest)
  })
  await hosts.run(kv.admin.split('m'))
  await pass(hosts.clock, 15_000, 50)
  expect(kv.shardOf('x')).toBe(1)
  expect((await hosts.run(kv.get('x', { lifetimes: true })))?.ttlMs).toBeGreaterThan(500_000)
})
