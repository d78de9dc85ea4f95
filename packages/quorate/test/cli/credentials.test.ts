// Which credentials a command sends when flags and variables disagree, and how it explains a refusal.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { QuorateError } from '@quorate/core'
import { readPassword } from '../../src/cli/options/ask-password.ts'
import type { ClientOptions } from '../../src/cli/options/options.ts'
import { connected, credentialsOf, withClient } from '../../src/cli/options/options.ts'

const data = await mkdtemp(join(tmpdir(), 'quorate-credentials-'))
const [flag, variable] = [join(data, 'flag'), join(data, 'variable')]
const basic = (pair: string): string => `Basic ${btoa(pair)}`
const refuse = (): Promise<never> => Promise.reject(new QuorateError('UNAUTHORIZED', 'status 401'))

beforeAll(async () => {
  await writeFile(flag, 'flag')
  await writeFile(variable, 'variable')
})
afterEach(() => void vi.unstubAllEnvs())
afterAll(() => rm(data, { recursive: true }))

async function sent(...flags: string[]): Promise<string | undefined> {
  const command = withClient(new Command('put')).action(() => {})
  await command.parseAsync(flags, { from: 'user' })
  return (await credentialsOf(command.opts<ClientOptions>())).authorization
}

it('--token-file overrides a user and password in the environment', async () => {
  vi.stubEnv('QUORATE_USER', 'root').stubEnv('QUORATE_PASSWORD_FILE', variable)
  expect(await sent('--token-file', flag)).toBe('Bearer flag')
  expect(await sent()).toBe(basic('root:variable'))
  expect(await sent('--user', 'ada')).toBe(basic('ada:variable'))
  expect(await sent('--password-file', flag)).toBe(basic('root:flag'))
})

it.each([
  ['QUORATE_TOKEN', 'variable'],
  ['QUORATE_TOKEN_FILE', variable],
])('--user asks for a password despite %s', async (name, value) => {
  vi.stubEnv(name, value).stubEnv('QUORATE_USER', 'root')
  await expect(sent('--user', 'ada')).rejects.toThrow('password of ada')
  expect(await sent()).toBe('Bearer variable')
})

it('a refused client certificate is reported with its file and the remedy', async () => {
  const options = { connect: 'wss://127.0.0.1:9200', data, timeout: 1 }
  await expect(connected({ ...options, tlsCert: flag, tlsKey: flag }, refuse)).rejects.toThrow(
    `the certificate ${flag} must name a user`,
  )
  await expect(connected(options, refuse)).rejects.toThrow('certificate that names a user')
})

it('the refusal of a host without users keeps its own remedy', async () => {
  const error = new QuorateError('UNAUTHORIZED', 'add a user', {
    details: { reason: 'no-credentials' },
  })
  const options = { connect: 'ws://127.0.0.1:9200', data, timeout: 1 }
  await expect(connected(options, () => Promise.reject(error))).rejects.toBe(error)
})

it.each([
  'secret\n',
  'secret ',
  'secret\t',
  ' secret',
  'secret\u00a0',
  'secret\u200b',
  '\uFEFFsecret',
  's\0e',
])(
  'a file with %j cannot set a password, but signs in unchanged with a warning',
  async (password) => {
    const file = join(data, 'hidden')
    await writeFile(file, `${password}\r\n`)
    for (const option of ['--new-password-file', '--admin-password-file'])
      await expect(readPassword(file, '', option)).rejects.toThrow('differs from the typed one')
    const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    onTestFinished(() => write.mockRestore())
    expect(await readPassword(file, '', '--password-file')).toBe(password)
    expect(write).toHaveBeenCalledWith(expect.stringMatching(/^warning/))
  },
)

it.each(['', '\n', '\r\n'])(
  'a new password keeps inner spaces and drops the line ending %j',
  async (end) => {
    const file = join(data, 'plain')
    await writeFile(file, `correct horse${end}`)
    expect(await readPassword(file, '', '--new-password-file')).toBe('correct horse')
  },
)
