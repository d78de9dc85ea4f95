// The app as `npm run example` starts it. The tests run in order on one cluster, and each ends by
// comparing the stored links with everything that has been acknowledged.
import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
// The pauses only pace the writer and the polls, since the app runs in other processes on the real clock.
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { chromium, type Page } from 'playwright-core'
import { hashRing } from '@quorate/ring'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { sendBadRequests } from '@quorate/test-support/system/bad-requests'
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest'
import { CHROMIUM_TEST_FLAGS } from '../../../scripts/system/chromium-flags.mjs'
import type { Link } from '../src/links.ts'
import type { Picture } from '../src/picture.ts'
import { BUILT, PATIENT, app, halfway, noDriver, scratch } from './support/app.ts'
import { start, stop, withEdit, withPartitioner } from './support/app.ts'
import { writeEarlierRelease } from './support/earlier-release.ts'

const TARGET = 'http://127.0.0.1/target'
const LAPTOP = { width: 1366, height: 768 }
const PHONE = { width: 390, height: 664 }
const source = readFileSync(new URL('../src/compose.ts', import.meta.url), 'utf8')
const executablePath = spawnSync('which', ['chromium'], { encoding: 'utf8' }).stdout.trim()
const lacksBrowser = executablePath === '' && process.env.QUORATE_REQUIRE_TOOLS !== '1'
const acknowledged = new Map<string, number>()
let written = 0

const picture = async (): Promise<Picture> => (await fetch(`${app.origin}/picture`)).json()
const recorded = (): string => readFileSync(join(app.data, 'cluster.json'), 'utf8')
const hostIds = async (): Promise<string[]> => (await picture()).hosts.map(({ id }) => id)
/** The call that starts the second host. */
const secondHost = async (): Promise<string> => `"open",[{"id":"${(await hostIds())[1]}"`

/** The number of voting replicas on each host. */
async function replicas(): Promise<Record<string, number>> {
  const { hosts, shards } = await picture()
  const votes = (id: string): number =>
    shards.filter(({ roles }) => roles[id] === 'leader' || roles[id] === 'follower').length
  return Object.fromEntries(hosts.map(({ id }) => [id, votes(id)]))
}

/** Waits until all 24 replicas vote, and only the hosts in `empty` have none. */
async function expectSpread(empty: string[] = []): Promise<void> {
  const spread = async () => {
    const counts = Object.entries(await replicas())
    const total = counts.reduce((sum, [, count]) => sum + count, 0)
    return { total, empty: counts.filter(([, count]) => count === 0).map(([id]) => id) }
  }
  await expect.poll(spread, PATIENT).toEqual({ total: 24, empty })
}

/** Checks the choice, and what each replica and host runs. */
async function expectParts(consensus: string, storage: string): Promise<void> {
  const { choice, hosts } = await picture()
  expect(choice).toEqual({ consensus, storage })
  expect(new Set(hosts.map((host) => host.storage))).toEqual(new Set([storage]))
  const algorithms = async () => new Set((await picture()).shards.flatMap((s) => s.algorithms))
  await expect.poll(algorithms, PATIENT).toEqual(new Set([consensus]))
}

async function post(path: string, headers = {}): Promise<string> {
  const reply = await fetch(app.origin + path, { method: 'POST', headers })
  return `${reply.status} ${await reply.text()}`.trim()
}

async function click(name: string): Promise<void> {
  const reply = await fetch(`${app.origin}/go/${name}`, { redirect: 'manual' })
  expect(reply.headers.get('location') ?? (await reply.text())).toBe(TARGET)
  acknowledged.set(name, (acknowledged.get(name) ?? 0) + 1)
}

/** Adds a link, and clicks it. */
async function write(name = `link-${written++}`): Promise<void> {
  expect(await post(`/links?name=${name}&url=${TARGET}`)).toBe(`201 ${app.origin}/go/${name}`)
  await click(name)
}

async function expectNoLoss(): Promise<void> {
  const links: Link[] = await (await fetch(`${app.origin}/links`)).json()
  const own = links.filter(({ url }) => url === TARGET)
  expect(new Map(own.map(({ name, clicks }) => [name, clicks]))).toEqual(acknowledged)
}

