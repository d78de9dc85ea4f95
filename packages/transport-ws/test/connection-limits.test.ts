// Limits on connections count those that are open: each one that ends frees its place.
import type { Socket } from 'node:net'
import { expect, test } from 'vitest'
import { webSocketListener } from '../src/index.ts'
import { raw, upgradeRequest } from './raw.ts'
import { Caller, context, ManualClock } from './rig.ts'

/** A socket whose upgrade was answered; `undefined` if it was closed instead. */
async function admitted(port: number): Promise<Socket | undefined> {
  const { socket, closed, received } = await raw(port)
  socket.write(upgradeRequest())
  await Promise.race([closed, new Promise((resolve) => socket.once('data', resolve))])
  return received() === '' ? undefined : socket
}

test.each(['connectionsMax', 'connectionsPerAddressMax'])(
  '%s admits as many again as have left',
  async (limit) => {
    const clock = new ManualClock()
    const callers: Caller[] = []
    const listener = webSocketListener({ port: 0, [limit]: 3 })
    await listener.start(context('a', { clock }), () => {
      const caller = new Caller()
      callers.push(caller)
      return caller
    })
    const port = listener.port!
    const open = [await admitted(port), await admitted(port), await admitted(port)]
    try {
      for (const leaving of [1, 2, 3]) {
        for (const socket of open.splice(0, leaving)) socket?.destroy()
        for (const caller of callers.splice(0, leaving)) {
          await caller.until((lines) => lines.some((line) => line.startsWith('closed')))
        }
        for (let count = 0; count < leaving; count++) open.push(await admitted(port))
        expect(open).not.toContain(undefined)
        expect(await admitted(port)).toBeUndefined()
      }
    } finally {
      await listener.close({ signal: AbortSignal.abort() })
    }
  },
)
