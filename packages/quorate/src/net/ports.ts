// Checks and chooses TCP ports before anything is opened on them.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createServer } from 'node:net'
import { QuorateError } from '@quorate/core'

/**
 * Checks that a port is free.
 *
 * @throws QuorateError `PORT_IN_USE`, with what to do about it
 */
export async function checkPort(port: number, bind: string, remedy: string): Promise<void> {
  const server = createServer()
  try {
    await once(server.listen(port, bind), 'listening')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    throw new QuorateError('PORT_IN_USE', `port ${port} is in use: ${remedy}`, { cause: error })
  }
  await new Promise((resolve) => server.close(resolve))
}

/** A port that is free now. */
export async function freePort(bind: string): Promise<number> {
  const server = createServer()
  await once(server.listen(0, bind), 'listening')
  const { port } = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}
