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
  'an operator retries and dismisses failed timers, pages through timers and cancels one',
  { timeout: 200_000 },
  async () => {
    const { defineStore, openStore } = (await import(BUILT)) as typeof Quorate
    let isBroken = true
    const jobs = defineStore({
      name: 'jobs',
      initial: {},
      commands: {
        start() {
          this.schedule('nightly', 0, 'report', 'march')
          this.schedule('other', 0, 'refuse')
          for (let at = 10; at < 36; at++) this.schedule(`reminder-${at}`, 3_600_000, 'report')
        },
        refuse() {
          throw new Error('refused')
        },
        report() {
          if (isBroken) throw new Error('no <b>total</b>')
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
    await page.getByText('will not run again:').click()
    await page.getByText('Error: no <b>total</b>').waitFor()
    expect(await violationsOf(page)).toEqual([])
    await page.getByLabel('Prefix').fill('oth')
    await page.getByText('nightly').waitFor({ state: 'detached' })
    await click('Retry or dismiss all')
    await click('Dismiss all')
    await page.getByText('No timer starts with').waitFor()
    await page.getByLabel('Prefix').fill('')
    await click('Review')
    await page.getByText('"march"').waitFor()
    expect(await violationsOf(page)).toEqual([])
    isBroken = false
    await click('Retry timer')
    await page.getByText('No failed timers').waitFor()
    await click('All')
    await page.getByText('reminder-10').waitFor()
    await click('Next')
    await page.getByText('reminder-35').waitFor()
    await click('Cancel')
    await click('Cancel timer')
    await page.getByText('No more timers').waitFor()
    expect(problems).toEqual([])
  },
)
