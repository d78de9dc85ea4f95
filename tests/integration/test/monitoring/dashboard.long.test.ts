// The console of a host: what the page shows in a real browser, and whom its HTTP side refuses.
import type { IncomingMessage } from 'node:http'
import { request } from 'node:http'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  lacksBrowser,
  launchBrowser,
  openConsole,
  violationsOf,
  visit,
} from '../support/console-page.ts'
import type { ProcessCluster } from '../support/processes.ts'
import { processCluster } from '../support/processes.ts'

const IDS = ['a', 'b', 'c']
const SCRIPT = '<script>alert(1)</script>'
let cluster: ProcessCluster
let origin: string

function hostRequest(headers: Record<string, string>, body: string) {
  return { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body }
}

function ask(
  path: string,
  options: { method?: string; headers?: Record<string, string>; body?: string } = {},
) {
  return new Promise<{ status: number; headers: IncomingMessage['headers']; body: string }>(
    (resolve, reject) => {
      const sent = request(
        `${origin}${path}`,
        { method: options.method ?? 'GET', headers: options.headers ?? {} },
        (response) => {
          let body = ''
          response.setEncoding('utf8').on('data', (part: string) => (body += part))
          response.on('end', () =>
            resolve({ status: response.statusCode ?? 0, headers: response.headers, body }),
          )
        },
      )
      sent.on('error', reject)
      sent.end(options.body)
    },
  )
}

beforeAll(async () => {
  cluster = await processCluster({ ids: IDS, consensus: 'raft', shards: 4 })
  await Promise.all(IDS.map((id) => cluster.start(id)))
  origin = (cluster.addresses[0] as string).replace('ws://', 'http://').replace('/client', '')
  const { code, err } = await cluster.run('put', 'greeting', SCRIPT)
  if (code !== 0) throw new Error(err)
})
afterAll(() => cluster.remove())

// Needs the Debian package chromium.
describe.skipIf(lacksBrowser)('the page', () => {
  const problems: string[] = []
  let browser: Browser
  let page: Page
  const see = (text: string): Promise<void> => page.getByText(text).first().waitFor()
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const click = (name: string): Promise<void> => button(name).click()
  const field = (name: string) => page.getByRole('textbox', { name })
  const health = (word: string): Promise<void> => page.locator(`[data-health=${word}]`).waitFor()
  const closed = (): Promise<void> => page.getByRole('dialog').waitFor({ state: 'detached' })

  beforeAll(async () => {
    browser = await launchBrowser()
    page = await openConsole(browser, origin, problems)
  })
  afterAll(() => browser.close())

  it('shows stored markup as text, and creates and deletes a key with line breaks', async () => {
    await visit(page, 'Keys')
    await see(SCRIPT)
    await click('New key')
    await field('Key').fill('greeting')
    await field('Key').press('Enter')
    await see('This key already exists')
    await field('Key').fill('<b>')
    await field('Key').press('Shift+Enter')
    await field('Key').pressSequentially('..')
    await field('Value').fill('one\ntwo')
    expect(await page.content()).not.toContain('maxlength')
    await click('Save')
    await click('<b>\\x0a..')
    expect((await ask('/v1/kv/%3Cb%3E%0A..')).body).toBe('one\ntwo')
    await button('Delete').dblclick()
    await see('Delete this key permanently?')
    expect((await ask('/v1/kv/%3Cb%3E%0A..')).status).toBe(200)
    await click('Confirm delete')
    await closed()
    expect((await ask('/v1/kv/%3Cb%3E%0A..')).status).toBe(404)
    await button('<b>\\x0a..').waitFor({ state: 'detached' })
    expect(await page.locator('main :focus').count()).toBe(1)
  })

  it('creates, shows and finds a tuple key, apart from a string that looks like it', async () => {
    for (const type of ['Tuple', 'String']) {
      await click('New key')
      await field('Key').fill('["k",2]')
      await page.getByRole('dialog').getByRole('button', { name: type }).click()
      await click('Save')
      await closed()
    }
    const quoted = page.getByText(JSON.stringify('["k",2]'))
    await quoted.waitFor()
    await click('Tuple')
    await page.getByLabel('Prefix').fill('["k"]')
    await quoted.waitFor({ state: 'detached' })
    await see('["k",2]')
    expect((await ask('/v1/kv/k%01%02c000000000000000')).status).toBe(200)
    await page.getByLabel('Prefix').fill('')
    await click('String')
  })

  it('lists a new key without a reload, and never overwrites an unseen change', async () => {
    const put = (body: string) => ask('/v1/kv/shared?ttlMs=3600000', { method: 'PUT', body })
    await put('first')
    await click('shared')
    await field('Value').fill('mine')
    // The other write lands between the click and its request.
    await page.route('**/v1/txn', (route) => put('theirs').then(() => route.continue()), {
      times: 1,
    })
    await click('Save')
    await see('changed while you were editing')
    expect((await ask('/v1/kv/shared')).body).toBe('theirs')
    expect(await violationsOf(page)).toEqual([])
    await click('Keep my edit')
    await click('Save')
    await closed()
    expect(JSON.parse((await ask('/v1/kv?prefix=shared')).body)).toMatchObject({
      entries: [{ value: 'mine', ttlMs: expect.any(Number) }],
    })
  })

  it('shows a healthy cluster, and then which host is gone', async () => {
    await visit(page, 'Overview')
    await health('Healthy')
    await see('3 of 3 hosts up')
    await see('4 of 4 shards with a leader')
    expect(await page.getByRole('button', { name: 'Kill' }).count()).toBe(0)
    await cluster.kill('c')
    await health('Degraded')
    await see('Host c is unreachable.')
    await see('Under-replicated: 4 of 4 shards')
    await see('unreachable for 5 min (--replace-after). It also needs a spare host')
    await visit(page, 'Shards')
    await see('4 under-replicated')
    const counts = ['tbody tr', '[data-role=leader]', '[data-role=down]'].map((cells) =>
      page.locator(cells).count(),
    )
    expect(await Promise.all(counts)).toEqual([4, 4, 4])
    await cluster.kill('b')
    await visit(page, 'Keys')
    await see('The keys cannot be read now')
    await Promise.all(['b', 'c'].map((id) => cluster.start(id)))
  })

  it(
    'shows a host that has joined, what becomes of it, and a move in flight',
    { tags: 'soak' },
    async () => {
      await cluster.run('plan', 'pause')
      await cluster.join('d')
      await cluster.run('members', 'cordon', 'd')
      await visit(page, 'Overview')
      await page.locator('[data-host=d]').getByText('cordoned').waitFor()
      await health('Healthy')
      await see('4 of 4 hosts up')
      await see('Automatic moves are paused')
      // A move to a host that is not there goes on until it is back.
      await cluster.kill('d')
      expect(await cluster.run('move', '2', '--to', 'd', '--from', 'a')).toMatchObject({ code: 0 })
      await page.locator('[data-move]').getByText('waiting for host d').waitFor()
      expect(await page.locator('[data-move]').textContent()).toContain(
        'Move: shard 2 a → d: asked for',
      )
      await cluster.join('d')
      await page.locator('[data-move]').waitFor({ state: 'detached' })
      await health('Healthy')
    },
  )

  it('links to other hosts when its own stops answering', async () => {
    const json = JSON.parse((await ask('/api/console/state')).body) as { view: { hosts: object[] } }
    const addresses = ['wss://127.0.0.1:24401/client', 'javascript:void(0)']
    json.view.hosts = json.view.hosts.map((host, at) => ({ ...host, address: addresses[at] }))
    let views = 0
    await page.route('**/api/console/state?*', (route) =>
      views++ === 0 ? route.fulfill({ json }) : route.abort(),
    )
    await health('Disconnected')
    expect(await page.getByRole('alert').innerHTML()).toContain(
      'Consoles of other hosts: <a href="https://127.0.0.1:24401/">a</a></p>',
    )
    expect(problems).toEqual([])
  })
})

