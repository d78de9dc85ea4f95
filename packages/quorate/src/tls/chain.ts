// Finds the chain from a certificate to a root CA. TLS accepts a certificate only while all of its chain is valid.
import type { X509Certificate } from 'node:crypto'

type Chain = readonly X509Certificate[]

/** When the first of some certificates expires, in milliseconds since 1970. */
export function earliestExpiry(certificates: Chain): number {
  return Math.min(...certificates.map(({ validTo }) => Date.parse(validTo)))
}

/**
 * The chain from `start` to a self-signed certificate in `trusted`; `undefined` if there is none. During a rotation there
 * are several chains. One valid chain suffices, so this returns the chain that lasts longest.
 */
export function chainToRoot(
  start: X509Certificate,
  trusted: Chain,
  intermediates: Chain = [],
): Chain | undefined {
  // The best chain is extended first, so each certificate is needed once. That also ends cycles of cross-signed CAs.
  const unused = new Set([...trusted, ...intermediates])
  const candidates = [{ top: start, chain: [start] }]
  for (let best = candidates.pop(); best !== undefined; best = candidates.pop()) {
    const { top, chain } = best
    if (trusted.includes(top) && isIssuedBy(top, top)) return chain
    for (const issuer of unused) {
      if (!isIssuedBy(top, issuer)) continue
      unused.delete(issuer)
      candidates.push({ top: issuer, chain: [...chain, issuer] })
    }
    candidates.sort((a, b) => earliestExpiry(a.chain) - earliestExpiry(b.chain))
  }
  return undefined
}

/** Whether `issuer` has signed a certificate. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  // `checkIssued` normalises names, but refuses a self-signed certificate that is not a CA.
  const isNamed = certificate.issuer === issuer.subject || certificate.checkIssued(issuer)
  return isNamed && certificate.verify(issuer.publicKey)
}

/** A subject or issuer on one line. */
export function shownName(name = ''): string {
  return JSON.stringify(name.replaceAll('\n', ', '))
}
