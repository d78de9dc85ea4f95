// The member history costs a constant amount per change, and survives a restart.
import { encodeUtf8, noMetrics, silentLogger, systemClock } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, onTestFinished, test } from 'vitest'
import {
  historyRecord,
  writeHostRecord,
} from '../../../../packages/runtime/src/host/record-storage.ts'
import {
  MEMBER_HISTORY,
  MemberHistory,
} from '../../../../packages/runtime/src/members/member-history.ts'

async function withChanges(count: number) {
  const storage = memoryStorage()
  const parts = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await storage.open({ cluster: 'test', host: 'a', ...parts })
  onTestFinished(() => storage.close())
  const groups = Array.from({ length: count }, (_, at) => `g${1_000 + at}`)
  const record = historyRecord(storage)
  let bytes = 0
  let onWritten: (() => void) | undefined
  const counted = (write: (part: Uint8Array) => Promise<void>) => async (part?: Uint8Array) => {
    bytes += part?.length ?? 0
    await write(part!)
    onWritten?.()
  }
  const open = async (stored: readonly string[] = groups): Promise<MemberHistory> => {
    const [append, replace] = [counted(record.append), counted(record.replace)]
    const history = new MemberHistory({ logger: silentLogger, read: record.read, append, replace })
    await history.load(new Set(stored))
    return history
  }
  const history = await open()
  for (const group of groups) {
    history.add(group, ['a', 'b'])
    await new Promise<void>((resolve) => (onWritten = resolve))
  }
  return { storage, groups, history, open, bytesPerChange: bytes / count }
}

test('the bytes per change do not grow with the number of groups', async () => {
  const [few, many] = [await withChanges(20), await withChanges(320)]
  expect(many.bytesPerChange).toBeLessThan(1.5 * few.bytesPerChange)
})

test('changes and drops survive a crash', async () => {
  const { groups, history, open } = await withChanges(20)
  await history.forget('g1000')
  const restarted = await open()
  expect(groups.filter((group) => restarted.of(group).join() !== 'a,b')).toEqual(['g1000'])
})

test('a close waits until the last change is stored', async () => {
  const { history, open } = await withChanges(20)
  history.add('g1000', ['c'])
  await history.close()
  expect((await open()).of('g1000')).toEqual(['a', 'b', 'c'])
})

test('a record of release 0.6.0 opens, and supersedes the changes before it', async () => {
  const { storage, open } = await withChanges(20)
  const record = { format: 1, groups: [['g1000', ['x', 'y']]] }
  await writeHostRecord(storage, MEMBER_HISTORY, encodeUtf8(JSON.stringify(record)))
  const history = await open()
  expect([history.of('g1000'), history.of('g1019')]).toEqual([['x', 'y'], []])
})
