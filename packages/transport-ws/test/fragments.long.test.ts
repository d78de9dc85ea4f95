// Tests that the installed `ws` releases the socket's buffers between the fragments of a message. The memory limit
// `waitingBytesMax` counts only the fragments, and so relies on that.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, onTestFinished, test } from 'vitest'
import { webSocketListener } from '../src/index.ts'
import { frame, upgraded } from './raw.ts'
import { Caller, context } from './rig.ts'

const MIB = 1_048_576

async function heldBytes(): Promise<number> {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  collect()
  await new Promise(setImmediate)
  collect()
  return process.memoryUsage().arrayBuffers
}

test('an incomplete message does not keep the pongs between its fragments in memory', async () => {
  const listener = webSocketListener({ port: 0, waitingBytesMax: 4 * MIB })
  await listener.start(context('a', { clock: new ManualClock(setImmediate) }), () => new Caller())
  const { socket, received } = await upgraded(listener.port!)
  onTestFinished(() => {
    socket.destroy()
    return listener.close({ signal: AbortSignal.abort() })
  })
  const pongs = Array.from({ length: 480 }, () => frame(new Uint8Array(125), { opcode: 10 }))
  const chunk = Buffer.concat([frame('x', { opcode: 0, fin: false }), ...pongs])
  const before = await heldBytes()
  socket.write(frame('x', { fin: false }))
  for (let sent = 0; sent < 1_000; sent++)
    await new Promise((resolve) => socket.write(chunk, () => setImmediate(resolve)))
  socket.write(frame('all were read', { opcode: 9 }))
  await expect.poll(() => received().includes('all were read')).toBe(true)
  expect((await heldBytes()) - before).toBeLessThan(12 * MIB)
})
