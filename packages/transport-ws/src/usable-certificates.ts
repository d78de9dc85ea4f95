// Validates TLS certificates and keys before they are used to accept or open connections. The
// checks run at startup, and when the transport's `reload` method replaces the certificates.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { QuorateError, systemClock } from '@quorate/core'
import { trialHandshake, type Trial } from './trial-handshake.ts'

const WRONG_KEY = 'cert and key do not belong together; give the key that cert was issued for'

/**
 * Parses the certificates and keys, to detect a partially written file before it is used.
 *
 * @throws QuorateError `INVALID_OPTIONS` if they cannot be used
 */
export function checkUsable(options: SecureContextOptions): void {
  try {
    createSecureContext(options)
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new QuorateError(
      'INVALID_OPTIONS',
      `the certificates cannot be used (${reason}): check that ca, cert and key are complete and belong together`,
      { cause },
    )
  }
}

/**
 * Rejects an empty or truncated `ca`, `cert` or `key` in a reload. Node silently ignores an empty
 * value or a truncated CA certificate. Open connections survive a reload, so without this check the
 * mistake would go unnoticed until the next reconnect.
 *
 * @param first - the options given at startup
 * @param next - the options given to the reload
 * @throws QuorateError `INVALID_OPTIONS` if a value is complete in `first` but not in `next`, or if
 *   no key matches a certificate
 */
export function checkComplete(first: SecureContextOptions, next: SecureContextOptions): void {
  for (const name of ['ca', 'cert', 'key'] as const) {
    if (next[name] === undefined || isComplete(next[name]) || !isComplete(first[name])) continue
    throw unusable(`${name} is empty or cut off; give the whole file`)
  }
  checkKey(next)
}

/**
 * Checks that the `next` certificates can replace the `current` certificates, by running an
 * in-memory TLS handshake with each set. A problem of `next` is ignored if `current` has the same
 * problem.
 *
 * @param hasOwnPort - whether the transport listens on a port of its own. Without such a port, the
 *   certificate might never be needed. For example, the transport might only dial a proxy that
 *   requests no certificate.
 * @returns a warning if the certificate is missing or expired and `hasOwnPort` is false
 * @throws QuorateError `INVALID_OPTIONS` if new connections would fail with `next`
 */
export function checkReplacement(
  current: SecureContextOptions,
  next: SecureContextOptions,
  hasOwnPort: boolean,
): string | undefined {
  const before = trialOfCurrent(current)
  if (before === undefined) return undefined
  const after = trialHandshake(next)
  if (after === undefined) {
    if (!hasOwnPort && (next.cert ?? next.key ?? next.pfx) === undefined)
      return 'there is no certificate'
    throw unusable(
      'no TLS handshake succeeds with them; give cert and key, or pfx, with a key of a type that TLS 1.3 supports here, such as ECDSA P-256 or RSA',
    )
  }
  // `checkComplete` misses a truncated `ca` if the host started without `ca`, for example with its
  // CA certificates inside `pfx`. Detect that case here.
  const lacksAuthorities = hasIncompleteCa(next) && !hasIncompleteCa(current)
  if (lacksAuthorities && before.isTrusted && !after.isTrusted) {
    throw unusable('ca is empty or cut off; give the whole file')
  }
  if (!hasExpired(after) || hasExpired(before)) return undefined
  const fault = `the certificate expired on ${after.validTo}: renew it`
  if (hasOwnPort) throw unusable(fault)
  return fault
}

function hasIncompleteCa({ ca }: SecureContextOptions): boolean {
  return ca !== undefined && !isComplete(ca)
}

/**
 * Runs a trial handshake with the current certificates, and returns `undefined` if it fails or
 * throws. It can throw because the transport's `reload` method may be called before its `start`
 * method has checked that the certificates are readable.
 */
function trialOfCurrent(current: SecureContextOptions): Trial | undefined {
  try {
    return trialHandshake(current)
  } catch {
    return undefined
  }
}

/**
 * Whether the certificate has expired. Like TLS itself, this check uses the system clock and not
 * the host's configured clock.
 */
function hasExpired({ validTo }: Trial): boolean {
  return systemClock().wallNow() > Date.parse(validTo)
}

function unusable(reason: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `the certificates cannot be used: ${reason}`)
}

/**
 * Checks that a private key in `options` belongs to one of the certificates.
 *
 * @throws QuorateError `INVALID_OPTIONS` if no key matches a certificate
 */
export function checkKey(options: SecureContextOptions): void {
  if (lacksItsKey(options)) {
    throw unusable(WRONG_KEY)
  }
}

/**
 * Like {@link checkKey}, but used when the transport starts. A mismatch is an error only if the
 * transport listens on a port of its own. Without such a port, the key might never be needed: an
 * HTTP server supplied by the caller has its own key, and a dialed proxy might not request a
 * certificate.
 *
 * @returns a warning if no key matches a certificate and `hasOwnPort` is false
 */
export function checkFirstKey(
  options: SecureContextOptions,
  hasOwnPort: boolean,
): string | undefined {
  if (!lacksItsKey(options)) return undefined
  if (hasOwnPort) throw unusable(WRONG_KEY)
  return WRONG_KEY
}

/**
 * Returns true if none of the private keys belongs to any of the certificates. Node detects such a
 * mismatch only if the key and the certificate are of the same type. For example, it accepts an RSA
 * key with an ECDSA certificate.
 */
function lacksItsKey({ cert, key, passphrase, pfx }: SecureContextOptions): boolean {
  if (!cert || !key || pfx) return false
  try {
    const certificates = [cert].flat().map((each) => new X509Certificate(each))
    return ![key].flat().some((each) => {
      const own = typeof each === 'object' && 'pem' in each ? each : { pem: each, passphrase }
      const privateKey = createPrivateKey({
        key: own.pem,
        passphrase: own.passphrase ?? passphrase,
      })
      return certificates.some((certificate) => certificate.checkPrivateKey(privateKey))
    })
  } catch {
    // Ignore unreadable certificates and keys here, because `checkUsable` reports them.
    return false
  }
}

/** Whether a `ca`, `cert` or `key` option has at least one PEM file, and no file is incomplete. */
function isComplete(part: SecureContextOptions['key']): boolean {
  const texts = [part ?? []]
    .flat()
    .map((each) => (typeof each === 'object' && each !== null && 'pem' in each ? each.pem : each))
    .map((each) => (ArrayBuffer.isView(each) ? new TextDecoder().decode(each) : String(each)))
  return texts.length > 0 && texts.every(isWhole)
}

/** Whether the text has at least one PEM block, and an END line for each BEGIN line. */
function isWhole(text: string): boolean {
  const begun = text.match(/-----BEGIN /g)?.length
  return begun !== undefined && begun === text.match(/-----END [^-]+-----/g)?.length
}
