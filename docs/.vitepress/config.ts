// The site: navigation by hand, the API reference in the sidebar from the file that TypeDoc
// writes next to it, and search that needs no service.
import { readdirSync, readFileSync } from 'node:fs'
import { defineConfig, type DefaultTheme } from 'vitepress'

/** The pages of a package list its own exports, and the other packages by name: each page contains its whole sidebar. */
function apiSidebars(): Record<string, DefaultTheme.SidebarItem[]> {
  const file = new URL('../api/typedoc-sidebar.json', import.meta.url)
  const all = JSON.parse(readFileSync(file, 'utf8')) as DefaultTheme.SidebarItem[]
  const sidebarAt = (path: string): DefaultTheme.SidebarItem[] => {
    const items = all.map(({ text = '', link = '', items: own = [] }) =>
      link === path ? { text, link, items: own } : { text, link },
    )
    return [{ text: 'API', items }]
  }
  const paths = ['/api/', ...all.flatMap(({ link }) => link ?? [])]
  return Object.fromEntries(paths.map((path) => [path, sidebarAt(path)]))
}

/** The pages of a folder by their first heading, in the order of that or of what `by` gives. */
function pages(
  folder: string,
  by = (page: DefaultTheme.SidebarItem): string => page.text ?? '',
): DefaultTheme.SidebarItem[] {
  const path = new URL(`../${folder}/`, import.meta.url)
  return readdirSync(path)
    .filter((file) => file.endsWith('.md') && file !== 'index.md' && file !== 'template.md')
    .map((file) => {
      const text = readFileSync(new URL(file, path), 'utf8')
      const name = file.replace(/\.md$/, '')
      return { text: /^# (.+)$/m.exec(text)?.[1] ?? name, link: `/${folder}/${name}` }
    })
    .toSorted((a, b) => (by(a) < by(b) ? -1 : 1))
}

/** The guides in the order in which they are needed; those that are not listed come last. */
const GUIDES = [
  'install',
  'open-a-store',
  'embed-a-store',
  'state-on-disk',
  'sessions',
  'cache',
  'locks',
  'recipes',
  'run-a-cluster',
  'topics',
  'secure-a-cluster',
  'use-http',
  'deploy',
  'break-a-cluster',
  'chaos',
  'look-after-a-cluster',
  'lost-majority',
  'move-to-etcd',
  'test-your-state-machine',
  'durable-state',
]

function guideOrder({ link = '' }: DefaultTheme.SidebarItem): string {
  const at = GUIDES.indexOf(link.replace('/guides/', ''))
  return at < 0 ? `z${link}` : String(at).padStart(2, '0')
}

const packages = readdirSync(new URL('../../packages/', import.meta.url)).map((name) => ({
  text: name.includes('quorate') ? name : `@quorate/${name}`,
  link: `/packages/${name}`,
}))

const reading: DefaultTheme.SidebarItem[] = [
  { text: 'Guides', items: pages('guides', guideOrder) },
  { text: 'Concepts', items: pages('concepts') },
  { text: 'Reference', items: [...pages('reference'), { text: 'API', link: '/api/' }] },
  { text: 'Packages', items: packages, collapsed: false },
]

const decisions: DefaultTheme.SidebarItem[] = [
  { text: 'About decisions', link: '/adr/' },
  ...pages('adr', (page) => page.link ?? ''),
]

export default defineConfig({
  title: 'Quorate',
  description: 'Consensus and partitioning for TypeScript, in parts that can be swapped',
  cleanUrls: true,
  lastUpdated: false,
  // The sidebars and the list of pages are one shared file, and not a part of each page.
  metaChunk: true,
  srcExclude: ['adr/template.md'],
  themeConfig: {
    search: {
      provider: 'local',
      options: {
        miniSearch: {
          searchOptions: {
            // Hundreds of API pages would otherwise bury the guides. The browser gets this function as text.
            boostDocument: (id: string) =>
              id.includes('/api/') ? 0.1 : id.includes('/guides/') ? 2 : 1,
          },
        },
      },
    },
    nav: [
      { text: 'Guides', link: '/guides/embed-a-store' },
      { text: 'Lab', link: '/lab/', target: '_self' },
      { text: 'Learn', link: '/learn' },
      { text: 'Packages', link: '/packages/kv' },
      { text: 'Guarantees', link: '/concepts/guarantees' },
      { text: 'API', link: '/api/' },
      { text: 'Decisions', link: '/adr/' },
    ],
    sidebar: {
      ...apiSidebars(),
      '/guides/': reading,
      '/concepts/': reading,
      '/reference/': reading,
      '/packages/': reading,
      '/adr/': [{ text: 'Decisions', items: decisions }],
    },
    outline: { level: [2, 3] },
  },
})
