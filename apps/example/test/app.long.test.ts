// The app as `npm run example` starts it. The tests run in order on one data directory, and each
// ends by comparing the stored links with everything that has been acknowledged.
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { chromium } from 'playwright-core'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest'
import { CHROMIUM_TEST_FLAGS } from '../../../scripts/system/chromium-flags.mjs'

const PATIENT = { timeout: 60_000, interval: 100 }
const BUILT = '../dist/main.js'
const TARGET = 'http://127.0.0.1/target'
const executablePath = spawnSync('which', ['chromium'], { encoding: 'utf8' }).stdout.trim()
const lacksBrowser = executablePath === '' && process.env.QUORATE_REQUIRE_TOOLS !== '1'
const data = mkdtempSync(join(tmpdir(), 'quorate-example-'))
const hosts = join(data, 'link-hosts')
const noDriver = join(data, 'no-driver')
const gate = join(data, 'gate')
const acknowledged: Record<string, number> = {}
let app: ChildProcess
let origin: string
let written = 0

/** Hides both SQLite drivers while the file `noDriver` exists, and delays host calls that match the file `gate`. */
const HOOKS = `
  const { getBuiltinModule: load, emit } = process
  const fs = load('fs')
  const gate = ${JSON.stringify(gate)}
  process.getBuiltinModule = (name) =>
    /^node:(sqlite|module)$/.test(name) && fs.existsSync(${JSON.stringify(noDriver)}) ? undefined : load(name)
  process.emit = (name, ...args) => {
    const pattern = name === 'message' && fs.existsSync(gate) && fs.readFileSync(gate, 'utf8')
    if (!pattern || !JSON.stringify(args).includes(pattern)) return emit.call(process, name, ...args)
    fs.writeFileSync(gate + '.reached', '')
    setTimeout(() => process.emit(name, ...args), 20)
  }`
const FOURTH_SHARD = '"changeConsensus",[3,'
const SECOND_HOST = '"id":"b"'

/** Begins a swap, and runs `meanwhile` while the swap is paused at a call to a host. */
async function halfway<T>(
  call: string,
  swap: () => Promise<T>,
  meanwhile: () => Promise<void>,
): Promise<T> {
  rmSync(`${gate}.reached`, { force: true })
  writeFileSync(gate, call)
  const result = swap()
  await expect.poll(() => existsSync(`${gate}.reached`), PATIENT).toBe(true)
  await meanwhile().finally(() => writeFileSync(gate, ''))
  return result
}

async function start(program: string, ...flags: string[]): Promise<void> {
  const preload = `--import=data:text/javascript,${encodeURIComponent(HOOKS)}`
  const args = [
    preload,
    resolve(import.meta.dirname, program),
    '--port=0',
    '--data',
    data,
    ...flags,
  ]
  const child = spawn(process.execPath, args)
  const output = String(await Promise.race([once(child.stdout, 'data'), text(child.stderr)]))
  if (!output.startsWith('Short links: ')) throw new Error(output)
  app = child
  origin = /http:\S+/.exec(output)![0]
}

/** Copies the app, sets options of the ring in its `compose.ts`, and returns the program. */
function withRing(options: Record<string, unknown>): string {
  const root = join(import.meta.dirname, '../../..')
  const copy = mkdtempSync(join(data, 'copy-'))
  for (const path of ['apps/example/src', 'apps/example/run.mjs', 'apps/example/package.json'])
    cpSync(join(root, path), join(copy, path), { recursive: true })
  for (const path of ['packages', 'apps/example/node_modules'])
    symlinkSync(join(root, path), join(copy, path))
  const file = join(copy, 'apps/example/src/compose.ts')
  const source = readFileSync(file, 'utf8')
  writeFileSync(file, source.replace('replicas: 3', `$&, ...${JSON.stringify(options)}`))
  return join(copy, 'apps/example/run.mjs')
}

/** The hosts share the app's output, so `close` also means that no host is left. */
async function stop(signal: NodeJS.Signals): Promise<void> {
  if (app.kill(signal)) await once(app, 'close')
}

/** Returns the groups of each match in the page's HTML. */
async function shown(pattern: RegExp): Promise<string[][]> {
  const html = await (await fetch(origin)).text()
  return [...html.matchAll(pattern)].map((match) => match.slice(1))
}

const states = async (): Promise<string[]> => (await shown(/"badge \w+">(\w+)/g)).flat()
const choice = async (): Promise<string[]> => (await shown(/aria-pressed="true">(\w+)/g)).flat()
const storages = async (): Promise<string[]> => (await shown(/Storage: <b>(\w+)/g)).flat()
const algorithms = async (): Promise<string[]> => (await shown(/Shard \d: <b>(\w+)/g)).flat()
const checkpoint = (): string => readFileSync(join(data, 'checkpoint.json'), 'utf8')

/** Checks the switches, and what each replica and host runs. */
async function expectParts(consensus: string, storage: string): Promise<void> {
  expect(await choice()).toEqual([consensus, storage])
  expect(new Set(await storages())).toEqual(new Set([storage]))
  await expect.poll(async () => new Set(await algorithms()), PATIENT).toEqual(new Set([consensus]))
}

