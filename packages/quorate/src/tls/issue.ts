// Creates a CA and the certificates of hosts and clients. Import it only on demand: its library adds to the global `Reflect`.
import type { KeyObject } from 'node:crypto'
import { createPrivateKey, generateKeyPairSync, randomBytes, webcrypto } from 'node:crypto'
import { isIP } from 'node:net'
import 'reflect-metadata'
import * as x509 from '@peculiar/x509'
import { QuorateError } from '@quorate/core'
import { chainToRoot, earliestExpiry, shownName } from './chain.ts'
import { certificatesOf } from './host-certificate.ts'

const DAY_MS = 86_400_000
/** A new certificate must also be valid on a machine whose clock is behind. */
const BACKDATE_MS = 3_600_000
/** The signature algorithms, by curve or key type. */
const ALGORITHMS: Readonly<Record<string, { name: string; namedCurve?: string; hash?: string }>> = {
  prime256v1: { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  secp384r1: { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' },
  secp521r1: { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' },
  rsa: { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' },
  ed25519: { name: 'Ed25519' },
}

/** A certificate and its private key, as PEM. */
export interface PemPair {
  readonly cert: string
  readonly key: string
}

/** Whom a certificate identifies. */
export interface Subject {
  /** The id of a host, or the name of a user. */
  readonly name: string
  /** Absent for a client, which therefore cannot act as a host. */
  readonly host?: { readonly cluster: string; readonly addresses: readonly string[] }
}

interface Issuer {
  readonly certificate: x509.X509Certificate
  readonly key: KeyObject
  /** When the first CA of its chain expires. */
  readonly expiresMs: number
}

/** Creates a CA. Its name is unique, so that two CAs can be trusted during a rotation. */
export function createCa(days: number): Promise<PemPair> {
  return create(`Quorate CA ${randomBytes(6).toString('hex')}`, days, [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
  ])
}

/**
 * Issues a certificate with a new key. It expires no later than any CA of its chain.
 *
 * @throws QuorateError `INVALID_OPTIONS` if the CA cannot issue certificates
 */
export async function issue(ca: PemPair, { name, host }: Subject, days: number): Promise<PemPair> {
  const issuer = issuerOf(ca)
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage
  const extensions: x509.Extension[] = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension(host ? [serverAuth, clientAuth] : [clientAuth]),
  ]
  const keyId = issuer.certificate.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId
  if (keyId !== undefined) extensions.push(new x509.AuthorityKeyIdentifierExtension(keyId))
  if (host !== undefined) {
    const names = host.addresses.map(
      (value) => ({ type: isIP(value) ? 'ip' : 'dns', value }) as const,
    )
    const uri = { type: 'url', value: `quorate://${host.cluster}/${name}` } as const
    extensions.push(new x509.SubjectAlternativeNameExtension([uri, ...names]))
  }
  return create(name, days, extensions, issuer)
}

/** Without an issuer, the certificate is self-signed. */
async function create(
  name: string,
  days: number,
  extensions: readonly x509.Extension[],
  issuer?: Issuer,
): Promise<PemPair> {
  const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const publicKey = new x509.PublicKey(keys.publicKey.export({ type: 'spki', format: 'der' }))
  const subject = new x509.Name([{ CN: [{ utf8String: name }] }])
  const caEndMs = issuer?.expiresMs ?? Infinity
  const certificate = await x509.X509CertificateGenerator.create({
    // The first byte keeps the number positive and free of padding.
    serialNumber: `01${randomBytes(16).toString('hex')}`,
    subject,
    issuer: issuer?.certificate.subjectName ?? subject,
    notBefore: new Date(Date.now() - BACKDATE_MS),
    notAfter: new Date(Math.min(Date.now() + days * DAY_MS, caEndMs)),
    publicKey,
    extensions: [...extensions, await x509.SubjectKeyIdentifierExtension.create(publicKey)],
    ...(await signerOf(issuer?.key ?? keys.privateKey)),
  })
  const key = keys.privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  return { cert: `${certificate.toString('pem')}\n`, key }
}

async function signerOf(
  key: KeyObject,
): Promise<{ signingKey: webcrypto.CryptoKey; signingAlgorithm: webcrypto.Algorithm }> {
  const type = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? 'unknown'
  const signingAlgorithm = ALGORITHMS[type]
  if (signingAlgorithm === undefined)
    throw invalid(`ca.key must be an RSA, Ed25519, P-256, P-384 or P-521 key, got ${type}`)
  const der = key.export({ type: 'pkcs8', format: 'der' })
  const signingKey = await webcrypto.subtle.importKey('pkcs8', der, signingAlgorithm, false, [
    'sign',
  ])
  return { signingKey, signingAlgorithm }
}

function issuerOf(ca: PemPair): Issuer {
  const key = privateKeyOf(ca.key)
  // During a rotation, the file has several certificates.
  const all = certificatesOf(ca.cert)
  const [newest] = all
    .filter((certificate) => certificate.ca && certificate.checkPrivateKey(key))
    .toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))
  if (newest === undefined)
    throw invalid('ca.crt must contain the CA certificate of ca.key, in PEM format')
  if (Date.parse(newest.validTo) <= Date.now())
    throw invalid(`ca.crt expired on ${newest.validTo}: create a new CA in another directory`)
  const chain = chainToRoot(newest, all)
  if (chain === undefined)
    throw invalid(
      `ca.crt must contain a chain to a root CA: append the certificate of ${shownName(newest.issuer)} and of every CA above it`,
    )
  const expired = chain.find(({ validTo }) => Date.parse(validTo) <= Date.now())
  if (expired !== undefined)
    throw invalid(
      `the CA ${shownName(expired.subject)} in ca.crt expired on ${expired.validTo}: replace it with its renewed certificate`,
    )
  return {
    certificate: new x509.X509Certificate(newest.raw),
    key,
    expiresMs: earliestExpiry(chain),
  }
}

function privateKeyOf(pem: string): KeyObject {
  try {
    return createPrivateKey(pem)
  } catch (cause) {
    throw invalid('ca.key must be an unencrypted private key in PEM format', cause)
  }
}

function invalid(message: string, cause?: unknown): QuorateError {
  return new QuorateError('INVALID_OPTIONS', message, { cause })
}
