// Refuses clients without a valid certificate. Node's own check closes the connection without a TLS alert or a log line,
// so a client could not tell an expired certificate from a network fault.
import type { TlsOptions, TLSSocket } from 'node:tls'
import type { Clock, Logger } from '@quorate/core'

const LOG_INTERVAL_MS = 1_000
/** How long a refused client may take to read the reason. */
const LINGER_MS = 1_000

/** Whether Node would refuse every client without a valid certificate. */
export function requiresCertificate(tls: TlsOptions): boolean {
  return tls.requestCert === true && tls.rejectUnauthorized !== false && !tls.pskCallback
}

/** Returns a connection listener that passes on only clients with a valid certificate. */
export function certificateGate(
  clock: Clock,
  logger: Logger,
  accept: (socket: TLSSocket) => void,
): (socket: TLSSocket) => void {
  let loggedMs = Number.NEGATIVE_INFINITY
  return (socket) => {
    const certificate = socket.getPeerX509Certificate()
    // Node counts a resumed TLS 1.3 session as authorized even if it never had a certificate.
    if (socket.authorized && certificate !== undefined) return accept(socket)
    socket.on('error', () => {})
    const fault =
      certificate === undefined ? 'no client certificate' : String(socket.authorizationError)
    const expiry =
      certificate && fault === 'CERT_HAS_EXPIRED'
        ? expiryText(certificate.validTo, clock)
        : undefined
    if (clock.now() - loggedMs >= LOG_INTERVAL_MS) {
      loggedMs = clock.now()
      const alarm = expiry === undefined ? {} : { alarm: 'credential-expired' }
      logger.warn(
        { reason: expiry ?? fault, address: socket.remoteAddress, ...alarm },
        'a Redis client was rejected',
      )
    }
    if (expiry === undefined) socket.destroy()
    else refuse(socket, expiry, clock)
  }
}

function expiryText(validTo: string, clock: Clock): string {
  return Date.parse(validTo) <= clock.wallNow()
    ? `the client certificate expired on ${new Date(validTo).toJSON()}: renew it`
    : 'a CA of the client certificate has expired: renew the CA'
}

function refuse(socket: TLSSocket, reason: string, clock: Clock): void {
  const timer = clock.setTimer(LINGER_MS, () => socket.destroy())
  socket.once('close', () => timer.cancel())
  // Commands are discarded. Closing with unread input would reset the connection, and could lose the reply.
  socket.resume().end(`-ERR ${reason}\r\n`)
}
