// The documented programs that need several processes or a browser, run as their pages say.
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { freePorts } from '@quorate/test-support/system/free-port'
import { expect, it, onTestFinished } from 'vitest'
import { lacksBrowser, launchBrowser } from '../support/console-page.ts'
import { CLI } from '../support/processes.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const PATIENT = { timeout: 60_000 }
const WITH_SECRETS = { ...process.env, PEER_SECRET: 's'.repeat(32), QUORATE_TOKEN: 't'.repeat(32) }

function blocksOf(page: string, language: string): string[] {
  const blocks = readFileSync(join(ROOT, page), 'utf8').matchAll(/^```(\w+).*\n([^]*?)^```/gm)
  return [...blocks].filter((block) => block[1] === language).map((block) => block[2]!)
}

async function bundle(contents: string, platform: 'node' | 'browser'): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents, loader: 'ts', resolveDir: import.meta.dirname },
    platform,
    bundle: true,
    write: false,
    format: 'esm',
    target: 'es2022',
    conditions: ['@quorate/source'],
  })
  return outputFiles[0]!.text
}

/** A reader's directory, and free ports in place of 7001 to 7005 and 8001 to 8005. */
async function newProject() {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-guide-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  return { cwd, ports: await freePorts(10) }
}

type Project = Awaited<ReturnType<typeof newProject>>
type Hosts = Awaited<ReturnType<typeof startAll>>

/** Runs a program once per ID. */
async function startAll(
  code: string,
  ids: readonly string[],
  env = process.env,
  project?: Project,
) {
  const { cwd, ports } = project ?? (await newProject())
  const local = (text: string) =>
    text.replaceAll(/([78])00([1-5])/g, (_, row, n) => String(ports[(row - 7) * 5 + (n - 1)]))
  const banner = "const require = process.getBuiltinModule('module').createRequire(import.meta.url)"
  writeFileSync(join(cwd, 'main.mjs'), `${banner}\n${await bundle(local(code), 'node')}`)
  const hosts = ids.map((id) => {
    const child = spawn(process.execPath, ['main.mjs', ...local(id).split(' ')], { cwd, env })
    const host = { id: local(id), child, output: '', closed: once(child, 'close') }
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => (host.output += text))
    return host
  })
  onTestFinished(async () => {
    for (const { child } of hosts) child.kill('SIGKILL')
    await Promise.all(hosts.map(({ closed }) => closed))
  })
  return hosts
}

/** Kills the first leader, and returns the other hosts once one of them has led. */
async function expectFailover(hosts: Hosts) {
  await expect.poll(() => hosts.map(({ output }) => output).join(), PATIENT).toContain(' leads')
  hosts.find(({ output }) => output.includes(' leads'))!.child.kill('SIGKILL')
  const others = hosts.filter(({ child }) => !child.killed)
  await expect.poll(() => others.map(({ output }) => output).join(), PATIENT).toContain(' leads')
  return others
}

it("the README's election, swapped to Paxos, replaces a killed leader", async () => {
  const code = blocksOf('README.md', 'ts').find((block) => block.includes('watchLeader'))!
  const hosts = await startAll(code, ['7001', '7002', '7003'])
  for (const host of hosts) await expect.poll(() => host.output, PATIENT).toMatch(/leads|follows/)
  for (const [at, name] of ['paxos', 'raft', 'paxos'].entries()) {
    hosts[at]!.child.stdin.write(`${name}\n`)
    await expect
      .poll(() => hosts[at]!.output, PATIENT)
      .toContain(`swap ${at + 1}: now running ${name}`)
  }
  // Only the last line about leadership is current.
  for (const host of hosts) host.output = host.output.match(/ (leads|follows)/g)!.at(-1)!
  await expectFailover(hosts)
})

it('the election guide replaces a killed leader, and replicates the configuration', async () => {
  const [code] = blocksOf('docs/use-one-package/leader-election.md', 'ts')
  const all = await startAll(code!, ['a', 'b', 'c'])
  const hosts = await expectFailover(all)
  const tokens = all.flatMap(({ output }) => [...new Set(output.match(/token \d+/g))])
  expect(new Set(tokens).size, 'each leader has its own token').toBe(Math.max(2, tokens.length))
  hosts[0]!.child.stdin.write('dark\n')
  for (const host of hosts) await expect.poll(() => host.output, PATIENT).toContain('theme: dark')
})

