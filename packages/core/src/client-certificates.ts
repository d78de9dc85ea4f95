// Tells whether a TLS port authenticates its clients.

/** The TLS options that decide on client certificates. Node's TLS servers have them as properties. */
interface ClientCertificates {
  readonly requestCert?: boolean | undefined
  readonly rejectUnauthorized?: boolean | undefined
  readonly ca?: unknown
  readonly pfx?: unknown
}

/**
 * Whether TLS options, or a server, admit only clients with a certificate. Without `ca`, Node trusts
 * the public CAs, from which anyone can get a certificate.
 */
export function requiresCertificates(tls: object | undefined): boolean {
  const { requestCert, rejectUnauthorized, ca, pfx }: ClientCertificates = tls ?? {}
  return requestCert === true && rejectUnauthorized !== false && Boolean(ca || pfx)
}
