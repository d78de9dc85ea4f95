// One site for the manual, the packages and the API reference. TypeDoc's own HTML would have
// a separate navigation and search, and pages that begin with type parameters instead of a sentence
// and an example. API names become links at build time, so that the Markdown stays readable.
import { defineConfig, type MarkdownRenderer } from 'vitepress'
import { readCatalog } from './api/catalog.mjs'
import { base, withBase } from './site/base.mjs'
import { nav, sidebars } from './site/navigation.js'
import { writeRedirects } from './site/redirects.mjs'
import { searchOptions } from './site/search.js'
import { searchSummaries } from './site/search-summaries.js'
import { symbolLinks, symbolResolver } from './site/symbol-links.mjs'
import { wideTables } from './site/wide-tables.mjs'

const catalog = readCatalog()

/** Pages link to package READMEs and the changelog by their path in the repository. The site has copies of them. */
function packageLinks(markdown: MarkdownRenderer): void {
  markdown.core.ruler.before('normalize', 'package-links', (state) => {
    state.src = state.src
      .replaceAll(/\.\.\/(packages\/[\w-]+)\/README\.md/g, '$1.md')
      .replaceAll('../CHANGELOG.md', 'changelog.md')
  })
}

/** VitePress adds the site's path to Markdown links only, and the generated pages also have HTML links. */
function htmlLinks(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('html-links', ({ tokens }) => {
    for (const token of tokens.flatMap((block) => block.children ?? [block])) {
      if (token.type.startsWith('html_'))
        token.content = token.content.replaceAll(/ href="\/(?!\/)/g, ` href="${base}`)
    }
  })
}

/** Reference pages have no components, so Vue gets each as one string instead of a template to compile. */
function staticReference(markdown: MarkdownRenderer): void {
  const render = markdown.render.bind(markdown)
  markdown.render = (source, env) => {
    const html = render(source, env)
    if (!env?.relativePath?.startsWith('api/')) return html
    return `<div v-html="${markdown.utils.escapeHtml(JSON.stringify(html))}"></div>`
  }
}

/** Each page of the manual is rendered again for the search, and many reference pages share signatures. */
function highlightOnce({ options }: MarkdownRenderer): void {
  const { highlight } = options
  const known = new Map<string, string>()
  options.highlight = (...block) => {
    const key = block.join('\0')
    const html = known.get(key) ?? highlight?.(...block) ?? ''
    known.set(key, html)
    return html
  }
}

export default defineConfig({
  base,
  title: 'Quorate',
  description: 'Consensus and partitioning for TypeScript, in parts that can be swapped',
  head: [['link', { rel: 'icon', href: withBase('/logo.svg') }]],
  // Like the console and the lab, the site follows the system's colour scheme.
  appearance: 'force-auto',
  cleanUrls: true,
  lastUpdated: false,
  // The sidebars and the list of pages are one shared file, and not a part of each page.
  metaChunk: true,
  // Rendering uses one thread, so more pages at once only need more memory.
  buildConcurrency: 4,
  srcExclude: ['adr/template.md'],
  rewrites: (page) => page.replace(/^generated\//, ''),
  buildEnd: ({ outDir }) => writeRedirects(outDir),
  markdown: {
    // GitHub's anchors, so that one link works both in the repository and in the site.
    anchor: {
      slugify: (title) =>
        title
          .trim()
          .toLowerCase()
          .replaceAll(/[^\p{L}\d_ -]/gu, '')
          .replaceAll(' ', '-'),
    },
    config(markdown) {
      highlightOnce(markdown)
      packageLinks(markdown)
      htmlLinks(markdown)
      symbolLinks(markdown, symbolResolver(catalog.symbols))
      wideTables(markdown)
      staticReference(markdown)
    },
  },
  vite: {
    plugins: [searchSummaries],
    // The largest chunk is the search index, which has its limit in check-site.mjs.
    build: { chunkSizeWarningLimit: 2_000, reportCompressedSize: false },
  },
  themeConfig: {
    logo: '/logo.svg',
    search: { provider: 'local', options: searchOptions(catalog.symbols) },
    nav,
    sidebar: { ...sidebars, ...catalog.sidebars },
    outline: { level: [2, 3] },
  },
})
