// Topics from the command line, on hosts that are processes: the commands of the guide, a host that is killed during
// appends, and certificates with users.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { guideCertificates } from '../support/guide-certificates.ts'
import type { CommandResult, ProcessCluster } from '../support/processes.ts'
import {
  CLI,
  processCluster,
  runCommand,
  runWithInput,
  startCommand,
} from '../support/processes.ts'
import { servedHosts } from '../support/served-hosts.ts'

const guide = (name: string): Promise<string> =>
  readFile(new URL(`../../../../docs/${name}.md`, import.meta.url), 'utf8')
const linesOf = (text: string): string[] => text.split('\n').slice(0, -1)
const codeOf = async (running: Promise<CommandResult>): Promise<number> => (await running).code

/** Starts a command that follows a topic; returns its lines so far. */
function following(...args: string[]): () => string[] {
  const child = startCommand('topic', 'read', ...args, '--follow', '--values')
  onTestFinished(() => void child.kill('SIGKILL'))
  let out = ''
  child.stdout.on('data', (part: Buffer) => (out += part.toString()))
  return () => linesOf(out)
}

describe('three hosts', () => {
  const ids = ['a', 'b', 'c']
  let cluster: ProcessCluster
  const topic = (line: string): Promise<CommandResult> => cluster.run('topic', ...line.split(' '))

  beforeAll(async () => {
    cluster = await processCluster({ ids, consensus: 'raft', shards: 1, options: ['--topics'] })
    await Promise.all(ids.map((id) => cluster.start(id)))
  })
  afterAll(() => cluster.remove())

  it('do what the guide shows', async () => {
    const [, session = ''] = /```console\n(.*?)```/s.exec(await guide('develop/topics')) ?? []
    const lines = linesOf(session)
    const commands = lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2))
    const script = [`quorate() { "$NODE" "$CLI" "$@"; }`, ...commands].join('\n')
    const env = {
      ...process.env,
      NODE: process.execPath,
      CLI,
      QUORATE_CONNECT: cluster.addresses.join(),
    }
    const { stdout } = await promisify(execFile)('bash', ['-ec', script], { env })
    expect(commands.length).toBeGreaterThan(5)
    expect(linesOf(stdout)).toEqual(lines.filter((line) => !line.startsWith('$ ')))
  })

  it('keep text as text, and name what is wrong', async () => {
    await topic('create texts --partitions 2')
    await cluster.run(
      'topic',
      'append',
      'texts',
      '\u001b[2J\n',
      '--key',
      'a\tb',
      '--partition',
      '1',
    )
    const [plain, later, misspelt, offset, exists] = await Promise.all([
      topic('read texts --since 1h'),
      topic('read texts --since 2999-01-01'),
      topic('read textss --json'),
      topic('read texts --from 1'),
      topic('create texts'),
    ])
    expect([plain.out, later.out]).toEqual(['1\t0\t"a\\tb"\t"\\u001b[2J\\n"\n', ''])
    expect(JSON.parse(misspelt.err)).toEqual({
      error: { code: 'NOT_FOUND', message: 'there is no topic "textss"; did you mean "texts"?' },
    })
    expect([later, misspelt, offset, exists].map(({ code }) => code)).toEqual([0, 3, 2, 4])
  })

  it('neither lose nor repeat a record when they are killed', async () => {
    await topic('create events --partitions 3')
    const connect = ['--connect', cluster.addresses.join(), '--timeout', '60000']
    const followed = following('events', ...connect)
    const args = [CLI, 'topic', 'append', 'events', '--format', 'jsonl', '--json', ...connect]
    const writer = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    onTestFinished(() => void writer.kill('SIGKILL'))
    writer.stdin.on('error', () => {})
    const values: string[] = []
    const write = (): void => {
      for (let key = 0; key < 10; key++) {
        const value = String(values.length)
        values.push(value)
        writer.stdin.write(`${JSON.stringify({ key: String(key), value })}\n`)
      }
    }
    // Each acknowledgement causes more records, so that appends are under way at every moment.
    writer.stdout.on('data', () => values.length < 20_000 && writer.stdin.writable && write())
    write()
    await once(writer.stdout, 'data')
    await Promise.all(ids.map((id) => cluster.kill(id)))
    await Promise.all(['b', 'c'].map((id) => cluster.start(id)))
    write()
    writer.stdin.end()
    expect(await once(writer, 'close')).toEqual([0, null])

    const sorted = (all: string[]): string[] => all.toSorted((a, b) => Number(a) - Number(b))
    await eventuallyPasses(() => expect(sorted(followed())).toEqual(values))
    const first = await topic('read events --group g --values --count 7')
    const rest = await topic('read events --group g --values')
    expect(linesOf(first.out)).toHaveLength(7)
    expect(sorted(linesOf(first.out + rest.out))).toEqual(values)
  })
})

it('topics need the certificates and rights of the store', async () => {
  const hosts = await servedHosts()
  onTestFinished(() => hosts.remove())
  const file = (name: string): string => join(hosts.directory, name)
  await guideCertificates(hosts.directory)
  const settings = ['topics: true', 'sign-in-ttl: 1000', 'cluster: orders', 'shards: 1']
  const tls = ['tls-ca: ca.crt', 'tls-cert: a.crt', 'tls-key: a.key']
  await writeFile(file('host.yaml'), [...settings, ...tls].join('\n'))
  const host = await hosts.serve('--config', file('host.yaml'))
  const stranger = ['--connect', host.clientAddress, '--tls-ca', file('ca.crt')]
  const as = (name: string): string[] =>
    stranger.concat('--tls-cert', file(`${name}.crt`), '--tls-key', file(`${name}.key`))
  const [ada, operator] = [as('ada'), as('a')]
  const run = (line: string, who: string[]): Promise<number> =>
    codeOf(runCommand(...line.split(' '), ...who))

  expect(await Promise.all([run('topic create t', ada), run('topic', stranger)])).toEqual([0, 7])
  const add = ['user', 'add', 'root', '--admin', '--new-password-file', '-', ...ada]
  expect(await codeOf(runWithInput('correct horse', ...add))).toBe(0)
  expect(await run('topic', ada)).toBe(7)
  await run('user add ada --no-password', operator)
  await run('user grant ada read quorate.topic/t/', operator)
  const followed = following('t', ...ada)
  const refused = ['topic append t x', 'topic read t --group g', 'topic delete t --yes']
  expect(await Promise.all(refused.map((line) => run(line, ada)))).toEqual([7, 7, 7])
  expect(await run('topic append t tea', operator)).toBe(0)
  await eventuallyPasses(() => expect(followed()).toEqual(['tea']))
  expect(host.log()).toMatch(/"audit":"refused","user":"ada".*"operation":"topic-append"/)
})
