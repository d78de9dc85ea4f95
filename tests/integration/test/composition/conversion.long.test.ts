// Opens a directory with other parts, and runs the commands or the code that the error gives, exactly as printed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { CLI, freePort, runCommand } from '../support/processes.ts'

let root: string
let data: string

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorate-convert-'))
  data = join(root, "ada's data")
})
afterEach(() => rm(root, { recursive: true }))

async function outputOf(program: string, ...args: string[]): Promise<string> {
  const cwd = fileURLToPath(new URL('.', import.meta.url))
  const child = spawn(program, args, { cwd, env: { ...process.env, CLI, DATA: data } })
  const [out, err] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'exit'),
  ])
  expect({ code: child.exitCode, err }).toEqual({ code: 0, err })
  return out
}

/** Stops at the first failure, and ends the host that the script leaves running. */
function shell(...lines: string[]): Promise<string> {
  return outputOf('sh', '-ec', ["trap 'kill $! && wait $!' EXIT", ...lines].join('\n'))
}

async function convert(command: string, before: string, after: string): Promise<string> {
  const port = await freePort([99, 100])
  const ports =
    command === 'demo' ? `--nodes 1 --port ${port}` : `--client-port ${port} --peer-port 0`
  // Starting the CLI for these two requests would cost as much as starting a host.
  const request = `curl -sf --noproxy '*' --retry 120 --retry-delay 1 --retry-all-errors http://127.0.0.1:${port}/v1/kv/key`
  await shell(
    `node "$CLI" ${command} ${ports} ${before} --data "$DATA" &`,
    `${request} -X PUT -H 'content-type: text/plain' -d converted-value`,
  )
  const { code, err } = await runCommand(command, '--data', data, ...`${ports} ${after}`.split(' '))
  expect(code).toBe(8)
  const commands = err.split('\n').filter((line) => line.startsWith('  '))
  expect(commands).toHaveLength(5)
  expect(await shell(...commands, request)).toContain('converted-value')
  return commands[3] ?? ''
}

it('serve converts all parts of a single host, and keeps omitted settings', async () => {
  const storage = hasSqlite ? 'sqlite' : 'fs'
  const target = await convert(
    'serve',
    '--shards 1 --cluster shop --state disk',
    `--storage ${storage} --consensus=paxos --shards auto --no-bootstrap`,
  )
  expect(target).toContain(
    `--storage ${storage} --consensus=paxos --shards auto --cluster shop --state disk --data`,
  )
  expect(target).toMatch(/^ *test -s /)
  if (!hasSqlite) return
  const { err } = await runCommand(
    'serve',
    '--data',
    `${data}-2`,
    '--peer-port=0',
    '--client-port=0',
  )
  expect(err).toContain('start it with --storage sqlite')
})

it('demo converts its cluster', async () => {
  expect(await convert('demo', '--shards 1', '--shards 1 --consensus paxos')).toContain('paxos')
})

it.each([
  ['algorithm and storage', 'shards: 1', 'consensus: paxos(), storage: fsStorage(`${data}.log`)'],
  ['partitioner', 'shards: 1', "partitioner: rangeTable({ members: ['a'], replicas: 1 })"],
])('openStore converts the %s', async (_, before, after) => {
  const program = `
    import { openStore } from 'quorate'
    import { paxos } from 'quorate/paxos'
    import { rangeTable } from 'quorate/ring'
    import { fsStorage } from 'quorate/storage-fs'
    const data = process.env.DATA
    const options = () => ({ data, ${after} })
    const original = await openStore({ data, ${before} })
    await original.kv.put('key', 'converted-value')
    await original.close()
    const { message } = await openStore(options()).catch((error) => error)
    await eval('(async () => {' + message.slice(message.indexOf('\\n')) + '})()')
    const converted = await openStore({ ...options(), data: data + '-2' })
    console.log((await converted.kv.get('key')).text())
    await converted.close()`
  expect(await outputOf(process.execPath, '--input-type=module', '-e', program)).toBe(
    'converted-value\n',
  )
})

it('openStore converts the users of a store with adminPassword', async () => {
  const program = `
    import { openStore } from 'quorate'
    const data = process.env.DATA
    const options = () => ({ data, shards: 2, adminPassword: 'password-of-this-test' })
    async function openWithRoot(options) {
      const store = await openStore(options)
      while ((await store.kv.admin.users()).length === 0)
        await new Promise((resolve) => setTimeout(resolve, 20))
      return store
    }
    const original = await openWithRoot({ ...options(), shards: 1 })
    await original.kv.admin.changeUsers({ type: 'add', name: 'shop' })
    await original.close()
    const { message } = await openStore(options()).catch((error) => error)
    // The host creates root in the background, and may do so before the restore begins.
    const code = message.slice(message.indexOf('\\n')).replaceAll('openStore(', 'openWithRoot(')
    await eval('(async () => {' + code + '})()')
    const converted = await openStore({ ...options(), data: data + '-2' })
    console.log((await converted.kv.admin.users()).map(({ name }) => name).sort().join())
    await converted.close()`
  expect(await outputOf(process.execPath, '--input-type=module', '-e', program)).toBe('root,shop\n')
})
