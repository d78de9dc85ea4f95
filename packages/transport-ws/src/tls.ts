// Mutual TLS between hosts. Builds the TLS options for accepting and for dialing connections, and
// checks that a certificate belongs to the expected host.
import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import type { DetailedPeerCertificate, PeerCertificate, TlsOptions, TLSSocket } from 'node:tls'
import { QuorateError, type ClusterId, type NodeId } from '@quorate/core'
import type { PeerTlsOptions } from './options.ts'

/**
 * Returns the TLS options for accepting peers. They require TLS 1.3 and a client certificate from a
 * trusted CA.
 */
export function acceptorTls(options: PeerTlsOptions): TlsOptions {
  const { identify: _identify, ...certificates } = options
  return {
    ...certificates,
    requestCert: true,
    rejectUnauthorized: true,
    minVersion: 'TLSv1.3',
    // Disable session resumption. A resumed session skips certificate verification, so it could
    // admit a peer whose certificate has become invalid.
    secureOptions: constants.SSL_OP_NO_TICKET,
  }
}

/** Whether a certificate was issued to `host` of `cluster`. */
export function speaksFor(
  certificate: PeerCertificate,
  cluster: ClusterId,
  host: NodeId,
  identify: PeerTlsOptions['identify'],
): boolean {
  try {
    if (identify !== undefined) return identify(certificate) === host
  } catch {
    // Refuse the certificate if `identify` throws. Otherwise the remote side could crash this
    // process by presenting a certificate that `identify` cannot handle.
    return false
  }
  const names = alternativeNames(certificate)
  const uris = names.filter((name) => name.startsWith('URI:quorate://'))
  if (uris.length > 0) return uris.includes(`URI:quorate://${cluster}/${host}`)
  return names.includes(`DNS:${host}`)
}

/**
 * Checks that the certificate of an incoming connection belongs to `host`, the ID that the peer
 * claims.
 *
 * @throws QuorateError `UNAUTHORIZED`
 */
export function checkCertificate(
  socket: Socket,
  cluster: ClusterId,
  host: NodeId,
  identify: PeerTlsOptions['identify'],
): void {
  const secure = socket as Partial<TLSSocket>
  // An HTTP server passed as `listen.server` may accept connections without a verified certificate,
  // so check the verification result here.
  if (secure.authorized !== true || secure.getPeerCertificate === undefined) {
    throw new QuorateError('UNAUTHORIZED', 'the peer presented no certificate from a trusted CA')
  }
  const certificate = secure.getPeerCertificate()
  if (!speaksFor(certificate, cluster, host, identify)) throw notTheirs(certificate, host)
}

/**
 * Returns the TLS options for dialing a peer. The peer's certificate must belong to `host`,
 * regardless of the dialed address.
 */
export function dialerTls(
  options: PeerTlsOptions,
  cluster: ClusterId,
  host: NodeId,
): Omit<PeerTlsOptions, 'identify'> & {
  readonly checkServerIdentity: (name: string, certificate: PeerCertificate) => Error | undefined
} {
  const { identify, ...certificates } = options
  return {
    ...certificates,
    checkServerIdentity: (_name, certificate) =>
      speaksFor(certificate, cluster, host, identify) ? undefined : notTheirs(certificate, host),
  }
}

function notTheirs(
  certificate: PeerCertificate | DetailedPeerCertificate,
  host: NodeId,
): QuorateError {
  const names = (certificate.subjectaltname ?? 'no alternative name').slice(0, 200)
  return new QuorateError('UNAUTHORIZED', `the certificate is not ${host}'s: it names ${names}`)
}

function alternativeNames(certificate: PeerCertificate): readonly string[] {
  const text = certificate.subjectaltname ?? ''
  // Node lists the names with commas between them, and quotes any name that contains a special
  // character, such as a comma. Splitting at the commas could turn part of a quoted name into a
  // forged entry. A valid host ID never needs quotes, so ignore a list that contains a quote.
  return text.includes('"') ? [] : text.split(', ')
}
