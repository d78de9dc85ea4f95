// After a pause of the client's process, its timers fire before it reads what has arrived meanwhile.
import { encodeUtf8 } from '@quorate/core'
import type { Connection } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { okReply } from '../../src/protocol/reply.ts'
import { Channel } from '../../src/rpc/channel.ts'
import { FrameBuilder, WELCOME_RECORD, progressFrame } from '../../src/rpc/frames.ts'
import type { Link } from '../../src/rpc/link.ts'
import { OverdueCalls } from '../../src/store/remote/overdue-calls.ts'
import { storeCodec } from '../../src/store/remote/protocol.ts'
import type { StoreRequest, StoreWelcome } from '../../src/store/remote/protocol.ts'

const REQUEST: StoreRequest = {
  kind: 'commands',
  shard: 0,
  timeoutMs: 2_000,
  payload: encodeUtf8('large'),
}

/** A client whose host has just reported the progress of a request. */
async function uploadingClient() {
  const clock = new ManualClock()
  const channel = new Channel({
    address: 'ws://host',
    codec: storeCodec('notes'),
    clock,
    staysOpen: () => true,
    onChange() {},
    onMovable() {},
  })
  const connection: Connection = { send: () => 'queued', close() {} }
  const opened = channel.shakeHands(connection, (welcome) => channel.start(connection, welcome))
  const frame = new FrameBuilder()
  frame.reply(WELCOME_RECORD, okReply(0, encodeUtf8('{"host":"a","commandBytesMax":0}')))
  channel.onFrame(frame.take())
  await opened
  const link = channel as unknown as Link<StoreRequest, StoreWelcome>
  const calls = new OverdueCalls(clock)
  const reports: (boolean | undefined)[] = []
  calls.send(link, REQUEST, (_, isPending) => void reports.push(isPending))
  channel.flush()
  clock.advance(600)
  channel.onFrame(progressFrame())
  return { clock, link, calls, reports }
}

test('after a pause beyond its timeout, a retry waits for the upload in progress', async () => {
  const { clock, link, calls, reports } = await uploadingClient()
  clock.time += 5_000
  clock.advance(0)
  expect(reports).toEqual([true])
  expect(calls.transferring(REQUEST)).toBe(link)
})

test('an upload without further progress no longer counts as a transfer', async () => {
  const { clock, link } = await uploadingClient()
  clock.advance(999)
  expect(link.isTransferring).toBe(true)
  clock.advance(1)
  expect(link.isTransferring).toBe(false)
})
