// The navigation bar, and the sidebars other than those of the API's entry points.
import { readdirSync, readFileSync } from 'node:fs'
import type { DefaultTheme } from 'vitepress'
import { sections } from '../api/packages.mjs'

/** The pages of a folder, titled by their first heading: those in `first`, then the others by file name. */
function pages(folder: string, first: readonly string[]): DefaultTheme.SidebarItem[] {
  const path = new URL(`../../${folder}/`, import.meta.url)
  const names = readdirSync(path)
    .filter((file) => file.endsWith('.md') && file !== 'template.md')
    .map((file) => file.replace(/\.md$/, ''))
  return [...new Set([...first, ...names.toSorted()])].map((name) => {
    const text = readFileSync(new URL(`${name}.md`, path), 'utf8')
    const link = `/${folder}/${name === 'index' ? '' : name}`
    return { text: /^# (.+)$/m.exec(text)?.[1] ?? name, link }
  })
}

/** The packages by topic, linked to their READMEs or to their references. */
function packageItems(target: 'packages' | 'api'): DefaultTheme.SidebarItem[] {
  return sections.map(({ title, members }) => ({
    text: title,
    items: members
      .filter(({ entryPoints }) => target === 'packages' || entryPoints.length > 0)
      .map(({ name, folder }) => ({
        text: name,
        link: target === 'api' ? `/api/${folder}/` : `/packages/${folder}`,
      })),
  }))
}

/** These pages of the folder `extend` have a heading of their own. */
const COMPOSING = [
  'build-a-sharded-store',
  'operate-a-composed-store',
  'choose-parts',
  'swap-a-part',
]
const extend = pages('extend', [
  ...COMPOSING,
  'state-machines',
  'operate-a-group',
  'simulation',
  'storage',
  'transport',
  'consensus',
  'partitioner',
])

const manual: DefaultTheme.SidebarItem[] = [
  {
    text: 'Get started',
    items: pages('get-started', [
      'install',
      'example-app',
      'embed-a-store',
      'build-a-service',
      'run-a-cluster',
      'try-failures',
    ]),
    collapsed: false,
  },
  {
    text: 'Use one package',
    items: pages('use-one-package', ['shard-redis', 'leader-election', 'bare-core', 'web-workers']),
    collapsed: false,
  },
  { text: 'Compose a store', items: extend.slice(0, COMPOSING.length), collapsed: false },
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
    text: 'Custom stores',
    items: pages('custom-stores', [
      'tutorial',
      'define',
      'calls',
      'model-your-data',
      'timers',
      'tasks',
      'end-users',
      'testing',
      'migrations',
      'operation',
      'records',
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
      'change-consensus',
      'reshard',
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
  { text: 'Extend', items: extend.slice(COMPOSING.length), collapsed: true },
  {
    text: 'Reference',
    items: pages('reference', ['cli', 'configuration', 'store-options']),
    collapsed: true,
  },
  { text: 'Internals', items: pages('internals', []), collapsed: true },
]

/** The links at the top of every page. */
export const nav: DefaultTheme.NavItem[] = [
  { text: 'Manual', link: '/get-started/install', activeMatch: '^/(?!api/|packages/|adr/)[^/]+/' },
  { text: 'API', link: '/api/', activeMatch: '^/api/' },
  { text: 'Packages', link: '/packages/quorate', activeMatch: '^/packages/' },
  { text: 'Learn', link: '/learn' },
  { text: 'Lab', link: '/lab/', target: '_self' },
  { text: 'Decisions', link: '/adr/', activeMatch: '^/adr/' },
]

/** Sidebars by URL prefix. */
export const sidebars: DefaultTheme.SidebarMulti = {
  '/api/': packageItems('api'),
  '/packages/': packageItems('packages'),
  '/adr/': [{ text: 'Decisions', items: pages('adr', ['index']) }],
  '/': manual,
}
