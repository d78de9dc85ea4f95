// `npm run docs:check`: checks the built site's links, API reference, server, search and layout.
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { main } from '../scripts/setup.mjs'
import { browserProblems } from './.vitepress/checks/browser.mjs'
import { deadLinks, wrongSymbolLinks } from './.vitepress/checks/links.mjs'
import { referenceProblems } from './.vitepress/checks/reference.mjs'
import { withBase } from './.vitepress/site/base.mjs'
import { fileOf, serveSite, sitePath } from './.vitepress/site/server.mjs'

/** The browser loads and parses the whole index when the search opens. */
const INDEX_BYTES_MAX = 2_000_000

function indexProblems() {
  const chunks = join(sitePath, 'assets', 'chunks')
  const index = readdirSync(chunks).find((name) => name.includes('localSearchIndex'))
  if (index === undefined) return ['the site has no search index']
  const { size } = statSync(join(chunks, index))
  return size > INDEX_BYTES_MAX
    ? [`the search index has ${size} bytes; the limit is ${INDEX_BYTES_MAX}`]
    : []
}

/**
 * The example app links to the manual without the site's path.
 * @param {string} origin
 */
async function rootProblems(origin) {
  const { url, status } = await fetch(`${origin}/api/`, { method: 'HEAD' })
  const expected = origin + withBase('/api/')
  return status === 200 && url === expected ? [] : [`/api/ must lead to ${expected}, got ${url}`]
}

await main(async () => {
  // The second server finds its port taken, and must choose another.
  const first = await serveSite(0)
  const { server, origin } = await serveSite(Number(new URL(first.origin).port)).finally(() =>
    first.server.close(),
  )
  server.unref()
  const problems = [
    ...['/../config.ts', '/%2e%2e/config.ts', '/%']
      .map(withBase)
      .filter(fileOf)
      .map((path) => `${path} must not be served`),
    ...(await rootProblems(origin)),
    ...deadLinks(),
    ...wrongSymbolLinks(),
    ...referenceProblems(),
    ...indexProblems(),
    ...(await browserProblems(origin)),
  ]
  if (problems.length > 0) throw new Error(problems.join('\n'))
  console.log('links, search and layout have no problems')
})
