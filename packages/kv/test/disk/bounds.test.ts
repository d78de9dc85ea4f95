// A shard on disk takes bounded memory for its writes, and gives the space of replaced records back.
import { createRandom } from '@quorate/core'
import { expect, test } from 'vitest'
import { encodeCommand } from '../../src/machine/command.ts'
import type { Op } from '../../src/machine/command.ts'
import { Twins, received } from '../support/disk-shard.ts'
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

test('commands that are applied together do not change more pages than fit into memory', async () => {
  const twins = await Twins.open({ cacheBytes: 400_000 })
  for (let first = 0; first < 20_000; first += 4_000) {
    await twins.run(each(4_000, (at) => put(keyOf(first + at), 'v')))
  }
  await twins.flush()
  const sizes = batchesOf(twins)
  const { log } = twins
  const results: Uint8Array[] = []
  // Each changes another page, and a dozen pages fit.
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
  twins.expectEqual()
})

test('a restore of keys with lifetimes deletes the pages that it replaces as it goes', async () => {
  const twins = await Twins.open({ cacheBytes: 400_000 })
  const random = createRandom(1)
  const value = 'v'.repeat(64)
  for (let first = 0; first < 20_000; first += 4_000) {
    const ops = each(4_000, (at) => put(keyOf(first + at), value, 1e6 + random.below(1e6)))
    twins.log.run(1, first + 1, ops)
  }
  await twins.durable.restore(received(twins.log.machine.snapshot()))
  const during = twins.records().length
  await twins.flush()
  expect(during).toBeLessThan(twins.records().length * 1.5)
  await twins.crash()
  twins.expectEqual()
})

test('records that a capture has held are deleted in batches of a bounded size', async () => {
  const twins = await Twins.open({ cacheBytes: 1e9, history: { bytesMax: 0 } })
  const ops = each(4_000, (at) => put(keyOf(at), 'v'.repeat(65)))
  const { entries } = twins.shard.capture()
  for (let round = 0; round < 11; round++) {
    await twins.run(ops)
    await twins.flush()
  }
  entries.release()
  const sizes = batchesOf(twins)
  for (let round = 0; round < 3; round++) await twins.flush()
  expect(Math.max(...sizes)).toBeLessThan(25_000)
  expect(twins.records().length).toBeLessThan(4_100)
})

test('the last command before a pause gives the space of long values back', async () => {
  const twins = await Twins.open({ cacheBytes: 1e9, history: { bytesMax: 0 } })
  for (let at = 0; at < 10; at++) await twins.run([put(keyOf(at), 'v'.repeat(1_000_000))])
  await twins.flush()
  await twins.run(each(10, (at) => remove(keyOf(at))))
  await Promise.resolve().then(() => twins.shard.close())
  expect(twins.records().length).toBeLessThan(5)
  await twins.crash()
  twins.expectEqual()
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
