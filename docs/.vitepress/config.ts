// The site: navigation, and search that needs no service. TypeDoc writes the API reference to `public/api`.
import { readdirSync, readFileSync } from 'node:fs'
import { defineConfig, type DefaultTheme } from 'vitepress'

/** The pages of a folder, titled by their first heading: those in `first`, then the others by file name. */
function pages(folder: string, first: readonly string[]): DefaultTheme.SidebarItem[] {
  const path = new URL(`../${folder}/`, import.meta.url)
  const names = readdirSync(path)
    .filter((file) => file.endsWith('.md') && file !== 'template.md')
    .map((file) => file.replace(/\.md$/, ''))
  return [...new Set([...first, ...names.toSorted()])].map((name) => {
    const text = readFileSync(new URL(`${name}.md`, path), 'utf8')
    const link = `/${folder}/${name === 'index' ? '' : name}`
    return { text: /^# (.+)$/m.exec(text)?.[1] ?? name, link }
  })
}

const packages = readdirSync(new URL('../../packages/', import.meta.url)).map((name) => ({
  text: name.includes('quorate') ? name : `@quorate/${name}`,
  link: `/packages/${name}`,
}))

const manual: DefaultTheme.SidebarItem[] = [
  {
    text: 'Get started',
    items: pages('get-started', [
      'install',
      'embed-a-store',
      'build-a-service',
      'run-a-cluster',
      'try-failures',
    ]),
    collapsed: false,
  },
  {
    text: 'Develop',
    items: pages('develop', [
      'keys',
      'transactions',
      'data-modelling',
      'watches',
      'errors-and-retries',
      'locks',
      'topics',
      'blobs',
      'http',
      'redis',
      'recipes',
    ]),
    collapsed: false,
  },
  {
    text: 'Operate',
    items: pages('operate', [
      'checklist',
      'sizing',
      'deployment',
      'tls',
      'users',
      'console',
      'monitoring',
      'add-and-remove-hosts',
      'backup-and-restore',
      'import-and-export',
      'upgrades',
      'on-disk-state',
    ]),
    collapsed: false,
  },
  {
    text: 'Troubleshoot',
    items: pages('troubleshoot', ['index', 'known-issues']),
    collapsed: true,
  },
  {
    text: 'Concepts',
    items: pages('concepts', ['overview', 'guarantees', 'sharding']),
    collapsed: true,
  },
  {
    text: 'Extend',
    items: pages('extend', [
      'compose-a-store',
      'state-machines',
      'sharded-store',
      'call-a-store',
      'change-a-store',
      'own-shards',
      'simulation',
      'durable-state',
      'storage',
      'transport',
      'consensus',
      'partitioner',
    ]),
    collapsed: true,
  },
  {
    text: 'Reference',
    items: pages('reference', ['cli', 'configuration', 'store-options']),
    collapsed: true,
  },
  { text: 'Internals', items: pages('internals', []), collapsed: true },
  { text: 'Packages', items: packages, collapsed: true },
]

export default defineConfig({
  title: 'Quorate',
  description: 'Consensus and partitioning for TypeScript, in parts that can be swapped',
  cleanUrls: true,
  lastUpdated: false,
  // The sidebars and the list of pages are one shared file, and not a part of each page.
  metaChunk: true,
  srcExclude: ['adr/template.md'],
  markdown: {
    config(markdown) {
      // Pages link to package READMEs by their path in the repository. The site has them under packages/.
      markdown.core.ruler.before('normalize', 'package-links', (state) => {
        state.src = state.src.replaceAll(/\.\.\/(packages\/[\w-]+)\/README\.md/g, '$1.md')
      })
    },
  },
  themeConfig: {
    search: {
      provider: 'local',
      options: {
        miniSearch: {
          searchOptions: {
            // Guides rank first. The browser gets this function as text.
            boostDocument: (id: string) =>
              id.includes('/adr/') || id.includes('/internals/') ? 1 : 2,
          },
        },
      },
    },
    nav: [
      { text: 'Manual', link: '/get-started/embed-a-store' },
      { text: 'Lab', link: '/lab/', target: '_self' },
      { text: 'Learn', link: '/learn' },
      { text: 'Packages', link: '/packages/kv' },
      { text: 'Guarantees', link: '/concepts/guarantees' },
      { text: 'API', link: '/api/', target: '_self' },
      { text: 'Decisions', link: '/adr/' },
    ],
    sidebar: {
      '/adr/': [{ text: 'Decisions', items: pages('adr', ['index']) }],
      '/': manual,
    },
    outline: { level: [2, 3] },
  },
})