/** Follows "Build a sharded store", which leaves five apples on the stopped hosts 7002 to 7004. */
async function buildShardedStore(project: Project): Promise<void> {
  const [code] = blocksOf('docs/extend/build-a-sharded-store.md', 'ts')
  const hosts = await startAll(code!, ['7001', '7002', '7003', '7004'], process.env, project)
  const [first, second, third, fourth] = hosts
  /** Types a line, and returns what the host prints for it. */
  async function type(host: typeof first, line: string): Promise<unknown> {
    host!.output = ''
    host!.child.stdin.write(`${line}\n`)
    const response = () => new RegExp(`^${line}: (.*)\n`, 'm').exec(host!.output)?.[1]
    await expect.poll(response, PATIENT).toBeDefined()
    return JSON.parse(response()!)
  }
  const replicas = async () =>
    Object.values((await type(second, 'status')) as object).filter(Boolean)

  for (const host of [first, second, third])
    await expect.poll(() => host!.output, PATIENT).toContain('is ready')
  await expect.poll(() => type(first, 'stock apples'), PATIENT).toBe(0)
  expect(await type(first, 'add apples 5')).toBe(5)
  await expect.poll(replicas, PATIENT).toEqual([8, 8, 8])
  await expect.poll(() => type(second, `join ${fourth!.id}`), PATIENT).toBe('done')
  await expect.poll(replicas, { ...PATIENT, interval: 500 }).toEqual([6, 6, 6, 6])

  first!.child.kill('SIGKILL')
  await expect.poll(() => type(fourth, 'stock apples'), PATIENT).toBe(5)
  await expect.poll(replicas, { ...PATIENT, interval: 500 }).toEqual([8, 8, 8])
  expect(await type(second, `remove ${first!.id}`)).toBe('done')

  await stopAll(hosts, 'SIGINT')
}

async function stopAll(hosts: Hosts, signal: NodeJS.Signals): Promise<void> {
  for (const { child } of hosts) child.kill(signal)
  await Promise.all(hosts.map(({ closed }) => closed))
}

function httpAddress({ id }: Hosts[number]): string {
  return `127.0.0.1:${id.split(' ')[1]}`
}

async function untilReady(hosts: Hosts): Promise<void> {
  for (const host of hosts) {
    const status = async () => (await fetch(`http://${httpAddress(host)}/readyz?strict`)).status
    await expect.poll(status, PATIENT).toBe(200)
  }
}

