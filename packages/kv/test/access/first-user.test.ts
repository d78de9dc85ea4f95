// A user that is added only as the first one, as a host does with its first administrator.
import { expect, onTestFinished, test } from 'vitest'
import { ROOT, clusterForUsers } from '../support/users.ts'

test('ifFirst adds a user only to a store that has never had one', async () => {
  const cluster = await clusterForUsers({ shards: 1 })
  onTestFinished(() => cluster.close())
  const { admin } = cluster.kv('a')
  const first = { ...ROOT, ifFirst: true }
  await admin.changeUsers(first)
  await admin.changeUsers({ type: 'turn-off' })
  await expect(admin.changeUsers(first)).rejects.toMatchObject({ code: 'CONFLICT' })
  expect(await admin.users()).toEqual([])
})
