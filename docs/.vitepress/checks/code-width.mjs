// Checks that no code block of the manual needs horizontal scrolling on a laptop's screen.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sitePath } from '../site/server.mjs'

const SCREEN_PX = 1280
/** Headless Chromium hides the scroll bar that takes this width from most readers. */
const SCROLL_BAR_PX = 15

/**
 * One problem for each code block that is cut off. Loading every page would be slow, so the pages
 * are laid out one after another in one document, without their prose and menus.
 * @param {import('playwright-core').Browser} browser
 * @param {string} home the URL of the home page
 */
export async function wideCodeBlocks(browser, home) {
  const pages = readdirSync(sitePath, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.html') && !/^(?:api|lab)\b/.test(file))
    .map((file) => ({ file, html: readFileSync(join(sitePath, file), 'utf8') }))
    .filter(({ html }) => html.includes('<pre'))
  const viewport = { width: SCREEN_PX, height: 800 }
  const page = await browser.newPage({ viewport, javaScriptEnabled: false })
  await page.goto(home)
  /** @type {{ file: string, code: string }[]} */
  const blocks = await page.evaluate(`${JSON.stringify(pages)}.flatMap(({ file, html }) => {
    const { body } = new DOMParser().parseFromString(html, 'text/html')
    for (const other of body.querySelectorAll('.VPNav, .VPSidebar, p, table')) other.remove()
    for (const code of body.querySelectorAll('pre code')) code.replaceChildren(code.textContent)
    body.style.paddingRight = '${SCROLL_BAR_PX}px'
    document.body = body
    return Array.from(body.querySelectorAll('pre'))
      .filter((block) => block.scrollWidth > block.clientWidth)
      .map((block) => ({ file, code: block.textContent }))
  })`)
  return blocks.map(({ file, code }) => {
    const [longest] = code.split('\n').toSorted((a, b) => b.length - a.length)
    return `${file}: code must fit at ${SCREEN_PX} px; wrap this line: ${longest}`
  })
}
