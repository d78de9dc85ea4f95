// Clients that write a whole pipeline before they read a reply, beyond what socket buffers hold.
import { connect } from 'node:net'
import { silentLogger } from '@quorate/core'
import { expect, it, vi } from 'vitest'
import { manualTimers } from './support/manual-timers.ts'
import { encodeCommand } from '@quorate/test-support/resp/raw-client'
import { openServer } from './support/store.ts'

const COUNT = 600

function commands(): Buffer {
  const echo = encodeCommand(['ECHO', Buffer.alloc(100_000)])
  return Buffer.concat(Array.from({ length: COUNT }, () => echo))
}

it('answers a pipeline of 60 MB', async () => {
  await using store = await openServer()
  const socket = connect(store.port, '127.0.0.1').pause()
  await new Promise<void>((resolve) => void socket.end(commands(), resolve))
  let bytes = 0
  for await (const chunk of socket) bytes += (chunk as Buffer).length
  expect(bytes).toBe(COUNT * 100_011)
})

it('closes a connection that is deadlocked at pipelineBytesMax, and logs why', async () => {
  const [clock, warn] = [manualTimers(), vi.fn<typeof silentLogger.warn>()]
  await using store = await openServer({
    pipelineBytesMax: 1_000_000,
    clock,
    logger: { ...silentLogger, warn },
  })
  const socket = connect(store.port, '127.0.0.1')
    .pause()
    .on('error', () => {})
  const closed = new Promise((resolve) => void socket.on('close', resolve))
  socket.write(commands())
  while (warn.mock.calls.length === 0) await clock.fire()
  await closed
  expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining('pipelineBytesMax'))
})