describe('its HTTP side', () => {
  it('serves the page with a policy that allows nothing else', async () => {
    const page = await ask('/')
    expect(page.status).toBe(200)
    expect(page.headers['content-security-policy']).toContain("default-src 'self'")
    expect((await ask('/dashboard.js')).headers['content-type']).toContain('javascript')
    expect((await ask('/../package.json')).status).toBe(404)
    expect((await ask('/__proto__')).status).toBe(404)
  })

  it('reads and writes a key as JSON', async () => {
    const read = await ask('/api/key?key=greeting')
    expect(read.headers['content-type']).toBe('application/json')
    expect(JSON.parse(read.body)).toMatchObject({
      value: SCRIPT,
      shard: expect.any(Number) as number,
    })
    const body = JSON.stringify({ key: 'web', value: 'x' })
    const written = await ask('/api/key', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    })
    expect(JSON.parse(written.body)).toMatchObject({
      value: 'x',
      version: expect.any(Number) as number,
    })
  })

  it.each<[string, Parameters<typeof ask>, number]>([
    [
      'a name of another machine (rebound DNS)',
      ['/api/cluster', { headers: { host: 'evil.test:80' } }],
      403,
    ],
    [
      'a name that begins like ours',
      ['/api/cluster', { headers: { host: 'localhost.evil.test' } }],
      403,
    ],
    ['a page of another site', ['/api/cluster', { headers: { origin: 'http://evil.test' } }], 403],
    ['an opaque origin', ['/api/cluster', { headers: { origin: 'null' } }], 403],
    [
      'a form of another site',
      [
        '/api/key',
        {
          method: 'POST',
          headers: { 'content-type': 'text/plain' },
          body: '{"key":"x","value":"y"}',
        },
      ],
      400,
    ],
    [
      'JSON of another shape',
      [
        '/api/key',
        { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"key":1}' },
      ],
      400,
    ],
    [
      'a huge body',
      [
        '/api/key',
        {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: 'x'.repeat(100_000),
        },
      ],
      413,
    ],
    ['the controls of the demo', ['/api/demo', hostRequest({}, '{"action":"add"}')], 404],
    ['an unknown path', ['/api/other', {}], 404],
    [
      'a page that adds a host, whatever its origin',
      [
        '/api/hosts',
        hostRequest({ origin: 'http://127.0.0.1' }, '{"id":"x","peer":"ws://127.0.0.1:1"}'),
      ],
      403,
    ],
    ['a host without an address', ['/api/hosts', hostRequest({}, '{"id":"x"}')], 400],
    [
      'a host of no name',
      ['/api/hosts', hostRequest({}, '{"id":"a b","peer":"ws://127.0.0.1:1"}')],
      400,
    ],
    [
      'a host by the name of another',
      ['/api/hosts', hostRequest({}, '{"id":"a","peer":"ws://127.0.0.1:1"}')],
      409,
    ],
  ])('refuses %s', async (_, args, status) => {
    const answer = await ask(...args)
    expect(answer.status).toBe(status)
    expect(JSON.parse(answer.body)).toHaveProperty('error.code')
  })
})
