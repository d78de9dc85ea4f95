// The feed of changed keys of a range that is being copied, and its back pressure.
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'
import { encodeCommand } from '../../src/machine/command.ts'
import type { Op } from '../../src/machine/command.ts'
import { hexOf } from '../../src/machine/key-range.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import { decodeFeedPage } from '../../src/protocol/range-feed.ts'
import { RangeFeed } from '../../src/replica/shard/range-feed.ts'
import { bytes, inChunks, put, snapshotBytes } from '../support/machine.ts'

/** A feed of the keys from `m`. */
function opened() {
  const [machine, clock] = [shardMachine({ shard: 0 }), settlingClock()]
  const feed = new RangeFeed(machine, clock, 'a')
  const header = { shard: 0, epoch: 1, timeMs: 1 }
  let index = 1
  machine.apply([{ index, payload: encodeCommand({ type: 'open', ...header }) }])
  const write = (op: Op, timeMs = 1): void => {
    const call = {
      session: 1,
      seq: ++index,
      floor: index,
      comparisons: [],
      success: [op],
      failure: [],
    }
    machine.apply([
      { index, payload: encodeCommand({ type: 'transaction', ...header, timeMs, ...call }) },
    ])
  }
  let after: string | undefined
  const read = (from?: string) => {
    const unread = from === undefined ? undefined : { start: hexOf(from) }
    const page = decodeFeedPage(
      feed.answer(
        { op: 'range-feed', shard: 0, range: { start: hexOf('m') }, after, unread },
        Infinity,
      ),
    )
    after = page.position
    return page.entries
  }
  read()
  return { machine, clock, feed, write, read }
}

test('lease renewals and expiries are changes, and keys outside the range are not', () => {
  const { write, read } = opened()
  write(put('x', '1'))
  read()
  write({ type: 'touch', key: bytes('x'), ttlMs: 500, keepVersion: true })
  expect(read()).toMatchObject([{ stored: { version: 2, expiresMs: 501 } }])
  write(put('a', '1'), 1_000)
  expect(read()).toEqual([{ key: bytes('x'), stored: undefined }])
})

test('a restored snapshot loses the feed', async () => {
  const { machine, read } = opened()
  await machine.restore(inChunks(await snapshotBytes(machine), 100))
  expect(read).toThrow('no longer tracked')
})

test('writes wait for the copy, but only briefly, and not for one that has stopped', async () => {
  const { clock, feed, write, read } = opened()
  const released: number[] = []
  for (const key of 'wxyz') write(put(key, 'v'.repeat(200_000)))
  expect(feed.isBehind).toBe(true)
  for (const n of [1, 2]) feed.delay(() => released.push(n))
  read()
  expect(released).toEqual([])
  read()
  expect([released, feed.isBehind]).toEqual([[1, 2], false])
  write(put('w', 'v'.repeat(200_000)))
  feed.delay(() => released.push(3))
  await clock.advance(250)
  expect([released, feed.isBehind]).toEqual([[1, 2, 3], true])
  await clock.advance(2_000)
  expect(feed.isBehind).toBe(false)
})

test('a shard grows by half of what is copied, wherever its new keys are', () => {
  const { feed, write, read } = opened()
  read('n')
  for (const key of 'abcz') write(put(key, 'v'.repeat(500_000)))
  const behind = ['n', 'n', 'o', 'p'].map((from) => [read(from).length, feed.isBehind])
  expect(behind).toEqual([true, true, true, false].map((isBehind) => [0, isBehind]))
})

test('a throttled copy delays a write to a growing shard for two seconds at most', async () => {
  const { clock, feed, write, read } = opened()
  read('n')
  for (const key of 'abcdefghij') write(put(key, 'v'.repeat(900_000)))
  let isReleased = false
  feed.delay(() => (isReleased = true))
  await clock.advance(1_500)
  read('o')
  expect(isReleased).toBe(false)
  await clock.advance(500)
  expect(isReleased).toBe(true)
})
