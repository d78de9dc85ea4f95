// Backups beside groups that an application runs beside a key-value store.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { replicate } from '@quorate/runtime'
import { expect, test, vi } from 'vitest'
import type { KvBackups } from '../../src/index.ts'
import { Clusters } from './clusters.ts'

async function addGroup(all: Clusters, id: string, group: string): Promise<void> {
  const options = { group, consensus: raft(), voters: [id], initial: {}, commands: {} }
  await all.run(replicate(await all.host(id), options))
}

async function warningsOf(all: Clusters, store: KvBackups): Promise<unknown> {
  let warnings: unknown
  await all.backup(store, { onProgress: (progress) => (warnings = progress.warnings) })
  return warnings
}

test.each([{}, undefined])(
  'backup is complete only if skip names the application groups of all hosts (managed: %j)',
  async (managed) => {
    const all = new Clusters()
    const kv = await all.start('ab', { managed })
    expect(await warningsOf(all, kv)).toBeUndefined()
    await addGroup(all, 'a', 'shop')
    await addGroup(all, 'b', 'kv-cart')
    await all.serve('a', 'a')
    for (const store of [kv, await all.client('a')]) {
      await expect(all.backup(store)).rejects.toMatchObject({
        code: 'NOT_SUPPORTED',
        message: expect.stringMatching(/\(kv-cart, shop\).*--skip/),
      })
      await expect(all.backup(store, { skip: ['shop'] })).rejects.toThrow('(kv-cart)')
      const deferRecord = vi.fn<() => void>()
      await all.backup(store, { skip: ['shop', 'kv-*'], deferRecord })
      expect(deferRecord).toHaveBeenCalledOnce()
    }
  },
)

test('backup does not name the groups of a store that is starting', async () => {
  const all = new Clusters()
  const kv = await all.start('a')
  const host = await all.host('a')
  const create = host.createReplica.bind(host)
  const warnings: unknown[] = []
  vi.spyOn(host, 'createReplica').mockImplementationOnce(async (options) => {
    const replica = await create(options)
    warnings.push(await warningsOf(all, kv))
    return replica
  })
  const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
  await all.store('a', { name: 'other', partitioner })
  expect(warnings).toEqual([undefined])
})

test('backup ignores a host that cannot list its groups', async () => {
  const all = new Clusters()
  const old = await all.host('b')
  const serve = old.serve.bind(old)
  vi.spyOn(old, 'serve').mockImplementation((service, handler) =>
    service === 'kvgroups-kv' ? () => {} : serve(service, handler),
  )
  const kv = await all.start('ab')
  await addGroup(all, 'a', 'shop')
  await addGroup(all, 'b', 'cart')
  await expect(all.backup(kv)).rejects.toThrow('(shop)')
})