/** Writes until `work` has ended. */
async function whileWriting<T>(work: Promise<T>): Promise<T> {
  const state = { isDone: false }
  const writer = async (): Promise<void> => {
    while (!state.isDone) await write().then(() => sleep(100))
  }
  return (await Promise.all([work.finally(() => (state.isDone = true)), writer()]))[0]
}

/** Expects each element to be inside the window, neither covered nor cut off. */
async function expectInView(page: Page, ...selectors: string[]): Promise<void> {
  const hidden = await page.locator(selectors.join()).evaluateAll((elements) =>
    elements
      .filter((element) => {
        const { left, right, top, bottom } = element.getBoundingClientRect()
        const [x, y] = [(left + right) / 2, (top + bottom) / 2]
        const points = [
          [x, top + 1],
          [x, bottom - 1],
          [left + 1, y],
          [right - 1, y],
        ] as const
        return !points.every((point) =>
          element.contains(document.elementFromPoint(point[0], point[1])),
        )
      })
      .map((element) => element.outerHTML.slice(0, 60)),
  )
  expect(hidden).toEqual([])
  for (const selector of selectors) expect(await page.locator(selector).count()).toBeGreaterThan(0)
}

/** Kills the whole app while a request is paused at a call to a host. */
async function crashDuring(path: string, call: string): Promise<void> {
  const request = () => post(path).catch(() => 'crashed')
  expect(await halfway(call, request, () => stop('SIGKILL'))).toBe('crashed')
}

beforeAll(() => start('../../../examples/run.mjs'))
afterEach(expectNoLoss)
afterAll(async () => {
  await stop('SIGKILL')
  rmSync(scratch, { recursive: true })
})

it('compose.ts has at most 40 lines', () => {
  expect(source.trimEnd().split('\n').length).toBeLessThanOrEqual(40)
})

it('counts no replica as moved before the first action', async () => {
  await expectSpread()
  const { shards, votersBefore } = await picture()
  expect(votersBefore).toEqual(shards.map(({ voters }) => voters))
})

it('serves probes, metrics and quorate status, and refuses changes by the command', async () => {
  expect((await fetch(`${app.origin}/hosts/a/livez`)).status).toBe(200)
  expect(await (await fetch(`${app.origin}/hosts/b/metrics`)).text()).toContain('quorate_ready')
  const cli = join(import.meta.dirname, '../../../packages/quorate/dist/cli.js')
  // A synchronous call would keep `fetch` from noticing that the app has closed an idle connection.
  const quorate = (...args: string[]) =>
    promisify(execFile)(process.execPath, [
      cli,
      ...args,
      '--connect',
      app.origin.replace('http', 'ws'),
    ])
  expect((await quorate('status')).stdout).toContain('links')
  await expect(quorate('drain', 'a')).rejects.toThrow('allowCluster')
})

it('no bad request ends the app or a host, and HEAD counts no click', async () => {
  const paths = [
    '/',
    '/go/',
    '/links',
    '/links?name=',
    '/swap?storage=',
    '/reshard?shards=',
    '/kill/',
    '/restart/',
    '/remove/',
    '/hosts/',
    '/hosts/a/',
    '/hosts/a/metrics',
    '/lab/',
    '/picture',
    '/stores',
  ]
  expect(await sendBadRequests(Number(new URL(app.origin).port), paths)).toEqual([])
  expect((await picture()).hosts.map(({ state }) => state)).toEqual(['up', 'up', 'up', 'up'])
  await write('head')
  const reply = await fetch(`${app.origin}/go/head`, { method: 'HEAD', redirect: 'manual' })
  expect([reply.status, reply.headers.get('location')]).toEqual([302, TARGET])
})

