// Certificates that an operator can put in place by mistake.
import { beforeAll, expect, it } from 'vitest'
import type { Authority, Claims } from '../../transport-ws/test/certificates.ts'
import { authority } from '../../transport-ws/test/certificates.ts'
import type { Certificates } from '../src/server/credentials.ts'
import { certificateProblems, checkReplacement } from '../src/server/host-certificate.ts'

const HOST = { cluster: 'orders', id: 'a' }
const uri = 'quorate://orders/a'
let ours: Authority
let good: Certificates

const issued = async (claims: Claims): Promise<Certificates> => ({
  ...(await ours.issue(claims)),
  ca: ours.cert,
})

beforeAll(async () => {
  ours = await authority('ours')
  good = await issued({ uri })
})

it.each<[Claims, RegExp]>([
  [{ uri: 'quorate://orders/b', dns: 'a' }, /lacks the alternative name URI:quorate:\/\/orders\/a/],
  [{ uri, fromDays: -2, toDays: -1 }, /expired on/],
  [{ uri, fromDays: 1 }, /not valid before/],
  [{ uri, usage: 'server' }, /both key usages/],
])('%j replaces no good one', async (claims, message) => {
  const next = await issued(claims)
  expect(() => checkReplacement(good, next, HOST)).toThrow(message)
})

it('needs its authority, complete, among any others', async () => {
  const { cert: other } = await authority('ours')
  for (const ca of [other, ours.cert.slice(0, 200)]) {
    expect(() => checkReplacement(good, { ...good, ca }, HOST)).toThrow(/tls-ca lacks/)
  }
  expect(certificateProblems({ ...good, ca: `${other}\n${ours.cert}` }, HOST)).toEqual([])
})

it('may name its host by DNS, and keep a problem that the current one has', async () => {
  expect(certificateProblems(await issued({ dns: 'a' }), HOST)).toEqual([])
  const [current, next] = [await issued({ dns: 'shop' }), await issued({ dns: 'shop' })]
  expect(() => checkReplacement(current, next, HOST)).not.toThrow()
})
