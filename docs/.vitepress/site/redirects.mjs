// Keeps the old addresses of moved pages working. Each gets a static page, so no server needs rules.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { withBase } from './base.mjs'

/**
 * The new address of each moved page, and of those of its sections that went elsewhere.
 * @type {Record<string, { to: string, sections?: Record<string, string> }>}
 */
export const redirects = {
  '/extend/sharded-store': {
    to: '/custom-stores/define',
    sections: {
      '#calls': '/custom-stores/calls#timeouts-and-outcomes',
      '#timers': '/custom-stores/timers',
      '#operate-it': '/custom-stores/operation',
    },
  },
  '/extend/compose-a-store': { to: '/extend/choose-parts' },
  '/extend/call-a-store': { to: '/custom-stores/calls' },
  '/extend/durable-state': {
    to: '/extend/state-machines',
    sections: {
      '': '/extend/state-machines#durable-state-machines',
      '#operation': '/extend/state-machines#durable-state-machines',
      '#test-it': '/extend/state-machines#durable-state-machines',
    },
  },
  '/extend/own-shards': {
    to: '/extend/state-machines',
    sections: {
      '': '/extend/state-machines#your-own-kind-of-shards',
      '#without-a-key-value-store': '/extend/build-a-sharded-store',
    },
  },
  '/extend/tasks': { to: '/custom-stores/tasks' },
  '/extend/end-users': { to: '/custom-stores/end-users' },
  '/extend/test-a-store': { to: '/custom-stores/testing' },
  '/extend/change-a-store': { to: '/custom-stores/migrations' },
  '/internals/custom-stores': { to: '/custom-stores/define' },
  '/internals/runtime': {
    to: '/internals/storage',
    sections: { '#disk-space': '/troubleshoot/full-disk' },
  },
  '/operate/upgrade-older-releases': {
    to: '/operate/upgrades',
    sections: {
      '': '/operate/upgrades#older-releases',
      '#upgrade-from-030': '/operate/upgrades#older-releases',
      '#upgrade-from-020': '/operate/upgrades#older-releases',
      '#upgrade-from-010': '/operate/upgrades#older-releases',
      '#upgrade-from-000': '/operate/upgrades#older-releases',
      '#limitations': '/operate/upgrades#older-releases',
    },
  },
  '/operate/records': { to: '/custom-stores/records' },
}

/**
 * Writes a page for each old address into the built site. Its script keeps the reader's anchor.
 * @param {string} siteDirectory
 */
export function writeRedirects(siteDirectory) {
  for (const [from, moved] of Object.entries(redirects)) {
    const to = withBase(moved.to)
    const sections = Object.fromEntries(
      Object.entries(moved.sections ?? {}).map(([anchor, page]) => [anchor, withBase(page)]),
    )
    const file = join(siteDirectory, `${from}.html`)
    const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>This page has moved</title>
<link rel="canonical" href="${to}">
<script>location.replace(${JSON.stringify(sections)}[location.hash] ?? "${to}" + location.hash)</script>
<noscript><meta http-equiv="refresh" content="0; url=${to}"></noscript>
<p>This page has moved to <a href="${to}">${to}</a>.</p>
</html>
`
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, html)
  }
}
