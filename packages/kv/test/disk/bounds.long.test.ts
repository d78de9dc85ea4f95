// A shard on disk takes bounded memory for its writes, and gives the space of replaced records back.
import { createRandom, encodeUtf8 } from '@quorate/core'
import { Table } from '@quorate/runtime/internal'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, onTestFinished, test, vi } from 'vitest'
import { EntryCache } from '../../src/disk/entry-cache.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import type { Op } from '../../src/machine/command.ts'
import { Twins, received } from '../support/disk-shard.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { put, remove } from '../support/machine.ts'

const keyOf = (number: number): string => `key ${String(number).padStart(6, '0')}`

function each(count: number, op: (at: number) => Op): Op[] {
  return Array.from({ length: count }, (_, at) => op(at))
}

/** The numbers of changes in the batches from now on. */
function batchesOf({ database }: Twins): number[] {
  const sizes: number[] = []
  const batch = database.batch.bind(database)
  database.batch = (writes) => {
    sizes.push(writes.length)
    return batch(writes)
  }
  return sizes
}

test('commands that are applied together buffer no more changes than fit into memory', async () => {
  const twins = await Twins.open({ cacheBytes: 14_000 })
  const sizes = batchesOf(twins)
  const { log } = twins
  const results: Uint8Array[] = []
  // About ten changes fit.
  const commands = Array.from({ length: 300 }, (_, at) => {
    const payload = log.command(1, 100 + at, [put(keyOf(at * 64), 'w')])
    results.push(log.raw(payload))
    return { index: log.payloads.length, payload }
  })
  expect(await twins.durable.apply(commands)).toEqual(results)
  await twins.run([put('last', 'v')])
  await twins.shard.close()
  expect(Math.max(...sizes)).toBeLessThan(30)
  await twins.crash()
  await twins.expectEqual()
})

test('evenly loaded shards write at different times, within their share of memory', () => {
  const cache = new EntryCache(4 * 16 * 1_000)
  cache.shards = 16
  const limits = Array.from({ length: 16 }, (_, shard) => cache.changedBytesMax(shard))
  expect(new Set(limits.map((bytes) => Math.floor(bytes / 10))).size).toBe(16)
  expect(limits.filter((bytes) => bytes < 500 || bytes > 1_000)).toEqual([])
})

test('inserts between existing keys do not read the database, and overwrites find their keys', async () => {
  const twins = await Twins.open({ cacheBytes: 400_000 })
  await twins.run(each(2_000, (at) => put(keyOf(2 * at), 'even')))
  await twins.flush()
  const reads = vi.spyOn(twins.database, 'getSync')
  await twins.run(each(2_000, (at) => put(keyOf(2 * at + 1), 'odd')))
  expect(reads.mock.calls.length).toBeLessThan(20)
  await twins.run(each(4_000, (at) => put(keyOf(at), 'new')))
  await twins.flush()
  await twins.crash()
  await twins.run(each(4_000, (at) => put(keyOf(at), 'restarted')))
  expect(twins.shard.info().keys).toBe(4_000)
  await twins.expectEqual()
})

test('a restore writes bounded batches, and keys expire in order beyond those loaded into memory', async () => {
  const twins = await Twins.open({ cacheBytes: 400_000 })
  const random = createRandom(1)
  await twins.run(each(4_000, (at) => put(keyOf(at), 'v'.repeat(200), 1 + random.below(1_000))))
  const sizes = batchesOf(twins)
  await twins.durable.restore(received(twins.log.machine.snapshot()))
  await twins.flush()
  expect(Math.max(...sizes)).toBeLessThan(1_500)
  for (let tick = 1; tick <= 16; tick++) {
    const timeMs = twins.log.timeMs + 1_000 + tick
    expect(twins.shard.dueBy(timeMs, 257)).toBe(twins.log.machine.dueBy(timeMs, 257))
    await twins.apply(encodeCommand({ type: 'tick', shard: 0, epoch: 1, timeMs }))
    if (tick === 6) await twins.crash()
    if (tick % 5 === 0) await twins.expectEqual()
  }
  expect(twins.shard.info().keys).toBe(0)
})

