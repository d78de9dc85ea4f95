// A streamed state: retries, other readers, damage, and the release of the captured state.
import type { SnapshotWriter } from '@quorate/core'
import { expect, test } from 'vitest'
import { StateStream, receiveStream } from '../../src/snapshot/state-stream.ts'

function open() {
  const state = { isReleased: false, written: [] as number[] }
  async function* chunks(): AsyncGenerator<Uint8Array> {
    try {
      yield* [Uint8Array.of(1, 2, 3), Uint8Array.of(4, 5, 6)]
    } finally {
      state.isReleased = true
    }
  }
  const writer = {
    get offset() {
      return state.written.length
    },
    write: async (chunk: Uint8Array) => void state.written.push(...chunk),
    finish: async () => ({}),
  } as unknown as SnapshotWriter
  const receive = (bytes: number, read: (offset: number) => Promise<Uint8Array>) =>
    receiveStream(writer, bytes, read, () => {})
  return { state, receive, stream: new StateStream(chunks()) }
}

test.each([2, 4, 7])('repeats lost chunks of %i bytes, but only for its reader', async (bytes) => {
  const { state, receive, stream } = open()
  await receive(bytes, async (offset) => {
    await stream.read('a', offset, bytes)
    expect(() => stream.read('b', offset, bytes)).toThrow('another host')
    return stream.read('a', offset, bytes)
  })
  expect([state.written, await stream.ended]).toEqual([[1, 2, 3, 4, 5, 6], true])
})

test('a damaged chunk is refused', async () => {
  const { receive, stream } = open()
  await expect(
    receive(4, async (offset) => (await stream.read('a', offset, 4)).fill(9, 0, 1)),
  ).rejects.toThrow('checksum')
})

test('a read out of order ends the stream and releases the state', async () => {
  const { state, stream } = open()
  expect(() => stream.read('a', 2, 2)).toThrow('has ended')
  expect([await stream.ended, state.isReleased]).toEqual([false, true])
})
