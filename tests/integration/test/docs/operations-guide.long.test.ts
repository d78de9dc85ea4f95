// The guides for operators, word for word: three machines found a cluster, a fourth joins and leaves, the data is copied,
// the secret is replaced, and certificates and users are added. Machines are addresses and directories of this one.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { CLI } from '../support/processes.ts'

const PASSWORD = 'correct horse battery'
/** Addresses of this test alone, so that the ports are those of the guides. */
const NETWORK = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}.`
const FOUNDERS = ['a', 'b', 'c']
const running = new Map<string, ReturnType<typeof spawn>>()
let directory: string

/** What a terminal is set up with; it changes as the guides say. */
const environment: Record<string, string> = {}

/** The fenced blocks of a section, or of a whole guide. */
async function blocksOf(guide: string, language: string, section = ''): Promise<readonly string[]> {
  const path = new URL(`../../../../docs/${guide}.md`, import.meta.url)
  const parts = (await readFile(path, 'utf8')).split(/^(?=## )/m)
  const text =
    section === '' ? parts.join('') : parts.find((part) => part.startsWith(`## ${section}\n`))
  return [...(text ?? '').matchAll(/^```(\w+)\n(.*?)^```/gms)]
    .filter(([, fence = '']) => fence === language)
    .map(([, , code = '']) => code)
}

/** A text of the guides for one machine. */
function on(machine: string, text: string): string {
  return text
    .replaceAll('10.0.0.', NETWORK)
    .replaceAll('/etc/quorate', join(directory, machine))
    .replaceAll('/var/lib/quorate', join(directory, machine, 'data'))
}

function envOf(machine: string): NodeJS.ProcessEnv {
  const { PATH = '', HOME, NODE_OPTIONS } = process.env
  // Each machine has all of its addresses to itself, which this one has not.
  const bind = `${NETWORK}${'abcd'.indexOf(machine) + 1}`
  const path = `${join(directory, 'bin')}:${PATH}`
  return { PATH: path, HOME, NODE_OPTIONS, TERM: 'xterm', QUORATE_BIND: bind, ...environment }
}

/** Types commands into a terminal, and the password whenever it is asked for; resolves with all that is shown. */
async function type(code: string, folder = ''): Promise<string> {
  const file = join(directory, 'typed.sh')
  await writeFile(file, `set -e\n${on('a', code)}`)
  const terminal = spawn('script', ['-qefc', `bash ${file}`, '/dev/null'], {
    cwd: join(directory, folder),
    env: envOf('a'),
  })
  terminal.stdin.on('error', () => {})
  let shown = ''
  terminal.stdout.on('data', (part: Buffer) => {
    shown += part.toString()
    if (/(?:password of root|again)[^\n]*: $/.test(shown)) terminal.stdin.write(`${PASSWORD}\r`)
  })
  const [status] = (await once(terminal, 'close')) as [number]
  if (status !== 0) throw new Error(`exit code ${status} of\n${code}\n${shown}`)
  return shown
}

/** Starts a host with a command of the guides; resolves once it accepts clients. */
async function start(machine: string, command: string): Promise<void> {
  const own = on(machine, command).replace('--id a', `--id ${machine}`).trim()
  const child = spawn('bash', ['-c', `exec ${own}`], {
    cwd: join(directory, machine),
    env: { ...envOf(machine), QUORATE_CONNECT: undefined },
  })
  running.set(machine, child)
  let text = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (part: Buffer) => (text += part.toString()))
  }
  while (!text.includes('accepts clients')) {
    if (child.exitCode !== null) throw new Error(`host ${machine} ended: ${text}`)
    await Promise.race([once(child.stdout, 'data'), once(child, 'close')])
  }
}

async function stop(machine: string): Promise<void> {
  const child = running.get(machine)
  running.delete(machine)
  if (child === undefined || child.exitCode !== null) return
  child.kill('SIGTERM')
  await once(child, 'exit')
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorate-guide-'))
  for (const name of ['bin', ...FOUNDERS, 'd']) await mkdir(join(directory, name))
  const quorate = `exec '${process.execPath}' '${CLI}' "$@"\n`
  await writeFile(join(directory, 'bin', 'quorate'), `#!/bin/sh\n${quorate}`, { mode: 0o755 })
})
afterAll(async () => {
  await Promise.all([...running.keys()].map(stop))
  await rm(directory, { recursive: true, force: true })
})

