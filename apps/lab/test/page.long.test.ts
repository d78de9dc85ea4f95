// The page in a real browser: what a visitor sees and does, with a mouse or without. Time is moved by the
// page's own buttons, so that nothing here depends on how fast the machine is.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import axe from 'axe-core'
import { build } from 'esbuild'
import type { Browser, Locator, Page } from 'playwright-core'
import { chromium } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { CHROMIUM_FLAGS } from '../../../scripts/system/chromium-flags.mjs'
import { readScene, writeScene } from '../src/page/address.ts'
import { programOf } from '../src/page/program.ts'
import { DEFAULTS } from '../src/engine/settings.ts'

const here = fileURLToPath(new URL('..', import.meta.url))
const site = mkdtempSync(join(tmpdir(), 'quorate-lab-'))
/** A store that is quickly simulated. */
const SMALL = 'hosts=3&shards=2&replicas=3&clients=2&seed=5'

const PHONE = { width: 360, height: 740 }

type Screen = Parameters<Page['emulateMedia']>[0] & { viewport?: typeof PHONE }

/** Whether an element is within the viewport, and nothing covers its centre. */
function isOnScreen(target: Locator): Promise<boolean> {
  return target.evaluate((element) => {
    const { top, bottom, left, right } = element.getBoundingClientRect()
    const hit = document.elementFromPoint((left + right) / 2, (top + bottom) / 2)
    return top >= 0 && bottom <= innerHeight + 1 && element.contains(hit)
  })
}

function programPath(name: string): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  return folders.map((folder) => join(folder, name)).find((file) => existsSync(file))
}

afterAll(() => rmSync(site, { recursive: true, force: true }))

const path = programPath('chromium')
// Without the Debian package chromium they are left out, except where tools are required.
/** Lessons and the number of their steps. */
const LESSONS = [
  ['raft', 5],
  ['hashing.zh', 4],
  ['synod', 4],
  ['shards', 4],
  ['reads.zh', 5],
  ['transactions.zh', 4],
] as const

