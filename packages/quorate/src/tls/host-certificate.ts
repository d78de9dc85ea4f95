// Why other hosts would refuse the certificate of this one. Open connections survive a reload, so without this check
// a wrong file would show only at the next restart of another host, and cost the quorum then.
import { X509Certificate } from 'node:crypto'
import { QuorateError } from '@quorate/core'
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
  const end = ({ validTo }: X509Certificate): number => Date.parse(validTo)
  const chain = certificatesOf(tls.cert)
  // During a rotation the file also has an old CA, or an old certificate of the same CA.
  const issuers = issuersOf(chain, tls.ca)
  return {
    certMs: Math.min(...chain.map(end)),
    caMs: issuers.length === 0 ? Infinity : Math.max(...issuers.map(end)),
  }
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
