// Checks that tables fit on a phone, and that code comments and diagrams are legible in both colour schemes.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sitePath } from '../site/server.mjs'

/** @import { Browser } from 'playwright-core' */

const PHONE_PX = 390
/** What WCAG's level AA requires of text. */
const CONTRAST_MIN = 4.5

/**
 * One problem for each table that scrolls sideways. As in `code-width.mjs`, one document lays out all pages.
 * @param {Browser} browser
 * @param {string} home the URL of the home page
 * @returns {Promise<string[]>}
 */
export async function scrollingTables(browser, home) {
  const tables = readdirSync(sitePath, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.html') && !/^(?:api|lab)\b/.test(file))
    .flatMap((file) =>
      (readFileSync(join(sitePath, file), 'utf8').match(/<table.*?<\/table>/gs) ?? []).map(
        (html) => ({ file, html }),
      ),
    )
  const viewport = { width: PHONE_PX, height: 800 }
  const page = await browser.newPage({ viewport, javaScriptEnabled: false })
  await page.goto(`${home}reference/limits`)
  return page.evaluate(`${JSON.stringify(tables)}.flatMap(({ file, html }) => {
    const content = document.querySelector('.vp-doc')
    content.innerHTML = html
    const { scrollWidth, clientWidth } = content.firstChild
    return scrollWidth > clientWidth
      ? [file + ': a table must fit at ${PHONE_PX} px: ' + content.textContent.slice(0, 60)]
      : []
  })`)
}

/**
 * The texts on the page of `@quorate/ring` whose contrast is too low.
 * @param {Browser} browser
 * @param {string} home the URL of the home page
 */
export async function faintTexts(browser, home) {
  const problems = []
  for (const colorScheme of /** @type {const} */ (['light', 'dark'])) {
    const page = await browser.newPage({ colorScheme })
    await page.goto(`${home}packages/ring`)
    const samples = /** @type {const} */ ([
      ['a code comment', '.vp-code .line > span:has-text("// ")', 'color', '.language-ts'],
      ['the text of the diagram', '.vp-doc svg text', 'fill', 'body'],
    ])
    for (const [name, text, property, background] of samples) {
      const ratio = contrast(
        await styleOf(page, text, property),
        await styleOf(page, background, 'background-color'),
      )
      if (!(ratio >= CONTRAST_MIN))
        problems.push(
          `${name} must have a contrast of ${CONTRAST_MIN} in ${colorScheme} mode, got ${ratio.toFixed(2)}`,
        )
    }
    await page.close()
  }
  return problems
}

/**
 * @param {import('playwright-core').Page} page
 * @param {string} selector
 * @param {string} property
 * @returns {Promise<string>}
 */
function styleOf(page, selector, property) {
  return page
    .locator(selector)
    .first()
    .evaluate(
      (element, name) =>
        element.ownerDocument.defaultView.getComputedStyle(element).getPropertyValue(name),
      property,
    )
}

/** @param {string[]} colours two, each as `rgb(…)` */
function contrast(...colours) {
  const levels = colours.map((colour) => {
    const [red = NaN, green = NaN, blue = NaN] = (colour.match(/\d+/g) ?? [])
      .map((channel) => Number(channel) / 255)
      .map((value) => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4))
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05
  })
  return Math.max(...levels) / Math.min(...levels)
}
