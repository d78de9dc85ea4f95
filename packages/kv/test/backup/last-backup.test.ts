// The metric of the last complete backup: which backups count, and how hosts learn of them.
import { registerBackupSection } from '@quorate/cluster'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { Clusters } from './clusters.ts'

function timeOn(all: Clusters, id: string): number {
  const text = all.metrics.get(id)?.text() ?? ''
  return Number(/^kv_backup_timestamp_seconds\S* (\S+)/m.exec(text)?.[1])
}

test('every host reports the last backup, also after one with a time in the future', async () => {
  const all = new Clusters()
  const kv = await all.start('abc')
  for (const offsetMs of [86_400_000, 0]) {
    for (const id of 'abc') all.wallOffsetsMs.set(id, offsetMs)
    await all.backup(kv)
    const expected = (all.clock.wallNow() + offsetMs) / 1_000
    await pass(all.clock, 1_000, 50)
    for (const id of 'abc') expect(timeOn(all, id)).toBeCloseTo(expected, 0)
  }
})

test('a backup that fails, skips data or is not stored does not count', async () => {
  const all = new Clusters()
  const kv = await all.start('a')
  const refuse = (): never => {
    throw new Error('unreadable')
  }
  const section = { name: 'notes', export: refuse, check: refuse, import: refuse }
  const unregister = registerBackupSection(await all.host('a'), section)
  await expect(all.backup(kv)).rejects.toThrow('unreadable')
  await all.backup(kv, { skip: ['notes'] })
  unregister()
  let record: () => Promise<void> = refuse
  await all.backup(kv, { skip: ['blobs'], deferRecord: (deferred) => (record = deferred) })
  expect(timeOn(all, 'a')).toBe(0)
  await all.run(record())
  expect(timeOn(all, 'a')).toBeGreaterThan(0)
})

test('a backup whose time cannot be recorded succeeds with a warning', async () => {
  const all = new Clusters()
  const kv = await all.start('a')
  let record!: () => Promise<void>
  let warnings: unknown
  await all.backup(kv, {
    deferRecord: (deferred) => (record = deferred),
    onProgress: (progress) => (warnings = progress.warnings),
  })
  await all.run(kv.close())
  await all.run(record())
  expect(warnings).toEqual([expect.stringContaining('has not recorded')])
})

test('a backup with only the metadata of a blob store does not count', async () => {
  const all = new Clusters()
  const kv = await all.start('a')
  await all.run(kv.put('blobs/files/store', '{}'))
  await all.backup(kv)
  expect(timeOn(all, 'a')).toBe(0)
})
