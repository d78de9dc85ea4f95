// The certificates of a server, at the start and after a reload.
import { once } from 'node:events'
import { connect } from 'node:tls'
import { expect, it } from 'vitest'
import { cert, key, otherList, ownList } from './support/certificate.ts'
import { openServer } from './support/store.ts'

/** The answer to a PING on a new connection; rejects if there is none. */
async function ping(port: number): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port, ca: cert, cert, key })
  socket.once('end', () => socket.destroy(new Error('closed without an answer')))
  socket.write('PING\r\n')
  const [answer] = await once(socket, 'data')
  socket.destroy()
  return String(answer).trim()
}

it('uses every revocation list of a text', async () => {
  // A client is refused unless there is a list of its authority.
  const tls = { ca: cert, cert, key, requestCert: true, crl: otherList + ownList }
  await using open = await openServer({ tls })
  expect(await ping(open.port)).toBe('+PONG')
  open.server.reload({ tls: { ...tls, crl: otherList } })
  await expect(ping(open.port)).rejects.toBeInstanceOf(Error)
  open.server.reload({ tls })
  expect(await ping(open.port)).toBe('+PONG')
})