async function post(path: string, headers = {}): Promise<string> {
  const reply = await fetch(origin + path, { method: 'POST', headers })
  return `${reply.status} ${await reply.text()}`.trim()
}

/** Adds a link, and clicks it. */
async function write(name = `link-${written++}`): Promise<void> {
  expect(await post(`/links?name=${name}&url=${TARGET}`)).toBe(`201 ${origin}/go/${name}`)
  const reply = await fetch(`${origin}/go/${name}`, { redirect: 'manual' })
  expect(reply.headers.get('location')).toBe(TARGET)
  Object.defineProperty(acknowledged, name, { value: 1, enumerable: true })
}

async function stored(): Promise<Record<string, number>> {
  const rows = await shown(/>\/go\/(.+?)<\/a><p>(.+?)<.*?(\d+)<\/td>\s*<\/tr>/gs)
  const links = rows.filter(([, url]) => url === TARGET)
  return Object.fromEntries(links.map(([name, , clicks]) => [name, Number(clicks)]))
}

const expectNoLoss = () => expect.poll(stored, PATIENT).toEqual(acknowledged)

beforeAll(() => start('../../../examples/run.mjs'))
afterEach(expectNoLoss)
afterAll(async () => {
  await stop('SIGKILL')
  rmSync(data, { recursive: true })
})

it('refuses other origins, other host names, invalid input and a second copy', async () => {
  for (const other of ['http://127.0.0.1:1', 'null'])
    expect(await post('/kill/a', { origin: other })).toMatch(/^403/)
  const [rebound] = await once(get(origin, { headers: { host: 'a.test' } }), 'response')
  expect(rebound.resume().statusCode).toBe(403)
  expect((await fetch(`${origin}/kill/a`)).status).toBe(404)
  expect(await post('/restart/d')).toBe('400 the host must be a|b|c, got "d"')
  expect(await post('/swap?storage=constructor')).toMatch(/^400 storage must be fs/)
  expect(await post('/links?url=javascript:1')).toMatch(/^400 the URL/)
  expect(await post(`/links?url=${TARGET}${'x'.repeat(2_000)}`)).toMatch(/^400 the URL/)
  expect(await post(`/links?url=${TARGET}&name=<b>`)).toMatch(/^400 the name/)
  await write('__proto__')
  expect(await post(`/links?url=${TARGET}&name=__proto__`)).toMatch(/^409/)
  await expect(start(BUILT)).rejects.toThrow(join(data, 'lock'))
})

it('a host that restarts empty has no vote until a majority readmits it, and swaps are refused meanwhile', async () => {
  for (const id of ['a', 'b']) await post(`/kill/${id}`)
  const before = checkpoint()
  expect(await post('/swap?consensus=paxos')).toBe('409 host a must be up, but is down')
  rmSync(join(hosts, 'a'), { recursive: true })
  await post('/restart/a')
  expect(await states()).toEqual(['joining', 'down', 'up'])
  expect(await post('/swap?storage=memory')).toBe('409 host a must be up, but is joining')
  expect(checkpoint()).toBe(before)
  await post('/restart/b')
  await expect.poll(states, PATIENT).toEqual(['up', 'up', 'up'])
})

// Skipped without Chromium, except where tools are required.
it.skipIf(lacksBrowser)('the page swaps both parts, and no write fails or waits', async () => {
  const browser = await chromium.launch({ executablePath, args: CHROMIUM_TEST_FLAGS })
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ reducedMotion: 'reduce' })
  page.setDefaultTimeout(PATIENT.timeout)
  await page.goto(origin)
  await page.getByLabel('URL').fill(`${TARGET}?&lt;b&gt;`)
  await page.getByRole('button', { name: 'Shorten' }).click()
  await page.getByRole('row', { name: /\?&lt;b&gt; [0-5] 0$/ }).waitFor()
  const source = readFileSync(new URL('../src/compose.ts', import.meta.url), 'utf8')
  expect(await page.locator('pre').textContent()).toBe(source)

  const succeeded = async () => parseInt((await page.locator('#writer').textContent())!, 10)
  const swaps = [
    ['memory', SECOND_HOST, /Host a up.*Storage: memory.*Host b down.*Host c up.*Storage: fs/s],
    ['paxos', FOURTH_SHARD, /Shard 2: paxos.*Shard 3: raft/s],
  ] as const
  for (const [name, call, progress] of swaps) {
    const swap = { isDone: false }
    const writer = async (): Promise<void> => {
      while (!swap.isDone) await write()
    }
    const press = () =>
      Promise.all([page.waitForResponse(/swap/), page.getByRole('button', { name }).click()])
    // A request that waited for the swap would never complete here.
    const swapped = halfway(call, press, async () => {
      await page.locator('.hosts', { hasText: progress }).waitFor()
      await Promise.all(Array.from({ length: 30 }, () => write()))
      await expect.poll(succeeded, PATIENT).toBeGreaterThan((await succeeded()) + 1)
    }).finally(() => (swap.isDone = true))
    const [[reply]] = await Promise.all([swapped, writer(), writer()])
    expect(reply.status()).toBe(204)
    await page.locator('mark').getByText(`${name}:`).waitFor()
    expect(await page.locator(':focus').textContent()).toBe(name)
  }
  await expectParts('paxos', 'memory')
  expect(await page.locator('#writer').textContent()).toMatch(/^\d+ succeeded, 0 failed$/)
  const host = page.getByRole('region', { name: 'Host c' })
  await host.getByRole('button', { name: 'Kill' }).click()
  await host.getByRole('button', { name: 'Restart' }).click()
  await host.getByText('up', { exact: true }).waitFor()
  await page.route('**/go/ring', (route) => route.fulfill({ status: 503 }))
  await page.getByText(/succeeded, [1-9]\d* failed/).waitFor()
})

