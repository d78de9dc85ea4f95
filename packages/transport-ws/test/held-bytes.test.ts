// Tests how a listener accounts for the memory that each client uses.
import { fairPool } from '@quorate/core/internal'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { webSocketListener } from '../src/index.ts'
import { frame, upgraded } from './raw.ts'
import { Caller, context } from './rig.ts'

test('pings that follow a fragmented message do not count towards the memory limit waitingBytesMax', async () => {
  const caller = new Caller()
  const listener = webSocketListener({ port: 0, waitingBytesMax: 10_000 })
  await listener.start(context('a', { clock: new ManualClock(setImmediate) }), () => caller)
  const { socket, closed } = await upgraded(listener.port!)
  try {
    socket.write(
      Buffer.concat([frame(Uint8Array.of(2, 49), { fin: false }), frame('2', { opcode: 0 })]),
    )
    await caller.until('12')
    for (let count = 0; count < 50 && caller.lines.length === 1; count++) {
      socket.write(frame('', { opcode: 9 }))
      await Promise.race([new Promise((resolve) => socket.once('data', resolve)), closed])
    }
    expect(caller.lines).toEqual(['12'])
  } finally {
    socket.destroy()
    await listener.close({ signal: AbortSignal.abort() })
  }
})

test('a client that does not read is disconnected when its unsent responses exceed the host’s memory budget', async () => {
  const [caller, clock] = [new Caller(), new ManualClock(setImmediate)]
  const responses = fairPool(1_000_000, clock)
  const listener = webSocketListener({ port: 0 })
  await listener.start({ ...context('a', { clock }), responses }, (connection) => {
    for (let count = 0; count < 8; count++) connection.send(new Uint8Array(1_000_000))
    return caller
  })
  const { socket } = await upgraded(listener.port!)
  try {
    await caller.until('closed: client buffers are full, and this client is the slowest')
    expect(responses.used).toBe(0)
  } finally {
    socket.destroy()
    await listener.close({ signal: AbortSignal.abort() })
  }
})