it('refuses other origins, other host names, invalid input and a second copy', async () => {
  for (const other of ['http://127.0.0.1:1', 'null'])
    expect(await post('/kill/a', { origin: other })).toMatch(/^403/)
  const [rebound] = await once(get(app.origin, { headers: { host: 'a.test' } }), 'response')
  expect(rebound.resume().statusCode).toBe(403)
  expect((await fetch(`${app.origin}/kill/a`)).status).toBe(404)
  expect(await post('/restart/e')).toBe('400 the host must be a|b|c|d, got "e"')
  expect(await post('/swap?storage=constructor')).toMatch(/^400 storage must be fs/)
  for (const shards of ['1', '33', '2.5', ''])
    expect(await post(`/reshard?shards=${shards}`)).toMatch(/^400 shards must be 2 to 32/)
  expect((await fetch(`${app.origin}/go/${'x'.repeat(9_000)}`)).status).toBe(404)
  expect(await post('/links?url=javascript:1')).toMatch(/^400 the URL/)
  expect(await post(`/links?url=${TARGET}${'x'.repeat(2_000)}`)).toMatch(/^400 the URL/)
  expect(await post(`/links?url=${TARGET}&name=<b>`)).toMatch(/^400 the name/)
  for (const name of ['__proto__', 'constructor']) {
    await write(name)
    expect(await post(`/links?url=${TARGET}&name=${name}`)).toMatch(/^409/)
  }
  await expect(start(BUILT)).rejects.toThrow(join(app.data, 'lock'))
})

it('a click counts once if its host is killed before it responds, and an emptied host catches up', async () => {
  await write('retried')
  await halfway(
    `"result":"${TARGET}"`,
    () => click('retried'),
    async () => expect(await post('/kill/a')).toBe('204'),
  )
  const before = recorded()
  expect(await post('/swap?consensus=paxos')).toMatch(/^409 host a must be up, but is down/)
  expect(await post('/reshard?shards=16')).toMatch(/^409 host a must be up, but is down/)
  expect(await post('/remove/b')).toMatch(/^409 3 other hosts must be up/)
  expect(recorded()).toBe(before)
  rmSync(join(app.data, 'hosts/a'), { recursive: true })
  expect(await post('/restart/a')).toBe('204')
  await expectSpread()
})