describe.skipIf(path === undefined && process.env['QUORATE_REQUIRE_TOOLS'] !== '1')(
  'the page',
  () => {
    let browser: Browser
    /** All tests share one tab: a new context starts a window and a renderer, and compiles the scripts again. */
    let tab: Page
    let origin: string
    let server: ChildProcess
    /** Every address that a page has asked for, and every error in it. */
    const asked: string[] = []
    const errors: string[] = []

    beforeAll(async () => {
      if (path === undefined) throw new Error('chromium is not installed')
      server = spawn(
        process.execPath,
        ['build.mjs', site, '--live', '--port', '0', '--home', '/site'],
        {
          cwd: here,
          env: { ...process.env, TMPDIR: site },
          stdio: ['ignore', 'pipe', 'inherit'],
        },
      )
      origin = /http:\S+\//.exec(String(await once(server.stdout!, 'data')))![0]
      browser = await chromium.launch({ executablePath: path, args: CHROMIUM_FLAGS })
      tab = await browser.newPage()
      tab.setDefaultTimeout(120_000)
      tab.on('request', (request) => void asked.push(request.url()))
      tab.on('pageerror', (error) => void errors.push(String(error)))
      tab.on('console', (line) => void (line.type() === 'error' && errors.push(line.text())))
    })
    afterEach(() => {
      const elsewhere = asked
        .splice(0)
        .filter((url) => !url.startsWith(origin) && !url.startsWith('data:'))
      const wrong = [...errors.splice(0), ...elsewhere.map((url) => `${url} was asked for`)]
      if (wrong.length > 0) throw new Error(wrong.join('\n'))
    })
    afterAll(async () => {
      await browser.close()
      server.kill()
      await once(server, 'exit')
      const left = readdirSync(site).filter((name) => name.startsWith('quorate-live-'))
      if (left.length > 0) throw new Error(`the server has left ${left.join(', ')}`)
    })

    /** Opens a scene; with reduced motion it waits to be moved. */
    async function open(
      scene: string,
      { viewport = { width: 1_000, height: 600 }, ...media }: Screen = {},
      name = 'index',
    ): Promise<Page> {
      await tab.emulateMedia({ reducedMotion: 'reduce', colorScheme: 'light', ...media })
      await tab.setViewportSize(viewport)
      // Without another path, a change of the fragment would keep the document.
      if (tab.url().startsWith(origin))
        await tab.evaluate(() => history.replaceState(null, '', 'previous'))
      await tab.goto(`${origin}${name}.html#${scene}`)
      await tab.waitForSelector('main[data-ready=true], main.lesson .scene, #scene .ring')
      return tab
    }

    /** What axe finds, with the elements concerned. */
    async function violationsOf(page: Page): Promise<unknown> {
      await page.evaluate(axe.source)
      return page.evaluate(async () => {
        const found = await (globalThis as unknown as { axe: typeof axe }).axe.run({
          resultTypes: ['violations'],
          preload: false,
        })
        return found.violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html)])
      })
    }

    /** Lets simulated seconds pass until the page shows something. */
    async function until(page: Page, selector: string): Promise<void> {
      for (let seconds = 0; (await page.locator(selector).count()) === 0; seconds++) {
        expect(seconds, `${selector} within 30 simulated seconds`).toBeLessThan(30)
        await step(page)
      }
    }

    async function step(page: Page): Promise<void> {
      const output = page.locator('output')
      const before = Number(await output.getAttribute('data-now'))
      // A real click would scroll and wait for frames in every simulated second.
      await page.locator('.time').getByText('+1 s').dispatchEvent('click')
      await page.waitForSelector(`output[data-now="${before + 1_000}"]`)
    }

    /** What the stores and events show, once the charts are loaded. */
    async function textOf(page: Page): Promise<string[]> {
      await page.waitForSelector('.charts canvas')
      return page.locator('.stores, .events').allInnerTexts()
    }

    const LED = 'tr[data-shard="0"]:not([data-leader=""])'

    it('shows the cluster and its main controls on the first screen at 1280 × 800', async () => {
      const page = await open('', { viewport: { width: 1_280, height: 800 } })
      const buttons = ['Play', '+1 s', 'New run', 'Kill a', 'Kill e', 'Add a host', 'Apply', 'Cut']
      const lists = ['Storage', 'Partitioner', 'Reads', 'Compare with', 'Network']
      const targets = [
        ...['.ring', '.stage .legend', '.verdict', '.figures', '.segments'].map((selector) =>
          page.locator(selector),
        ),
        ...buttons.map((name) => page.getByRole('button', { name, exact: true })),
        ...lists.map((name) => page.getByRole('combobox', { name })),
      ]
      for (const target of targets)
        expect(await isOnScreen(target), `${target.toString()} is visible`).toBe(true)
      expect(await page.evaluate(() => [scrollY, document.documentElement.scrollWidth])).toEqual([
        0, 1_280,
      ])
      await page.setViewportSize({ width: 390, height: 844 })
      await page.waitForSelector('.stage .faults')
      expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390)
    })

    it('marks the current lesson, and links to its translation and the site of --home', async () => {
      const page = await open('', {}, 'hashing')
      const addresses = await page
        .locator('.brand, nav [aria-current=page], .exits a')
        .evaluateAll((links) => links.map((link) => link.getAttribute('href')))
      expect(addresses).toEqual([
        '/site/',
        'hashing.html',
        '/site/get-started/embed-a-store',
        '/site/api/',
        'hashing.zh.html',
      ])
    })

    it('shows a leader that is killed and replaced, and the next host that joins', async () => {
      const page = await open(SMALL)
      await until(page, LED)
      const leader = await page.locator(LED).getAttribute('data-leader')
      await page.getByRole('button', { name: `Kill ${leader}` }).click()
      await until(page, `tr[data-shard="0"]:not([data-leader=""]):not([data-leader="${leader}"])`)
      expect(await page.locator(`.host.down`).textContent()).toContain(leader)
      await page.waitForSelector('.charts canvas')
      expect(await page.locator('.charts [data-marks="1"]').count(), 'in each chart').toBe(2)
      await page.getByRole('button', { name: `Restart ${leader}` }).click()
      await page.getByRole('button', { name: 'Add a host' }).click()
      await until(page, '.scroll thead th:nth-child(6).up')
      expect(await page.locator('[data-verdict=linearizable]').count()).toBe(1)
    })

    it('swaps the algorithm, and runs both beside each other', { tags: 'soak' }, async () => {
      const page = await open(SMALL)
      await page.locator('.segments').getByText('Multi-Paxos').click()
      await page.waitForSelector('main[data-ready=true] [data-consensus=paxos]')
      await until(page, LED)
      expect(await page.locator('.scroll thead').textContent()).toContain('ballot')
      expect(await page.locator('pre').textContent()).toContain('consensus: paxos()')
      await page.getByLabel('Compare with').selectOption('consensus')
      await page.waitForSelector('main[data-ready=true] [data-consensus=raft]')
      await page.getByRole('button', { name: 'Kill a' }).click()
      await until(page, '[data-consensus=raft] .host.down')
      expect(await page.locator('.host.down').count()).toBe(2)
    })

    it(
      'runs single-decree Paxos beside Multi-Paxos, on the network that was chosen',
      { tags: 'soak' },
      async () => {
        const page = await open(`${SMALL}&hosts=4&compare=consensus&at=100&do=0.network.lossy`)
        await page.getByLabel('At host').selectOption('d')
        await page.getByText('More settings').click()
        await page.getByLabel('Hosts', { exact: true }).fill('3')
        await page.locator('.segments').getByText('Single-decree Paxos').click()
        await page.waitForSelector('main[data-ready=true] [data-consensus=synod]')
        await until(page, `[data-consensus=synod] ${LED}`)
        expect(await page.getByLabel('Network').inputValue()).toBe('lossy')
        // The host that was chosen is gone.
        await page.getByRole('button', { name: 'Apply' }).click()
        await page.waitForSelector('[data-consensus=paxos] .note')
        expect(await page.locator('.note, .hosts small').allTextContents()).toEqual([
          'paused',
          'paused',
          'paused',
        ])
        expect(await page.locator('.events').count()).toBe(2)
        const scales = await page
          .locator('.charts figure')
          .evaluateAll((all) => all.map(({ dataset }) => dataset['most']))
        expect(scales.slice(2), 'both stores have the same').toEqual(scales.slice(0, 2))
        await page.getByRole('button', { name: 'New run' }).click()
        await page.waitForSelector('main[data-ready=true]:not(:has(.note))')
      },
    )

    it(
      'runs the log on disk beside the one in memory, and finds keys in ranges',
      { tags: 'soak' },
      async () => {
        const page = await open(`${SMALL}&partitioner=ranges&compare=storage&at=1000`)
        await until(page, `[aria-label="Raft · disk · key ranges"] ${LED}`)
        expect(await page.getByLabel('Fault').innerText(), 'only one has it').not.toContain(
          'corrupt',
        )
        await page.getByLabel('TTL').selectOption('60000')
        await page.getByRole('button', { name: 'Write' }).click()
        await until(page, '.events :text("greeting")')
        await page.getByLabel('Prefix').fill('gree')
        await page.getByRole('button', { name: 'Search' }).click()
        await until(page, '.keys tbody')
        expect(await page.locator('.keys tbody').innerText()).toMatch(
          /^greeting\thello\t\d+\tin \d+ s\t0\t\w\ta b c/,
        )
        expect(await page.locator('[data-verdict=linearizable]').count()).toBe(2)
        expect(await violationsOf(page)).toEqual([])
      },
    )

    it('goes back in time, and scrolls back to the first election', { tags: 'soak' }, async () => {
      const page = await open(`${SMALL}&at=2000`)
      const before = await textOf(page)
      await step(page)
      await page.getByRole('button', { name: '−1 s' }).click()
      await page.waitForFunction(
        () => location.hash.includes('at=2000') && document.querySelector('main[data-ready=true]'),
      )
      expect(await textOf(page)).toEqual(before)
      await page.getByText('Space-time diagram').click()
      await page.waitForSelector('.space-time [aria-label$="1.000 s to 2.000 s"]')
      await page.getByLabel('Scroll back').press('Home')
      await page.waitForSelector('.space-time [aria-label$="0.000 s to 1.000 s"]')
      await page.getByText('These messages as text').click()
      expect(await page.locator('.frames').innerText()).toContain(': voteReply')
    })

    it('breaks, grows and swaps a cluster of processes', { tags: 'soak' }, async () => {
      const page = await open(`${SMALL}&storage=disk`, {}, 'live')
      await page.waitForFunction(() => document.querySelectorAll('.host.up').length === 3)
      const leader = await page.locator(LED).getAttribute('data-leader')
      await page.getByRole('button', { name: `Kill ${leader}` }).press('Enter')
      await page.waitForSelector(`${LED}:not([data-leader="${leader}"])`)
      await page.getByRole('button', { name: `Restart ${leader}` }).click()
      await page.getByRole('button', { name: 'Add a host' }).click()
      await page.waitForSelector('tr[data-shard] td:nth-child(6):is(.follower, .leads)')
      await page.getByRole('button', { name: 'Write' }).click()
      await page.waitForSelector('.events :text("greeting")')
      for (const [host, fault] of [
        ['b', 'failed-sync'],
        ['c', 'corrupt-disk'],
      ] as const) {
        await page.waitForFunction(() => document.querySelectorAll('.host.up').length === 4)
        await page.getByLabel('At host').selectOption(host)
        await page.getByLabel('Fault').selectOption(fault)
        await page.getByRole('button', { name: 'Apply' }).click()
        await page.waitForSelector(`.events :text("${host} is restarted")`)
      }
      await page.waitForFunction(() => document.querySelectorAll('.host.up').length === 4)
      expect(await page.locator('[data-verdict=linearizable]').count()).toBe(1)
      await page.locator('.segments').getByText('Multi-Paxos').click()
      await page.waitForFunction(() => location.hash.includes('consensus=paxos'))
      await page.reload()
      await page.waitForSelector(`[aria-label="Multi-Paxos · disk · hash ring"] ${LED}`)
      await page.getByRole('button', { name: 'Pause the view' }).click()
      expect(await violationsOf(page)).toEqual([])
    })

    it.each([
      ['create/', 'http://other.example', 'UNAUTHORIZED'],
      ['create/?hosts=99', undefined, 'INVALID_OPTIONS'],
      ['update/gone', undefined, 'CLOSED'],
    ])('has a server that refuses %s', async (request, from, code) => {
      const headers = { origin: from ?? new URL(origin).origin }
      const response = await fetch(`${origin}api/${request}`, { method: 'POST', headers })
      expect(await response.json()).toMatchObject({ code })
    })

    it('has a small scene for the landing page', { tags: 'soak' }, async () => {
      const page = await open('', {}, 'scene')
      await page.getByRole('button', { name: 'Kill a leader' }).click()
      expect(await page.locator('.host.down').textContent()).toContain('down, leads 0')
    })

    it('restores a scene from its address', { tags: 'soak' }, async () => {
      const page = await open(SMALL)
      await step(page)
      await page.getByRole('button', { name: 'Kill b' }).click()
      await step(page)
      await page.getByLabel('Value', { exact: true }).fill('a & b = <c>')
      await page.getByRole('button', { name: 'Write' }).click()
      await step(page)
      await page.waitForFunction(() => location.hash.includes('at=3000'))
      const before = await textOf(page)
      const again = await open(new URL(page.url()).hash.slice(1))
      expect(await again.locator('output').innerText()).toBe('3.000 s')
      expect(await textOf(again)).toEqual(before)
    })

    it('can be used with the keyboard alone', { tags: 'soak' }, async () => {
      const page = await open(SMALL)
      /** Presses Tab until something is focused that has this text. */
      const tabTo = async (name: string): Promise<void> => {
        for (let presses = 0; presses < 60; presses++) {
          await page.keyboard.press('Tab')
          const text = await page.evaluate(() => document.activeElement?.textContent)
          if (text === name) return
        }
        expect.fail(`Tab does not reach ${name}`)
      }
      await tabTo('+1 s')
      await page.keyboard.press('Enter')
      await page.waitForSelector('output[data-now="1000"]')
      await tabTo('Kill c')
      await page.keyboard.press('Space')
      await page.waitForSelector('.host.down')
      expect(await page.getByRole('status', { name: 'Last action' }).innerText()).toBe(
        'c is killed',
      )
      await tabTo('Replay')
      await page.keyboard.press('Enter')
      await page.waitForSelector('.top:has(output[data-now="0"]) ~ main[data-ready=true]')
      expect(await page.locator(':focus').allTextContents()).toEqual(['Replay'])
    })

    it('inspects and breaks links and messages with the keyboard', { tags: 'soak' }, async () => {
      const page = await open(`${SMALL}&shards=1&managed=false&at=2000&do=0.network.slow`)
      const inspector = page.locator('.inspector')
      const press = async (...keys: string[]): Promise<void> => {
        for (const key of keys) await page.keyboard.press(key)
      }
      expect(await page.locator('.figures + .network-note').innerText()).toContain('slowed')
      while ((await page.locator('.dot').count()) === 0)
        await page.getByText('+1 ms').press('Enter')
      await page.getByText('More settings').focus()
      await press('Tab', 'ArrowRight', 'Enter', 'Tab', 'Enter')
      await inspector.getByText('Link a–c: cut').waitFor()
      await press('Escape', 'Tab', 'Tab', 'ArrowLeft', 'Space')
      expect(await inspector.innerText()).toMatch(/^Host c: .*term 1/s)
      await press('Escape', 'ArrowRight', 'Shift+Tab', 'Enter')
      expect(await inspector.innerText()).toMatch(/^Message . → .: in flight/)
      await press('Tab', 'Enter')
      await inspector.getByText(': lost').waitFor()
      await page.waitForURL(/\.cut\.a\.c~\d+\.drop\.\d+$/)
    })

    it(
      'draws terms, timers and votes in a lesson, and kills a host in a copy',
      { tags: 'soak' },
      async () => {
        const page = await open('', { viewport: PHONE }, 'raft')
        const terms = () => page.locator('.host.up .term').allTextContents()
        expect(await page.locator('.timer').count()).toBe(5)
        expect(await page.locator('.arc').count(), 'one group has no ring').toBe(0)
        await page.locator('.question button').first().click()
        await page.waitForSelector('[data-over=true]')
        expect(await page.locator('.granted').count()).toBeGreaterThanOrEqual(3)
        await page.getByRole('button', { name: /^Host .: leader/ }).click()
        await page.getByRole('button', { name: 'Kill' }).click()
        await page.waitForSelector('.host.up:has(.strong) .term:text("term 2")')
        expect(await isOnScreen(page.locator('.host.down'))).toBe(true)
        expect(await page.locator('tr.down .entry').innerText()).toMatch(/^no-op\sterm 1/)
        await page.getByRole('button', { name: 'Back to the lesson' }).click()
        await page.waitForSelector('.sandbox', { state: 'detached' })
        expect(await terms()).toEqual(Array(5).fill('term 1'))
      },
    )

    it('plays where motion is welcome, and pauses', { tags: 'soak' }, async () => {
      const page = await open(SMALL, { reducedMotion: 'no-preference' })
      await page.waitForSelector('main[data-playing=true]')
      await page.waitForFunction(
        () => Number(document.querySelector('output')?.dataset['now']) > 50,
      )
      await page.getByRole('button', { name: 'Pause' }).click()
      await page.waitForSelector('main[data-playing=false]')
      await page.getByRole('button', { name: 'Play', exact: true }).click()
      await page.waitForSelector('main[data-playing=true]')
      await page.getByRole('button', { name: '+1 ms' }).click()
      expect(await page.locator('main').getAttribute('data-playing'), 'a step pauses').toBe('false')
    })

    it('shows text of visitors as text', async () => {
      const page = await open(SMALL)
      const text = '<img src=x onerror=alert(1)>'
      await page.getByLabel('Key', { exact: true }).fill(text)
      await page.getByRole('button', { name: 'Write' }).click()
      await until(page, '.events :text("onerror")')
      await page.getByLabel('Read key').fill(text)
      await page.getByRole('button', { name: 'Read', exact: true }).click()
      await until(page, '.events :text("reads the newest")')
      expect(await page.locator('.events').innerText()).toContain(`"${text}" is "hello"`)
      expect(await page.locator('.events').innerText()).toContain(`the newest "${text}": "hello"`)
      expect(await page.locator('.events img').count()).toBe(0)
    })

    it('shows what the checker has found where reads may be stale', { tags: 'soak' }, async () => {
      const page = await open(`${SMALL}&clients=8&reads=local&do=0.network.slow`)
      await until(page, '[data-verdict=violated]')
      await page.getByText('The operations that contradict each other').click()
      const width = () =>
        page.locator('.verdict img').evaluate((image: HTMLImageElement) => image.naturalWidth)
      expect(await width()).toBeGreaterThan(100)
    })

    it('kills a host once on a double click, and drops that message after a rewind', async () => {
      const page = await open(`${SMALL}&at=1000`)
      const said = page.getByRole('status', { name: 'Last action' })
      const button = page.locator('.hosts button').first()
      await button.click()
      await page.waitForSelector('.host.down')
      // The second click of a double click, which finds Restart in the place of Kill.
      await button.dispatchEvent('click', { detail: 2 })
      await step(page)
      expect(await said.innerText()).toBe('a is killed')
      await page.getByRole('button', { name: '−1 s' }).click()
      await page.waitForSelector('.top:has(output[data-now="1000"]) ~ main[data-ready=true]')
      expect(await said.innerText()).toBe('')
    })

    it('returns to the same step of a lesson after Back, until the reader starts again', async () => {
      const page = await open('', {}, 'synod')
      for (let number = 1; number <= 4; number++) {
        await page.locator('.question [aria-disabled=false]').last().click()
        await page.waitForSelector(`[aria-labelledby=step-${number}][data-over=true]`)
        if (number < 4) await page.locator('section button.primary').click()
      }
      const outcomes = () =>
        page.locator('[data-over] > [role=status], .question [aria-pressed=true]').allInnerTexts()
      const before = await outcomes()
      await page.goto(`${origin}hashing.html`)
      await page.goBack()
      await page.waitForSelector('[aria-labelledby=end]')
      expect(await outcomes()).toEqual(before)
      await page.getByRole('button', { name: 'Start again' }).click()
      await page.waitForSelector('main[data-step="1"] [data-over=false]')
    })

    it('names what is wrong with an address, and shows the first scene', async () => {
      const page = await open('hosts=99')
      const said = page.getByRole('status', { name: 'Last action' })
      expect(await said.innerText()).toContain(
        'hosts is 99; it has to be a whole number from 1 to 7',
      )
      expect(await page.locator('.host').count()).toBe(5)
    })

    it.each(LESSONS)(
      'teaches %s by questions, to the end',
      { tags: 'soak' },
      async (name, steps) => {
        const page = await open('', { viewport: PHONE }, name)
        for (let step = 1; step <= steps; step++) {
          await page.waitForSelector(`main[data-step="${step}"] .scene`)
          await page.locator('.question [aria-disabled=false]').first().click()
          await page.waitForFunction(
            (count) => document.querySelectorAll('section[data-over=true]').length === count,
            step,
          )
          await page.waitForFunction(() => {
            const { top, bottom } = document.querySelector('.scene')!.getBoundingClientRect()
            return top >= 0 && bottom <= innerHeight
          })
          expect(await page.locator('.question :focus').count(), 'the focus stays').toBe(1)
          if (step < steps) await page.locator('section button.primary').click()
        }
        // Keys and commands are not translated.
        const code = await page.locator('.scene code').allInnerTexts()
        const prose = code.reduce(
          (text, part) => text.replace(part, ''),
          await page.locator('.scene').innerText(),
        )
        const english = prose.match(/[a-z]{3,}/g)
        expect(english === null).toBe(name.endsWith('.zh'))
        await page.locator('.experiment button').first().click()
        await page.waitForSelector('.experiment [role=status] p')
        await page.locator('[aria-labelledby=without] button').first().click()
        expect(await page.locator('.verdict.violated').innerText()).not.toMatch(/Invariant|epoch/)
        expect(await violationsOf(page)).toEqual([])
        expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(360)
        await page.locator('section[aria-labelledby=end] a').first().click()
        await page.waitForSelector('main[data-ready=true] .host, main[data-step="1"]')
        expect((await page.locator('.message').allInnerTexts()).join('')).toBe('')
      },
    )

    it.each(['light', 'dark'] as const)(
      'has no accessibility violations, and fits a telephone, in %s colours',
      { tags: 'soak' },
      async (colorScheme) => {
        const page = await open('', {
          colorScheme,
          viewport: PHONE,
        })
        expect(await page.locator(LED).count(), 'a still scene has something to see').toBe(1)
        await page.getByText('Space-time diagram').click()
        await page.getByRole('button', { name: 'Kill a' }).click()
        const said = page.getByRole('status', { name: 'Last action' })
        expect((await said.boundingBox())?.y, 'seen from there').toBeGreaterThan(0)
        await page.getByLabel('Network').focus()
        expect(await isOnScreen(page.getByLabel('Network')), 'the last fault control').toBe(true)
        expect(await isOnScreen(page.locator('.host.down')), 'its effect').toBe(true)
        await page.locator('.host.down').click()
        expect(await isOnScreen(page.locator('.inspector'))).toBe(true)
        expect(await violationsOf(page)).toEqual([])
        expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(360)
      },
    )
  },
)

