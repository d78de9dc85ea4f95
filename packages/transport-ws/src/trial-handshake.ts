// A TLS handshake of a host with itself, in memory. It is synchronous, because `reload` is.
import { Duplex } from 'node:stream'
import { connect, createSecureContext, TLSSocket, type SecureContextOptions } from 'node:tls'

/** What the dialing side has seen. */
export interface Trial {
  /** The certificate's expiry date, as OpenSSL prints it. */
  readonly validTo: string
  /** Whether the host's own CAs accept the certificate. */
  readonly isTrusted: boolean
}

/** Runs a TLS handshake with `options` on both sides. Returns `undefined` if the handshake fails. */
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
  // Responses are appended to `written` during the loop. Emit 'data' directly, since `push` would deliver in a later tick.
  for (const [to, bytes] of written) to.emit('data', bytes)
  for (const socket of [acceptor, dialer]) socket.destroy()
  return trial
}
