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
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest'
import { CHROMIUM_TEST_FLAGS } from '../../../scripts/chromium-flags.mjs'
import { hasSqlite } from '../../../packages/storage-sqlite/test/support/driver.ts'

const PATIENT = { timeout: 60_000, interval: 100 }
const BUILT = '../dist/main.js'
const TARGET = 'http://127.0.0.1/target'
const executablePath = spawnSync('which', ['chromium'], { encoding: 'utf8' }).stdout.trim()
const lacksBrowser = executablePath === '' && process.env.QUORATE_REQUIRE_TOOLS !== '1'
const data = mkdtempSync(join(tmpdir(), 'quorate-example-'))
const hosts = join(data, 'link-hosts')
const noDriver = join(data, 'no-driver')
const acknowledged: Record<string, number> = {}
let app: ChildProcess
let origin: string
let written = 0

/** Hides both SQLite drivers from processes that start while the file `noDriver` exists. */
const HIDE_DRIVERS = `
  const load = process.getBuiltinModule
  if (load('fs').existsSync(${JSON.stringify(noDriver)}))
    process.getBuiltinModule = (name) => /^node:(sqlite|module)$/.test(name) ? undefined : load(name)`

async function start(program: string, ...flags: string[]): Promise<void> {
  const preload = `--import=data:text/javascript,${encodeURIComponent(HIDE_DRIVERS)}`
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
  writeFileSync(file, source.replace('replicas: 3,', `$& ...${JSON.stringify(options)}`))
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

it('a host that restarts empty has no vote until a majority readmits it', async () => {
  for (const id of ['a', 'b']) await post(`/kill/${id}`)
  rmSync(join(hosts, 'a'), { recursive: true })
  await post('/restart/a')
  expect(await states()).toEqual(['joining', 'down', 'up'])
  await post('/restart/b')
  await expect.poll(states, PATIENT).toEqual(['up', 'up', 'up'])
})

// Skipped without Chromium, except where tools are required.
it.skipIf(lacksBrowser)('the page swaps both parts under writes, and loses none', async () => {
  const browser = await chromium.launch({ executablePath, args: CHROMIUM_TEST_FLAGS })
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ reducedMotion: 'reduce' })
  page.setDefaultTimeout(PATIENT.timeout)
  await page.goto(origin)
  await page.getByLabel('URL').fill(`${TARGET}?&lt;b&gt;`)
  await page.getByRole('button', { name: 'Shorten' }).click()
  await page.getByRole('row', { name: /\?&lt;b&gt; [0-5] [abc] 0$/ }).waitFor()
  const source = readFileSync(new URL('../src/compose.ts', import.meta.url), 'utf8')
  expect((await page.locator('pre').textContent())?.replaceAll('  ← in use', '')).toBe(source)

  for (const name of ['paxos', 'memory']) {
    const swap = { isDone: false }
    const writer = async (): Promise<void> => {
      while (!swap.isDone) await write()
    }
    await Promise.all([
      writer(),
      writer(),
      page.waitForResponse(/swap/).finally(() => (swap.isDone = true)),
      page.getByRole('button', { name }).click(),
    ])
    await page.locator('mark', { hasText: 'swapped in' }).getByText(`${name}:`).waitFor()
    expect(await page.locator(':focus').textContent()).toBe(name)
  }
  const host = page.getByRole('region', { name: 'Host c' })
  await host.getByRole('button', { name: 'Kill' }).click()
  await host.getByRole('button', { name: 'Restart' }).click()
  await host.getByText('up', { exact: true }).waitFor()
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

it('a swap to SQLite without a driver gives the remedy, and the app continues', async () => {
  writeFileSync(noDriver, '')
  expect(await post('/swap?storage=sqlite')).toContain('npm run setup:sqlite')
  rmSync(noDriver)
  expect(await choice()).toEqual(['raft', 'memory'])
  await write()
})

it.each([
  ['memory', 'fs'],
  ['fs', 'memory'],
])('a crash during a swap from %s to %s loses nothing', async (_, to) => {
  await write()
  const swap = post(`/swap?storage=${to}`).catch(() => 'interrupted')
  // By then, the old hosts and their data are gone.
  await expect.poll(() => existsSync(hosts), { ...PATIENT, interval: 5 }).toBe(to === 'fs')
  await stop('SIGKILL')
  await swap
  await start(BUILT, `--storage=${to}`)
})

it('restarts with other flags keep the links of memory and of a disk', async () => {
  const restarts = [
    ['SIGINT', 'raft', hasSqlite ? 'sqlite' : 'fs'],
    ['SIGKILL', 'paxos', 'fs'],
  ] as const
  for (const [signal, consensus, storage] of restarts) {
    await write()
    await stop(signal)
    await start(BUILT, '--consensus', consensus, '--storage', storage)
    expect(await choice()).toEqual([consensus, storage])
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

it('a shard with one replica in memory cannot be killed, but a host without shards can', async () => {
  await stop('SIGINT')
  await start(withRing({ members: ['a', 'b'], shards: 1, replicas: 1 }))
  expect(await states()).toEqual(['up', 'up'])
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
