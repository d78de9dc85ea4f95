// Signing in to a host: what its log says of attempts that fail, many connections at once, expensive hashes, and how
// long the file of an operator counts.
import type { IncomingMessage } from 'node:http'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Connection } from '@quorate/core'
import type { KvAccess, KvSecret } from '@quorate/kv'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { connectionUsers } from '../../../src/server/auth/connections.ts'
import { PasswordChecks, hashPassword } from '../../../src/server/auth/passwords.ts'
import { SignIn } from '../../../src/server/auth/sign-in.ts'
import { newToken } from '../../../src/server/auth/tokens.ts'

const PASSWORD = 'correct horse'
const ADDRESS = '10.0.0.9'
const { text, token } = newToken(3_600_000)

let password: KvSecret
let directory: string
let failed: string[]
let signIn: SignIn

beforeEach(async () => {
  password = await hashPassword(PASSWORD)
  directory = await mkdtemp(join(tmpdir(), 'quorate-sign-in-'))
  failed = []
  const access: Partial<KvAccess> = {
    isOn: true,
    has: (user) => user === 'ada',
    passwordOf: (user) => (user === 'ada' ? password : undefined),
    tokenOf: (id) => (id === token.id ? { ...token, user: 'ada' } : undefined),
    signInFailed: ({ user }) => void failed.push(user),
  }
  const recoveryFile = join(directory, 'a.recovery-token')
  signIn = new SignIn({ access: access as KvAccess, cluster: 'orders', recoveryFile })
})
afterEach(() => rm(directory, { recursive: true }))

test('a sign-in that fails is noted, with the name of a user and nothing else', async () => {
  expect(await signIn.byPassword('ada', 'wrong', ADDRESS)).toBeUndefined()
  // As `curl -u TOKEN:` sends it.
  expect(await signIn.byPassword(text, '', ADDRESS)).toBeUndefined()
  expect(await signIn.byPassword('eve', text, ADDRESS)).toBeUndefined()
  expect(failed).toEqual(['ada', '', ''])
  expect(await signIn.byPassword('ada', text, ADDRESS)).toMatchObject({ user: 'ada' })
})

test('all connections of a program sign in at once', async () => {
  const all = Array.from({ length: 100 }, () => signIn.byPassword('ada', PASSWORD, ADDRESS))
  const users = (await Promise.all(all)).map((caller) => caller?.user)
  expect(new Set(users)).toEqual(new Set(['ada']))
})

test('a user who fills the password checks of an address does not keep another user out', async () => {
  const checks = new PasswordChecks()
  const users = [...Array.from({ length: 9 }, () => 'bob'), 'ann']
  const outcomes = await Promise.allSettled(
    users.map((user) => checks.check('x', 'no hash', ADDRESS, user)),
  )
  expect(outcomes.flatMap(({ status }, at) => (status === 'rejected' ? [at] : []))).toEqual([8])
})

test('a hash that costs too much is not worked out, and so never right', async () => {
  const checks = new PasswordChecks()
  // Both are right. The parameters are the logarithm of the cost, the size of blocks and the number of rounds.
  const cheap = 'scrypt$4$8$1$c2FsdA$6RkQHNQ6zELzESTzJo0wnZlVAV456dXFIFwb9N3o9WU'
  const expensive = 'scrypt$13$24$24$c2FsdA$goUb5BMEjGGeaeIUWWEspV1HbMG8QIsjWYKLLn2s8D4'
  expect(await checks.check(PASSWORD, cheap, ADDRESS)).toBe(true)
  expect(await checks.check(PASSWORD, expensive, ADDRESS)).toBe(false)
})

test('the file of an operator counts as long as it is there, on open connections too', async () => {
  const secret = 'c2VjcmV0IHRoYXQgaXMgbG9uZyBlbm91Z2gh'
  const file = join(directory, 'a.recovery-token')
  await writeFile(file, `${secret}\n`)
  const { authenticate, callerOf } = connectionUsers(signIn)
  const request = {
    headers: { authorization: `Bearer ${secret}` },
    socket: { remoteAddress: ADDRESS },
  } as unknown as IncomingMessage
  const identity = await authenticate(request)
  const caller = callerOf({ identity } as Connection)
  expect(caller?.isOperator).toBe(true)
  await writeFile(file, secret.replace('c', 'd'))
  expect(caller?.isOperator).toBe(false)
  await writeFile(file, secret)
  expect(caller?.isOperator).toBe(true)
  await rm(file)
  expect(caller?.isOperator).toBe(false)
  expect(await authenticate(request)).toBeUndefined()
})
