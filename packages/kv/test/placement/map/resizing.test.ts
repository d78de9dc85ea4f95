// Changing the replication factor and removing hosts through `kv.admin` during an upgrade.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, expect, test } from 'vitest'

/** Hosts are letters. */
const ids = (letters: string): string[] => letters.split('')

describe('kv.admin', () => {
  const options = { shards: 1, kv: { managed: { intervalMs: 20 } } }

  test('setReplicas and shrinking the shard map wait until all hosts are upgraded', async () => {
    let isOld = true
    await using cluster = await testCluster({
      ...options,
      replicas: 1,
      isFirstRelease: () => isOld,
    })
    const { admin } = cluster.kv('a')
    await expect(admin.setReplicas(3)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    const host = await cluster.leader(0)
    await admin.drain(host)
    await eventually(() => cluster.kv(host).replica(0) === undefined)
    expect((await admin.placement()).map).toEqual({ hosts: ids('abc') })
    await expect(admin.leave(host)).rejects.toThrow('still holds the map: drain it')
    isOld = false
    await eventually(async () => (await admin.placement()).map?.hosts.length === 1)
    await admin.leave(host)
  })

  test('set commands are refused until all hosts are upgraded', async () => {
    let isOld = true
    await using cluster = await testCluster({ ...options, isFirstRelease: () => isOld })
    const layer = cluster.kv('a').cluster!
    const kind = layer.register({ name: 'queues', open: () => Promise.reject(new Error('unused')) })
    await expect(kind.configure(1)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    expect([layer.supportsSets(), (await layer.admin.placement()).kinds]).toEqual([
      false,
      undefined,
    ])
    isOld = false
    await kind.configure(2)
    expect([layer.supportsSets(), kind.settings()]).toEqual([true, 2])
  })
})