it('hosts in memory rejoin one at a time, and a majority cannot be killed', async () => {
  expect(await post('/swap?consensus=raft&storage=memory')).toBe('204')
  for (const id of ['a', 'b']) {
    expect(await post(`/kill/${id}`)).toBe('204')
    expect(await post('/kill/c')).toMatch(/^409/)
    await write()
    expect(await post(`/restart/${id}`)).toBe('204')
    await expect.poll(states, PATIENT).toEqual(['up', 'up', 'up'])
  }
})

it('a swap to SQLite without a driver gives the remedy, and changes nothing', async () => {
  const before = checkpoint()
  writeFileSync(noDriver, '')
  expect(await post('/swap?consensus=paxos&storage=sqlite')).toContain('npm run setup:sqlite')
  rmSync(noDriver)
  expect(checkpoint()).toBe(before)
  await expectParts('raft', 'memory')
  await write()
})

it.each([
  ['raft', 'fs', SECOND_HOST],
  ['paxos', 'fs', FOURTH_SHARD],
  ...(hasSqlite ? [['raft', 'sqlite', SECOND_HOST]] : []),
  ['raft', 'memory', SECOND_HOST],
])('a start completes a swap to %s and %s after a crash', async (consensus, storage, call) => {
  await write()
  const swap = () => post(`/swap?consensus=${consensus}&storage=${storage}`).catch(() => 'crashed')
  expect(await halfway(call, swap, () => stop('SIGKILL'))).toBe('crashed')
  await start(BUILT)
  await expectParts(consensus, storage)
})

it('restarts with other flags keep the links of memory and of a disk', async () => {
  const restarts = [
    ['SIGINT', 'paxos', hasSqlite ? 'sqlite' : 'fs'],
    ['SIGKILL', 'paxos', 'fs'],
    ['SIGKILL', 'raft', 'fs'],
  ] as const
  for (const [signal, consensus, storage] of restarts) {
    await write()
    await stop(signal)
    await start(BUILT, '--consensus', consensus, '--storage', storage)
    await expectParts(consensus, storage)
  }
})

it('refuses a changed ring with the remedy, also on the data of 0.4.0', async () => {
  await stop('SIGINT')
  const weighted = withRing({ members: ['a', 'b', { id: 'c', weight: 2 }] })
  await expect(start(weighted)).rejects.toThrow('The ring has changed')
  writeFileSync(join(data, 'checkpoint.json'), '{"choice":{"consensus":"paxos","storage":"fs"}}')
  await expect(start(withRing({ shards: 7 }))).rejects.toThrow(/shards 6.*shards 7.*To keep/s)
  await start(BUILT, '--storage=memory')
})

it('a shard with one replica in memory cannot be killed or moved, but a host without shards can be killed', async () => {
  await stop('SIGINT')
  await start(withRing({ members: ['a', 'b'], shards: 1, replicas: 1 }))
  expect(await states()).toEqual(['up', 'up'])
  expect(await post('/swap?storage=fs')).toMatch(/^409 a live swap needs three replicas/)
  const replies = [await post('/kill/a'), await post('/kill/b')]
  expect(replies.toSorted()).toEqual(['204', expect.stringMatching(/^409/)])
})

it('moves the links to four hosts and seven shards, and replaces a disk between writes', async () => {
  await stop('SIGINT')
  const edited = withRing({ members: ['a', 'b', 'c', 'd'], shards: 7 })
  await start(edited, '--storage=fs')
  await stop('SIGINT')
  await expect(start(BUILT)).rejects.toThrow('stored:     members a,b,c,d; shards 7')
  await start(edited)
  await expect.poll(states, PATIENT).toEqual(['up', 'up', 'up', 'up'])
  expect(await post('/kill/a')).toBe('204')
  await Promise.all(Array.from({ length: 30 }, () => write()))
  rmSync(join(hosts, 'a'), { recursive: true })
  expect(await post('/restart/a')).toBe('204')
  await expect.poll(states, PATIENT).toEqual(['up', 'up', 'up', 'up'])
})
