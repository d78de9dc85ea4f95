// Checks the parts of the built site that VitePress does not generate, and so does not adapt to the site's path.
import { withBase } from '../site/base.mjs'

/** @import { Page } from 'playwright-core' */

/**
 * Clicks from a manual page into a lesson, opens the lab, and clicks back to the API reference.
 * Throws if a step does not arrive.
 * @param {Page} page
 */
export async function visitLab(page) {
  await page.goto(withBase('/learn'))
  await page.getByRole('link', { name: 'Raft, step by step' }).click()
  await arrival(page, '/lab/raft.html')
  await page.goto(withBase('/lab/'))
  // A leader appears only if the lab's script runs the cluster.
  await page.locator('tr[data-shard="0"]:not([data-leader=""])').waitFor({ state: 'attached' })
  await page.getByRole('link', { name: 'API', exact: true }).click()
  await arrival(page, '/api/')
  await page.locator('.api-contracts').waitFor()
}

/**
 * Opens the old address of a moved page, and of a moved section. Throws if either does not arrive.
 * @param {Page} page
 */
export async function followRedirects(page) {
  await page.goto(withBase('/extend/compose-a-store'), { waitUntil: 'commit' })
  await arrival(page, '/extend/choose-parts')
  await page.goto(withBase('/extend/sharded-store#timers'), { waitUntil: 'commit' })
  await arrival(page, '/custom-stores/timers')
}

/**
 * @param {Page} page
 * @param {string} path
 */
function arrival(page, path) {
  return page.waitForURL(({ pathname }) => pathname === withBase(path))
}
