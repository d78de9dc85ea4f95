// Addresses of the manual that a release has published or printed must still lead to their text.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { withBase } from '../../docs/.vitepress/site/base.mjs'
import { redirects, writeRedirects } from '../../docs/.vitepress/site/redirects.mjs'

const site = mkdtempSync(join(tmpdir(), 'quorate-redirects-'))
beforeAll(() => writeRedirects(site))
afterAll(() => rmSync(site, { recursive: true }))

function hasPage(address: string): boolean {
  return existsSync(new URL(`../../docs${address.split('#')[0]}.md`, import.meta.url))
}

/** Runs the script of a redirecting page, and returns the address that it opens. */
function follow(address: string): string {
  const { pathname, hash } = new URL(address, 'http://site.invalid')
  const html = readFileSync(join(site, `${pathname}.html`), 'utf8')
  const [, script = ''] = /<script>(.*)<\/script>/.exec(html) ?? []
  return runInNewContext(script, { location: { hash, replace: (target: string) => target } })
}

it.each([
  ['/extend/sharded-store', '/custom-stores/define'],
  ['/extend/sharded-store#errors', '/custom-stores/define#errors'],
  ['/extend/sharded-store#timers', '/custom-stores/timers'],
  ['/extend/call-a-store#http', '/custom-stores/calls#http'],
  ['/extend/change-a-store', '/custom-stores/migrations'],
  ['/extend/compose-a-store#add-a-host', '/extend/choose-parts#add-a-host'],
  ['/extend/end-users', '/custom-stores/end-users'],
  ['/extend/tasks', '/custom-stores/tasks'],
  ['/extend/test-a-store', '/custom-stores/testing'],
  ['/operate/records', '/custom-stores/records'],
])('%s redirects to %s', (from, to) => {
  expect(follow(from)).toBe(withBase(to))
})

it('every redirect leads to a page, and overwrites no page', () => {
  const targets = Object.values(redirects).flatMap(({ to, sections = {} }) =>
    Object.values(sections).concat(to),
  )
  expect(targets.filter((target) => !hasPage(target))).toEqual([])
  expect(Object.keys(redirects).filter(hasPage)).toEqual([])
})

it('the pages that released packages name by their file path still exist', () => {
  const named = ['/troubleshoot/history-conflict', '/internals/storage']
  expect(named.filter(hasPage)).toEqual(named)
})
