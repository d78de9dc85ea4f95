// Validates certificates and keys before a listener or a dial depends on them.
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
 * Rejects an empty or truncated `ca`, `cert` or `key`. Node treats an empty value as absent, and skips a truncated CA
 * certificate. Open connections survive a reload, so the mistake would otherwise show only on a reconnect.
 *
 * @throws QuorateError `INVALID_OPTIONS` if a value that was complete in `first` is incomplete, or no key matches a
 * certificate
 */
export function checkComplete(first: SecureContextOptions, next: SecureContextOptions): void {
  for (const name of ['ca', 'cert', 'key'] as const) {
    if (next[name] === undefined || isComplete(next[name]) || !isComplete(first[name])) continue
    throw unusable(`${name} is empty or cut off; give the whole file`)
  }
  checkKey(next)
}

/**
 * Compares trial handshakes with `current` and `next`. A problem that `current` already has does not fail the reload.
 *
 * @param hasOwnPort - if false, the host may only ever connect to a proxy that requests no certificate
 * @returns a warning, if the problem matters only when peers verify the certificate and that is not known
 * @throws QuorateError `INVALID_OPTIONS` if no new connection could be opened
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
  // If the host started with its CAs in `pfx`, `checkComplete` has no `ca` to compare with, so check `ca` here.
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

/** Tolerates unreadable certificates, because a reload before `start` finds the current ones unchecked. */
function trialOfCurrent(current: SecureContextOptions): Trial | undefined {
  try {
    return trialHandshake(current)
  } catch {
    return undefined
  }
}

/** Uses the system clock, as TLS does, rather than the host's configured clock. */
function hasExpired({ validTo }: Trial): boolean {
  return systemClock().wallNow() > Date.parse(validTo)
}

function unusable(reason: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `the certificates cannot be used: ${reason}`)
}

/** @throws QuorateError `INVALID_OPTIONS` if no key matches a certificate */
export function checkKey(options: SecureContextOptions): void {
  if (lacksItsKey(options)) {
    throw unusable(WRONG_KEY)
  }
}

/**
 * {@link checkKey} for the start of a host. A host without its own port may never use the key, because a joined server has
 * its own key and a proxy may not request a certificate.
 *
 * @returns the problem as a warning, if the host has no port of its own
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
 * Whether no key matches a certificate. Node only compares keys of the same type, so it accepts an RSA key with an ECDSA
 * certificate.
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
    // `checkUsable` reports unreadable certificates and keys.
    return false
  }
}

/** Whether the option holds at least one PEM file, and none is empty or truncated. */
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
