// When the host's memory budget for requests is used up, the listener stops reading from a client
// that is sending a large message. The connection must stay open during that pause. The listener
// cannot read the client's pings then, so it sends unsolicited pongs to show that it is alive.
import { fairPool, requestBudget } from '@quorate/core/internal'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { webSocketListener } from '../src/index.ts'
import { frame, upgraded } from './raw.ts'
import { Caller, context } from './rig.ts'

test('a client is not disconnected for silence while the listener has paused reading from it', async () => {
  const [caller, clock] = [new Caller(), new ManualClock(setImmediate)]
  const responses = fairPool(1_000_000, clock)
  const budget = requestBudget(responses, clock, 1)
  budget.run(1)
  const receive = vi.spyOn(budget, 'receive')
  const pong = vi.spyOn(WebSocket.prototype, 'pong')
  const listener = webSocketListener({ port: 0, checkIntervalMs: 100 })
  await listener.start({ ...context('a', { clock }), responses }, () => caller)
  const { socket } = await upgraded(listener.port!)
  onTestFinished(() => {
    pong.mockRestore()
    socket.destroy()
    return listener.close({ signal: AbortSignal.abort() })
  })
  for (const opcode of [2, 0]) socket.write(frame(new Uint8Array(60_000), { opcode, fin: false }))
  await vi.waitUntil(() => receive.mock.calls.length > 0, { timeout: 30_000 })
  for (let check = 0; check < 10; check++) {
    clock.advance(100)
    await new Promise(setImmediate)
  }
  expect(caller.lines).toEqual([])
  expect(pong.mock.calls.length).toBeGreaterThan(3)
})