// Other systems have another `script`, and not all addresses that begin with 127.
it.skipIf(process.platform !== 'linux')('do what they say', async () => {
  const [file = ''] = await blocksOf('get-started/run-a-cluster', 'yaml', 'On several machines')
  const [found = ''] = await blocksOf('get-started/run-a-cluster', 'sh', 'On several machines')
  const [check = '', serve = ''] = found.split('\n')
  for (const id of FOUNDERS) await writeFile(join(directory, id, 'quorate.yaml'), on(id, file))
  for (const id of [...FOUNDERS, 'd']) {
    await writeFile(join(directory, id, 'secret'), 'a-secret-of-16-bytes')
    await writeFile(join(directory, id, 'admin-password'), PASSWORD)
  }
  await type(check, 'a')
  const startAll = (): Promise<unknown> => Promise.all(FOUNDERS.map((id) => start(id, serve)))
  await startAll()

  environment['QUORATE_CONNECT'] = `ws://${NETWORK}1:7401`
  environment['QUORATE_USER'] = 'root'
  environment['QUORATE_PASSWORD_FILE'] = join(directory, 'a', 'admin-password')
  await expect.poll(async () => (await fetch(`http://${NETWORK}1:7401/readyz`)).status).toBe(200)
  await type('quorate put before security')
  await type('quorate token create root > d/admin.token\nquorate user add ada --no-password')
  const [grow = ''] = await blocksOf('operate/add-and-remove-hosts', 'sh', 'Add a host')
  await start(
    'd',
    grow
      .replaceAll('\\\n', '')
      .split('\n')
      .find((line) => line.includes('--bind')) ?? '',
  )
  expect(await type('quorate members')).toMatch(/^d .*active/m)
  const [leave = ''] = await blocksOf('operate/add-and-remove-hosts', 'sh', 'Remove a host')
  await type(leave)
  await stop('d')
  expect(await type('quorate members')).not.toMatch(/^d /m)

  const [verify = ''] = await blocksOf('troubleshoot/corruption', 'sh', 'Compare replicas')
  await type(verify)
  const [copy = ''] = await blocksOf('operate/backup-and-restore', 'sh')
  const [backup = '', restore = ''] = copy.split('\n')
  await type(backup)
  // The other cluster is one host, which commands find in the same way.
  await start('d', 'quorate serve --id d --data other --shards 2')
  await type(`export QUORATE_CONNECT=ws://${NETWORK}4:7401\n${restore}\nquorate get before`)
  await stop('d')

  const [certificates = '', ...none] = await blocksOf('operate/tls', 'bash')
  const [settings = ''] = await blocksOf('operate/tls', 'yaml')
  const [clients = '', secret = '', users = '', back = '', ...more] = [
    ...(await blocksOf('operate/tls', 'sh')),
    ...(await blocksOf('operate/users', 'sh')),
  ]
  // A new block of the guide needs a line here.
  expect([none, more]).toEqual([[], []])
  await type(certificates)
  await type(secret)
  for (const id of FOUNDERS) {
    const own = join(directory, id)
    await copyFile(join(directory, 'ca.crt'), join(own, 'ca.crt'))
    await copyFile(join(directory, 'secret'), join(own, 'secret'))
    for (const end of ['crt', 'key'])
      await copyFile(join(directory, `${id}.${end}`), join(own, `host.${end}`))
    await appendFile(join(own, 'quorate.yaml'), on(id, settings))
  }
  for (const id of FOUNDERS) await stop(id)
  await startAll()
  expect(await type(clients)).toContain('"reachable":true')
  const exported = on('a', clients)
  for (const [, name = '', value = ''] of exported.matchAll(/(QUORATE_\w+)=(\S+)/g))
    environment[name] = value.startsWith('wss:') ? value : join(directory, value)
  delete environment['QUORATE_USER']
  delete environment['QUORATE_PASSWORD_FILE']
  const shown = await type(users)
  const token = /q\S{30,}/.exec(shown)?.[0] ?? ''
  expect(await type(`QUORATE_TOKEN=${token} quorate scan orders/`)).toBe('')
  await expect(type(`QUORATE_TOKEN=${token} quorate get before`)).rejects.toThrow(/UNAUTHORIZED/)
  await type(back.replace('ws://127.0.0.1', `wss://${NETWORK}1`), 'a')
  expect(await type('QUORATE_USER=root quorate get before')).toContain('security')
})
