// Tests certificates by running both sides of a TLS handshake in memory. The test must be
// synchronous, because its caller, the transport's `reload` method, is synchronous.
import { Duplex } from 'node:stream'
import { connect, createSecureContext, TLSSocket, type SecureContextOptions } from 'node:tls'

/** What the TLS client in a trial handshake learned about the server's certificate. */
export interface Trial {
  /** The certificate's expiry date, as OpenSSL prints it. */
  readonly validTo: string
  /** Whether the certificate authorities in the tested TLS options accept the certificate. */
  readonly isTrusted: boolean
}

/**
 * Runs a TLS handshake with `options` on both sides. Returns `undefined` if the handshake fails.
 */
export function trialHandshake(options: SecureContextOptions): Trial | undefined {
  const secureContext = createSecureContext({ ...options, minVersion: 'TLSv1.3' })
  const written: [to: Duplex, bytes: Buffer][] = []
  const end = (other: () => Duplex): Duplex =>
    new Duplex({
      read() {},
      write(bytes: Buffer, _encoding, done) {
        written.push([other(), bytes])
        done()
      },
    })
  const near: Duplex = end(() => far)
  const far: Duplex = end(() => near)
  const acceptor = new TLSSocket(far, { isServer: true, secureContext })
  const dialer = connect({
    socket: near,
    secureContext,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  })
  let trial: Trial | undefined
  dialer.once('secureConnect', () => {
    trial = { validTo: dialer.getPeerCertificate().valid_to, isTrusted: dialer.authorized }
  })
  for (const socket of [acceptor, dialer]) socket.on('error', () => {})
  // Deliver each write to the other side. That side's response is appended to `written`, so the
  // loop runs until the handshake ends. Emit 'data' directly, because `push` would deliver the
  // bytes asynchronously.
  for (const [to, bytes] of written) to.emit('data', bytes)
  for (const socket of [acceptor, dialer]) socket.destroy()
  return trial
}