it(
  'both guides to a composed store, and the steps that they link, work on the same directories',
  { timeout: 300_000 },
  async () => {
    const project = await newProject()
    await buildShardedStore(project)

    const code = blocksOf('docs/extend/operate-a-composed-store.md', 'ts')[0]!
    const ids = ['7002 8002', '7003 8003', '7004 8004']
    const hosts = await startAll(code, ids, WITH_SECRETS, project)
    const address = httpAddress(hosts[0]!)
    const addApple = async () => (await fetch(`http://${address}/apples`)).text()
    async function quorate(line: string): Promise<string> {
      const args = [CLI, ...line.split(' '), '--connect', `ws://${address}/stores`]
      return (await promisify(execFile)(process.execPath, args, { env: WITH_SECRETS })).stdout
    }
    await untilReady(hosts)
    expect(await addApple()).toBe('6')

    const added = await startAll(code, ['7005 8005'], WITH_SECRETS, project)
    const [addedId] = added[0]!.id.split(' ')
    await expect
      .poll(async () => (await fetch(`http://${httpAddress(added[0]!)}/livez`)).status, PATIENT)
      .toBe(200)
    await quorate(`members add ${addedId} --address ws://127.0.0.1:${addedId}`)
    expect(await quorate('members')).toContain(addedId)
    await quorate(`drain ${addedId} --wait`)
    await quorate(`members leave ${addedId}`)
    await stopAll(added, 'SIGTERM')

    expect(await quorate('reshard 16 --store inventory --wait')).toContain('16 shards')
    expect(await addApple()).toBe('7')

    // "Change the consensus algorithm" and "Schedule backups" each need a rolling restart.
    const extended = `import { rename, writeFile } from 'node:fs/promises'
      import { paxos } from '@quorate/paxos'
      import { switchable } from '@quorate/runtime'
      async function write(stream: AsyncIterable<Uint8Array>) {
        await writeFile('partial', stream, { flush: true })
        await rename('partial', 'store.backup')
      }
      ${code}`
      .replace('consensus = raft()', 'consensus = switchable(raft(), paxos())')
      .replace('operate({', 'operate({ backup: { everyMs: 1_000, write },')
    for (const [at, id] of ids.entries()) {
      await stopAll([hosts[at]!], 'SIGTERM')
      hosts.splice(at, 1, ...(await startAll(extended, [id], WITH_SECRETS, project)))
      await untilReady(hosts)
    }
    expect(await quorate('consensus paxos --wait')).toContain('paxos')
    await quorate('verify')
    expect(await quorate('stores get inventory apples')).toMatch(/"stock": ?7/)
    await expect.poll(() => readdirSync(project.cwd), PATIENT).toContain('store.backup')
    await stopAll(hosts, 'SIGTERM')

    // "Grow into openStore".
    const [grown] = await startAll(
      `import { createReadStream } from 'node:fs'
      import { hashRing } from '@quorate/ring'
      import { defineStore, openStore } from 'quorate'
      ${/^const inventory = [^]*?^\}\)$/m.exec(code)![0]}
      const store = await openStore({ data: './grown', stores: [inventory] })
      await store.kv.restore(() => createReadStream('store.backup'))
      console.log('stock', String(await store.use(inventory).key('apples').stock()))
      await store.close()`,
      ['a'],
      process.env,
      project,
    )
    await grown!.closed
    expect(grown!.output).toContain('stock 7')
  },
)

it('the operations guide serves probes, metrics and the command line, and stops on SIGTERM', async () => {
  const [code] = blocksOf('docs/extend/operate-a-composed-store.md', 'ts')
  const env = WITH_SECRETS
  const [first, ...others] = await startAll(code!, ['7001 8001', '7002 8002', '7003 8003'], env)
  const address = httpAddress(first!)
  const get = (path: string) => fetch(`http://${address}${path}`)
  const text = async (path: string) => (await get(path)).text()
  const status = (token: string) =>
    spawnSync(process.execPath, [CLI, 'status', '--connect', `ws://${address}`], {
      env: { ...env, QUORATE_TOKEN: token },
      encoding: 'utf8',
    })
  await expect.poll(async () => (await get('/readyz?strict')).status, PATIENT).toBe(200)
  await expect.poll(() => text('/apples'), PATIENT).toMatch(/^\d+$/)
  expect(await text('/metrics')).toMatch(/^quorate_ready 1$/m)
  expect(status(env.QUORATE_TOKEN).stdout).toContain('inventory')
  expect(status('x'.repeat(32)).status).not.toBe(0)

  for (const { child, closed } of others) {
    child.kill('SIGTERM')
    expect(await closed).toEqual([0, null])
  }
  await expect.poll(async () => (await get('/readyz')).status, PATIENT).toBe(503)
})

// Needs the Debian package chromium.
it.skipIf(lacksBrowser)('Web Workers keep counting after their leader is terminated', async () => {
  const guide = 'docs/use-one-package/web-workers.md'
  const worker = await bundle(blocksOf(guide, 'ts').join(''), 'browser')
  const server = createServer(({ url }, response) => {
    if (url === '/worker.js') response.setHeader('content-type', 'text/javascript').end(worker)
    else response.setHeader('content-type', 'text/html').end(blocksOf(guide, 'html')[0])
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const browser = await launchBrowser()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  expect(await page.getByText('total:').textContent(PATIENT)).toBe('total: 3')
})

it('the programs of these guides fit 80 columns', () => {
  const pages = readdirSync(join(ROOT, 'docs/use-one-package'))
  const blocks = pages.flatMap((page) => blocksOf(`docs/use-one-package/${page}`, 'ts'))
  expect(blocks.join('').match(/^.{81,}/gm)).toBeNull()
})
