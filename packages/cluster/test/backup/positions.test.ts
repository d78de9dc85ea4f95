// A backup reads the positions of a section once, before its cut, and warns if a host of release 0.8.0 ignores them.
import { QuorateError } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { expect, test } from 'vitest'
import { writeBackup } from '../../src/backup/backup.ts'
import { BackupJob } from '../../src/backup/job.ts'
import type { PositionedSection } from '../../src/backup/positions.ts'

const WARNING = [expect.stringContaining('consumer offsets')]

test.for<[Record<number, ErrorCode>, string[], unknown]>([
  [{ 1: 'UNAVAILABLE' }, ['read', 'read', 'at 2'], undefined],
  [{ 2: 'UNAVAILABLE' }, ['read', 'at 1', 'at 1'], undefined],
  [{ 1: 'MALFORMED' }, ['read', 'export'], WARNING],
  [{ 2: 'MALFORMED' }, ['read', 'at 1', 'export'], WARNING],
])('a backup continues after the failures %j', async ([failures, expected, warnings]) => {
  const calls: string[] = []
  function call(name: string): Uint8Array {
    const code = failures[calls.push(name)]
    if (code !== undefined) throw new QuorateError(code, name)
    return Uint8Array.of(calls.length)
  }
  async function* records(name: string): ReturnType<PositionedSection['export']> {
    yield call(name)
    return { counts: {} }
  }
  const section: PositionedSection = {
    name: 'topics',
    readPositions: async () => call('read'),
    exportAt: (positions) => records(`at ${positions.join()}`),
    export: () => records('export'),
    check: () => Promise.resolve(),
    import: () => Promise.resolve(),
  }
  const job = new BackupJob({ compress: false })
  const origin = { cluster: 'c', store: 's', shards: 0 }
  for await (const block of writeBackup({ origin, sections: [section], required: [] }, job))
    expect(block).not.toHaveLength(0)
  expect([calls, job.progress.warnings]).toEqual([expected, warnings])
})
