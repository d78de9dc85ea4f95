// The console's list of timers in Chromium, served by the built package.
import { silentLogger } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import type * as Quorate from 'quorate'
import { expect, test } from 'vitest'
import {
  lacksBrowser,
  launchBrowser,
  openConsole,
  violationsOf,
  visit,
} from '../support/console-page.ts'

const BUILT = new URL('../../../../packages/quorate/dist/index.js', import.meta.url).href

test.skipIf(lacksBrowser)(
  'an operator finds a failed timer, pages through timers and cancels one',
  { timeout: 200_000 },
  async () => {
    const { defineStore, openStore } = (await import(BUILT)) as typeof Quorate
    const jobs = defineStore({
      name: 'jobs',
      initial: {},
      commands: {
        start() {
          this.schedule('nightly', 0, 'report')
          for (let at = 10; at < 35; at++) this.schedule(`reminder-${at}`, 3_600_000, 'report')
        },
        report() {
          throw new Error('no <b>total</b>')
        },
      },
    })
    const host = { logger: silentLogger }
    await using store = await openStore({
      storage: memoryStorage(),
      shards: 1,
      clients: 0,
      http: true,
      stores: [jobs],
      host,
    })
    await store.use(jobs).shard(0).start()
    await using browser = await launchBrowser()
    const problems: string[] = []
    const page = await openConsole(
      browser,
      `http://${new URL(store.clientAddress!).host}`,
      problems,
    )
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
    await visit(page, 'Stores')
    await page.getByText('will not run again: report').click()
    await page.getByText('Error: no <b>total</b>').waitFor()
    expect(await violationsOf(page)).toEqual([])
    await click('All')
    await page.getByText('reminder-10').waitFor()
    await click('Next')
    await page.getByText('reminder-34').waitFor()
    await click('Cancel')
    await click('Cancel timer')
    await page.getByText('No more timers').waitFor()
    expect(problems).toEqual([])
  },
)
