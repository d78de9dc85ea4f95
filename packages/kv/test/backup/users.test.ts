// A restore revives no password, token, permission or user, unless its caller names the user.
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import type { BackupSource, HostedKv, KvUserChange } from '../../src/index.ts'
import { ROOT } from '../support/users.ts'
import { Clusters } from './clusters.ts'

const overwrite = true
const TOKEN = { id: 't', hash: 'h', createdMs: 1, expiresMs: 9e12 }

async function change(all: Clusters, kv: HostedKv, ...changes: KvUserChange[]): Promise<void> {
  for (const one of changes) await all.run(kv.admin.changeUsers(one))
}

async function backedUp(
  hasIds = true,
): Promise<{ all: Clusters; kv: HostedKv; source: BackupSource }> {
  const all = new Clusters()
  const kv = await all.start('a')
  await all.run(kv.put('k', ''))
  await change(
    all,
    kv,
    ROOT,
    { type: 'add', name: 'shop' },
    { type: 'add', name: 'former' },
    { type: 'add-token', name: 'shop', token: TOKEN },
    { type: 'grant', name: 'shop', prefix: '', rights: ['read'] },
  )
  const lineage = vi.spyOn(storeOf(kv), 'lineage')
  if (!hasIds) lineage.mockReturnValue({ ids: [] })
  const source = await all.backup(kv)
  lineage.mockRestore()
  return { all, kv, source }
}

test.for([true, false])(
  'overwrite keeps all revocations (the backup has cluster IDs: %s)',
  async (hasIds) => {
    const { all, kv, source } = await backedUp(hasIds)
    await change(
      all,
      kv,
      { type: 'remove-token', token: 't' },
      { type: 'revoke', name: 'shop', prefix: '', rights: ['read'] },
      { type: 'password', name: 'root', password: { id: 'p2', hash: 'y' } },
      { type: 'remove', name: 'former' },
    )
    const before = await all.run(kv.admin.users())
    const { warnings } = await all.run(kv.restore(source, { overwrite }))
    expect(warnings).toEqual([
      expect.stringMatching(/keep.*: root, shop$/),
      expect.stringMatching(/--users.*: former$/),
    ])
    expect(await all.run(kv.admin.users())).toEqual(before)

    await all.run(kv.restore(source, { overwrite, users: ['shop'] }))
    const { access } = kv
    const state = (): unknown => [
      access.tokenOf('t')?.hash,
      access.passwordOf('root')?.id,
      access.has('former'),
    ]
    expect(state()).toEqual(['h', 'p2', false])
    await all.run(kv.restore(source, { overwrite, users: ['*'] }))
    expect(state()).toEqual(['h', 'p1', true])
  },
)

test('a new cluster gets the users of a backup without cluster IDs', async () => {
  const { all, source } = await backedUp(false)
  const kv = await all.start('x')
  await all.run(kv.restore(source))
  expect([kv.access.isOn, kv.access.tokenOf('t')?.hash]).toEqual([true, 'h'])
})

test('a cluster that was restored from a backup without cluster IDs gets no removed user from one with IDs', async () => {
  const { all, kv: original, source } = await backedUp(false)
  const later = await all.backup(original)
  const kv = await all.start('x')
  await all.run(kv.restore(source))
  await change(all, kv, { type: 'remove', name: 'former' })
  const { warnings } = await all.run(kv.restore(later, { overwrite }))
  expect(warnings).toEqual([expect.stringMatching(/--users.*: former$/)])
  expect([kv.access.has('shop'), kv.access.has('former')]).toEqual([true, false])
})

test('after all users were removed, a restore brings users back only with an admin', async () => {
  const { all, kv, source } = await backedUp()
  await change(all, kv, { type: 'turn-off' })
  await all.run(kv.restore(source, { overwrite }))
  await expect(all.run(kv.restore(source, { overwrite, users: ['shop'] }))).rejects.toThrow(
    'no admin',
  )
  expect(await all.run(kv.admin.users())).toEqual([])
})

test.for([
  { users: ['shpo'] },
  { users: 'shop' },
  { users: ['shop'], skip: ['users'] },
  { users: ['shop'], prefix: 'k' },
])('a restore rejects the options %j', async (options) => {
  const { all, kv, source } = await backedUp()
  await expect(
    all.run(kv.restore(source, { overwrite, ...(options as object) })),
  ).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
})