it('has a command that explains itself, and names what is wrong without a stack', () => {
  const run = (...args: string[]) =>
    spawnSync(process.execPath, ['build.mjs', ...args], { cwd: here, encoding: 'utf8' })
  expect(run('--help')).toMatchObject({ status: 0, stdout: expect.stringContaining('--port 7100') })
  expect(run('--prot', '1').stderr).toMatch(/^Unknown option '--prot'.*\n$/)
  const wrong = run(site, '--serve', '--port', 'x')
  expect([wrong.status, wrong.stderr]).toEqual([1, '"port" must be a valid port number\n'])
})

describe('an address', () => {
  it('keeps everything of a scene', () => {
    const text = `seed=9&consensus=paxos&storage=disk&partitioner=ranges&hosts=4&shards=3&replicas=2&clients=0&reads=local&managed=false&compare=storage&at=70&do=5.kill.a~6.put.%2E%26.%7E`
    expect(writeScene(readScene(`#${text}`))).toBe(`#${text}`)
  })

  it('reads the flag of earlier releases', () => {
    expect(readScene('compare=true').compare).toBe('consensus')
  })

  it.each([
    ['compare=seed', /one of none, consensus/],
    ['shards=x', /shards is "x"/],
    ['toString=1', /"toString", which no scene has/],
    ['at=999999999', /at the latest/],
    ['managed=1', /true or false/],
  ])('refuses %s', (text, message) => {
    expect(() => readScene(text)).toThrow(message)
  })
})

it.each([
  {},
  { consensus: 'paxos', storage: 'disk', partitioner: 'ranges' },
  { consensus: 'synod' },
] as const)('the program that is shown for %j creates a store, and ends', async (choices) => {
  const settings = { ...DEFAULTS, ...choices, hosts: 3, shards: 2 }
  const sources = new URL('../../../packages/', import.meta.url)
  const { outputFiles } = await build({
    stdin: { contents: programOf(settings), resolveDir: join(here, '..', '..'), loader: 'ts' },
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
    conditions: ['@quorate/source'],
    alias: Object.fromEntries(
      [
        'kv',
        'raft',
        'paxos',
        'ring',
        'runtime',
        'storage-fs',
        'storage-memory',
        'transport-memory',
      ].map((name) => [`quorate/${name}`, fileURLToPath(new URL(`${name}/src/index.ts`, sources))]),
    ),
  })
  const file = join(site, 'program.mjs')
  writeFileSync(file, outputFiles[0]?.text ?? '')
  expect(
    execFileSync(process.execPath, [file], { cwd: site, encoding: 'utf8', timeout: 100_000 }),
  ).toBe('hello\n')
})
