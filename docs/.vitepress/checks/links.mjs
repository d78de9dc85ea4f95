// Checks the links of the built site: every target exists, and inline code links to the right symbol.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readCatalog } from '../api/catalog.mjs'
import { base, withBase } from '../site/base.mjs'
import { fileOf, sitePath } from '../site/server.mjs'
import { symbolResolver } from '../site/symbol-links.mjs'

/** Inline code and its target. Commands, options, files and ambiguous names have no target. */
const expectedLinks = {
  openStore: '/api/quorate/openStore',
  'kv.put': '/api/quorate/types/Kv#put',
  'tx.put(key, value)': '/api/kv/types/KvTransaction#put',
  atomically: '/api/quorate/types/Kv#atomically',
  'hashRing()': '/api/ring/hashRing',
  'raft()': '/api/raft/raft',
  raft: undefined,
  put: undefined,
  Host: undefined,
  'connect()': undefined,
  'set()': undefined,
  'host.limits': undefined,
  'host.key': undefined,
}

/** Links, images and frames whose page or anchor does not exist, each reported once. */
export function deadLinks() {
  const origin = 'http://site.invalid'
  /** @type {Map<string, Set<string>>} */
  const anchors = new Map()
  /** @type {Map<string, string>} */
  const referrers = new Map()
  for (const page of readdirSync(sitePath, { recursive: true, encoding: 'utf8' })) {
    // The lab creates its anchors in the browser, and has its own tests.
    if (!page.endsWith('.html') || page.startsWith('lab')) continue
    const html = readFileSync(join(sitePath, page), 'utf8')
    anchors.set(join(sitePath, page), new Set(html.match(/(?<= id=")[^"]+/g)))
    for (const target of html.match(/(?<= (?:href|src)=")[^"]+/g) ?? [])
      referrers.set(new URL(target, origin + base + page).href, page)
  }
  for (const { url } of readCatalog().symbols.flatMap(({ members }) => members))
    referrers.set(origin + withBase(url), 'search')
  return [...referrers].flatMap(([target, page]) => {
    if (!target.startsWith(origin)) return []
    const { pathname, hash } = new URL(target)
    const file = fileOf(pathname)
    const anchor = decodeURIComponent(hash.slice(1))
    const isDead = file === undefined || (anchor !== '' && anchors.get(file)?.has(anchor) === false)
    return isDead ? [`${page}: dead link to ${pathname}${hash}`] : []
  })
}

/** Differences from `expectedLinks`. */
export function wrongSymbolLinks() {
  const resolve = symbolResolver(readCatalog().symbols)
  return Object.entries(expectedLinks).flatMap(([code, expected]) => {
    const url = resolve(code, 'operate/tls.md')
    return url === expected ? [] : [`\`${code}\` must link to ${expected ?? 'nothing'}, got ${url}`]
  })
}