// Skipped without Chromium, except where tools are required.
it.skipIf(lacksBrowser)('the page does all five things, and no write fails', async () => {
  const browser = await chromium.launch({ executablePath, args: CHROMIUM_TEST_FLAGS })
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ reducedMotion: 'reduce', viewport: LAPTOP })
  page.setDefaultTimeout(PATIENT.timeout)
  const posts: string[] = []
  page.on('request', (sent) => sent.method() === 'POST' && posts.push(new URL(sent.url()).pathname))
  await page.goto(app.origin)
  await page.getByLabel('URL').waitFor()
  await page.getByRole('link', { name: 'Shorten a link' }).click()
  await page.keyboard.type(`${TARGET}?unnamed`)
  // The second Enter arrives while the request of the first one is in flight.
  const enter = (): Promise<void> => page.keyboard.press('Enter')
  await halfway('?unnamed', enter, enter)
  await page.getByText(`Your short link: ${app.origin}/go/`).waitFor()
  await expectInView(page, '.callout.good')
  await page.getByLabel('URL').fill(`${TARGET}?&lt;b&gt;`)
  await page.getByLabel('Name').fill('escaped')
  await page.getByRole('button', { name: 'Shorten' }).dblclick()
  await page.getByRole('row', { name: /\/go\/escaped .*\?&lt;b&gt; [0-7] →/ }).waitFor()
  page.once('dialog', (dialog) => void dialog.dismiss())
  await page.getByLabel('Remove host d').click()
  page.on('dialog', (dialog) => void dialog.accept())
  // The button changes its action between the two clicks of a slow double click.
  await page.getByLabel('Kill host d').hover()
  for (const clickCount of [1, 2]) {
    await page.mouse.down({ clickCount })
    await page.mouse.up({ clickCount })
    await page.getByLabel('Restart host d').hover()
  }
  await page.mouse.move(0, 0)
  expect(posts).toEqual(['/links', '/links', '/kill/d'])
  expect(await post('/restart/d')).toBe('204')
  await expectSpread()
  await page.getByRole('link', { name: '/go/raft' }).focus()
  await page.locator('.way', { hasText: /key raft → shard \d → hosts [a-d]{3}$/ }).waitFor()
  await expect.poll(() => page.locator('pre').textContent(), PATIENT).toBe(source)

  /** Presses a button with the keyboard, and writes until its request has ended. */
  async function press(name: string): Promise<void> {
    const request = page.waitForRequest((each) => each.method() === 'POST')
    const reply = request.then((sent) => sent.response())
    const button = page.getByRole('button', { name, exact: true, disabled: false })
    await Promise.all([button.press('Enter'), whileWriting(reply)])
    expect((await reply)?.ok()).toBe(true)
  }
  const row = (id: string) =>
    page.locator('.grid tr', { has: page.getByLabel(`Remove host ${id}`) })

  await press('paxos')
  await page.locator('mark').getByText('paxos()').waitFor()
  expect(await page.locator(':focus').textContent()).toBe('paxos')
  await page.getByLabel('Legend of the ring').getByText('its followers').waitFor()
  const opening = page.waitForEvent('popup')
  await page.getByRole('link', { name: /^Lesson/ }).press('Enter')
  const lesson = await opening
  await lesson.getByRole('heading', { name: 'Multi-Paxos, step by step' }).waitFor(PATIENT)
  await lesson.locator('#lesson button').first().waitFor(PATIENT)
  await lesson.close()
  await press('raft')

  let queued: Promise<string> | undefined
  // A request that waited for the swap would never complete here.
  await halfway(
    await secondHost(),
    () => press('memory'),
    async () => {
      await page.locator('.grid', { hasText: /aupmemory.*bdown.*cupfs/ }).waitFor()
      expect(await page.getByRole('button', { name: 'Double the shards' }).isDisabled()).toBe(true)
      expect(await page.locator('[aria-pressed=mixed]').allTextContents()).toEqual(['fs', 'memory'])
      await page.getByText('a crash of the app loses new links').waitFor()
      await Promise.all(Array.from({ length: 30 }, () => write()))

      await page.getByRole('button', { name: 'Kill host a' }).click()
      await page.getByRole('status').getByText('Failed: in memory, this loses data').waitFor()
      await page.getByRole('button', { name: 'Close' }).click()
      queued = post('/swap?consensus=raft')
      await page
        .locator('.messages', { hasText: 'Swapping to memory…Waiting: Swapping to raft' })
        .waitFor()
      await page.evaluate(() => scrollTo(0, 0))
      await expectInView(page, '.messages p', '.uplot')
    },
  )
  expect(await queued).toBe('204')
  await expectParts('raft', 'memory')

  await expectSpread()
  await press('Add a host')
  await expectSpread()
  await row('e').getByLabel(/moved/).first().waitFor()
  await page.getByText(/^\d+ of 24 replicas moved$/).waitFor()

  await press('Kill host a')
  await expect
    .poll(async () => (await picture()).shards.some((s) => s.roles.a), PATIENT)
    .toBe(false)
  await expectSpread(['a'])
  await press('Remove host a')
  await row('a').waitFor({ state: 'detached' })
  // The writer sends its requests to the oldest host.
  await press('Remove host b')
  await row('b').waitFor({ state: 'detached' })
  await press('Add a host')
  await expectSpread()

  for (const [verb, shards] of [
    ['Double', 16],
    ['Halve', 8],
  ] as const) {
    await press(`${verb} the shards`)
    await page.locator('.ring').getByText(`${shards} shards`, { exact: true }).waitFor()
    expect(await page.locator('.ring .shard').count()).toBe(shards)
    expect(await page.locator(':focus').textContent()).toContain(verb)
    await page.evaluate(() => scrollTo(0, 0))
    await expectInView(page, '.things .card button', '.ring', '.grid td', '.uplot')
    await page.setViewportSize(PHONE)
    await expectInView(page, '.things button', '.messages p', '.ring', '.grid thead th')
    await page.setViewportSize(LAPTOP)
    const ring = hashRing({ members: [], shards })
    expect(
      (await picture()).links.filter((link) => link.shard !== ring.shardOf(link.name)),
    ).toEqual([])
    await expectNoLoss()
  }
  expect(await page.locator('#writer').textContent()).toMatch(/^[1-9]\d+ succeeded, 0 failed$/)

  await page.setViewportSize(PHONE)
  await page.getByRole('button', { name: 'Help' }).click()
  expect(await page.locator('.things p:visible').count()).toBe(5)
  await page.getByRole('button', { name: 'Hide help' }).click()
  expect(await page.locator('.things p:visible').count()).toBe(0)
  await page.setViewportSize(LAPTOP)

  writeFileSync(noDriver, '')
  await page.getByText('SQLite has no driver').waitFor()
  expect(await page.getByRole('button', { name: 'sqlite' }).isDisabled()).toBe(true)
  rmSync(noDriver)

  await page.route('**/*', (route) => route.abort())
  await page.getByText('The app is not running').waitFor()
  await page.getByRole('button', { name: 'Add a host' }).click()
  await page.getByText('the app did not respond').waitFor()
  await page.unrouteAll()
  await page.getByText('the app did not respond').waitFor({ state: 'detached' })

  await page.route('**/picture', async (route) => {
    const json = await picture()
    // As during a reshard, when a shard's number differs from its position.
    Object.assign(json.shards[2]!, { hasQuorum: false, number: 5 })
    Object.assign(json.shards[0]!, { isNew: true })
    // As after a swap to files that a kill has interrupted.
    json.choice.storage = json.hosts[0]!.storage = 'fs'
    await route.fulfill({ json }).catch(() => {})
  })
  await page.getByRole('alert').getByText('shard 5').waitFor()
  for (const names of ['.ring g text', '.grid thead b'])
    expect((await page.locator(names).allTextContents()).slice(0, 3)).toEqual(['0′', '1', '5'])
  await page.getByText('The swap is incomplete: some hosts still run memory').waitFor()
  expect(await page.locator('[aria-pressed=true]').allTextContents()).toEqual(['raft'])
  await press('Complete the swap')
  expect(posts.at(-1)).toBe('/swap')
})

