// In a store with users, a host that joins is asked to check its clients. A repeated command has its answer already.
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { ROOT } from '../support/users.ts'

test('a join that is repeated with its key resolves although the host is down', async () => {
  const still = new StillHosts('a', 'b')
  const partitioner = rangeTable({ members: ['a', 'b'], splits: [], replicas: 1 })
  const options = { partitioner, managed: { mapHosts: ['a'] } }
  const { admin } = await still.store('a', options)
  await still.store('b', options)
  await still.run(admin.changeUsers(ROOT))
  const order = { operation: 'o1', timeoutMs: 1_000 }
  await still.run(admin.join('b', order))
  still.network.cut('b')
  await expect(still.run(admin.join('b', order))).resolves.toBeUndefined()
})
