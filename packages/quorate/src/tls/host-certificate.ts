// Why other hosts would refuse the certificate of this one. Open connections survive a reload, so without this check
// a wrong file would show only at the next restart of another host, and cost the quorum then.
import { X509Certificate } from 'node:crypto'
import { QuorateError } from '@quorate/core'
import { chainToRoot, earliestExpiry, isIssuedBy, shownName } from './chain.ts'
import type { Certificates } from './credentials.ts'

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g
/** The extended key usages serverAuth and clientAuth. */
const USAGES = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2']

/** The host that a certificate has to name. */
export interface HostName {
  readonly cluster: string
  readonly id: string
}

/** Everything for which a host with the same authorities refuses the certificate. */
export function certificateProblems(tls: Certificates, host: HostName): readonly string[] {
  const chain = certificatesOf(tls.cert)
  const [own] = chain
  if (own === undefined) return ['tls-cert has no complete certificate']
  const problems: string[] = []
  if (Date.now() > Date.parse(own.validTo)) problems.push(`tls-cert expired on ${own.validTo}`)
  if (Date.now() < Date.parse(own.validFrom)) {
    problems.push(`tls-cert is not valid before ${own.validFrom}`)
  }
  const uri = `URI:quorate://${host.cluster}/${host.id}`
  const names = own.subjectAltName?.split(', ') ?? []
  const hasUri = names.some((name) => name.startsWith('URI:quorate://'))
  if (!names.includes(hasUri ? uri : `DNS:${host.id}`)) {
    problems.push(`tls-cert lacks the alternative name ${uri}`)
  }
  // A certificate without this extension may be used for everything.
  const usages = (own.keyUsage as readonly string[] | undefined) ?? USAGES
  if (!USAGES.every((usage) => usages.includes(usage))) {
    problems.push('tls-cert needs both key usages, serverAuth and clientAuth')
  }
  if (issuersOf(chain, tls.ca).length === 0)
    problems.push('tls-ca lacks the CA that issued tls-cert')
  else if (chainToRoot(own, certificatesOf(tls.ca), chain) === undefined)
    problems.push('tls-ca lacks a chain to a root CA: append every CA above the issuer of tls-cert')
  for (const { subject, validTo, raw } of hostChain(tls))
    if (!raw.equals(own.raw) && Date.now() > Date.parse(validTo))
      problems.push(`the CA ${shownName(subject)} expired on ${validTo}`)
  return problems
}

/**
 * Checks new certificates. They may have the problems of the current ones, which a single host can run with.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkReplacement(current: Certificates, next: Certificates, host: HostName): void {
  const known = certificateProblems(current, host)
  const added = certificateProblems(next, host).filter((problem) => !known.includes(problem))
  if (added.length > 0) throw new QuorateError('INVALID_OPTIONS', added.join('; '))
}

/** When the host's certificate chain and its CA expire, in milliseconds since 1970; `Infinity` if there is none. */
export function expiryOf(tls: Omit<Certificates, 'key'>): Record<'certMs' | 'caMs', number> {
  return {
    certMs: earliestExpiry(certificatesOf(tls.cert)),
    caMs: earliestExpiry(hostChain(tls).slice(1)),
  }
}

/** The host's certificate, followed by the CAs that it depends on. Unused certificates in the files are left out. */
export function hostChain(tls: Omit<Certificates, 'key'>): readonly X509Certificate[] {
  const [own, ...intermediates] = certificatesOf(tls.cert)
  if (own === undefined) return []
  const trusted = certificatesOf(tls.ca)
  const chain = chainToRoot(own, trusted, intermediates)
  if (chain !== undefined) return chain
  // Clients of a single host may trust a root that tls-ca lacks. Only the direct issuer is certain to be in their chain.
  const issuers = [...trusted, ...intermediates]
    .filter((issuer) => isIssuedBy(own, issuer))
    .toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))
  return [own, ...issuers.slice(0, 1)]
}

function issuersOf(chain: readonly X509Certificate[], ca: string): readonly X509Certificate[] {
  return certificatesOf(ca).filter(({ publicKey }) =>
    chain.some((certificate) => certificate.verify(publicKey)),
  )
}

/** The readable certificates of a PEM file. */
export function certificatesOf(text: string): readonly X509Certificate[] {
  return (text.match(PEM) ?? []).flatMap((pem) => {
    try {
      return new X509Certificate(pem)
    } catch {
      // A damaged certificate counts as a missing one.
      return []
    }
  })
}
