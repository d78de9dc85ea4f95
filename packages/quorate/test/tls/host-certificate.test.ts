// Certificates that an operator can put in place by mistake.
import { execFileSync } from 'node:child_process'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { Certificates } from '../../src/tls/credentials.ts'
import { certificateProblems, checkReplacement, expiryOf } from '../../src/tls/host-certificate.ts'
import { needsOpenssl } from '../platform.ts'

const HOST = { cluster: 'orders', id: 'a' }
const OWN = 'URI:quorate://orders/a'
const DAY_MS = 86_400_000

/** A certificate for one day that is its own authority. */
function issued(names: string, usages = 'serverAuth,clientAuth', days = 1): Certificates {
  const request = `req -x509 -newkey ed25519 -nodes -days ${days} -subj /CN=host -keyout -`
  const args = `${request} -addext subjectAltName=${names} -addext extendedKeyUsage=${usages}`
  const cert = execFileSync('openssl', args.split(' '), { encoding: 'utf8', stdio: 'pipe' })
  return { cert, key: cert, ca: cert }
}

beforeEach(({ skip }) => needsOpenssl(skip))
afterEach(() => void vi.restoreAllMocks())

it.each([
  ['URI:quorate://orders/b,DNS:a', undefined, `lacks the alternative name ${OWN}`],
  [OWN, 'serverAuth', 'both key usages'],
])('one for %s with usage %s replaces no good one', (names, usages, message) => {
  expect(() => checkReplacement(issued(OWN), issued(names, usages), HOST)).toThrow(message)
})

it.each([
  [2, 'expired on'],
  [-1, 'not valid before'],
])('is not valid on day %i', (days, message) => {
  const tls = issued(OWN)
  const thenMs = Date.now() + days * DAY_MS
  vi.spyOn(Date, 'now').mockReturnValue(thenMs)
  expect(certificateProblems(tls, HOST)).toEqual([expect.stringContaining(message)])
})

it('needs its authority, complete, among any others', () => {
  const [good, other] = [issued(OWN), issued(OWN)]
  for (const ca of [other.ca, good.ca.slice(0, -100)]) {
    expect(() => checkReplacement(good, { ...good, ca }, HOST)).toThrow(/tls-ca lacks/)
  }
  expect(certificateProblems({ ...good, ca: other.ca + good.ca }, HOST)).toEqual([])
})

it('may name its host by DNS, and keep a problem that the current one has', () => {
  expect(certificateProblems(issued('DNS:a'), HOST)).toEqual([])
  expect(() => checkReplacement(issued('DNS:shop'), issued('DNS:shop'), HOST)).not.toThrow()
})

it('expiryOf reports the earliest end in the chain, and ignores unrelated CAs', () => {
  const [own, short] = [issued(OWN, undefined, 30), issued(OWN)]
  const days = (cert: string, ca: string): number[] =>
    Object.values(expiryOf({ cert, ca })).map((ms) => Math.round((ms - Date.now()) / DAY_MS))
  expect(days(own.cert, short.ca + own.ca)).toEqual([30, 30])
  expect(days(own.cert + short.cert, own.ca)).toEqual([1, 30])
  expect(days('', '')).toEqual([Infinity, Infinity])
})
