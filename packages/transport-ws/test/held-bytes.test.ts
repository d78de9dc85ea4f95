// What a listener counts as the memory of a client does not grow while the client holds nothing.
import { expect, test } from 'vitest'
import { webSocketListener } from '../src/index.ts'
import { frame, upgraded } from './raw.ts'
import { Caller, context, ManualClock } from './rig.ts'

test('pings after a message in parts count for nothing', async () => {
  const caller = new Caller()
  const listener = webSocketListener({ port: 0, waitingBytesMax: 10_000 })
  await listener.start(context('a', { clock: new ManualClock() }), () => caller)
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
