// Checks the built site in headless Chromium: search ranking, navigation, layout and script errors.
import { spawnSync } from 'node:child_process'
import { chromium } from 'playwright-core'
import { CHROMIUM_TEST_FLAGS } from '../../../scripts/system/chromium-flags.mjs'
import { base, withBase } from '../site/base.mjs'
import { wideCodeBlocks } from './code-width.mjs'
import { followRedirects, visitLab } from './lab-and-redirects.mjs'
import { faintTexts, scrollingTables } from './legibility.mjs'
import { firstHits, searches } from './searches.mjs'

/** @import { Page } from 'playwright-core' */

const mainPages = [
  '/',
  '/get-started/embed-a-store',
  '/develop/transactions',
  '/internals/transactions',
  '/reference/configuration',
  '/packages/ring',
  '/api/',
  '/api/core/types/LogStorage',
  '/api/kv/',
  '/api/quorate/openStore',
  '/api/quorate/types/Kv',
]

/**
 * The problems found in the site at `origin`.
 * @param {string} origin
 */
export async function browserProblems(origin) {
  const executablePath = spawnSync('sh', ['-c', 'command -v chromium'], {
    encoding: 'utf8',
  }).stdout.trim()
  if (executablePath === '') throw new Error('`chromium` must be in PATH to check the site')
  const browser = await chromium.launch({ executablePath, args: CHROMIUM_TEST_FLAGS })
  /** @type {string[]} */
  const problems = []
  try {
    const page = await browser.newPage({ baseURL: origin, viewport: { width: 390, height: 800 } })
    page.setDefaultTimeout(120_000)
    page.on('pageerror', (error) => problems.push(`${page.url()}: ${error.message}`))
    page.on('console', (message) => {
      if (message.type() === 'error') problems.push(`${page.url()}: ${message.text()}`)
    })
    // The site must work offline, and request nothing outside its path. A blocked request appears as a console error.
    await page.route(
      (url) => !url.href.startsWith(origin + base),
      (route) => route.abort(),
    )
    for (const path of mainPages) {
      await open(page, path)
      const width = Number(await page.evaluate('document.documentElement.scrollWidth'))
      if (width > 390) problems.push(`${path} is ${width} px wide on a screen of 390 px`)
    }
    await visitLab(page)
    await followRedirects(page)
    await followContractLinks(page)
    await open(page, '/get-started/embed-a-store')
    await page.locator(`a.symbol[href="${base}api/quorate/openStore"]`).first().click()
    await page.locator('.api h1 + p + .language-ts').waitFor()
    await page.locator('#local-search button').click()
    for (const [query, expected] of Object.entries(searches)) {
      const found = await firstResults(page, query)
      if (!found.some((url) => url === expected || url?.startsWith(`${expected}#`)))
        problems.push(`a search for "${query}" must find ${expected}, got ${found.join(', ')}`)
    }
    for (const { query, url, summary } of firstHits) {
      const [first] = await firstResults(page, query)
      if (first?.split('#')[0] !== url)
        problems.push(`a search for "${query}" must find ${url} first, got ${first}`)
      const shown = await page.locator('a.result[data-index="0"] .search-summary').allInnerTexts()
      if (!shown.join().includes(summary))
        problems.push(`the first result for "${query}" must have a description with "${summary}"`)
    }
    problems.push(...(await wideCodeBlocks(browser, origin + base)))
    problems.push(...(await scrollingTables(browser, origin + base)))
    problems.push(...(await faintTexts(browser, origin + base)))
  } finally {
    await browser.close()
  }
  return problems
}

/**
 * Clicks from the picture of the contracts to `LogStorage`, and on to the test of a custom storage.
 * @param {Page} page
 */
async function followContractLinks(page) {
  await open(page, '/api/')
  await page.locator('.api-contracts a', { hasText: 'LogStorage' }).click()
  await page.locator(`.api-related a[href="${base}extend/storage"]`).click()
  await page.locator('.language-ts', { hasText: 'storageConformance(' }).first().waitFor()
}

/**
 * Loads a page, and waits until Vue has made it interactive.
 * @param {Page} page
 * @param {string} path
 */
async function open(page, path) {
  await page.goto(withBase(path))
  await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined')
}

/**
 * The addresses of the first three search results, from the site's root. An address outside the site is `undefined`.
 * @param {Page} page with the search dialog open
 * @param {string} query
 */
async function firstResults(page, query) {
  const results = page.locator('.VPLocalSearchBox a.result')
  await page.fill('#localsearch-input', '')
  await results.first().waitFor({ state: 'detached' })
  await page.fill('#localsearch-input', query)
  await results.first().waitFor()
  const first = (await results.all()).slice(0, 3)
  const urls = await Promise.all(first.map((one) => one.getAttribute('href')))
  return urls.map((url) => (url?.startsWith(base) ? url.slice(base.length - 1) : undefined))
}
