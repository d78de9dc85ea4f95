// A first session in Chromium, against the demo of an installed package. Each test continues from the previous one.
// Starting hosts takes most of the time, so the demo has a single host until a test needs more.
import type { ChildProcess } from 'node:child_process'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Browser, Page } from 'playwright-core'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  lacksBrowser,
  launchBrowser,
  openConsole,
  violationsOf,
  visit,
} from '../support/console-page.ts'
import { freePort, runCommand, SHORT_LIVED } from '../support/processes.ts'

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url))
const run = promisify(execFile)
const problems: string[] = []
let folder: string
let port: number
let origin: string
let demo: ChildProcess | undefined
let browser: Browser | undefined
let page: Page
let sample: unknown[]

/** Unpacks the package beside its required dependencies, and no others. */
async function install(): Promise<void> {
  const [source, target] = [join(ROOT, 'packages/quorate'), join(folder, 'node_modules/quorate')]
  const [pnpm, tarball] = [
    join(ROOT, 'node_modules/pnpm/bin/pnpm.cjs'),
    join(folder, 'quorate.tgz'),
  ]
  await run(process.execPath, [pnpm, 'pack', '--pack-gzip-level', '0', '--out', tarball], {
    cwd: source,
  })
  await mkdir(target, { recursive: true })
  await run('tar', ['xf', tarball, '--strip-components=1'], { cwd: target })
  const manifest = await readFile(join(target, 'package.json'), 'utf8')
  for (const name of Object.keys((JSON.parse(manifest) as { dependencies: object }).dependencies)) {
    const link = join(folder, 'node_modules', name)
    await mkdir(dirname(link), { recursive: true })
    await symlink(join(source, 'node_modules', name), link)
  }
}

async function startDemo(flags = ['--nodes', '1']): Promise<void> {
  const args = [
    ...SHORT_LIVED,
    'node_modules/quorate/bin/quorate.mjs',
    'demo',
    ...flags,
    '--json',
    '--shards',
    '2',
    '--port',
    String(port),
  ]
  demo = spawn(process.execPath, args, { cwd: folder, stdio: ['ignore', 'pipe', 'ignore'] })
  const [line] = await Promise.race([once(demo.stdout!, 'data'), once(demo, 'exit')])
  expect(demo.exitCode).toBeNull()
  origin = (JSON.parse(String(line)) as { dashboard: string }).dashboard
}

async function stopDemo(): Promise<void> {
  if (demo?.kill('SIGINT') === true) await once(demo, 'exit')
}

async function entries(prefix: string): Promise<string[][]> {
  const response = await fetch(`${origin}/v1/kv?prefix=${prefix}&limit=10000&timeoutMs=60000`)
  const found = (await response.json()) as { entries: { key: string; value: string }[] }
  return found.entries.map(({ key, value }) => [key, value])
}

async function chartPoints(): Promise<{ writes: number; swap?: string; isGap?: boolean }[]> {
  const state = await fetch(`${origin}/api/console/state`)
  return ((await state.json()) as { points: [] }).points
}

const sampleBlob = async (): Promise<string> =>
  (await fetch(`${origin}/v1/blobs/sample/countries.json`)).text()
const click = (name: string | RegExp): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click()
const see = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor()

/** Clicks a demo button, and resolves with the error of its action. */
async function act(name: string | RegExp): Promise<string | undefined> {
  const [response] = await Promise.all([
    page.waitForResponse((one) => one.request().method() === 'POST'),
    click(name),
  ])
  return ((await response.json()) as { error?: { message: string } }).error?.message
}

