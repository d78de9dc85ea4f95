// Commit notices share a frame with the next message only on a busy link, and never wait long.
import { defaultLimits } from '@quorate/core'
import { world } from '@quorate/test-support/runtime/world'
import { expect, it } from 'vitest'
import { createOutbox } from '../../src/rpc/outbox.ts'
import { createTurns } from '../../src/time/turns.ts'

const [NOTICE, MESSAGE] = [0, 1]

function newLink() {
  const { clock } = world()
  const turns = createTurns(clock)
  const frames: string[] = []
  const send = (_: string, frame: Uint8Array): 'queued' => {
    frames.push(frame.subarray(1).join(''))
    // As a transport between threads does.
    structuredClone(frame, { transfer: [frame.buffer as ArrayBuffer] })
    return 'queued'
  }
  const counter = { add() {} }
  const outbox = createOutbox(
    turns,
    defaultLimits,
    { send },
    { sent: { fast: counter, bulk: counter } },
  )
  return { clock, turns, frames, outbox }
}

async function busyLink() {
  const { clock, frames, outbox } = newLink()
  /** Returns the frames that leave within a millisecond. */
  const append = async (record: number): Promise<string[]> => {
    outbox.append('b', 'fast', (writer) => writer.uint8(record), record === NOTICE)
    await clock.settle()
    await clock.advance(1)
    return frames.splice(0)
  }
  for (let round = 0; round < 16; round++)
    expect([await append(NOTICE), await append(MESSAGE)]).toEqual([['0'], ['1']])
  expect(await append(NOTICE)).toEqual([])
  return { clock, frames, outbox, append }
}

it('sends a notice on a quiet link after the responses of its turn, without a timer', async () => {
  const { clock, turns, frames, outbox } = newLink()
  outbox.append('b', 'fast', (writer) => writer.uint8(NOTICE), true)
  turns.atEnd(() => queueMicrotask(() => frames.push('response')))
  await clock.settle()
  expect(frames).toEqual(['response', '0'])
})

it('sends a waiting notice with the next message, in order', async () => {
  const { append } = await busyLink()
  expect(await append(MESSAGE)).toEqual(['01'])
})

it.each(['timeout', 'drain'])(
  'sends a waiting notice after a %s, and the next one immediately',
  async (cause) => {
    const { clock, frames, outbox, append } = await busyLink()
    if (cause === 'drain') outbox.drain()
    else await clock.advance(5)
    expect([frames.splice(0), await append(NOTICE)]).toEqual([['0'], ['0']])
  },
)

it('sends the notice of a large batch without waiting for a message', async () => {
  const { outbox, append } = await busyLink()
  await append(MESSAGE)
  outbox.sendNoticesSoon()
  expect([await append(NOTICE), await append(NOTICE)]).toEqual([['0'], []])
})