test.each([2_000, 20_000])(
  'a 64-byte put among %d keys gives the database less than 300 bytes',
  async (keys) => {
    const twins = await Twins.open({ cacheBytes: 400_000 })
    const value = 'v'.repeat(54)
    for (let first = 0; first < keys; first += 2_000)
      await twins.run(each(2_000, (at) => put(keyOf(first + at), value)))
    await twins.flush()
    const random = createRandom(1)
    twins.database.writtenBytes = 0
    for (let count = 0; count < 1_000; count++)
      await twins.run([put(keyOf(random.below(keys)), value)])
    await twins.flush()
    expect(twins.database.writtenBytes / 1_000).toBeLessThan(300)
  },
)

test('deletes request a compaction after the last capture is released, and again after a crash', async () => {
  const twins = await Twins.open({ cacheBytes: 1e9, history: { bytesMax: 0 } })
  const compactRange = vi.spyOn(FakeDatabase.prototype, 'compactRange')
  onTestFinished(() => compactRange.mockRestore())
  for (let at = 0; at < 5; at++) await twins.run([put(keyOf(at), 'v'.repeat(1_000_000))])
  await twins.flush()
  const { entries } = twins.shard.capture()
  await twins.run(each(5, (at) => remove(keyOf(at))))
  await twins.flush()
  expect(compactRange).not.toHaveBeenCalled()
  entries.release()
  await eventually(() => compactRange.mock.calls.length === 1)
  await twins.crash()
  await eventually(() => compactRange.mock.calls.length === 2)
})

test('the last command before a pause gives the space of long values back', async () => {
  const twins = await Twins.open({ cacheBytes: 1e9, history: { bytesMax: 0 } })
  for (let at = 0; at < 10; at++) await twins.run([put(keyOf(at), 'v'.repeat(1_000_000))])
  await twins.flush()
  await twins.run(each(10, (at) => remove(keyOf(at))))
  await Promise.resolve().then(() => twins.shard.close())
  expect(twins.records().length).toBeLessThan(5)
  await twins.crash()
  await twins.expectEqual()
})

test('commands that change no key add no records after a restart', async () => {
  const twins = await Twins.open()
  await twins.flush()
  await twins.crash()
  const before = twins.records().length
  for (let round = 0; round < 5; round++) {
    await twins.apply(encodeCommand({ type: 'tick', shard: 0, epoch: 1, timeMs: 0 }))
    await twins.flush()
  }
  expect(twins.records()).toHaveLength(before)
})

test('deleting a quarter of a shard requests a compaction only while space is low', async () => {
  const twins = await Twins.open({ cacheBytes: 1e9, history: { bytesMax: 0 } })
  const compactRange = vi.spyOn(twins.database, 'compactRange')
  for (let at = 0; at < 8; at++) await twins.run([put(keyOf(at), 'v'.repeat(600_000))])
  await twins.flush()
  await twins.run(each(2, (at) => remove(keyOf(at))))
  for (const isLow of [false, true]) {
    twins.shard.isSpaceLow = () => isLow
    await twins.flush()
    await new Promise((resolve) => setImmediate(resolve))
    expect(compactRange).toHaveBeenCalledTimes(Number(isLow))
  }
})

test('deleting a transferred range in steps does not scan the deleted keys again', async () => {
  const twins = await Twins.open({ cacheBytes: 400_000 })
  await twins.run(each(1_000, (at) => put(keyOf(at), 'v')))
  await twins.flush()
  const header = { shard: 0, epoch: 1, timeMs: twins.log.timeMs, handover: 1 }
  const range = { start: encodeUtf8(keyOf(100)), end: new Uint8Array(0) }
  await twins.apply(encodeCommand({ ...header, ...range, type: 'yield', to: 1, next: 2 }))
  const read = vi.spyOn(Table.prototype, 'read')
  onTestFinished(() => read.mockRestore())
  for (let step = 0; step < 3; step++)
    await twins.apply(encodeCommand({ ...header, epoch: 2, type: 'forget', max: 300 }))
  expect(read.mock.calls.map(([{ start }]) => start)).toEqual([100, 400, 700].map(keyOf))
  expect(twins.shard.info().keys).toBe(100)
  await twins.expectEqual()
})
