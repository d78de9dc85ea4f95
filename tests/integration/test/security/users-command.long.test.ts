// Users of a cluster from the command line, with certificates made by the commands of the guide: the first one, rights,
// tokens, and the ways back in for an operator.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { guideCertificates } from '../support/guide-certificates.ts'
import type { CommandResult } from '../support/processes.ts'
import { runCommand, runWithInput } from '../support/processes.ts'
import type { ServedHost, ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

let hosts: ServedHosts
let a: ServedHost

const file = (name: string): string => join(hosts.directory, name)
const certificate = (name: string): readonly string[] =>
  `--tls-cert ${file(`${name}.crt`)} --tls-key ${file(`${name}.key`)} --tls-ca ${file('ca.crt')}`.split(
    ' ',
  )
const as = (name: string): readonly string[] => ['--connect', a.clientAddress, ...certificate(name)]
const codeOf = async (running: Promise<CommandResult>): Promise<number> => (await running).code

beforeAll(async () => {
  hosts = await servedHosts()
  await guideCertificates(hosts.directory)
  a = await hosts.serveFirst(
    '--id',
    'a',
    '--cluster',
    'orders',
    '--shards',
    '2',
    ...certificate('a'),
  )
})
afterAll(() => hosts.remove())

it('a cluster gets users, and each may do what it was given', async () => {
  const ada = as('ada')
  expect(await codeOf(runCommand('put', 'orders/1', 'tea', ...ada))).toBe(0)
  const add = ['user', 'add', 'root', '--new-password-file', '-', ...ada]
  expect(await codeOf(runWithInput('correct horse\n', ...add))).toBe(4)
  expect(await codeOf(runWithInput('short', ...add, '--admin'))).toBe(2)
  expect(await codeOf(runWithInput('correct horse\n', ...add, '--admin'))).toBe(0)
  // The certificate lets a program reach the host, and is that of no user yet.
  expect(await codeOf(runCommand('get', 'orders/1', ...ada))).toBe(7)

  await writeFile(file('password'), 'correct horse\n')
  const root = [...ada, '--user', 'root', '--password-file', file('password')]
  expect(await codeOf(runCommand('user', 'add', 'ada', '--no-password', ...root))).toBe(0)
  expect(await codeOf(runCommand('get', 'orders/1', ...ada))).toBe(7)
  expect(await codeOf(runCommand('user', 'grant', 'ada', 'read', 'orders/', ...root))).toBe(0)
  expect(await runCommand('get', 'orders/1', ...ada)).toMatchObject({ code: 0, out: 'tea' })
  expect(await codeOf(runCommand('put', 'orders/1', 'x', ...ada))).toBe(7)

  const { out } = await runCommand('token', 'create', 'ada', '--days', '1', '--json', ...root)
  const { id, token } = JSON.parse(out) as { id: string; token: string }
  await writeFile(file('token'), `${token}\n`)
  const byToken = [...as('b'), '--token-file', file('token')]
  expect(await runCommand('scan', 'orders/', ...byToken)).toMatchObject({ code: 0 })
  expect(await codeOf(runCommand('scan', ...byToken))).toBe(7)
  expect(await codeOf(runCommand('token', 'revoke', id, ...root))).toBe(0)
  expect(await codeOf(runCommand('scan', 'orders/', ...byToken))).toBe(7)
  expect(a.log()).toMatch(/"audit":"allowed","user":"root".*"operation":"user-grant"/)
  expect(a.log()).toMatch(/"audit":"refused","user":"ada".*"right":"write"/)
  expect(a.log()).not.toContain('correct horse')
  expect(a.log()).not.toContain(token)
})

it('an operator comes back in with the certificate of a host, or with a file beside its data', async () => {
  const change = ['user', 'password', 'root', '--new-password-file', '-']
  expect(await codeOf(runWithInput('battery staple', ...change, ...as('a')))).toBe(0)
  const secret = 'c2VjcmV0IHRoYXQgaXMgbG9uZyBlbm91Z2gh'
  const byFile = [...as('ada'), '--token-file', join(hosts.directory, 'data', 'a.recovery-token')]
  await writeFile(join(hosts.directory, 'data', 'a.recovery-token'), secret)
  expect(await codeOf(runWithInput('another staple', ...change, ...byFile))).toBe(0)
  await writeFile(file('password'), 'another staple')
  const root = [...as('ada'), '--user', 'root', '--password-file', file('password')]
  expect((await runCommand('user', ...root)).out).toContain('root')
})

it('a host joins with its certificate', async () => {
  const settings = ['--id', 'b', '--cluster', 'orders', ...certificate('b')]
  const b = await hosts.serve('--join', a.clientAddress, ...settings)
  const there = ['--connect', b.clientAddress, ...certificate('c')]
  // Any certificate of a host has every right: it is enough to act as that host.
  expect(await runCommand('get', 'orders/1', ...there)).toMatchObject({ code: 0, out: 'tea' })
  const { err } = await runCommand(
    'put',
    'x',
    'y',
    '--connect',
    b.clientAddress,
    ...certificate('ada'),
  )
  expect(err).toContain('user ada has no permission to write "x"')
})
