// `quorate cert`: the contents and modes of its files, CAs from OpenSSL, and what it refuses.
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { addCert } from '../../src/cli/host/cert.ts'
import { certificateProblems, expiryOf } from '../../src/tls/host-certificate.ts'
import { needsOpenssl, needsPosix } from '../platform.ts'

let dir: string
const read = (name: string): string => readFileSync(join(dir, name), 'utf8')
const parsed = (name: string): X509Certificate => new X509Certificate(read(name))
const openssl = (line: string): string =>
  execFileSync('openssl', line.split(' '), { cwd: dir, encoding: 'utf8', stdio: 'pipe' })

async function cert(line: string): Promise<void> {
  const program = new Command().exitOverride()
  addCert(program)
  await program.parseAsync(['cert', ...line.split(' '), '--dir', dir], { from: 'user' })
}

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-cert-'))
  vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  await cert('ca --days 30')
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(dir, { recursive: true })
})

it('writes certificates that pass strict verification and end with the CA', async ({ skip }) => {
  needsOpenssl(skip)
  await cert('host a_1 10.0.0.1,db.example ::1 ::ffff:10.0.0.2 --cluster orders')
  await cert('client ada@example.com')
  expect(openssl('verify -x509_strict -purpose sslserver -CAfile ca.crt a_1.crt')).toContain('OK')
  expect(parsed('a_1.crt').subjectAltName).toBe(
    'URI:quorate://orders/a_1, IP Address:10.0.0.1, DNS:db.example, IP Address:0:0:0:0:0:0:0:1, IP Address:0:0:0:0:0:FFFF:A00:2',
  )
  const { ca, subject, subjectAltName, keyUsage, validTo } = parsed('ada@example.com.crt')
  expect([ca, subject, subjectAltName, keyUsage]).toEqual([
    false,
    'CN=ada@example.com',
    undefined,
    ['1.3.6.1.5.5.7.3.2'],
  ])
  expect(validTo).toBe(parsed('ca.crt').validTo)
})

it('writes keys that only their owner can read', async ({ skip }) => {
  needsPosix(skip, 'file modes')
  await cert('host a_1 db --cluster orders')
  for (const name of ['ca.key', 'a_1.key'])
    expect(statSync(join(dir, name)).mode & 0o777).toBe(0o600)
})

it('replaces no file, and leaves no key without its certificate', async () => {
  const key = read('ca.key')
  writeFileSync(join(dir, 'ada.crt'), 'old')
  for (const line of ['ca', 'client ca', 'client ada'])
    await expect(cert(line)).rejects.toMatchObject({ exit: 'conflict' })
  expect([read('ca.key'), read('ada.crt')]).toEqual([key, 'old'])
  expect(readdirSync(dir).sort()).toEqual(['ada.crt', 'ca.crt', 'ca.key'])
})

it.for([
  'rsa:2048',
  'ed25519',
  'ec -pkeyopt ec_paramgen_curve:P-384',
  'ec -pkeyopt ec_paramgen_curve:P-521',
])('issues from an OpenSSL CA (%s) that is second in ca.crt', async (type, { skip }) => {
  needsOpenssl(skip)
  openssl(
    `req -x509 -newkey ${type} -nodes -utf8 -subj /O=Müller,Inc/CN=own -keyout ca.key -out own.crt`,
  )
  await expect(cert('client ada')).rejects.toThrow('must contain the CA certificate of ca.key')
  writeFileSync(join(dir, 'ca.crt'), read('ca.crt') + read('own.crt'))
  await cert('client ada')
  expect(openssl('verify -purpose sslclient -CAfile own.crt ada.crt')).toContain('OK')
})

it('an intermediate CA needs its root, whose expiry counts until it is renewed', async ({
  skip,
}) => {
  needsOpenssl(skip)
  const create = 'req -x509 -newkey ed25519 -nodes'
  openssl(`${create} -days 2 -subj /CN=root -keyout root.key -out root.crt`)
  openssl('req -x509 -days 20 -subj /CN=root -key root.key -out renewed.crt')
  openssl(
    `${create} -days 9 -subj /CN=middle -keyout ca.key -out ca.crt -CA root.crt -CAkey root.key`,
  )
  await expect(cert('client ada')).rejects.toThrow('append the certificate of "CN=root"')
  const [middle, root, renewed] = [read('ca.crt'), read('root.crt'), read('renewed.crt')]
  writeFileSync(join(dir, 'ca.crt'), middle + root + renewed)
  await cert('host a db --cluster c')
  writeFileSync(join(dir, 'ca.crt'), middle + root)
  await cert('client ada')
  const { validTo } = parsed('root.crt')
  expect(parsed('ada.crt').validTo).toBe(validTo)

  const own = { cert: read('a.crt'), key: read('a.key') }
  const problems = (ca: string): string =>
    certificateProblems({ ...own, ca }, { cluster: 'c', id: 'a' }).join()
  expect(problems(middle)).toContain('lacks a chain to a root CA')
  expect(problems(middle + root)).toBe('')
  expect(expiryOf({ ...own, ca: middle + root }).caMs).toBe(Date.parse(validTo))
  vi.spyOn(Date, 'now').mockReturnValue(Date.parse(validTo) + 1)
  expect(problems(middle + root)).toContain('the CA "CN=root" expired')
  expect(problems(middle + root + renewed) + problems(renewed + root + middle)).toBe('')
  await expect(cert('client bob')).rejects.toThrow('"CN=root" in ca.crt expired')
})

it('refuses invalid names and addresses', async () => {
  for (const address of ['ws://a', 'a:7401', '10.0.0.256', '0.0.0.0', 'fe80::1%eth0', ''])
    await expect(cert(`host a ${address} --cluster c`)).rejects.toThrow('an address must be')
  await expect(cert('client sub/ada')).rejects.toThrow('a user name must be')
  await expect(cert('host sub/a db --cluster c')).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
})

it('refuses an expired, encrypted or missing CA', async ({ skip }) => {
  needsOpenssl(skip)
  vi.spyOn(Date, 'now').mockReturnValue(Date.parse(parsed('ca.crt').validTo))
  await expect(cert('client ada')).rejects.toThrow('ca.crt expired')
  writeFileSync(join(dir, 'ca.key'), openssl('pkey -in ca.key -aes256 -passout pass:test'))
  await expect(cert('client ada')).rejects.toThrow('unencrypted private key')
  rmSync(join(dir, 'ca.key'))
  await expect(cert('client ada')).rejects.toThrow('quorate cert ca')
})