it('hosts in memory cannot be killed below a quorum', async () => {
  expect(await post('/swap?storage=memory')).toBe('204')
  const ids = await hostIds()
  const replies = await Promise.all(ids.map((id) => post(`/kill/${id}`)))
  expect(replies).toContain('204')
  expect(replies.filter((reply) => reply.startsWith('409 in memory')).length).toBeGreaterThan(1)
  await write()
  for (const id of ids) expect(await post(`/restart/${id}`)).toBe('204')
  await expectSpread()
})

it('a swap to SQLite without a driver gives the remedy, and changes nothing', async () => {
  const before = recorded()
  writeFileSync(noDriver, '')
  expect(await post('/swap?consensus=paxos&storage=sqlite')).toContain('npm run setup:sqlite')
  rmSync(noDriver)
  expect(recorded()).toBe(before)
  await expectParts('raft', 'memory')
})

it('a start completes a swap from memory to files after a crash', async () => {
  await write()
  await crashDuring('/swap?storage=fs', await secondHost())
  await start(BUILT)
  await expectParts('raft', 'fs')
})

it('shards without a quorum are reported, and their writes count as failed', async () => {
  const ids = (await hostIds()).slice(1)
  await Promise.all(ids.map((id) => post(`/kill/${id}`)))
  expect((await picture()).shards.filter((shard) => shard.hasQuorum)).toEqual([])
  expect(await post(`/links?url=${TARGET}?late`)).toMatch(/^503 .* no quorum, restart a host/)
  await expect.poll(async () => (await picture()).writer.failed, PATIENT).toBeGreaterThan(0)
  for (const id of ids) expect(await post(`/restart/${id}`)).toBe('204')
})

it('a restart keeps an added host, also after a crash at the end of its removal', async () => {
  const added = (await post('/add')).replace('201 ', '')
  await expectSpread()
  const ids = await hostIds()
  await stop('SIGTERM')
  await start(BUILT)
  expect(await hostIds()).toEqual(ids)
  expect((await replicas())[added]).toBeGreaterThan(0)
  await write()

  await crashDuring(`/remove/${added}`, '"close"')
  await start(BUILT)
  expect((await picture()).hosts.map(({ state }) => state)).toEqual(ids.map(() => 'up'))
  for (const id of ids.slice(3)) expect(await post(`/remove/${id}`)).toBe('204')
  expect(await post(`/remove/${ids[0]}`)).toMatch(/^409/)
  await expect.poll(async () => Object.values(await replicas()), PATIENT).toEqual([8, 8, 8])
})

it('a start completes a swap of both parts on disk after a crash', async () => {
  const storage = hasSqlite ? 'sqlite' : 'fs'
  await crashDuring(`/swap?storage=${storage}`, hasSqlite ? await secondHost() : '"consensus",[]')
  await start(BUILT, '--consensus=paxos')
  await expectParts('paxos', storage)
})

