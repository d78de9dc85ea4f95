// Tests which host a certificate identifies, and which certificate a host presents when it dials.
import type { PeerCertificate } from 'node:tls'
import { afterEach, expect, test } from 'vitest'
import { speaksFor } from '../src/tls.ts'
import { authority } from './certificates.ts'
import { closeHosts, host } from './rig.ts'

afterEach(closeHosts)

test.each([
  ['identifies a host by its DNS name', 'DNS:b', true],
  [
    'identifies a host by its DNS name if its only URI is not a quorate:// URI',
    'URI:https://example.org/b, DNS:b',
    true,
  ],
  [
    'identifies a host by its quorate:// URI even if its DNS name differs',
    'URI:quorate://c/b, DNS:z',
    true,
  ],
  [
    'does not identify a host by its DNS name if its quorate:// URI names another host',
    'URI:quorate://c/z, DNS:b',
    false,
  ],
  [
    'does not identify a host by its DNS name if its quorate:// URI names another cluster',
    'URI:quorate://other/b, DNS:b',
    false,
  ],
])('a certificate %s', (_name, subjectaltname, isNamed) => {
  expect(speaksFor({ subjectaltname } as PeerCertificate, 'c', 'b', undefined)).toBe(isNamed)
})

test('a host dials with the most recently reloaded certificate', async () => {
  const ca = await authority('the authority')
  const tlsOf = async (id: string) => ({
    ca: ca.cert,
    ...(await ca.issue({ uri: `quorate://c/${id}` })),
  })
  const a = await host('a', { tls: await tlsOf('a'), peers: { b: '' } })
  const b = await host('b', { tls: await tlsOf('another') })
  b.transport.reload({ tls: await tlsOf('b') })
  b.transport.setPeer('a', a.url)
  // Also stop waiting if the handshake fails, so that the test fails instead of hanging.
  await Promise.race([
    b.inbox.until('a reachable'),
    b.log.until((lines) => lines.some((line) => line.includes('handshake failed'))),
  ])
  expect(b.inbox.lines).toEqual(['a reachable'])
})