// Needs the Debian package chromium.
describe.skipIf(lacksBrowser)('the console of an installed demo', () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'quorate-console-'))
    await install()
    port = await freePort([1, 2, 3, 99, 100, 101, 102, 103])
    await startDemo()
    browser = await launchBrowser()
    page = await openConsole(browser, origin, problems)
  })
  afterAll(async () => {
    await browser?.close()
    await stopDemo()
    await rm(folder, { recursive: true, force: true })
  })

  it('loads sample data, and shows it on accessible pages', async () => {
    await fetch(`${origin}/v1/kv/sample/countries/FR`, { method: 'PUT', body: 'edited' })
    expect(await act('Load sample data')).toBeUndefined()
    await see('No existing key was changed')
    expect(await entries('sample/countries/FR')).toEqual([['sample/countries/FR', 'edited']])
    sample = await entries('sample/c')
    expect(sample.length).toBeGreaterThan(300)
    await visit(page, 'Topics')
    expect(await act('Enable topics and blobs')).toBeUndefined()
    await visit(page, 'Seats')
    const posts: string[] = []
    page.on('request', (sent) => sent.method() === 'POST' && posts.push(sent.url()))
    await page.getByRole('button', { name: 'A1, free' }).dblclick()
    for (const seat of [/^A1 .*held/, 'A2, free']) expect(await act(seat)).toBeUndefined()
    expect(posts).toHaveLength(3)
    expect(await act('Start traffic')).toBeUndefined()
    const pages = {
      Hosts: 'Highest lag',
      Shards: 'Commit index',
      Keys: 'Page 1',
      Topics: /lag \d{3}/,
      Blobs: 'sample/countries.json',
      Locks: 'sample-report',
      Seats: '✓',
      Stores: '1 on a',
      Overview: 'Fault tolerance',
    }
    for (const [name, text] of Object.entries(pages)) {
      await visit(page, name)
      await see(text)
      expect([name, await violationsOf(page)]).toEqual([name, []])
    }
    await page.getByRole('img', { name: /Latency: up to (?!0 ms)/ }).waitFor()
    expect(await act('Stop traffic')).toBeUndefined()
  })

  it('creates, edits and deletes a record, and shows a concurrent change', async () => {
    const state = page.getByRole('textbox', { name: 'State' })
    const stores = (verb: string, ...rest: string[]) =>
      runCommand('stores', verb, 'sample-shows', '<b>', ...rest, '--data', join(folder, 'data'))
    await visit(page, 'Stores')
    await page.getByRole('link', { name: 'Browse' }).click()
    await click('New record')
    await page.getByRole('textbox', { name: 'Key' }).fill('<b>')
    await state.fill('null')
    await click('Save')
    await see('must be a JSON object')
    await state.fill('{}')
    await click('Save')
    await click('<b>')
    await state.fill('{"by":"console"}')
    await stores('put', '{"state":{"by":"shell"}}', '--overwrite')
    await click('Save')
    await see('"by": "shell"')
    expect(await violationsOf(page)).toEqual([])
    await click('Keep my edit')
    await click('Save')
    await click('<b>')
    expect((await stores('get')).out).toContain('{"by":"console"}')
    await click('Delete')
    await click('Confirm delete')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    expect((await stores('get')).code).toBe(3)
  })

  it("does not pass on a host's keep-alive timeout, which is longer than its own", async () => {
    const { headers } = await fetch(`${origin}/livez`)
    expect([null, 'timeout=5']).toContain(headers.get('keep-alive'))
  })

  it('saves a blob under the last segment of its name', async () => {
    await visit(page, 'Blobs')
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'sample/countries.json' }).click(),
    ])
    expect(download.suggestedFilename()).toBe('countries.json')
    await visit(page, 'Overview')
  })

  it('swaps Raft for Paxos, and continues the charts', async () => {
    await eventually(chartPoints, (all) => all.some(({ writes }) => writes > 0))
    await click('Paxos')
    expect(await page.locator('ins').allTextContents()).toEqual([
      "await store.kv.admin.setConsensus('paxos')",
    ])
    expect(await act('Swap')).toBeUndefined()
    await see('Every shard runs the new algorithm.')
    expect(await violationsOf(page)).toEqual([])
    await click('Done')
    await see('playground · Paxos · Disk')
    await page.reload()
    await see('Swapped Raft for Paxos')
    await page.getByRole('img', { name: /^Latency: .*; swapped to Paxos$/ }).waitFor()
    const points = await chartPoints()
    // A live swap marks the last point before it.
    const beforeSwap = points.slice(0, points.findIndex(({ swap }) => swap === 'Paxos') + 1)
    expect(beforeSwap.some(({ writes }) => writes > 0)).toBe(true)
    expect(await readdir(join(folder, 'data'))).not.toContain('swap-1')
  })

  it('continues with the swapped cluster after a restart', async () => {
    await stopDemo()
    await startDemo()
    expect(await (await fetch(`${origin}/api/cluster`)).json()).toMatchObject({
      consensus: 'paxos',
    })
    expect(await entries('sample/c')).toEqual(sample)
  })

  // The installation has no better-sqlite3, but later versions of Node have their own driver.
  it.skipIf(isBuiltin('node:sqlite'))(
    'names a missing SQLite driver before it changes anything',
    async () => {
      await click('SQLite')
      expect(await act('Swap')).toContain('better-sqlite3')
      await see('better-sqlite3')
      await click('Cancel')
      await click('Dismiss')
      expect(await readdir(join(folder, 'data'))).not.toContain('swap-1')
    },
  )

  it('swaps a single host to memory by backup, and keeps the data when a swap fails', async () => {
    await visit(page, 'Seats')
    await click('Memory')
    expect(await act('Swap')).toBeUndefined()
    await see('The new cluster has your data.')
    await click('Done')
    // The commit of the next swap cannot write its file.
    const obstacle = join(folder, 'data/demo.json.tmp')
    await mkdir(obstacle)
    await click('Ranges')
    expect(await act('Swap')).toContain('the previous cluster is running again')
    await click('Cancel')
    await click('Dismiss')
    await rm(obstacle, { recursive: true })
    await see('playground · Paxos · Memory')
    expect(await entries('sample/c')).toEqual(sample)
  })

  it('drains a host once another has been added', async () => {
    await visit(page, 'Hosts')
    expect(await act('Drain host a')).toContain('add a host first')
    await click('Dismiss')
    expect(await act('Add host')).toBeUndefined()
    expect(await act('Drain host a')).toBeUndefined()
    await page.locator('[data-host=a][data-state=drained]').waitFor()
    await visit(page, 'Seats')
  })

  it('swaps the hash ring for ranges without losing a write to another host', async () => {
    await click('Ranges')
    expect(await page.locator('ins').allTextContents()).toEqual(["  shards: 'auto',"])
    const acknowledged: string[] = []
    let isDone = false
    const write = async (): Promise<boolean> => {
      const key = `during/${acknowledged.length}`
      const put = await fetch(`http://127.0.0.1:${port + 1}/v1/kv/${key}`, {
        method: 'PUT',
        body: 'v',
      }).catch(() => undefined)
      if (put?.ok === true) acknowledged.push(key)
      return isDone && acknowledged.length > 0
    }
    const [error] = await Promise.all([
      act('Swap').finally(() => (isDone = true)),
      eventually(write, Boolean, 40),
    ])
    expect(error).toBeUndefined()
    expect((await entries('during/')).map(([key]) => key)).toEqual(
      expect.arrayContaining(acknowledged),
    )
    await click('Done')
    expect(await (await fetch(`${origin}/api/cluster`)).json()).toHaveProperty('shards.length', 1)
    expect(await entries('sample/c')).toEqual(sample)
  })

  it('has kept the booking and expired the hold of the custom store through all swaps', async () => {
    await page.getByLabel('A2, free').waitFor()
    expect(await act('A1, booked')).toBeUndefined()
    await page.getByLabel('A1, free').waitFor()
    expect(await violationsOf(page)).toEqual([])
    await visit(page, 'Hosts')
  })

  it('still runs the store that a demo directory of 0.3.0 contains', async () => {
    const response = await fetch(`${origin}/v1/stores/sample-seats/claims?all&timeoutMs=60000`)
    expect(await response.json()).toEqual({ value: [{}, {}, {}] })
  })

  it('restores the backup of the last swap into a demo of three hosts', async () => {
    const { lastSwap } = (await (await fetch(`${origin}/api/demo`)).json()) as {
      lastSwap: { backup: string }
    }
    await stopDemo()
    const data = await mkdtemp(join(folder, 'three-'))
    const layout = '--nodes 3 --shards 2 --replicas 3 --consensus raft --storage fs'
    const parts = { consensus: 'raft', storage: 'fs', hasServices: true }
    const file = { layout, ...parts, generation: 0, initial: ['a', 'b', 'c'], added: [] }
    await writeFile(join(data, 'demo.json'), JSON.stringify(file))
    await startDemo(['--data', data])
    expect(await runCommand('restore', lastSwap.backup, '--data', data)).toMatchObject({ code: 0 })
    await page.reload()
    await visit(page, 'Stores')
    await see('1 on a, b, c')
  })

  it('reads the data back while its leader is dead', async () => {
    await page.goto(`${origin}/#/keys?prefix=sample/countries/J`)
    await click('sample/countries/JP')
    const leader = (await page.getByText(/leader [abc]$/).textContent())?.at(-1)
    await click('Cancel')
    await visit(page, 'Overview')
    expect(await act(`Kill host ${leader}`)).toBeUndefined()
    const event = page.locator('.events').getByText(`Host ${leader} is unreachable`).first()
    await event.waitFor()
    await page.reload()
    await event.waitFor()
    await page.setViewportSize({ width: 390, height: 800 })
    await page.emulateMedia({ colorScheme: 'dark' })
    await see('Degraded')
    expect(await violationsOf(page)).toEqual([])
    await page.goto(`${origin}/#/keys?prefix=sample/countries/J`)
    await see('"en":"Japan"')
    expect(await entries('sample/c')).toEqual(sample)
    await visit(page, 'Topics')
    await see(/lag \d{3}/)
    expect(await sampleBlob()).toContain('Japan')
    await visit(page, 'Hosts')
    await click('Paxos')
    expect(await act('Swap')).toBe(`host ${leader} is stopped: start it first`)
    await click('Cancel')
    await click('Dismiss')
    expect(await act(`Start host ${leader}`)).toBeUndefined()
    await page.getByLabel(`Kill host ${leader}`).and(page.locator(':focus')).waitFor()
  })

  it('follows quorate consensus, and swaps back under traffic without a failed call', async () => {
    const connect = ['--connect', `ws://127.0.0.1:${port}/client`]
    expect(await act('Start traffic')).toBeUndefined()
    // The first change is refused until the restarted host responds.
    await eventually(
      () => runCommand('consensus', 'paxos', '--wait', ...connect),
      ({ code }) => code === 0,
    )
    await page.getByRole('button', { name: 'Paxos', pressed: true }).waitFor()
    await click('Raft')
    expect(await act('Swap')).toBeUndefined()
    expect(await page.getByText('calls failed').innerText()).toMatch(/ 0 of [1-9]\d* calls failed/)
    await click('Done')
    expect((await runCommand('consensus', ...connect)).out).toContain('consensus: raft')
    expect(await act('Stop traffic')).toBeUndefined()
  })

  it('swaps disk for memory under traffic, without a failed call or a gap in the charts', async () => {
    expect(await act('Start traffic')).toBeUndefined()
    await click('Memory')
    expect(await act('Swap')).toBeUndefined()
    expect(await page.getByText('calls failed').innerText()).toMatch(/ 0 of [1-9]\d* calls failed/)
    await click('Done')
    expect(await act('Stop traffic')).toBeUndefined()
    const points = await chartPoints()
    expect(points.filter(({ swap }) => swap === 'Memory')).toHaveLength(1)
    expect(points.filter(({ isGap }) => isGap)).toEqual([])
    expect(await sampleBlob()).toContain('Japan')
  })

  it('labels its switches, and links to the example app', async () => {
    expect(await page.getByLabel('Demo controls').innerText()).toMatch(
      /Consensus\s+Raft.*Storage\s+Disk.*Partitioner\s+Hash/s,
    )
    await click('Example app')
    await page.getByRole('link', { name: 'open the example app' }).waitFor()
    await click('Close')
  })

  it('links to the lab, and has made no external request', async () => {
    await page.getByRole('link', { name: 'Lab and lessons' }).click()
    await page.locator('#lab main').waitFor()
    expect(problems).toEqual([])
  })
})
