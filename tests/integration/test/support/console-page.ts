// Drives the console in Chromium, and collects script errors, external requests and accessibility violations.
import { execFileSync } from 'node:child_process'
import axe from 'axe-core'
import type { Browser, Page } from 'playwright-core'
import { chromium } from 'playwright-core'
import { CHROMIUM_TEST_FLAGS } from '../../../../scripts/system/chromium-flags.mjs'
import { hasChromium } from './chromium.ts'

/** Whether browser tests are skipped on this machine. */
export const lacksBrowser: boolean = process.env['QUORATE_REQUIRE_TOOLS'] !== '1' && !hasChromium()

/** Starts the system's Chromium. */
export function launchBrowser(): Promise<Browser> {
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], {
    encoding: 'utf8',
  }).trim()
  return chromium.launch({ executablePath, args: CHROMIUM_TEST_FLAGS })
}

/** Opens the console; `problems` must stay empty. */
export async function openConsole(
  browser: Browser,
  origin: string,
  problems: string[],
): Promise<Page> {
  const page = await browser.newPage({ reducedMotion: 'reduce', locale: 'en-US' })
  page.setDefaultTimeout(180_000)
  page.on('pageerror', (error) => problems.push(String(error)))
  page.on(
    'console',
    (line) => line.text().includes('Content Security') && problems.push(line.text()),
  )
  page.on('request', (sent) => sent.url().startsWith(origin) || problems.push(sent.url()))
  await page.goto(origin)
  return page
}

/** Follows a link of the navigation. */
export async function visit(page: Page, name: string): Promise<void> {
  await page.getByRole('navigation').getByText(name).click()
  await page.getByRole('heading', { name, level: 1 }).waitFor()
}

/** What axe finds, and whether the page scrolls sideways. */
export async function violationsOf(page: Page): Promise<unknown[]> {
  if (await page.evaluate('!globalThis.axe')) await page.evaluate(axe.source)
  return page.evaluate(`axe.run({ resultTypes: ['violations'] }).then(({ violations }) => [
    ...violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html)]),
    ...(document.documentElement.scrollWidth > innerWidth ? ['horizontal overflow'] : []),
  ])`)
}
