// Tells whether a TLS port authenticates its clients.

/** The TLS options that decide on client certificates. Node's TLS servers have them as properties. */
interface ClientCertificates {
  readonly requestCert?: boolean | undefined
  readonly rejectUnauthorized?: boolean | undefined
  readonly ca?: unknown
}

/**
 * Whether TLS options, or a server, admit only clients with a certificate. Without `ca`, even with `pfx`, Node trusts
 * the public CAs, from which anyone can get a certificate.
 */
export function requiresCertificates(tls: object | undefined): boolean {
  const { requestCert, rejectUnauthorized, ca }: ClientCertificates = tls ?? {}
  return requestCert === true && rejectUnauthorized !== false && Boolean(ca)
}