it('another partitioner is refused on old data, and the remedy keeps the links', async () => {
  await stop('SIGINT')
  const moreShards = withPartitioner('hashRing({ members: [], shards: 12 })')
  await expect(start(moreShards)).rejects.toThrow(/of 8 shards.*has 12.*To keep the links/s)
  const ranges = withPartitioner("rangeTable({ members: ['a'], splits: ['link-2', 'q'] })")
  await expect(start(ranges)).rejects.toThrow('To keep the links')

  await start(BUILT, '--storage=memory', '--consensus=raft')
  await write()
  await stop('SIGINT')
  await start(ranges, '--storage=fs')
  const { shards, links } = await picture()
  expect(shards).toHaveLength(3)
  expect(links.find(({ name }) => name === 'ring')?.shard).toBe(2)
  expect(await post('/reshard?shards=6')).toBe('409 Only a hash ring can be resharded.')
})

it('imports the links of an earlier release, also if the first attempt is interrupted', async () => {
  await stop('SIGKILL')
  app.data = join(scratch, 'earlier')
  const links = ['one', 'two', 'three'].map((name) => ({ name, url: TARGET, clicks: 0 }))
  await writeEarlierRelease(app.data, links)
  acknowledged.clear()
  for (const { name } of links) acknowledged.set(name, 1)

  const firstStart = () => start(BUILT).catch(() => 'crashed')
  expect(await halfway('"two"', firstStart, () => stop('SIGKILL'))).toBe('crashed')
  await start(BUILT)
  await expectParts('paxos', 'fs')
})

it('the number of shards survives a restart that copies the links to another storage', async () => {
  expect(await post('/reshard?shards=2')).toBe('204')
  await stop('SIGKILL')
  await start(BUILT, '--storage=memory')
  await expect.poll(async () => (await picture()).shards.length, PATIENT).toBe(2)
})

/** Kills and restarts a host during a reshard, and checks that no shard changes its number. */
async function expectReshardToSurviveKill(shards: number): Promise<void> {
  const numbers = new Map<string, number>()
  async function hasReached(isReached: (now: Picture) => boolean): Promise<boolean> {
    const now = await picture()
    for (const { group, number } of now.shards) {
      expect(number).toBe(numbers.get(group) ?? number)
      numbers.set(group, number)
    }
    return now.shards.length === shards || isReached(now)
  }
  async function killMidway(): Promise<void> {
    while (!(await hasReached(({ reshard }) => reshard !== undefined))) await sleep(20)
    expect(await post('/kill/a')).toBe('204')
    await write()
    expect(await post('/restart/a')).toBe('204')
    while (!(await hasReached(() => false))) await sleep(20)
  }
  const [reply] = await whileWriting(Promise.all([post(`/reshard?shards=${shards}`), killMidway()]))
  expect(reply).toBe('204')
}

it('a kill during a reshard in memory loses no link', () => expectReshardToSurviveKill(4))

it('a kill during a swap acts at once, and a second request completes the swap', async () => {
  const swap = () => whileWriting(post('/swap?consensus=raft&storage=fs'))
  const kill = async () => expect(await post('/kill/c')).toBe('204')
  expect(await halfway('"setConsensus"', swap, kill)).toMatch(/^503 host c is down/)
  expect(await post('/restart/c')).toBe('204')
  expect(await swap()).toBe('204')
  await expectParts('raft', 'fs')
})

it('a kill during a reshard on disk loses no link', () => expectReshardToSurviveKill(8))

it('refuses a ninth host', async () => {
  const replies = await Promise.all(Array.from({ length: 5 }, () => post('/add')))
  expect(replies.toSorted().at(-1)).toBe('409 the app runs at most 8 hosts')
  expect(await hostIds()).toHaveLength(8)
})

it('refuses to kill a host in memory if shards have fewer than three replicas', async () => {
  await stop('SIGKILL')
  app.data = join(scratch, 'two-replicas')
  acknowledged.clear()
  await start(withEdit(/replicas: 3/, 'replicas: 2'), '--storage=memory')
  await write()
  expect(await post('/kill/a')).toMatch(/^409 .* three replicas/)
})
