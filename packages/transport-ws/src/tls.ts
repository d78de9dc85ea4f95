// Mutual TLS between hosts: the host name of a certificate, and the requirements of both roles.
import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import type { DetailedPeerCertificate, PeerCertificate, TlsOptions, TLSSocket } from 'node:tls'
import { QuorateError, type ClusterId, type NodeId } from '@quorate/core'
import type { PeerTlsOptions } from './options.ts'

/** TLS options for accepting peers: TLS 1.3, a client certificate from a trusted CA, and no session resumption. */
export function acceptorTls(options: PeerTlsOptions): TlsOptions {
  const { identify: _identify, ...certificates } = options
  return {
    ...certificates,
    requestCert: true,
    rejectUnauthorized: true,
    minVersion: 'TLSv1.3',
    // A resumed session would accept peers that a new check would refuse.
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
    // The remote side chooses the certificate, so an error in `identify` must not crash this process.
    return false
  }
  const names = alternativeNames(certificate)
  const uris = names.filter((name) => name.startsWith('URI:quorate://'))
  if (uris.length > 0) return uris.includes(`URI:quorate://${cluster}/${host}`)
  return names.includes(`DNS:${host}`)
}

/**
 * Checks that the certificate of an accepted socket belongs to the host that the peer names.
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
  // A server supplied by the caller may accept connections without a verified certificate, so check for one here.
  if (secure.authorized !== true || secure.getPeerCertificate === undefined) {
    throw new QuorateError('UNAUTHORIZED', 'the peer presented no certificate from a trusted CA')
  }
  const certificate = secure.getPeerCertificate()
  if (!speaksFor(certificate, cluster, host, identify)) throw notTheirs(certificate, host)
}

/** TLS options for dialing a peer. The certificate must belong to `host`, regardless of the dialed address. */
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
  // Node quotes a name that could be misread as several names. No host name needs quoting, so ignore the whole list.
  return text.includes('"') ? [] : text.split(', ')
}
