// Whether certificates can be used at all, found out before a port or a dial depends on them.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { QuorateError, systemClock } from '@quorate/core'
import { trialHandshake, type Trial } from './trial-handshake.ts'

const WRONG_KEY = 'cert and key do not belong together; give the key that cert was issued for'

/**
 * Reads certificates and keys, so that a file that was read while it was being written is found before
 * anything depends on it.
 *
 * @throws QuorateError `INVALID_OPTIONS` where they cannot be used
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
 * Node takes an empty part for one that is not given, and skips an authority that is cut off. Open connections
 * survive a reload, so that would show only when one of them is lost.
 *
 * @throws QuorateError `INVALID_OPTIONS` where a part is incomplete that was complete in `first`, or
 * no certificate has its key
 */
export function checkComplete(first: SecureContextOptions, next: SecureContextOptions): void {
  for (const name of ['ca', 'cert', 'key'] as const) {
    if (next[name] === undefined || isComplete(next[name]) || !isComplete(first[name])) continue
    throw unusable(`${name} is empty or cut off; give the whole file`)
  }
  checkKey(next)
}

/**
 * Compares a trial handshake with `next` to one with `current`. A fault that both have is none of the reload.
 *
 * @param hasOwnPort - without one, a proxy that asks for no certificate may be all that the host meets
 * @returns a fault that matters only if peers verify the certificate, where that is not known
 * @throws QuorateError `INVALID_OPTIONS` where no new connection would open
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
  // After a start with the authorities in `pfx`, `checkComplete` has no `ca` to compare with.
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

/** Before the start, nothing has checked that the current certificates can be read. */
function trialOfCurrent(current: SecureContextOptions): Trial | undefined {
  try {
    return trialHandshake(current)
  } catch {
    return undefined
  }
}

/** By the time of the system, as TLS judges it, whatever clock the host was given. */
function hasExpired({ validTo }: Trial): boolean {
  return systemClock().wallNow() > Date.parse(validTo)
}

function unusable(reason: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `the certificates cannot be used: ${reason}`)
}

/** @throws QuorateError `INVALID_OPTIONS` where no certificate has its key */
export function checkKey(options: SecureContextOptions): void {
  if (lacksItsKey(options)) {
    throw unusable(WRONG_KEY)
  }
}

/**
 * {@link checkKey} at the start of a host. Without a port of its own it may never use the key: a joined
 * server has another, and a proxy may ask for none.
 *
 * @returns the fault of such a host
 */
export function checkFirstKey(
  options: SecureContextOptions,
  hasOwnPort: boolean,
): string | undefined {
  if (!lacksItsKey(options)) return undefined
  if (hasOwnPort) throw unusable(WRONG_KEY)
  return WRONG_KEY
}

/** Node compares a key only with a certificate of its type: it takes an RSA key beside an ECDSA certificate. */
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
    // What cannot be read is left to `checkUsable`.
    return false
  }
}

/** Whether there is a file, and each one is whole. */
function isComplete(part: SecureContextOptions['key']): boolean {
  const texts = [part ?? []]
    .flat()
    .map((each) => (typeof each === 'object' && each !== null && 'pem' in each ? each.pem : each))
    .map((each) => (ArrayBuffer.isView(each) ? new TextDecoder().decode(each) : String(each)))
  return texts.length > 0 && texts.every(isWhole)
}

/** Whether there is a block of PEM, and each one has its end. */
function isWhole(text: string): boolean {
  const begun = text.match(/-----BEGIN /g)?.length
  return begun !== undefined && begun === text.match(/-----END [^-]+-----/g)?.length
}
