// The checks of the admin commands that change the replication factor and remove hosts.
import { guardLeave } from '@quorate/runtime/internal'
import { expect, test } from 'vitest'
import { ManualCluster } from '../support/manual-cluster.ts'

test('setReplicas refuses invalid factors, and applies a retried command once', async () => {
  const cluster = new ManualCluster('a', 'b', 'c')
  const admin = await cluster.start('a', { intervalMs: 20 })
  for (const replicas of [0, -1, 1.5, NaN, 1_000]) {
    await expect(cluster.run(admin.setReplicas(replicas))).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
    })
  }
  await expect(cluster.run(admin.setReplicas(5))).rejects.toThrow(
    'hosts in service (3); add hosts first',
  )
  expect((await cluster.run(admin.placement())).replicationFactor).toBeUndefined()
  await cluster.run(admin.setReplicas(2, { operation: 'once' }))
  await cluster.run(admin.setReplicas(3))
  await cluster.run(admin.setReplicas(2, { operation: 'once' }))
  expect((await cluster.run(admin.placement())).replicationFactor).toBe(3)
})

test('leave is refused while a service on any host objects', async () => {
  const cluster = new ManualCluster('a', 'b', 'c')
  const admin = await cluster.start('a', { intervalMs: 20 })
  await cluster.run(admin.cordon('d'))
  for (const host of cluster.hosts.values()) {
    const stop = guardLeave(host, async (id) => `${id} holds a topic`)
    await expect(cluster.run(admin.leave('d'))).rejects.toMatchObject({
      code: 'CONFLICT',
      message: expect.stringContaining('d holds a topic') as string,
    })
    stop()
  }
  await cluster.run(admin.leave('d'))
  expect(Object.keys((await cluster.run(admin.placement())).hosts)).toEqual(['a', 'b', 'c'])
})
