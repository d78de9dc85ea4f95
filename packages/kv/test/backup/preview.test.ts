// What a restore finds before its first write: discarded data, dry runs, prefixes, and refusals that change nothing.
import { buffer } from 'node:stream/consumers'
import { BackupWriter } from '@quorate/cluster/internal'
import { ByteWriter } from '@quorate/core'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { writeEntry } from '../../src/backup/captures.ts'
import { storeOf } from '../../src/create-kv.ts'
import { inspectBackup } from '../../src/index.ts'
import type { BackupSource, HostedKv } from '../../src/index.ts'
import { ROOT } from '../support/users.ts'
import { Clusters } from './clusters.ts'

const overwrite = true

async function backedUp(
  value = 'old',
): Promise<{ all: Clusters; kv: HostedKv; source: BackupSource }> {
  const all = new Clusters()
  const kv = await all.start('a')
  for (const key of ['a/1', 'a/2', 'b/1']) await all.run(kv.put(key, value))
  await all.run(kv.admin.changeUsers(ROOT))
  return { all, kv, source: await all.backup(kv) }
}

/** Changes with every command of a shard, and with the users. */
function stateOf(kv: HostedKv): unknown {
  const store = storeOf(kv)
  return [store.access.version, ...[0, 1].map((shard) => store.replica(shard)?.machine.revision)]
}

test('a dry run and a declined restore change nothing, and the dry run predicts the result', async () => {
  const { all, kv, source } = await backedUp()
  await all.run(kv.put('a/1', 'new'))
  await all.run(
    kv.admin.changeUsers({ type: 'password', name: 'root', password: { id: 'p2', hash: 'y' } }),
  )
  const before = stateOf(kv)
  const users = ['root']
  const plan = await all.run(kv.restore(source, { overwrite, users, dryRun: true }))
  expect(plan.discarded).toMatchObject([
    { section: 'keys', count: 1, examples: ['"a/1"'] },
    { section: 'users', count: 1, examples: ['root'] },
  ])
  await expect(
    all.run(kv.restore(source, { overwrite, confirm: () => false })),
  ).rejects.toMatchObject({ code: 'ABORTED' })
  await expect(all.run(kv.restore(source))).rejects.toThrow('--overwrite --dry-run')
  expect(stateOf(kv)).toEqual(before)
  expect(await all.run(kv.restore(source, { overwrite, users, confirm: () => true }))).toEqual(plan)
  expect(await all.run(kv.restore(source, { overwrite, dryRun: true }))).toEqual(
    await inspectBackup(source),
  )
})

test('a prefix restores only its keys, and does not raise versions', async () => {
  const { all, kv, source } = await backedUp()
  await expect(all.run(kv.restore(source, { prefix: 'a/' }))).rejects.toThrow(
    'keys with the prefix "a/"',
  )
  await all.run(kv.deleteRange({ prefix: 'a/' }))
  await all.run(kv.put('b/1', 'new'))
  expect(await all.run(kv.restore(source, { prefix: 'a/' }))).toEqual({
    entries: 2,
    bytes: 12,
    shards: 2,
  })
  const entries = await all.run(kv.getMany(['a/1', 'b/1']))
  expect(entries.map((entry) => entry?.text())).toEqual(['old', 'new'])
  expect(entries[0]?.version).toBeLessThan(100)
  expect((await inspectBackup(source, { prefix: 'c' })).warnings).toEqual([
    expect.stringContaining('no keys'),
  ])
})

test.each([
  { prefix: '' },
  { prefix: 1 },
  { prefix: 'a', skip: ['keys'] },
  { dryRun: 'yes' },
  { confirm: true },
])('a restore rejects the options %j', async (options) => {
  const { kv, source } = await backedUp()
  await expect(kv.restore(source, options as never)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
})

test('a user who may write only some of the keys changes nothing, and can restore their prefix', async () => {
  const { all, kv, source } = await backedUp()
  await all.run(kv.admin.changeUsers({ type: 'add', name: 'ann' }))
  await all.run(
    kv.admin.changeUsers({ type: 'grant', name: 'ann', prefix: '61', rights: ['write'] }),
  )
  const ann = kv.forCaller({ user: 'ann', address: '' })
  const before = stateOf(kv)
  await expect(all.run(ann.restore(source, { overwrite, skip: ['users'] }))).rejects.toThrow(
    'to write "b/1"',
  )
  expect(stateOf(kv)).toEqual(before)
  expect(await all.run(ann.restore(source, { overwrite, prefix: 'a/' }))).toMatchObject({
    entries: 2,
    discarded: [{ kind: 'unknown' }],
  })
})

test('a restore beyond the quota changes nothing, and replaced values do not count twice', async () => {
  const { all, source } = await backedUp('x'.repeat(500_000))
  const kv = await all.start('x', { quotaBytes: 1_048_576 })
  const before = stateOf(kv)
  await expect(all.run(kv.restore(source))).rejects.toMatchObject({ code: 'NO_SPACE' })
  expect(stateOf(kv)).toEqual(before)
  await all.run(kv.restore(source, { prefix: 'a/' }))
  await all.run(kv.restore(source, { prefix: 'a/', overwrite }))
})

test('a value that is too large for the target changes nothing', async () => {
  const all = new Clusters()
  const kv = await all.start('a')
  async function* source(): AsyncGenerator<Uint8Array> {
    const [writer, page] = [new BackupWriter(false), new ByteWriter()]
    writeEntry(page, { key: Uint8Array.of(1), ttlMs: 0, value: new Uint8Array(2_000_000) })
    yield writer.start({ cluster: 'c', store: 's', shards: 1 })
    yield writer.numbers('begin', 0, 1)
    yield await writer.entries(page.finish())
    yield writer.numbers('end')
    yield writer.numbers('complete', 1, 2_000_001)
  }
  const before = stateOf(kv)
  await expect(all.run(kv.restore(source))).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect(stateOf(kv)).toEqual(before)
})

test('a restore of the first users does not raise versions while a host is down', async () => {
  const { all, source } = await backedUp()
  const kv = await all.start('xyz')
  await pass(all.clock, 1_000, 50)
  await all.run(all.kv('z').close())
  await expect(all.run(kv.restore(source))).rejects.toThrow('start or remove z')
  expect((await all.run(kv.put('k', ''))).version).toBeLessThan(100)
})

test('a backup that is cut off in any block changes nothing', async () => {
  const { all, kv, source } = await backedUp()
  const file = await buffer(source())
  const before = stateOf(kv)
  for (let end = 0; end < file.length; end += 7) {
    const restore = kv.restore(
      async function* () {
        yield file.subarray(0, end)
      },
      { overwrite },
    )
    await expect(all.run(restore)).rejects.toThrow('the backup is not complete')
  }
  expect(stateOf(kv)).toEqual(before)
})
