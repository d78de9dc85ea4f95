// Checks and chooses TCP ports before anything is opened on them.
import { once } from 'node:events'
import type { AddressInfo, Server } from 'node:net'
import { createServer } from 'node:net'
import { QuorateError } from '@quorate/core'
import { temporaryListenError } from '@quorate/core/internal'

/**
 * Checks that a port is free.
 *
 * @throws QuorateError `PORT_IN_USE`, with what to do about it
 */
export async function checkPort(port: number, bind: string, remedy: string): Promise<void> {
  const server = createServer()
  await listen(server, port, bind, remedy)
  await new Promise((resolve) => server.close(resolve))
}

/**
 * Starts a server, and resolves with its port.
 *
 * @throws QuorateError `PORT_IN_USE`, with `remedy`; `UNAVAILABLE` if the address is not assigned yet; else `INVALID_OPTIONS`
 */
export async function listen(
  server: Server,
  port: number,
  bind: string,
  remedy: string,
): Promise<number> {
  try {
    await once(server.listen({ port, host: bind, exclusive: true }), 'listening')
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    throw code === 'EADDRINUSE'
      ? new QuorateError('PORT_IN_USE', `port ${port} is in use: ${remedy}`, { cause })
      : (temporaryListenError(cause as NodeJS.ErrnoException, bind, port) ??
          new QuorateError('INVALID_OPTIONS', `cannot listen on port ${port}: ${message}`, {
            cause,
          }))
  }
  return (server.address() as AddressInfo).port
}

/** A port that is free now. */
export async function freePort(bind: string): Promise<number> {
  const server = createServer()
  const port = await listen(server, 0, bind, 'no port is free')
  await new Promise((resolve) => server.close(resolve))
  return port
}
