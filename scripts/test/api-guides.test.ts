// The guides that the API reference lists for a symbol: what counts as a use, and their order.
import { expect, it } from 'vitest'
import { GUIDES_MAX, guidesBySymbol, readGuides } from '../../docs/.vitepress/api/guides.mjs'
import { textLink } from '../../docs/.vitepress/api/markup.mjs'

/** The addresses of the pages that use `raft`, given their texts by address. */
function guidesOfRaft(pages: Record<string, string>): string[] | undefined {
  return guidesBySymbol(
    Object.entries(pages).map(([url, text]) => ({ url, text, title: url })),
    (code) => ({ 'raft()': '/raft', 'raft.name': '/raft#name' })[code],
    (from, name) => (from === '@quorate/raft' ? `/${name}` : undefined),
  )
    .get('/raft')
    ?.map(({ url }) => url)
}

it('counts imports, inline code and members as uses, but no words, strings or namesakes', () => {
  const guides = guidesOfRaft({
    '/imported': "```ts\nimport { raft } from '@quorate/raft'\n```",
    '/inline': 'Pass `raft()`.',
    '/member': 'Read `raft.name`.',
    '/word': "A raft.\n\n```ts\nconst key = 'raft.name' // raft.name\n```",
    '/namesake': "```ts\nimport { raft } from 'boats'\n```",
  })
  expect(guides?.toSorted()).toEqual(['/imported', '/inline', '/member'])
})

it('lists the guide with the most uses first, and internals last', () => {
  const guides = guidesOfRaft({
    '/internals/raft': '`raft()` `raft()` `raft()`',
    '/once': '`raft()`',
    '/twice': '`raft()` `raft()`',
  })
  expect(guides).toEqual(['/twice', '/once', '/internals/raft'])
})

it('lists a guide that opens with the symbol before those that only use it', () => {
  const guides = guidesOfRaft({ '/user': '## Use\n`raft()` `raft()`', '/subject': '`raft()`' })
  expect(guides).toEqual(['/subject', '/user'])
})

it('lists a bounded number of guides', () => {
  const pages = Array.from({ length: GUIDES_MAX + 1 }, (_, index) => [`/${index}`, '`raft()`'])
  expect(guidesOfRaft(Object.fromEntries(pages))).toHaveLength(GUIDES_MAX)
})

it('reads the manual without the decision records', () => {
  const urls = readGuides().map(({ url }) => url)
  expect(urls).toContain('/troubleshoot/')
  expect(urls.filter((url) => url.startsWith('/adr/'))).toEqual([])
})

it('keeps the markup in a title or an address as text', () => {
  expect(textLink('/a"b', '<b> & c')).toBe('<a href="/a%22b">&lt;b> &amp; c</a>')
})
